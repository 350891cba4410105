"""The release broker stays small, since its code decides how long a build takes."""

import pytest

import paths
from harness import run

# This leaves room for features, but not for optimizing every crate for speed or for inlining the allocator.
TEXT_BYTES_MAX = 34_000_000


@pytest.mark.release
def test_the_code_of_the_release_broker_is_small():
    if paths.MILLRACE.parent.name == "debug":
        pytest.skip("TEST_BINARY is not a release build")
    _header, sizes = run("size", paths.MILLRACE).stdout.splitlines()
    assert int(sizes.split()[0]) <= TEXT_BYTES_MAX
