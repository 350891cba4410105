"""Requests to a node's HTTP port."""

import json
import urllib.error
import urllib.request
from collections.abc import Mapping
from typing import NamedTuple

from harness.waiting import TIMEOUT

WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Response(NamedTuple):
    status: int
    body: str


def request(
    address: str, path: str, body: object = None, headers: Mapping[str, str] | None = None, timeout: float = TIMEOUT
) -> Response:
    """A GET, or with a body a POST of it as JSON. Raises OSError if there is no response."""
    data = None if body is None else json.dumps(body).encode()
    message = urllib.request.Request(
        f"http://{address}{path}", data, {"Content-Type": "application/json", **(headers or {})}
    )
    try:
        with WITHOUT_PROXY.open(message, timeout=timeout) as response:
            return Response(response.status, response.read().decode())
    except urllib.error.HTTPError as error:
        return Response(error.code, error.read().decode())
