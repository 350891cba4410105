"""Requests to a node's HTTP port, from any source address and optionally over TLS. An address is HOST:PORT."""

import contextlib
import http.client
import json

from harness import TIMEOUT
from harness.connection import HOST
from harness.http_client import Response

OK, UNAUTHORIZED, FORBIDDEN = 200, 401, 403
SHOWN_CHARACTERS = 300


def request(address, path, body=None, headers=None, *, tls=None, source=HOST, timeout=TIMEOUT):
    """A GET, or with a body a POST of it as JSON."""
    options = {"timeout": timeout, "source_address": (source, 0)}
    if tls:
        connection = http.client.HTTPSConnection(address, context=tls, **options)
    else:
        connection = http.client.HTTPConnection(address, **options)
    method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
    with contextlib.closing(connection):
        connection.request(method, path, data, {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        return Response(response.status, response.read().decode())


def topics(address, login=None, *, source=HOST, tls=None):
    """The console's list of topics."""
    credentials = login and {"mechanism": login.mechanism, "user": login.user, "secret": login.password}
    return request(address, "/api", {"call": "topics", "login": credentials}, tls=tls, source=source)


def expect(response, status, text=""):
    assert response.status == status, response.body[:SHOWN_CHARACTERS]
    assert text in response.body
