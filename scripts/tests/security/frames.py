"""Requests as bytes, for tests that split them or send several in one packet."""

import contextlib
import ssl
import struct

from harness.connection import API_KEYS, HOST, INT32, MESSAGES, NO_TAGGED_FIELDS
from harness.frames import framed

CORRELATION_ID, CLIENT_ID = 1, b"test"


def request_frame(api, version, request):
    message = MESSAGES["request", API_KEYS[api]]
    header = struct.pack(">hhih", message.key, version, CORRELATION_ID, len(CLIENT_ID)) + CLIENT_ID
    tags = NO_TAGGED_FIELDS if message.is_flexible(version) else b""
    return framed(header + tags + message.encode(request, version))


def read_response(stream, api, version):
    """From a socket, which is not read beyond it."""
    message = MESSAGES["response", API_KEYS[api]]
    payload = _read(stream, INT32.unpack(_read(stream, INT32.size))[0])
    header = INT32.pack(CORRELATION_ID) + (NO_TAGGED_FIELDS if message.is_flexible(version) else b"")
    assert payload.startswith(header)
    return message.decode(payload.removeprefix(header), version)


def client_hello(context):
    sent = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname=HOST).do_handshake()
    return sent.read()


def _read(stream, count):
    data = b""
    while len(data) < count:
        piece = stream.recv(count - len(data))
        assert piece, "the node closed the connection"
        data += piece
    return data
