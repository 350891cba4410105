"""A link with a delay, for a test marked `isolated`. Not every kernel has netem, so a process delays the packets."""

import collections
import contextlib
import fcntl
import multiprocessing
import os
import select
import struct
import time
from collections.abc import Iterator

from harness.commands import run

# A server that listens at NEAR is reached over the link at FAR.
NEAR, FAR = "10.79.0.1", "10.79.0.2"
# With large packets, the window is the limit rather than the process that forwards them.
PACKET_BYTES = 60_000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
SOURCE, DESTINATION = slice(12, 16), slice(16, 20)


@contextlib.contextmanager
def long_link(round_trip_seconds: float) -> Iterator[None]:
    assert os.getpid() == 1, "a test with a link must be marked `isolated`"
    with open("/dev/net/tun", "r+b", buffering=0) as device:
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"long", IFF_TUN | IFF_NO_PI))
        run("ip", "address", "add", NEAR, "peer", FAR, "dev", "long")
        run("ip", "link", "set", "long", "mtu", PACKET_BYTES, "txqueuelen", 10_000, "up")
        process = multiprocessing.Process(target=_reflect, args=(device.fileno(), round_trip_seconds / 2))
        process.start()
        try:
            yield
        finally:
            process.kill()


def _reflect(device: int, delay: float) -> None:
    """Swapping the addresses changes no checksum."""
    held: collections.deque[tuple[float, bytearray]] = collections.deque()
    while True:
        while held and held[0][0] <= time.monotonic():
            os.write(device, held.popleft()[1])
        if select.select([device], [], [], max(0, held[0][0] - time.monotonic()) if held else None)[0]:
            packet = bytearray(os.read(device, PACKET_BYTES))
            packet[SOURCE], packet[DESTINATION] = packet[DESTINATION], packet[SOURCE]
            held.append((time.monotonic() + delay, packet))
