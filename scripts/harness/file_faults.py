"""The ways in which a file of a stopped node is lost or corrupted."""

import os
import shutil
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

import google_crc32c

from harness.records import batches

DELETED, TRUNCATED, OLDER = "deleted", "truncated", "older"
# A byte of each field of storage/FORMAT.md.
BATCH = {
    "base offset": 7,
    "high base offset": 5,
    "length": 11,
    "leader epoch": 15,
    "high leader epoch": 13,
    "magic": 16,
    "crc": 20,
    "attributes": 22,
    "last offset": 26,
    "base timestamp": 34,
    "max timestamp": 42,
    "producer id": 50,
    "producer epoch": 52,
    "base sequence": 56,
    "count": 60,
    "record": 200,
}
INDEX = {"offset": 3, "position": 7, "timestamp": 15, "crc": 19, "end offset": -17, "end position": -13}
TXN_INDEX = {"version": 1, "producer id": 9, "first offset": 17, "last offset": 25, "stable offset": 33}
SNAPSHOT = {"magic": 3, "crc": 7, "version": 11, "producers": 15, "offset": 23, "segment": 31, "position": 39}
SUPERBLOCK = {
    "magic": 0,
    "version": 8,
    "flags": 12,
    "generation": 16,
    "incarnation": 24,
    "region": 32,
    "live start": 40,
    "sequence": 48,
    "crc": 56,
}


class Kind(NamedTuple):
    find: Callable[[Path], list[Path]]
    fields: Mapping[str, int]


def _of_segment(number: int, suffix: str) -> Callable[[Path], list[Path]]:
    return lambda directory: [sorted(directory.glob("*.log"))[number].with_suffix(suffix)]


def _named(pattern: str, first: int = 0) -> Callable[[Path], list[Path]]:
    return lambda directory: sorted(directory.glob(pattern))[first:]


PARTITION_FILES = {
    "first segment": Kind(_of_segment(0, ".log"), {}),
    "sealed segment": Kind(_of_segment(1, ".log"), BATCH),
    "active segment": Kind(_of_segment(-1, ".log"), BATCH),
    "sealed index": Kind(_of_segment(1, ".index"), INDEX),
    "active index": Kind(_of_segment(-1, ".index"), INDEX),
    "sealed txnindex": Kind(_of_segment(1, ".txnindex"), TXN_INDEX),
    "active txnindex": Kind(_of_segment(-1, ".txnindex"), TXN_INDEX),
    "all indexes": Kind(_named("*index"), {}),
    "snapshot": Kind(_named("*.snapshot", -1), SNAPSHOT),
    "all snapshots": Kind(_named("*.snapshot"), {}),
    "epochs": Kind(_named("leader-epoch-checkpoint"), {"version": 0, "count": 2, "epoch": 4, "offset": -2}),
    "metadata": Kind(_named("partition.metadata"), {"version": 9, "topic id": 25, "crc": -2}),
    "offsets": Kind(_named("partition.offsets"), {"version": 9, "start": 29, "dirty": 51, "gaps": -19, "crc": -2}),
}
DIRECTORY_FILES = {
    "inventory": Kind(_named("inventory"), {"sign": 0, "topic id": 5, "partition": 25, "crc": -2}),
    "high watermarks": Kind(_named("high-watermarks.?"), {"topic id": 5, "partition": 23, "offset": 25, "crc": -2}),
    "journal": Kind(_named("journal-0"), SUPERBLOCK),
    "clean shutdown": Kind(_named("clean-shutdown"), {"epoch": 0}),
    "format": Kind(_named("format.version"), {"title": 0, "number": -2}),
    "identity": Kind(_named("meta.properties"), {"value": -2}),
}


class Fault(NamedTuple):
    """`change` is DELETED, TRUNCATED, OLDER, or the field in which a bit flips."""

    kind: str
    change: str

    def files(self, directory: Path) -> list[Path]:
        found = (PARTITION_FILES | DIRECTORY_FILES)[self.kind].find(directory)
        assert found, f"{directory} has no {self.kind}"
        return found

    def apply(self, file: Path, backups: list[Path]) -> None:
        """`backups` are older copies of the file's directory, the oldest first."""
        if self.change == DELETED:
            file.unlink()
        elif self.change == TRUNCATED:
            os.truncate(file, file.stat().st_size // 2)
        elif self.change == OLDER:
            pattern = "*.snapshot" if file.suffix == ".snapshot" else file.name
            shutil.copy(next(older for backup in backups for older in backup.glob(pattern)), file)
        else:
            data = bytearray(file.read_bytes())
            start = len(batches(bytes(data))[0].data) if file.suffix == ".log" else 0
            data[start + (PARTITION_FILES | DIRECTORY_FILES)[self.kind].fields[self.change]] ^= 1
            file.write_bytes(data)


def faults_of(kinds: Mapping[str, Kind]) -> Iterator[Fault]:
    for name, kind in kinds.items():
        for change in (DELETED, *kind.fields, TRUNCATED, OLDER):
            yield Fault(name, change)


def downgrade_snapshot(file: Path) -> None:
    """Ends it after its producers, as earlier versions do."""
    header_bytes, producer_bytes, batch_bytes = 48, 31, 32
    data, end = file.read_bytes(), header_bytes
    for _ in range(int.from_bytes(data[12:16])):
        end += producer_bytes + batch_bytes * data[end + producer_bytes - 1]
    file.write_bytes(data[:4] + google_crc32c.value(data[8:end]).to_bytes(4) + data[8:end])
