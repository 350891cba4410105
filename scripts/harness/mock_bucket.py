"""An object store in memory, on loopback."""

import contextlib
import http.server
import re
import threading
import urllib.parse
from typing import Self

from harness.connection import HOST

SHUTDOWN_POLL_SECONDS = 0.05


class Bucket(http.server.ThreadingHTTPServer):
    """Serves inside a `with` block. Like S3 for a user without s3:ListBucket, it returns 403 for a missing object."""

    def __init__(self, port: int) -> None:
        super().__init__((HOST, port), Handler)
        self.url = f"http://{HOST}:{port}"
        self.objects: dict[str, bytes] = {}
        self.requests: list[str] = []
        self.denies_reads = False

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(SHUTDOWN_POLL_SECONDS,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def keys(self, suffix: str) -> list[str]:
        return sorted(key for key in list(self.objects) if key.endswith(suffix))

    def count(self, pattern: str) -> int:
        """Of the requests whose first line or headers match."""
        return sum(bool(re.search(pattern, request)) for request in self.requests)


class Handler(http.server.BaseHTTPRequestHandler):
    server: Bucket
    protocol_version = "HTTP/1.1"

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # brokers are killed
            super().handle()

    def do_PUT(self) -> None:
        key, body = self._receive()
        self.server.objects[key] = body
        self._respond(200)

    def do_GET(self) -> None:
        key, _ = self._receive()
        body = self.server.objects.get(key)
        if body is None or self.server.denies_reads:
            self._respond(403)
        elif "Range" in self.headers:
            first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
            part = body[first : last + 1]
            self._respond(206, part, f"bytes {first}-{first + len(part) - 1}/{len(body)}")
        else:
            self._respond(200, body)

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_POST(self) -> None:
        """DeleteObjects."""
        _, body = self._receive()
        (key,) = re.findall(r"<Key>(.*?)</Key>", body.decode())
        self.server.objects.pop(f"/bucket/{key}", None)
        self._respond(200, f"<DeleteResult><Deleted><Key>{key}</Key></Deleted></DeleteResult>".encode())

    def _receive(self) -> tuple[str, bytes]:
        """The object's key and the request's body."""
        self.server.requests.append(f"{self.command} {self.path}\n{self.headers}")
        key = urllib.parse.unquote(self.path.partition("?")[0])
        return key, self.rfile.read(int(self.headers.get("Content-Length", 0)))

    def _respond(self, status: int, body: bytes = b"", content_range: str = "") -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("ETag", '"1"')
        self.send_header("Last-Modified", self.date_time_string())
        if content_range:
            self.send_header("Content-Range", content_range)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)
