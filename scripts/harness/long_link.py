"""A link with a delay, for a test marked `isolated`. Not every kernel has netem, so long_link.c delays the packets."""

import contextlib
import fcntl
import os
import struct
import subprocess
from collections.abc import Iterator

import pytest

from harness.c_programs import compiled
from harness.commands import run
from harness.node import Node

# A server that listens at NEAR is reached over the link at FAR.
NEAR, FAR = "10.79.0.1", "10.79.0.2"
# With large packets, the window is the limit rather than the process that forwards them.
PACKET_BYTES = 60_000
TUNSETIFF, IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x400454CA, 0x1, 0x1000, 0x4000
TUNSETOFFLOAD, TUN_F_CSUM = 0x400454D0, 0x1
REPLICATION_LISTENER = "REPLICATION"


@contextlib.contextmanager
def long_link(round_trip_seconds: float) -> Iterator[None]:
    assert os.getpid() == 1, "a test with a link must be marked `isolated`"
    if not os.access("/dev/net/tun", os.W_OK):
        pytest.skip("a link needs /dev/net/tun")
    with open("/dev/net/tun", "r+b", buffering=0) as device:
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"long", IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
        fcntl.ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM)  # the kernel then computes no checksums
        run("ip", "address", "add", NEAR, "peer", FAR, "dev", "long")
        run("ip", "link", "set", "long", "mtu", PACKET_BYTES, "txqueuelen", 10_000, "up")
        with subprocess.Popen([compiled("long_link"), str(round_trip_seconds / 2)], stdin=device) as process:
            try:
                yield
            finally:
                process.kill()


def replicate_over_link(node: Node, proxy_port: int | None = None) -> None:
    """Before the node starts. Other brokers then reach it over the link, and clients and controllers directly.

    With `proxy_port`, the brokers connect to that port instead of the one of `REPLICATION_LISTENER`."""
    node.host = NEAR
    client_listener = next(iter(node.listeners))
    port = node.add_listener(REPLICATION_LISTENER, "PLAINTEXT")
    node.settings["inter.broker.listener.name"] = REPLICATION_LISTENER
    for_brokers = f"{REPLICATION_LISTENER}://{FAR}:{proxy_port or port}"
    node.settings["advertised.listeners"] = f"{client_listener}://{node.address},{for_brokers}"
