"""The evidence that a power cut discards unsynced data."""

import subprocess

import pytest

import disks


@pytest.fixture(params=["ext4", "xfs"])
def disk(request, cluster):
    if reason := disks.missing():
        pytest.skip(reason)
    mounted = disks.Disk(cluster.directory, request.param, size="512M")
    yield mounted
    mounted.unmount()


def cut_right_after_a_sync(disk):
    disk.canary = disk.mount_point / "canary"
    # It is longer than the next canary, which would look whole if a cut brought this one back.
    disk.written = disk.canary.write_bytes(b"x" * (16 << 20))
    subprocess.run(["xfs_io", "-x", "-c", "syncfs", "-c", "shutdown", disk.mount_point], check=True)


@pytest.mark.parametrize("every_cut_syncs", [False, True])
def test_only_cuts_that_never_discard_data_count_as_without_effect(disk, every_cut_syncs):
    if every_cut_syncs:
        disk.cut_power = lambda: cut_right_after_a_sync(disk)
    cut_right_after_a_sync(disk)
    disk.unmount()
    disk.mount()
    assert disk.canary.stat().st_size == disk.written
    assert disk.restore_power() != every_cut_syncs
