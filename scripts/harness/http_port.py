"""Requests to a node's HTTP port, from any source address and optionally over TLS. An address is HOST:PORT."""

import base64
import contextlib
import http.client
import json
import ssl
from collections.abc import Mapping
from typing import Any

from harness.connection import HOST
from harness.http_client import Response
from harness.waiting import TIMEOUT
from logins import Login

OK, UNAUTHORIZED, FORBIDDEN = 200, 401, 403
SHOWN_CHARACTERS = 300


def request(
    address: str,
    path: str,
    body: object = None,
    headers: Mapping[str, str] | None = None,
    *,
    tls: ssl.SSLContext | None = None,
    source: str = HOST,
    timeout: float = TIMEOUT,
) -> Response:
    """A GET, or with a body a POST of it as JSON."""
    options: dict[str, Any] = {"timeout": timeout, "source_address": (source, 0)}
    connection: http.client.HTTPConnection
    if tls:
        connection = http.client.HTTPSConnection(address, context=tls, **options)
    else:
        connection = http.client.HTTPConnection(address, **options)
    method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
    with contextlib.closing(connection):
        connection.request(method, path, data, {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        return Response(response.status, response.read().decode())


def basic(user: str, password: str) -> dict[str, str]:
    """The header with a password."""
    return {"Authorization": f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"}


def topics(
    address: str, login: Login | None = None, *, source: str = HOST, tls: ssl.SSLContext | None = None
) -> Response:
    """The console's list of topics."""
    credentials = login and {"mechanism": login.mechanism, "user": login.user, "secret": login.password}
    return request(address, "/api", {"call": "topics", "login": credentials}, tls=tls, source=source)


def expect(response: Response, status: int, text: str = "") -> None:
    assert response.status == status, response.body[:SHOWN_CHARACTERS]
    assert text in response.body


def console_shows_record(http_address: str, topic: str) -> bool:
    search = {"topic": topic, "from": "start", "text": "", "live": False}
    response = request(http_address, "/api", {"call": {"messages": search}})
    return response.status == 200 and bool(json.loads(response.body)["records"])
