"""A disk that behaves like a cloud volume: each write takes some time. slow_volume.c simulates it in memory."""

import contextlib
import ctypes
import dataclasses
import math
import mmap
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from harness.c_programs import compiled
from harness.commands import run
from harness.disk import Disk, mounted_image
from pausing import pause

UNMOUNT_SECONDS = 10


@dataclasses.dataclass(frozen=True)
class SlowVolume(Disk):
    """The limits apply to all writes, also to the file system's own, and not to reads.

    The content takes memory, except for runs of zeros. So a long load should have `--content zeros`."""

    latency_seconds: float = 0
    # This share of the writes takes longer, by a random time up to the maximum.
    delayed_share: float = 0
    delay_seconds_max: float = 0


class Written(NamedTuple):
    """A write counts as one operation for each 256 KiB or part of it."""

    operations: int
    bytes: int


class _Control(ctypes.Structure):
    _fields_ = (
        ("latency_seconds", ctypes.c_double),
        ("bytes_per_second", ctypes.c_double),
        ("operations_per_second", ctypes.c_double),
        ("delayed_share", ctypes.c_double),
        ("delay_seconds_max", ctypes.c_double),
        ("written_operations", ctypes.c_uint64),
        ("written_bytes", ctypes.c_uint64),
    )


class VolumeFile:
    """A volume as the `file` for a loop device. Its limits can change while it is in use.

    The caller unmounts `mount_point`, and the server ends when the file is closed too. `cleanup` waits for that."""

    def __init__(self, mount_point: Path, size: int, cleanup: contextlib.ExitStack) -> None:
        # Builds of Python for an old C library have no os.memfd_create.
        shared_memory = cleanup.enter_context(tempfile.TemporaryFile(dir="/dev/shm")).fileno()
        os.truncate(shared_memory, ctypes.sizeof(_Control))
        self._control = _Control.from_buffer(mmap.mmap(shared_memory, 0))
        self.set_limits(SlowVolume())
        self._server_pid = cleanup.enter_context(_serving(mount_point, size, shared_memory))
        self.file = mount_point / "volume"

    def set_limits(self, limits: SlowVolume) -> None:
        """The size and the file system stay as they are."""
        self.limits = limits
        self._control.latency_seconds = limits.latency_seconds
        self._control.bytes_per_second = limits.bytes_per_second or math.inf
        self._control.operations_per_second = limits.iops or math.inf
        self._control.delayed_share = limits.delayed_share
        self._control.delay_seconds_max = limits.delay_seconds_max

    @contextlib.contextmanager
    def stopped(self) -> Iterator[None]:
        """No read or write completes inside the block. A process that waits for one cannot exit meanwhile."""
        try:
            pause(self._server_pid)
            yield
        finally:
            os.kill(self._server_pid, signal.SIGCONT)

    def written(self) -> Written:
        return Written(self._control.written_operations, self._control.written_bytes)


class MountedVolume(VolumeFile):
    """A volume with a file system, which ends with `cleanup`."""

    def __init__(self, directory: Path, volume: SlowVolume, cleanup: contextlib.ExitStack) -> None:
        fuse = directory.with_suffix(".fuse")
        super().__init__(fuse, volume.size, cleanup)
        try:
            self.device = cleanup.enter_context(mounted_image(self.file, directory, volume.file_system))
        finally:
            # The loop device keeps the file open. So the loop device and the server both end with the file system.
            run("umount", "--lazy", fuse)
        self.set_limits(volume)
        cleanup.callback(self.set_limits, SlowVolume())


@contextlib.contextmanager
def _serving(mount_point: Path, size: int, shared_memory: int) -> Iterator[int]:
    """Yields the id of the server's process."""
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse"):
        pytest.skip("a slow volume needs root and /dev/fuse")
    mount_point.mkdir()
    with subprocess.Popen(
        [compiled("slow_volume"), mount_point, str(size)],
        stdin=shared_memory,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,  # it must outlast an interrupt, to serve the unmounting
    ) as server:
        try:
            assert server.stdout
            if (line := server.stdout.readline().strip()) != "mounted":
                run("umount", "--lazy", mount_point, status=None)
                pytest.skip(f"cannot mount a FUSE file system: {line}")
            yield server.pid
        finally:
            with contextlib.suppress(subprocess.TimeoutExpired):
                server.wait(UNMOUNT_SECONDS)
            server.kill()
