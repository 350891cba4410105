"""A TCP relay on loopback that lengthens the round trip, for kernels without netem.

Requests wait for the whole delay, and responses pass through the kernel without a copy, so a replica's traffic costs little CPU time.
Each side's TCP still sees the round trip of loopback: the relay does not show the limit that small socket buffers put on a long link."""
import contextlib
import fcntl
import os
import queue
import socket
import threading
import time
from collections.abc import Callable

PIPE_BYTES = 1 << 20
HOST = "127.0.0.1"


class Relay:
    def __init__(self, port: int, target_port: int, delay_seconds: float) -> None:
        self.target_port = target_port
        self.delay_seconds = delay_seconds
        self.listener = socket.create_server((HOST, port))
        self.response_bytes: list[int] = []  # of each connection
        in_background(self.accept)

    def close(self) -> None:
        """Connections end with their peers."""
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            self.response_bytes.append(0)
            in_background(self.serve, client, len(self.response_bytes) - 1)

    def serve(self, client: socket.socket, number: int) -> None:
        with client, socket.create_connection((HOST, self.target_port)) as server:
            for side in (client, server):
                side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            requests: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
            in_background(self.receive_requests, client, requests)
            in_background(send_when_due, requests, server)
            try:
                self.pass_responses(server, client, number)
            finally:
                client.shutdown(socket.SHUT_RDWR)

    def receive_requests(self, client: socket.socket, requests: "queue.SimpleQueue[tuple[float, bytes]]") -> None:
        try:
            while data := client.recv(PIPE_BYTES):
                requests.put((time.monotonic() + self.delay_seconds, data))
        finally:
            requests.put((0, b""))

    def pass_responses(self, server: socket.socket, client: socket.socket, number: int) -> None:
        reading, writing = os.pipe()
        with open(reading, "rb"), open(writing, "wb"):
            fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
            while left := os.splice(server.fileno(), writing, PIPE_BYTES):
                self.response_bytes[number] += left
                while left:
                    left -= os.splice(reading, client.fileno(), left)


def send_when_due(requests: "queue.SimpleQueue[tuple[float, bytes]]", server: socket.socket) -> None:
    for due, data in iter(requests.get, (0, b"")):
        time.sleep(max(0, due - time.monotonic()))
        server.sendall(data)
    server.shutdown(socket.SHUT_WR)


def in_background(function: Callable[..., None], *arguments: object) -> None:
    """The thread ends silently with its socket."""
    threading.Thread(target=_until_closed, args=(function, *arguments), daemon=True).start()


def _until_closed(function: Callable[..., None], *arguments: object) -> None:
    with contextlib.suppress(OSError):
        function(*arguments)
