"""One address of a Service. As kube-proxy or a load balancer, it forwards each connection to an endpoint."""

import contextlib
import socket
import threading
from collections.abc import Callable

Address = tuple[str, int]


class ServiceProxy:
    def __init__(self, address: Address, endpoint: Callable[[], Address | None]) -> None:
        self.listener = socket.create_server(address)
        self.endpoint = endpoint
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._forward, args=(self.listener.accept()[0],), daemon=True).start()

    def _forward(self, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError):
            if (endpoint := self.endpoint()) is not None:
                with socket.create_connection(endpoint) as server:
                    threading.Thread(target=_copy, args=(server, client), daemon=True).start()
                    _copy(client, server)


def _copy(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(1 << 16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
