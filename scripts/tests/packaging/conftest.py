"""TEST_PACKAGES may name a directory that deploy/package wrote. Otherwise each test packages the binaries itself."""

import contextlib
import os
from pathlib import Path

import pytest

import paths
from harness import run
from tests.packaging.chart_release import Release


@pytest.fixture
def cleanup(directory):
    """Ends processes and mounts before the test's directory is deleted."""
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def packages(directory):
    """A directory with the .deb, the tarball and SHA256SUMS."""
    if given := os.environ.get("TEST_PACKAGES"):
        return Path(given).resolve()
    run(paths.ROOT / "deploy/package", paths.MILLRACE.parent, directory / "packages", environment={"GZIP_LEVEL": "1"})
    return directory / "packages"


@pytest.fixture
def release(cleanup, directory):
    return Release(cleanup, directory)
