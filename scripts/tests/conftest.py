import pytest

import paths
from harness.commands import run_script


@pytest.fixture
def script(directory):
    """Runs a test script of scripts/ in the test's directory. With `epoll`, io_uring is forbidden."""

    def run(name, *arguments, epoll=False, environment=None):
        launcher = [paths.SCRIPTS / "without-io-uring"] if epoll else []
        variables = {"TEST_DIR": str(directory), **(environment or {})}
        run_script(*launcher, paths.SCRIPTS / name, *arguments, environment=variables)

    return run
