"""A TCP proxy, which can limit the bandwidth of its connections."""

import contextlib
import math
import socket
import threading
import time
from collections.abc import Iterator

from harness.connection import HOST
from harness.units import KIB

PIECE_BYTES = 64 * KIB
# A connection may exceed its bandwidth by the bytes of this time, which makes up for a thread that wakes up late.
BURST_SECONDS = 0.002


@contextlib.contextmanager
def proxy(port: int, target_port: int, host: str = HOST, bytes_per_second: float = math.inf) -> Iterator[None]:
    """Forwards TCP connections inside the block, and closes all of them at its end.

    Each direction of each connection has the whole bandwidth."""
    listener = socket.create_server((host, port))
    connections: list[socket.socket] = []

    def accept() -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = listener.accept()
                try:
                    server = socket.create_connection((host, target_port))
                except OSError:
                    client.close()
                    continue
                connections.extend((client, server))
                for source, sink in (client, server), (server, client):
                    threading.Thread(target=_copy, args=(source, sink, bytes_per_second), daemon=True).start()

    acceptor = threading.Thread(target=accept, daemon=True)
    acceptor.start()
    try:
        yield
    finally:
        _close(listener)
        acceptor.join()
        for connection in connections:
            _close(connection)


def _copy(source: socket.socket, sink: socket.socket, bytes_per_second: float) -> None:
    due = 0.0
    with contextlib.suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while piece := source.recv(PIECE_BYTES):
            now = time.monotonic()
            due = max(due, now - BURST_SECONDS) + len(piece) / bytes_per_second
            if due > now:
                time.sleep(due - now)
            sink.sendall(piece)
        sink.shutdown(socket.SHUT_RDWR)


def _close(connection: socket.socket) -> None:
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    connection.close()
