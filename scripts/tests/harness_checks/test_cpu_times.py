"""The CPU time of each test is recorded."""

import pytest

from tests.harness_checks.inner_run import run_tests

SOURCE = """
    import subprocess, sys, time, pytest

    BUSY = [sys.executable, "-uc", "import time\\nwhile time.process_time() < 0.6: pass\\nprint(); input()"]

    @pytest.fixture(scope="module")
    def server():
        with subprocess.Popen(BUSY, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            yield process.stdout.readline()

    def test_ended_child(): subprocess.run(BUSY, input=b"")
    def test_running_child(server): pass
    def test_sleep(server): time.sleep(0.6)
"""


@pytest.mark.long
def test_a_child_is_charged_to_the_test_during_which_it_works(directory):
    run_tests(directory, SOURCE, f"--cpu-times={directory}/times")
    rows = [line.split("\t") for line in (directory / "times").read_text().splitlines()]
    is_busy = {name.partition("::")[2]: float(cpu) > 0.5 for cpu, _elapsed, name in rows}
    assert is_busy == {"test_ended_child": True, "test_running_child": True, "test_sleep": False}
