"""An interrupted run leaves nothing that fails the next one."""

import os

import pytest

from harness import run
from tests.harness_checks.inner_run import run_tests


@pytest.mark.parametrize("name", ["SIGTERM", "SIGHUP"])
def test_a_signal_tears_down_the_fixtures(directory, name):
    source = f"""
        import signal

        def test_inner(directory):
            (directory / "data").touch()
            signal.raise_signal(signal.{name})
    """
    result = run_tests(directory, source, status=pytest.ExitCode.INTERRUPTED)
    assert "KeyboardInterrupt" in result.stdout
    assert not list(directory.glob("*/data"))


def test_the_disk_of_a_killed_run_is_unmounted(directory):
    if os.geteuid() != 0:
        pytest.skip("loop devices need root")
    source = """
        import os
        from harness import MIB
        from harness.disk import mounted

        def test_inner(directory):
            (directory / "node-1").mkdir()
            with mounted(directory / "node-1", 16 * MIB):
                {body}
    """
    run_tests(directory, source.format(body="os._exit(9)"), status=9)
    assert str(directory.resolve()) in run("findmnt", "--list").stdout
    run_tests(directory, source.format(body="pass"))
    assert str(directory.resolve()) not in run("findmnt", "--list").stdout
