"""Healing replaces as little as it can, and a second fault finds no less than there was before it."""

import os
import time
from pathlib import Path

import pytest

import error_lines
from harness import BROKER, KIB, MIB, Cluster, Disk, Limits, Node, batches, error_codes, record_batch, wait_until

pytestmark = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])

RECORD_BYTES = 64 * KIB
RECORDS = 64
BATCH_BYTES = len(record_batch([bytes(RECORD_BYTES)]))
MAGIC = 16
REPLACED, SET_ASIDE = "replaced corrupt segment", "set replica directory aside"
SETTINGS = {
    "log.initial.task.delay.ms": 0,
    "millrace.scrub.interval.ms": 500,
    "millrace.scrub.bytes.per.second": 1 << 30,
    "millrace.disk.reserve.bytes": 8 * MIB,
    "replica.high.watermark.checkpoint.interval.ms": 100,
}
UNCLEAN = {"unclean.leader.election.enable": True}


def start(cluster: Cluster, shards: int, configs=None, disk=None, records=RECORDS) -> tuple[Node, Node]:
    """Broker 2 leads `t-0`, and broker 3 follows. Node 1 is the controller."""
    cluster.expect_errors(*error_lines.CORRUPT_REPLICA)
    cluster.add()
    first, second = cluster.add(BROKER, limits=Limits(disk=disk)), cluster.add(BROKER)
    cluster.start(shards=shards, settings=SETTINGS)
    cluster.admin.create_topic("t", assignment=[[2, 3]], configs={"segment.bytes": MIB, **(configs or {})})
    cluster.fill("t", records * RECORD_BYTES, RECORD_BYTES)
    wait_until(lambda: all(len(segments(node)) > 3 for node in (first, second)), "segments are sealed")
    return first, second


def segments(node: Node) -> list[Path]:
    return sorted((node.data / "t-0").glob("*.log"))


def flip(segment: Path, position: int) -> None:
    with segment.open("r+b") as file:
        [byte] = os.pread(file.fileno(), 1, position)
        os.pwrite(file.fileno(), bytes([byte ^ 4]), position)


def restart_as_corrupt(node: Node) -> None:
    """As after a fault that only a copy of the whole replica removes."""
    node.stop()
    (node.data / "t-0" / "corrupt-replica").touch()
    node.spawn()


def read_end(node: Node, offset: int = 0) -> int:
    """The first offset from `offset` on that the node does not return."""
    with node.connect() as connection:
        while found := batches(connection.fetch("t", {0: offset}, max_wait_ms=0)[0]["records"] or b""):
            offset = found[-1].next_offset
    return offset


def leader_epoch(cluster: Cluster) -> int:
    return cluster.admin.partitions("t")[0]["leader_epoch"]


def test_two_corrupt_replicas_heal_each_other(cluster, shards):
    nodes = start(cluster, shards, {"min.insync.replicas": 2})
    original = segments(nodes[0])[0].read_bytes()
    for node in nodes:
        node.stop()
        flip(segments(node)[0], node.id * BATCH_BYTES + 500)
    for node in nodes:
        node.spawn()
    wait_until(lambda: all(segments(node)[0].read_bytes() == original for node in nodes), "both segments are intact")
    wait_until(lambda: not any(list(node.data.glob("t-0/corrupt*")) for node in nodes), "the markers are removed")
    wait_until(lambda: read_end(cluster.admin.leader("t")) == RECORDS, "all records are served")
    assert not any(node.log_lines(SET_ASIDE) for node in nodes)


def test_a_leader_keeps_its_role_and_its_log_while_its_follower_is_silent(cluster, shards):
    leader, follower = start(cluster, shards, UNCLEAN)
    original, epoch = segments(leader)[0].read_bytes(), leader_epoch(cluster)
    with follower.paused():
        flip(segments(leader)[0], MAGIC)
        wait_until((leader.data / "t-0" / "corrupt-replica").exists, "the corruption is found")
        time.sleep(2)
        assert leader_epoch(cluster) == epoch
    wait_until(lambda: leader.log_lines(REPLACED), "the segment is replaced")
    assert segments(leader)[0].read_bytes() == original
    assert read_end(leader) == RECORDS


@pytest.mark.long
def test_no_replica_is_set_aside_behind_a_silent_leader(cluster, shards):
    corrupt, other = start(cluster, shards, UNCLEAN)
    corrupt.stop()
    wait_until(lambda: cluster.admin.leader("t") is other, "the other replica leads")
    (corrupt.data / "t-0" / "corrupt-replica").touch()
    with other.paused():
        corrupt.spawn()
        wait_until(lambda: cluster.admin.leader("t") is corrupt, "the corrupt replica is elected")
        assert not corrupt.log_lines(SET_ASIDE)
        wait_until(lambda: read_end(corrupt) == RECORDS, "it serves all records")


@pytest.mark.parametrize("restarts", [True, pytest.param(False, marks=pytest.mark.long)])
def test_the_former_copy_returns_if_the_leader_dies_during_the_copy(cluster, shards, restarts):
    corrupt, other = start(cluster, shards, UNCLEAN | {"follower.replication.throttled.replicas": "*"})
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 1000})
    restart_as_corrupt(corrupt)
    wait_until(lambda: corrupt.log_lines(SET_ASIDE), "the replica is set aside")
    if restarts:
        corrupt.kill()
    other.kill()
    if restarts:
        corrupt.start()
    wait_until(lambda: cluster.admin.leader("t") is corrupt, "the corrupt replica is elected")
    assert cluster.admin.end_offsets("t") == {0: RECORDS}
    assert read_end(corrupt) == RECORDS


def test_no_copy_starts_that_does_not_fit(cluster, shards):
    node, _ = start(cluster, shards, disk=Disk(size=512 * MIB), records=10 * RECORDS)
    cluster.admin.create_topic("other", assignment=[[2]])
    ballast, space = node.data.parent / "ballast", os.statvfs(node.data)
    with ballast.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - 30 * MIB)
    flip(segments(node)[0], 500)
    wait_until(lambda: node.log_lines(f"{REPLACED}|{SET_ASIDE}"), "one segment fits")
    restart_as_corrupt(node)
    wait_until(lambda: node.log_lines(f"no disk has room|{SET_ASIDE}"), "the broker says why it waits")
    assert not node.log_lines(SET_ASIDE)
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "it goes on following")
    with cluster.admin.leader("other").connect() as connection:
        assert not error_codes(connection.produce("other", 0, record_batch([b"value"])))
    ballast.unlink()
    wait_until(lambda: node.log_lines("deleted a directory that was set aside"), "the replica is copied")
