"""A test fails when one of its nodes does."""

import json
import os
import signal

import pytest

from harness import wait_until
from node_check import log_problems
from tests.harness_checks.inner_run import run_tests

ERROR = "2026-01-01T00:00:00.000Z ERROR storage: write failed"
PANIC = "thread 'shard-0' (12) panicked at src/main.rs:1:1:\nindex out of bounds"


def test_a_crash_fails_a_test_that_asserts_nothing(directory):
    body = "[node] = cluster.start()\n    os.kill(node.pid, signal.SIGABRT)\n    node.process.wait()"
    result = run_tests(directory, f"import os, signal\ndef test_inner(cluster):\n    {body}", status=1)
    assert "node-1: unexpected exit with status -6" in result.stdout


def test_a_crash_in_the_cluster_of_a_module_fails_the_test_during_which_it_happens(directory):
    source = """
        import os, signal, pytest

        @pytest.fixture(scope="module")
        def node(new_module_cluster):
            return new_module_cluster().start()[0]

        def test_before(node):
            pass

        def test_during(node):
            os.kill(node.pid, signal.SIGABRT)
            node.process.wait()
    """
    result = run_tests(directory, source, status=1)
    assert "::test_during" in result.stdout
    assert "1 failed, 1 passed" in result.stdout


def test_a_restart_does_not_hide_an_exit(cluster):
    [node] = cluster.start()
    node.restart()
    node.restart(clean=False)
    cluster.check()
    os.kill(node.pid, signal.SIGKILL)
    node.process.wait()
    node.kill()
    node.spawn()
    with pytest.raises(AssertionError, match="unexpected exit with status -9"):
        wait_until(lambda: False, "the watchdog ends the wait")
    node.expect_exit(-signal.SIGKILL)


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_an_error_line_must_be_listed(cluster, log_format):
    [node] = cluster.start(settings={"millrace.log.format": log_format, "millrace.disk.reserve.bytes": 1 << 60})
    wait_until(lambda: node.log_lines("ERROR"), "the node reports a full disk")
    node.log.unlink()
    with pytest.raises(AssertionError, match=r"unlisted .*ERROR.*bytes are free"):
        cluster.check()
    cluster.expect_errors("bytes are free")


def test_a_panic_cannot_be_listed():
    [problem] = log_problems(PANIC, [".*"])
    assert "index out of bounds" in problem


def test_every_unlisted_line_is_reported():
    log = "\n".join([ERROR, ERROR, ERROR.replace("write", "read"), ERROR.replace("write", "sync")])
    assert log_problems(log, ["read failed"]) == [
        "unlisted ERROR storage: write failed (2 times)",
        "unlisted ERROR storage: sync failed",
    ]


def test_text_from_a_client_is_no_error():
    assert log_problems(f"2026-01-01T00:00:00.000Z  WARN net: closed client_id={json.dumps(ERROR + PANIC)}", []) == []
