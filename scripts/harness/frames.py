"""Frames without a header, as SASL uses them after SaslHandshake version 0."""

from harness.connection import INT32, Connection


def framed(content: bytes) -> bytes:
    return INT32.pack(len(content)) + content


def send_frame(connection: Connection, content: bytes) -> None:
    connection.socket.sendall(framed(content))


def receive_frame(connection: Connection) -> bytes:
    """Raises ConnectionError if the node closes the connection."""
    [size] = INT32.unpack(connection._read(INT32.size))
    return connection._read(size)
