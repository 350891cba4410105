"""The segment files of replicas. What a running node wrote last may be in its journal alone."""

import struct
from collections.abc import Iterable, Mapping
from pathlib import Path

from harness.node import Node
from harness.records import LOG_OVERHEAD
from harness.waiting import wait_until

OFFSET_AND_LENGTH = struct.Struct(">qi")


def batches_in(segment: Path) -> dict[int, bytes]:
    """The complete batches by base offset, whatever their checksums."""
    content = segment.read_bytes()
    found, position = {}, 0
    while position + LOG_OVERHEAD <= len(content):
        base_offset, length = OFFSET_AND_LENGTH.unpack_from(content, position)
        end = position + LOG_OVERHEAD + length
        if length <= 0 or end > len(content):
            break
        found[base_offset] = content[position:end]
        position = end
    return found


def log_of(replica: Path) -> dict[int, bytes]:
    """The batches of all segments in a replica's directory."""
    assert replica.is_dir(), f"there is no replica {replica}"
    return {offset: batch for segment in sorted(replica.glob("*.log")) for offset, batch in batches_in(segment).items()}


def compare(partition: str, log_dirs: Mapping[int, Path], may_be_empty: bool = False) -> None:
    """The replicas of a partition such as `t-0`, in the log directories by node id, must have the same batches."""

    def read(log_dir: Path) -> dict[int, bytes]:
        assert log_dir.is_dir(), f"there is no log directory {log_dir}"
        replica = log_dir / partition  # created with its first batch
        return {} if may_be_empty and not replica.exists() else log_of(replica)

    (first_id, first), *others = ((node_id, read(log_dir)) for node_id, log_dir in log_dirs.items())
    assert first or may_be_empty, f"{partition}: broker {first_id} has no batch"
    for node_id, other in others:
        differing = sorted(offset for offset in first.keys() | other.keys() if first.get(offset) != other.get(offset))
        counts = f"{len(first)} and {len(other)} batches"
        assert not differing, f"{partition}: brokers {first_id} and {node_id} differ at {differing[:5]}: {counts}"


def stop_and_compare(brokers: Iterable[Node], *partitions: str) -> None:
    log_dirs = {}
    for node in brokers:
        node.stop()
        log_dirs[node.id] = node.data
    for partition in partitions:
        compare(partition, log_dirs)


def corrupt_batch(replica: Path, base_offset: int) -> None:
    """Changes the last byte of a batch in the first segment of a stopped node."""
    segment = min(replica.glob("*.log"))
    content = bytearray(segment.read_bytes())
    batch = batches_in(segment)[base_offset]
    content[content.index(batch) + len(batch) - 1] ^= 0xFF
    segment.write_bytes(content)


def wait_for_segment(replica: Path) -> None:
    """The first flush creates it and the replica's directory, possibly after the records are acknowledged."""
    wait_until(lambda: any(replica.glob("*.log")), f"{replica} has a segment")
