"""The files of a replica: corrupting them, and comparing replicas that have removed records independently."""

import contextlib
import dataclasses
import random
import struct
from collections.abc import Mapping
from pathlib import Path

from harness import records
from harness.segments import batches_in, log_of

LAST_OFFSET_DELTA_POSITION = 23


@dataclasses.dataclass(frozen=True)
class Batch:
    """A batch of a sealed segment, as it was before the test corrupted the replica."""

    segment: Path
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
            segments = self.segment.parent.glob("*.log")
            return any(batches_in(segment).get(self.offset) == self.content for segment in segments)
        return False


def sealed_batch(directory: Path, chance: random.Random) -> Batch | None:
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
    return offset + int(struct.unpack_from(">i", batch, LAST_OFFSET_DELTA_POSITION)[0]) + 1


def log_end_offset(directory: Path) -> int:
    return end_of(*max(log_of(directory).items()))


def log_start_offset(directory: Path) -> int:
    file = directory / "partition.offsets"
    if not file.exists():
        return 0
    return int(dict(line.split(": ") for line in file.read_text().splitlines())["log_start_offset"])


def compare_from(log_start: int, partition: str, data: Mapping[int, Path]) -> None:
    """The replicas of stopped brokers have the same batches from the log start offset on."""

    def retained(log_dir: Path) -> dict[object, object]:
        log = log_of(log_dir / partition)
        return {offset: batch for offset, batch in log.items() if end_of(offset, batch) > log_start}

    _assert_equal(partition, {node_id: retained(log_dir) for node_id, log_dir in data.items()})


def compare_keys(partition: str, data: Mapping[int, Path]) -> None:
    """The replicas of stopped brokers have the same last value of every key, however far each is compacted."""

    def values(log_dir: Path) -> dict[object, object]:
        log = b"".join(batch for _, batch in sorted(log_of(log_dir / partition).items()))
        last = {record.key: record.value for batch in records.batches(log) for record in batch.records()}
        return {key: value for key, value in last.items() if value is not None}

    _assert_equal(partition, {node_id: values(log_dir) for node_id, log_dir in data.items()})


def _assert_equal(partition: str, contents: dict[int, dict[object, object]]) -> None:
    (first_id, first), *others = contents.items()
    assert first, f"{partition}: broker {first_id} has nothing"
    for node_id, other in others:
        differing = [key for key in first | other if first.get(key) != other.get(key)]
        counts = f"{len(first)} and {len(other)} entries"
        assert not differing, f"{partition}: brokers {first_id} and {node_id} differ at {differing[:5]}: {counts}"
