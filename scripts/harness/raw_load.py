"""Loads that repeat one encoded request, so that a node rather than the client is the limit."""

import contextlib
import struct
from collections.abc import Iterator

from harness.connection import API_KEYS, MESSAGES, PRODUCE_VERSION, Fields, error_codes, produce_request
from harness.node import Node
from harness.units import MIB
from harness.waiting import Background

PRODUCE = MESSAGES["request", 0]


def request_frame(api: str, version: int, request: Fields, client_id: str = "test") -> bytes:
    """With its length, and the correlation id 0."""
    message = MESSAGES["request", API_KEYS[api]]
    header = struct.pack(">hhih", message.key, version, 0, len(client_id)) + client_id.encode()
    frame = header + b"\0" * message.is_flexible(version) + message.encode(request, version)
    return struct.pack(">i", len(frame)) + frame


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
    """Like `producing` with acks=0, so that the client is not the limit.

    A connection has a limited number of unfinished requests, so on a durable topic its rate depends on the disk."""
    request = request_frame("Produce", PRODUCE_VERSION, produce_request("t", batches, acks=0), client_id)
    burst = request * (MIB // len(request))
    with node.connect() as connection, Background(lambda: connection.socket.sendall(burst)):
        yield
