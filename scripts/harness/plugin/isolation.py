"""The marker `isolated`: the test runs in a second pytest, in new namespaces. Whatever it starts ends with them."""

import os
import subprocess
import sys

import pytest

from harness.commands import run_group
from skips import SKIPPED_STATUS

NAMESPACES = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
WITH_LOOPBACK = ["sh", "-c", 'ip link set lo up && exec "$@"', "-"]
# In the second pytest, the node id of its test.
TEST_VARIABLE = "TEST_ISOLATED"


class IsolatedTest(pytest.Item):
    def runtest(self) -> None:
        probe = subprocess.run([*NAMESPACES, *WITH_LOOPBACK, "true"], capture_output=True, text=True)
        if probe.returncode != 0:
            pytest.skip(f"cannot create namespaces: {probe.stderr.strip()}")
        invocation = self.config.invocation_params
        command = [*NAMESPACES, *WITH_LOOPBACK, sys.executable, "-m", "pytest", *invocation.args, "-n0", "--no-header"]
        status = run_group(command, {TEST_VARIABLE: f"{self.path}::{self.name}"}, invocation.dir)
        if status == SKIPPED_STATUS:
            pytest.skip("skipped inside its namespaces; -s shows why")
        if status != 0:
            pytest.fail("failed inside its namespaces; see its output", pytrace=False)

    def reportinfo(self) -> tuple[os.PathLike[str], int, str]:
        return self.path, 0, self.name


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    if test := os.environ.get(TEST_VARIABLE):
        config.args = [test]
        config.option.passed = config.option.cpu_times = None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if TEST_VARIABLE not in os.environ:
        items[:] = [_isolate(item) if item.get_closest_marker("isolated") else item for item in items]


def _isolate(item: pytest.Item) -> pytest.Item:
    assert item.parent
    isolated = IsolatedTest.from_parent(item.parent, name=item.name)
    isolated.own_markers = item.own_markers
    return isolated
