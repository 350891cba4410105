"""The marker `needs`: a test's components are installed before it starts.

Such a test is `long`, so that scripts/test installs little, unless they take only seconds."""

import functools
import subprocess

import pytest

import paths
from skips import SKIPPED_STATUS

QUICKLY_INSTALLED = {"kerberos"}


def pytest_itemcollected(item: pytest.Item) -> None:
    if any(not QUICKLY_INSTALLED.issuperset(marker.args) for marker in item.iter_markers("needs")):
        item.add_marker("long")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    for marker in item.iter_markers("needs"):
        for component in marker.args:
            result = _install(component)
            if result.returncode == SKIPPED_STATUS:
                pytest.skip(result.stdout.strip())
            assert result.returncode == 0, f"installing {component} failed: {result.stdout}{result.stderr}"


@functools.cache
def _install(component: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([paths.SCRIPTS / "install", component], capture_output=True, text=True)
