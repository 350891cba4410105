"""One of the two brokers under comparison: a connection to it, and the names that its own ids stand for."""
import socket
import struct

from schema import Reader

API_VERSIONS = 18
# Not the leader yet, loading, not available, not the coordinator yet, a transaction that still completes.
NOT_YET = {6, 14, 15, 16, 51}
CLOSED = {"": "the connection was closed"}


class Side:
    def __init__(self, name, port, messages, source="127.0.0.1"):
        self.name, self.port, self.messages, self.source = name, port, messages, source
        self.variables = {}
        self.symbols = {}
        self.connection = None
        self.correlation = 0

    def note(self, variable, value, is_id=True):
        """What this broker calls something that a request names by `Ref(variable)`; an id stands for the same thing in every answer."""
        self.variables[variable] = value
        if is_id and value != -1:
            self.symbols[value] = f"<{variable}>"

    def ask(self, key, version, value, patience=10.0):
        """The decoded answer; CLOSED when the broker closes instead; None for a produce that is never answered."""
        try:
            self.connected(patience).sendall(self.frame(key, version, value))
            if key == 0 and value.get("acks") == 0:
                return None
            return self.answer(key, version, self.correlation)
        except TimeoutError:
            self.close()
            return {"": f"no answer within {patience} s"}
        except OSError:
            self.close()
            return dict(CLOSED)

    def frame(self, key, version, value):
        """The next request as it travels."""
        request = self.messages["request", key]
        self.correlation += 1
        header = struct.pack(">hhih", key, version, self.correlation, 12) + b"differential" + (b"\x00" if request.is_flexible(version) else b"")
        return framed(header + request.encode(value, version))

    def next_frame(self):
        return self._exactly(struct.unpack(">i", self._exactly(4))[0])

    def answer(self, key, version, correlation):
        response, answer = self.messages["response", key], Reader(self.next_frame())
        if answer.fixed(">i") != correlation:
            raise ValueError(f"{self.name}: an answer to another request")
        if response.is_flexible(version) and key != API_VERSIONS:
            for _ in range(answer.varint()):
                answer.varint()
                answer.take(answer.varint())
        return response.decode(answer.take(answer.left()), version)

    def close(self):
        if self.connection:
            self.connection.close()
            self.connection = None

    def open(self, patience):
        self.connection = socket.create_connection(("127.0.0.1", self.port), patience, (self.source, 0))
        self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def connected(self, patience):
        if self.connection is None:
            self.open(patience)
        self.connection.settimeout(patience)
        return self.connection

    def _exactly(self, count):
        data = bytearray()
        while len(data) < count:
            piece = self.connection.recv(count - len(data))
            if not piece:
                raise OSError("closed")
            data += piece
        return bytes(data)


def framed(body):
    return struct.pack(">i", len(body)) + body


class Ref:
    """Stands in a request for what each broker itself calls this: a topic's id, a member, a producer."""

    def __init__(self, variable, offset=0):
        self.variable, self.offset = variable, offset

    def __repr__(self):
        return f"<{self.variable}>" + (f"{self.offset:+}" if self.offset else "")


def resolved(value, side):
    if isinstance(value, Ref):
        known = side.variables[value.variable]
        return known + value.offset if value.offset else known
    if isinstance(value, dict):
        return {name: resolved(inner, side) for name, inner in value.items()}
    if isinstance(value, list):
        return [resolved(inner, side) for inner in value]
    return value
