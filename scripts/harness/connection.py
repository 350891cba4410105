"""A client that sends any request, and retries nothing. A message is a dict with the fields of protocol/schemas."""

import collections
import socket
import ssl
import struct
from collections.abc import Mapping
from typing import Any, Self

import paths
import schema
from harness.units import MIB
from harness.waiting import TIMEOUT
from logins import Login
from sasl_client import SaslClient

Fields = dict[str, Any]

HOST = "127.0.0.1"
MESSAGES = schema.load(paths.ROOT / "protocol/schemas")
API_KEYS = {message.name.removesuffix("Request"): key for (kind, key), message in MESSAGES.items() if kind == "request"}
INT32 = struct.Struct(">i")
NO_TAGGED_FIELDS = b"\0"
# The last versions with topic names.
PRODUCE_VERSION, FETCH_VERSION = 12, 12
LATEST, EARLIEST = -1, -2


class AuthenticationError(ConnectionError):
    pass


class Connection(SaslClient):
    """Raises ConnectionError when the node closes it, and TimeoutError when the node does not respond.

    `source` is the loopback address that it comes from."""

    def __init__(
        self,
        port: int,
        tls: ssl.SSLContext | None = None,
        *,
        host: str = HOST,
        login: Login | None = None,
        source: str | None = None,
        client_id: str = "test",
        timeout: float = TIMEOUT,
        receive_buffer: int | None = None,
    ) -> None:
        self._client_id = client_id.encode()
        self._correlation_id = 0
        self._in_flight: collections.deque[tuple[int, str, int]] = collections.deque()
        self.socket = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
        self.socket.settimeout(timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        if source:
            self.socket.bind((source, 0))
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        try:
            self.socket.connect((host, port))
            if login and (response := self.authenticate(login))["error_code"]:
                raise AuthenticationError(f"{login.user} with {login.mechanism}: {response}")
        except OSError:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.socket.close()

    def call(self, api: str, version: int, request: Fields | bytes) -> Fields:
        self.send(api, version, request)
        return self.receive()

    def checked_call(self, api: str, version: int, request: Fields) -> Fields:
        response = self.call(api, version, request)
        assert not error_codes(response), f"{api} failed: {response}"
        return response

    def send(self, api: str, version: int, request: Fields | bytes) -> None:
        """Does not read the response. Bytes are sent as the body, unchanged."""
        message = MESSAGES["request", API_KEYS[api]]
        body = request if isinstance(request, bytes) else message.encode(request, version)
        self._correlation_id += 1
        header = struct.pack(">hhih", message.key, version, self._correlation_id, len(self._client_id))
        header += self._client_id + (NO_TAGGED_FIELDS if message.is_flexible(version) else b"")
        self.socket.sendall(INT32.pack(len(header) + len(body)) + header + body)
        if isinstance(request, bytes) or request.get("acks") != 0:
            self._in_flight.append((self._correlation_id, api, version))

    def receive(self) -> Fields:
        """The response to the oldest request in flight."""
        size = INT32.unpack(self._read(INT32.size))[0]
        correlation_id, api, version = self._in_flight.popleft()
        message = MESSAGES["response", API_KEYS[api]]
        has_tags = message.is_flexible(version) and api != "ApiVersions"
        header = INT32.pack(correlation_id) + (NO_TAGGED_FIELDS if has_tags else b"")
        assert self._read(len(header)) == header, f"the {api} response has a wrong header"
        return message.decode(self._read(size - len(header)), version)

    def produce(self, topic: str, partition: int, batch: bytes, **fields: object) -> Fields:
        """The partition's part of the response."""
        response = self.call("Produce", PRODUCE_VERSION, produce_request(topic, {partition: batch}) | fields)
        return response["responses"][0]["partition_responses"][0]

    def fetch(
        self,
        topic: str,
        offsets: Mapping[int, int],
        partition_max_bytes: int | Mapping[int, int] = MIB,
        **fields: object,
    ) -> dict[int, Fields]:
        """The parts of the response, by partition."""
        response = self.call("Fetch", FETCH_VERSION, fetch_request(topic, offsets, partition_max_bytes, **fields))
        assert response["error_code"] == 0, f"Fetch failed with error {response['error_code']}"
        return {part["partition_index"]: part for found in response["responses"] for part in found["partitions"]}

    def list_offsets(self, topic: str, partitions: list[int], timestamp: int = LATEST) -> dict[int, int]:
        """A partition with an error is missing."""
        wanted = [{"partition_index": partition, "timestamp": timestamp} for partition in partitions]
        response = self.call("ListOffsets", 7, {"replica_id": -1, "topics": [{"name": topic, "partitions": wanted}]})
        parts = response["topics"][0]["partitions"]
        return {part["partition_index"]: part["offset"] for part in parts if not part["error_code"]}

    def _read(self, count: int) -> bytes:
        pieces = []
        while count:
            if not (piece := self.socket.recv(min(count, MIB))):
                raise ConnectionError("the node closed the connection")
            pieces.append(piece)
            count -= len(piece)
        return b"".join(pieces)


def produce_request(topic: str, batches: Mapping[int, bytes], acks: int = -1) -> Fields:
    partitions = [{"index": partition, "records": batch} for partition, batch in batches.items()]
    return {
        "acks": acks,
        "timeout_ms": int(TIMEOUT * 1000),
        "topic_data": [{"name": topic, "partition_data": partitions}],
    }


def fetch_request(
    topic: str, offsets: Mapping[int, int], partition_max_bytes: int | Mapping[int, int] = MIB, **fields: object
) -> Fields:
    """With the defaults of Kafka's consumer, and without a session. The limit is one for all, or one by partition."""
    if isinstance(partition_max_bytes, int):
        partition_max_bytes = dict.fromkeys(offsets, partition_max_bytes)
    partitions = [
        {"partition": partition, "fetch_offset": offset, "partition_max_bytes": partition_max_bytes[partition]}
        for partition, offset in offsets.items()
    ]
    topics = [{"topic": topic, "partitions": partitions}]
    return {"max_wait_ms": 500, "min_bytes": 1, "max_bytes": 50 * MIB, "topics": topics, **fields}


def error_codes(response: object) -> set[int]:
    """The error codes other than NONE, anywhere in a response."""
    codes: set[int] = set()
    pending = [response]
    while pending:
        part = pending.pop()
        if isinstance(part, dict):
            codes.update(code for name, code in part.items() if code and str(name).endswith("error_code"))
            pending += part.values()
        elif isinstance(part, list):
            pending += part
    return codes
