"""Record batches of format 2. Compression is left to the caller."""

import struct
import time
from collections.abc import Sequence
from typing import NamedTuple

import google_crc32c

from schema import Reader
from transaction_wire import varint

# Base offset, length, leader epoch, magic, checksum.
FRAME = struct.Struct(">qiibI")
# Attributes, last offset delta, first and largest timestamp, producer id, epoch, base sequence, record count.
HEADER = struct.Struct(">hiqqqhii")
LOG_OVERHEAD = 12  # the base offset and the length, which the length excludes
MAGIC = 2
COMPRESSION, TRANSACTIONAL, CONTROL = 0x07, 0x10, 0x20
LZ4 = 3


class Record(NamedTuple):
    offset: int
    key: bytes | None
    value: bytes | None


class Batch(NamedTuple):
    base_offset: int
    next_offset: int
    producer_id: int
    attributes: int
    data: bytes

    @property
    def is_control(self) -> bool:
        return bool(self.attributes & CONTROL)

    @property
    def first_timestamp(self) -> int:
        """In milliseconds."""
        _attributes, _last_delta, timestamp, *_ = HEADER.unpack_from(self.data, FRAME.size)
        return timestamp

    def records(self) -> list[Record]:
        assert not self.attributes & COMPRESSION, "the batch is compressed"
        reader, records = Reader(self.data[FRAME.size + HEADER.size :]), []
        while reader.left():
            record = Reader(_read_bytes(reader))
            _attributes, _timestamp_delta, offset_delta = record.take(1), _read_varint(record), _read_varint(record)
            records.append(Record(self.base_offset + offset_delta, _read_bytes(record), _read_bytes(record)))
        return records


def record_batch(
    values: Sequence[bytes | None],
    keys: Sequence[bytes | None] | None = None,
    *,
    producer_id: int = -1,
    epoch: int = 0,
    sequence: int = 0,
    transactional: bool = False,
    timestamp: int | None = None,
) -> bytes:
    """`timestamp` is in milliseconds, by default the current time."""
    producer = (producer_id, epoch, sequence) if producer_id >= 0 else (-1, -1, -1)
    attributes = TRANSACTIONAL if transactional else 0
    return framed_batch(encode_records(values, keys), len(values), attributes, producer, timestamp)


def encode_records(values: Sequence[bytes | None], keys: Sequence[bytes | None] | None = None) -> bytes:
    return b"".join(
        _with_length(b"\0\0" + varint(delta) + _with_length(key) + _with_length(value) + b"\0")
        for delta, (key, value) in enumerate(zip(keys or [None] * len(values), values, strict=True))
    )


def framed_batch(
    records: bytes, count: int, attributes: int, producer: tuple[int, int, int], timestamp: int | None = None
) -> bytes:
    """Puts a header before encoded records. `producer` is the id, the epoch and the first sequence number."""
    timestamp = time.time_ns() // 1_000_000 if timestamp is None else timestamp
    body = HEADER.pack(attributes, count - 1, timestamp, timestamp, *producer, count) + records
    return FRAME.pack(0, FRAME.size - LOG_OVERHEAD + len(body), 0, MAGIC, google_crc32c.value(body)) + body


def batches(data: bytes) -> list[Batch]:
    """The complete batches of a fetched partition. Fails on a wrong checksum."""
    found, position = [], 0
    while position + FRAME.size <= len(data):
        offset, length, _, magic, checksum = FRAME.unpack_from(data, position)
        assert magic == MAGIC and length > HEADER.size, f"no batch at position {position}"
        end = position + LOG_OVERHEAD + length
        if end > len(data):
            break
        body = data[position + FRAME.size : end]
        assert google_crc32c.value(body) == checksum, f"the batch at offset {offset} is corrupt"
        attributes, last_delta, _, _, producer_id, *_ = HEADER.unpack_from(body)
        found.append(Batch(offset, offset + last_delta + 1, producer_id, attributes, data[position:end]))
        position = end
    return found


def _with_length(data: bytes | None) -> bytes:
    return varint(-1) if data is None else varint(len(data)) + data


def _read_varint(reader: Reader) -> int:
    zigzag = reader.varint()
    return zigzag >> 1 ^ -(zigzag & 1)


def _read_bytes(reader: Reader) -> bytes | None:
    length = _read_varint(reader)
    return None if length < 0 else reader.take(length)
