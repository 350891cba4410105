"""The simulated volume and link are at least as slow as they were told to be, and leave nothing behind."""

import contextlib
import mmap
import os
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness import KIB, MIB, SlowVolume
from harness.long_link import FAR, NEAR, long_link
from harness.slow_volume import MountedVolume

WRITES, WRITE_BYTES = 20, 64 * KIB
SECONDS = 0.2
# Under each of these, the writes together take SECONDS. Random delays take five times as long on average.
LIMITS = [
    SlowVolume(latency_seconds=SECONDS / WRITES),
    SlowVolume(bytes_per_second=round(WRITES * WRITE_BYTES / SECONDS)),
    SlowVolume(iops=round(WRITES / SECONDS)),
    SlowVolume(delayed_share=1, delay_seconds_max=10 * SECONDS / WRITES),
]
BURST_SECONDS = 0.005


def seconds_to_write(file: Path, content: bytes) -> float:
    with mmap.mmap(-1, WRITE_BYTES) as aligned, contextlib.ExitStack() as cleanup:
        aligned.write(content)
        descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
        cleanup.callback(os.close, descriptor)
        began = time.monotonic()
        for _ in range(WRITES):
            os.write(descriptor, aligned)
        return time.monotonic() - began


def test_a_volume_keeps_its_limits_and_its_data_and_counts_writes(directory):
    mount_point = directory / "volume"
    mount_point.mkdir()
    with contextlib.ExitStack() as cleanup:
        volume = MountedVolume(mount_point, SlowVolume(size=64 * MIB), cleanup)
        for limits in LIMITS:
            volume.set_limits(limits)
            content = b"".join(os.urandom(24) + bytes(232) for _ in range(WRITE_BYTES // 256))
            before = volume.written()
            assert seconds_to_write(mount_point / "file", content) >= SECONDS - BURST_SECONDS, limits
            after = volume.written()
            assert after.operations - before.operations >= WRITES
            assert WRITES * WRITE_BYTES <= after.bytes - before.bytes < 2 * WRITES * WRITE_BYTES
            # Direct writes leave nothing in the page cache.
            assert (mount_point / "file").read_bytes() == WRITES * content
    assert str(directory) not in Path("/proc/self/mounts").read_text()


@pytest.mark.isolated
def test_a_link_delays_each_round_trip_and_keeps_the_bytes():
    content = os.urandom(MIB)
    with long_link(SECONDS), socket.create_server((NEAR, 0)) as listener, ThreadPoolExecutor() as threads:
        with socket.create_connection((FAR, listener.getsockname()[1])) as client, listener.accept()[0] as server:
            began = time.monotonic()
            client.sendall(b"?")
            assert server.recv(1) == b"?"
            threads.submit(server.sendall, content)
            first_byte = client.recv(1)
            assert time.monotonic() - began >= SECONDS
            assert first_byte + client.recv(len(content) - 1, socket.MSG_WAITALL) == content
