"""The files of a replica: corrupting them, and comparing replicas that have removed records independently of each other."""
from __future__ import annotations

import contextlib
import dataclasses
import io
import pathlib
import random
import struct
from collections.abc import Iterator

from replicas import batches_in, log_of

# Positions in a batch.
LAST_OFFSET_DELTA, RECORD_COUNT, RECORDS = 23, 57, 61


@dataclasses.dataclass(frozen=True)
class Batch:
    """A batch of a sealed segment, as it was before the test corrupted the replica."""
    segment: pathlib.Path
    position: int
    offset: int
    content: bytes

    def corrupt(self) -> None:
        """Inverts its last byte, which only the checksum reveals."""
        with self.segment.open("r+b") as segment:
            segment.seek(self.position + len(self.content) - 1)
            segment.write(bytes([self.content[-1] ^ 0xFF]))

    def flip_base_offset(self, bit: int) -> None:
        """The checksum does not cover this field."""
        with self.segment.open("r+b") as segment:
            segment.seek(self.position)
            segment.write(struct.pack(">Q", self.offset ^ (1 << bit)))

    def is_intact(self) -> bool:
        """Whether the replica has it, in any segment."""
        with contextlib.suppress(FileNotFoundError):  # the broker may be replacing the directory
            return log_of(self.segment.parent).get(self.offset) == self.content
        return False


def sealed_batch(directory: pathlib.Path, chance: random.Random) -> Batch | None:
    """Any batch of a sealed segment that has its index, and so is written completely; None while there is none."""
    segments = [file for file in sorted(directory.glob("*.log"))[:-1] if file.with_suffix(".index").exists()]
    found = []
    for segment in segments:
        position = 0
        for offset, content in batches_in(segment).items():
            found.append(Batch(segment, position, offset, content))
            position += len(content)
    return chance.choice(found) if found else None


def end_of(offset: int, batch: bytes) -> int:
    """The offset after a batch."""
    return offset + int(struct.unpack_from(">i", batch, LAST_OFFSET_DELTA)[0]) + 1


def log_end_offset(directory: pathlib.Path) -> int:
    return end_of(*max(log_of(directory).items()))


def compare_from(log_start: int, partition: str, data: dict[int, pathlib.Path]) -> None:
    """The replicas of stopped brokers have the same batches from the log start offset on."""
    def kept(directory: pathlib.Path) -> dict[object, object]:
        return {offset: batch for offset, batch in log_of(directory / partition).items() if end_of(offset, batch) > log_start}
    _assert_equal(partition, {number: kept(directory) for number, directory in data.items()})


def compare_keys(partition: str, data: dict[int, pathlib.Path]) -> None:
    """The replicas of stopped brokers have the same last value of every key, however far each is compacted."""
    def values(directory: pathlib.Path) -> dict[object, object]:
        last = dict(record for _, batch in sorted(log_of(directory / partition).items()) for record in _records(batch))
        return {key: value for key, value in last.items() if value is not None}
    _assert_equal(partition, {number: values(directory) for number, directory in data.items()})


def _assert_equal(partition: str, contents: dict[int, dict[object, object]]) -> None:
    (first_broker, first), *others = contents.items()
    assert first, f"{partition}: broker {first_broker} has nothing"
    for broker, other in others:
        differing = [key for key in first | other if first.get(key) != other.get(key)]
        assert not differing, f"{partition}: brokers {first_broker} and {broker} differ at {differing[:5]}: {len(first)} and {len(other)}"


def _records(batch: bytes) -> Iterator[tuple[bytes | None, bytes | None]]:
    """The keys and values of an uncompressed batch."""
    records = io.BytesIO(batch[RECORDS:])
    for _ in range(struct.unpack_from(">i", batch, RECORD_COUNT)[0]):
        record = io.BytesIO(records.read(_varint(records)))
        record.read(1)  # attributes
        _varint(record)  # timestamp
        _varint(record)  # offset
        yield _nullable_bytes(record), _nullable_bytes(record)


def _nullable_bytes(source: io.BytesIO) -> bytes | None:
    length = _varint(source)
    return None if length < 0 else source.read(length)


def _varint(source: io.BytesIO) -> int:
    value, shift = 0, 0
    while True:
        byte = source.read(1)[0]
        value |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            return (value >> 1) ^ -(value & 1)
