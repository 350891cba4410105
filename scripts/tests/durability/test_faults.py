"""One broker with faulty files and disks, and under loads that could stall it."""

import pytest

from harness import run
from harness.cargo import BUILD_AND_RUN_SECONDS, OPTIMIZED, run_rust_tests


@pytest.mark.long
def test_no_record_is_lost_without_an_error(script):
    script("test-faults")


@pytest.mark.long
def test_a_broker_does_not_hang(script):
    script("test-hang", "--rounds", 25, "--seconds", 30)


@pytest.mark.long
@pytest.mark.timeout(BUILD_AND_RUN_SECONDS)
def test_a_full_disk_and_one_without_direct_io():
    for options, file_system in (["--mount"], "ramfs"), (["--map-root-user", "--mount"], "tmpfs"):
        probe = run("unshare", *options, "mount", "-t", file_system, "probe", "/mnt", status=None)
        if probe.returncode != 0:
            pytest.skip(f"cannot mount a file system: {probe.stderr.strip()}")
    run_rust_tests(*OPTIMIZED, "--test", "log", "--test", "binary", "--", "--ignored")
