"""Loads that repeat one encoded request, so that a node rather than the client is the limit."""

import contextlib
import struct
from collections.abc import Iterator

from harness.connection import MESSAGES, PRODUCE_VERSION, error_codes, produce_request
from harness.node import Node
from harness.units import MIB
from harness.waiting import Background

PRODUCE = MESSAGES["request", 0]


@contextlib.contextmanager
def producing(node: Node, client_id: str, batches: dict[int, bytes], in_flight: int = 4) -> Iterator[None]:
    """Sends the same request to topic `t` as fast as the node takes it, at little cost to the client."""
    request = PRODUCE.encode(produce_request("t", batches), PRODUCE_VERSION)
    with node.connect(client_id=client_id) as connection:

        def step() -> None:
            connection.send("Produce", PRODUCE_VERSION, request)
            assert not error_codes([connection.receive()])

        for _ in range(in_flight - 1):
            connection.send("Produce", PRODUCE_VERSION, request)
        with Background(step):
            yield


@contextlib.contextmanager
def flooding(node: Node, client_id: str, batches: dict[int, bytes]) -> Iterator[None]:
    """Like `producing` with acks=0, so that neither the client nor the disk's latency is the limit."""
    header = struct.pack(">hhih", PRODUCE.key, PRODUCE_VERSION, 0, len(client_id)) + client_id.encode() + b"\0"
    request = header + PRODUCE.encode(produce_request("t", batches, acks=0), PRODUCE_VERSION)
    burst = (struct.pack(">i", len(request)) + request) * (MIB // len(request))
    with node.connect() as connection, Background(lambda: connection.socket.sendall(burst)):
        yield
