"""A disk of a node's own: a file system on a loop device."""

import contextlib
import dataclasses
import os
import stat
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.units import GIB

BLOCK_BYTES = 512  # the unit of st_blocks
MKFS_OPTIONS = {"ext4": ["-E", "lazy_journal_init=1"], "xfs": [], "btrfs": []}
MOUNT_OPTIONS = {"ext4": "noinit_itable", "xfs": "defaults", "btrfs": "defaults"}


@dataclasses.dataclass(frozen=True)
class Disk:
    """The limits apply to reads and to writes separately."""

    bytes_per_second: int | None = None
    iops: int | None = None
    size: int = 8 * GIB
    file_system: str = "ext4"
    # Without this, background writeback is exempt under cgroup version 1.
    limits_writeback: bool = False


@contextlib.contextmanager
def mounted(directory: Path, size: int, file_system: str = "ext4") -> Iterator[str]:
    """Mounts a new file system in a sparse file, and yields its device as MAJOR:MINOR."""
    image = directory.with_suffix(".img")
    image.touch()
    os.truncate(image, size)
    with mounted_image(image, directory, file_system) as device:
        yield device


@contextlib.contextmanager
def mounted_image(image: Path, directory: Path, file_system: str) -> Iterator[str]:
    """Like `mounted`, in an existing file."""
    with contextlib.ExitStack() as cleanup:
        try:
            loop = _run("losetup", "--find", "--show", "--direct-io=on", image)
            try:
                _run(f"mkfs.{file_system}", "-q", *MKFS_OPTIONS[file_system], loop)
                _run("mount", "-o", MOUNT_OPTIONS[file_system], loop, directory)
                # An io_uring closes its files some time after its process has exited.
                cleanup.callback(_run, "umount", "--lazy", directory)
            finally:
                _run("losetup", "--detach", loop)  # this takes effect when the file system is unmounted
        except OSError as error:
            pytest.skip(f"cannot mount a loop device: {error}")
        device = os.stat(loop).st_rdev
        yield f"{os.major(device)}:{os.minor(device)}"


def allocated_bytes(path: Path | str) -> int:
    """The blocks of a file or of all files below a directory, including preallocated ones."""
    try:
        status = os.stat(path)
        if stat.S_ISDIR(status.st_mode):
            return sum(allocated_bytes(f"{path}/{name}") for name in os.listdir(path))
    except FileNotFoundError:  # the node has just deleted it
        return 0
    return status.st_blocks * BLOCK_BYTES


def _run(*command: str | Path) -> str:
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode != 0:
        raise OSError(f"{command[0]}: {result.stderr.strip()}")
    return result.stdout.strip()
