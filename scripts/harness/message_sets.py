"""Encodes message sets, the record formats v0 and v1."""

import gzip
import struct
import time
import zlib

import lz4.frame
import snappy

from harness.node import Node

CODECS = {"none": 0, "gzip": 1, "snappy": 2, "raw-snappy": 2, "lz4": 3}
LOG_APPEND_TIME = 1 << 3
XERIAL_HEADER = b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1)
LZ4_HEADER_CHECKSUM = 6
FIRST_SEGMENT = f"{0:020}.log"


def now_ms() -> int:
    return int(time.time() * 1000)


def framed(body: bytes, offset: int = 0) -> bytes:
    """An entry with the right size and CRC for `body`, which begins with the magic."""
    return struct.pack(">qiI", offset, len(body) + 4, zlib.crc32(body)) + body


def nullable(data: bytes | None) -> bytes:
    return struct.pack(">i", -1) if data is None else struct.pack(">i", len(data)) + data


def message(
    magic: int, key: bytes | None, value: bytes | None, offset: int = 0, timestamp: int = -1, attributes: int = 0
) -> bytes:
    encoded_time = struct.pack(">q", timestamp) if magic else b""
    return framed(bytes([magic, attributes]) + encoded_time + nullable(key) + nullable(value), offset)


def compressed(magic: int, codec: str, data: bytes) -> bytes:
    if codec == "gzip":
        return gzip.compress(data)
    if codec == "raw-snappy":
        return bytes(snappy.compress(data))
    if codec == "snappy":
        return XERIAL_HEADER + nullable(snappy.compress(data))
    frame = bytearray(lz4.frame.compress(data, block_linked=False, store_size=False))
    if magic == 0:
        frame[LZ4_HEADER_CHECKSUM] ^= 0x55  # the clients of that time computed it wrongly (KIP-57)
    return bytes(frame)


def wrapper(magic: int, codec: str, inner: bytes, offset: int = 0, timestamp: int = -1, attributes: int = 0) -> bytes:
    """The messages as they are if the codec is `none`."""
    if codec == "none":
        return inner
    return message(magic, None, compressed(magic, codec, inner), offset, timestamp, attributes | CODECS[codec])


def replace_log(node: Node, topic: str, messages: bytes) -> None:
    """Of the first partition on a stopped Kafka node. A KRaft broker cannot write these formats itself."""
    replica = node.data / f"{topic}-0"
    # Logs of these formats have no leader epochs.
    for file in [*replica.glob("0*"), replica / "leader-epoch-checkpoint"]:
        file.unlink(missing_ok=True)
    (replica / FIRST_SEGMENT).write_bytes(messages)
