"""Creates very many transactional ids and groups, at little cost to the client."""

import contextlib
import struct
import time

from harness import messages
from harness.connection import Fields
from harness.node import Node
from harness.raw_load import request_frame
from harness.waiting import TIMEOUT

PLACEHOLDER = "NNNNNNNNNN"
NAME = f"application-{PLACEHOLDER}"
CONNECTIONS, IN_FLIGHT = 200, 20
LOAD_IN_PROGRESS = 14


def create_transactional_ids(node: Node, numbers: range) -> None:
    _call_all(node, "InitProducerId", 1, {"transactional_id": NAME, "transaction_timeout_ms": 60_000}, numbers, -12)


def create_groups(node: Node, topic: str, numbers: range) -> None:
    """Each has one offset and no member."""
    _call_all(node, "OffsetCommit", 7, messages.commit_offsets(NAME, topic, {0: 0}), numbers, -2)


def _call_all(node: Node, api: str, version: int, request: Fields, numbers: range, error_at: int) -> None:
    """Retries while a coordinator loads. `error_at` is the position of the error code from the end of a response."""
    before, after = request_frame(api, version, request).split(PLACEHOLDER.encode())
    left, deadline = list(numbers), time.monotonic() + 5 * TIMEOUT
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(node.connect()).socket for _ in range(CONNECTIONS)]
        files = [stack.enter_context(socket.makefile("rb")) for socket in sockets]
        while left:
            assert time.monotonic() < deadline, f"{len(left)} {api} requests are left"
            parts = [[left.pop() for _ in range(min(IN_FLIGHT, len(left)))] for _ in sockets]
            for socket, part in zip(sockets, parts, strict=True):
                socket.sendall(b"".join(b"%b%010d%b" % (before, number, after) for number in part))
            for file, part in zip(files, parts, strict=True):
                for number in part:
                    [error] = struct.unpack_from(">h", file.read(int.from_bytes(file.read(4))), error_at)
                    assert error in (0, LOAD_IN_PROGRESS), f"{api} for number {number} failed with error {error}"
                    if error:
                        left.append(number)
