"""Topics that are larger than the disk, as sparse copies of one partition, and a reader for them."""

import os
import shutil
from collections.abc import Iterable
from pathlib import Path

from harness.cluster import Cluster
from harness.connection import Connection
from harness.records import batches, record_batch
from harness.units import KIB, MIB

# Each batch has one record and gets an index entry.
RECORD_BYTES = 4 * KIB
BATCH_BYTES = len(record_batch([bytes(RECORD_BYTES)]))
# Opening a log reads this much at most from each end of its active segment.
END_BYTES = 16 * KIB
# The holes would count as corruption.
NO_SCRUBBING = {"millrace.scrub.bytes.per.second": 0}


def fill_first_partition(cluster: Cluster, topic: str, partitions: int, segment_bytes: int, log_bytes: int) -> None:
    cluster.admin.create_topic(topic, configs={"segment.bytes": segment_bytes})
    cluster.fill(topic, log_bytes // BATCH_BYTES * RECORD_BYTES, RECORD_BYTES)
    grown = {"name": topic, "count": partitions, "assignments": None}
    cluster.admin.checked_call("CreatePartitions", 3, {"topics": [grown], "timeout_ms": 60_000})


def copy_first_partition(data: Path, topic: str, partitions: Iterable[int], offsets: range) -> None:
    """The copies have data only at these offsets of the first segment, and share their indexes as hard links."""
    for partition in partitions:
        copy = data / f"{topic}-{partition}"
        copy.mkdir(exist_ok=True)
        for file in (data / f"{topic}-0").iterdir():
            if file.suffix == ".index":
                os.link(file, copy / file.name)
            elif file.suffix == ".log":
                _copy_sparsely(file, copy / file.name, range(0) if int(file.stem) else offsets)
            else:
                shutil.copy(file, copy)


def _copy_sparsely(source: Path, target: Path, offsets: range) -> None:
    ends = [(0, END_BYTES), (max(0, source.stat().st_size - END_BYTES), END_BYTES)]
    with source.open("rb") as original, target.open("wb") as copy:
        for position, count in [*ends, (offsets.start * BATCH_BYTES, len(offsets) * BATCH_BYTES)]:
            os.pwrite(copy.fileno(), os.pread(original.fileno(), count, position), position)


def read_offsets(connection: Connection, topic: str, partitions: Iterable[int], offsets: range) -> int:
    """Reads these offsets of all partitions in turn, checks their order and checksums, and returns the bytes."""
    positions, total = dict.fromkeys(partitions, offsets.start), 0
    while positions:
        limits = {partition: min(MIB, (offsets.stop - at) * BATCH_BYTES) for partition, at in positions.items()}
        for partition, response in connection.fetch(topic, positions, limits).items():
            assert response["error_code"] == 0, f"{topic}-{partition}: error {response['error_code']}"
            if not response["records"]:
                continue
            position = positions.pop(partition)
            for batch in batches(response["records"]):
                assert batch.base_offset == position, f"{topic}-{partition}: {batch.base_offset} instead of {position}"
                position = batch.next_offset
            total += len(response["records"])
            if position < offsets.stop:
                positions[partition] = position
    return total
