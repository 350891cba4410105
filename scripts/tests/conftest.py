import pytest

import paths
from harness.commands import run_script

# The optimizing compiler doubles the CPU time of a short-lived client.
JAVA_OPTIONS = {"JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1"}


@pytest.fixture
def script(directory):
    """Runs a test script of scripts/ in the test's directory. With `epoll`, io_uring is forbidden."""

    def run(name, *arguments, epoll=False, environment=None):
        launcher = [paths.SCRIPTS / "without-io-uring"] if epoll else []
        variables = {"TEST_DIR": str(directory), **JAVA_OPTIONS, **(environment or {})}
        run_script(*launcher, paths.SCRIPTS / name, *arguments, environment=variables)

    return run
