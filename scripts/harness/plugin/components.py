"""The marker `needs`: a test's components are installed before it starts.

A test that needs a program from conda-forge belongs to the release check."""

import functools
import subprocess

import pytest

import paths
from skips import SKIPPED_STATUS

# scripts/install gets these from conda-forge, which scripts/test must not depend on.
FROM_CONDA_FORGE = {"arm64", "helm", "kubernetes", "minio", "old-clients"}


def pytest_itemcollected(item: pytest.Item) -> None:
    needed = {component for marker in item.iter_markers("needs") for component in marker.args}
    if needed & FROM_CONDA_FORGE:
        item.add_marker("release")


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
