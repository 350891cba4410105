"""Healing replaces as little as it can, and a second fault finds no less than there was before it."""

import os
import shutil
import time
from pathlib import Path

import pytest

import error_lines
from harness import (
    BROKER,
    KIB,
    MIB,
    Cluster,
    Disk,
    Limits,
    Node,
    batches,
    error_codes,
    produce_request,
    record_batch,
    wait_until,
)

pytestmark = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])

RECORD_BYTES = 64 * KIB
RECORDS = 64
BATCH_BYTES = len(record_batch([bytes(RECORD_BYTES)]))
MAGIC = 16
REPLACED, SET_ASIDE = "replaced corrupt segment", "set replica directory aside"
PUT_BACK = "put replica directory back"
SETTINGS = {
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 200,
    "millrace.scrub.interval.ms": 500,
    "millrace.scrub.bytes.per.second": 1 << 30,
    "millrace.disk.reserve.bytes": 8 * MIB,
    "replica.high.watermark.checkpoint.interval.ms": 100,
}
UNCLEAN = {"unclean.leader.election.enable": True}
THROTTLED = {"follower.replication.throttled.replicas": "*"}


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


def fill_disk(node: Node, free_bytes: int) -> Path:
    ballast, space = node.data.parent / "ballast", os.statvfs(node.data)
    with ballast.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - free_bytes)
    return ballast


def delete_records(cluster: Cluster, offset: int) -> None:
    topics = [{"name": "t", "partitions": [{"partition_index": 0, "offset": offset}]}]
    with cluster.admin.leader("t").connect() as connection:
        assert not error_codes(connection.call("DeleteRecords", 2, {"topics": topics, "timeout_ms": 30_000}))


def start_slow_copy(cluster: Cluster, node: Node) -> None:
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 1000})
    restart_as_corrupt(node)
    wait_until(lambda: node.log_lines("replica is back in service"), "the copy begins")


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


def test_a_follower_without_a_high_watermark_returns_the_batch_that_its_leader_has_lost(cluster, shards):
    leader, follower = start(cluster, shards)
    follower.stop()
    cluster.fill("t", RECORDS * RECORD_BYTES, RECORD_BYTES)
    [checkpoint] = follower.data.rglob("high-watermarks.*")
    checkpoint.unlink()
    leader.stop()
    segment = leader.data / "t-0" / segments(follower)[-1].name
    flip(segment, (RECORDS - int(segment.stem)) * BATCH_BYTES + MAGIC)
    first = segments(leader)[0]
    original = first.read_bytes()
    flip(first, MAGIC)
    leader.spawn()
    wait_until(lambda: leader.log_lines(f"{segment.name} is damaged"), "the follower's next batch is corrupt")
    follower.spawn()
    wait_until(lambda: first.read_bytes() == original, "the first segment is intact")


@pytest.mark.long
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


@pytest.mark.long
@pytest.mark.parametrize("restarts", [True, False])
def test_the_former_copy_returns_if_the_leader_dies_during_the_copy(cluster, shards, restarts):
    corrupt, other = start(cluster, shards, UNCLEAN | THROTTLED)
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


@pytest.mark.long
def test_the_current_former_copy_returns_although_an_older_one_is_longer(cluster, shards):
    def produce(node: Node, value: bytes, count: int, acks: int) -> None:
        with node.connect() as connection:
            request = produce_request("t", {0: record_batch([value] * count)}, acks=acks)
            wait_until(lambda: not error_codes(connection.call("Produce", 11, request)), "the batch is written")

    def files_with(value: bytes) -> list[str]:
        return [file.parent.name for file in corrupt.data.glob("t-0*/*.log") if value in file.read_bytes()]

    corrupt, other = start(cluster, shards, THROTTLED | {"min.insync.replicas": 2})
    other.stop()
    produce(corrupt, b"uncommitted", 10, acks=1)
    corrupt.stop()
    other.start()
    wait_until(lambda: cluster.admin.leader("t") is other, "the other replica leads")
    (corrupt.data / "t-0" / "corrupt-replica").touch()
    # The longer log is kept only if the broker restarts before its copy is complete.
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 1000})
    corrupt.spawn()
    wait_until(lambda: corrupt.log_lines(SET_ASIDE), "the longer log is set aside")
    corrupt.stop()
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 1 << 30})
    corrupt.start()
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "the first copy is complete")
    produce(other, b"acknowledged", 3, acks=-1)
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 1000})
    restart_as_corrupt(corrupt)
    wait_until(lambda: len(corrupt.log_lines(SET_ASIDE)) == 2, "the current log is set aside")
    other.stop()
    wait_until(lambda: corrupt.log_lines(PUT_BACK), "a former copy returns")
    corrupt.stop()
    assert files_with(b"acknowledged") == ["t-0"]
    assert len(files_with(b"uncommitted")) == 1


@pytest.mark.long
@pytest.mark.parametrize("by_hand", [False, True])
def test_a_directory_that_is_put_back_has_the_records_that_only_the_journal_had(cluster, shards, by_hand):
    """Its leader epoch checkpoint lacks their epoch, which the new copy reaches."""
    cluster.expect_errors(*error_lines.OFFLINE_REPLICA)
    follower, leader = start(cluster, shards, UNCLEAN | THROTTLED)
    cluster.admin.alter_topic("t", {"segment.bytes": 64 * MIB})
    delete_records(cluster, RECORDS)
    follower.restart()
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "the former leader is in sync")
    with leader.connect() as connection:
        for size in [RECORD_BYTES] * RECORDS + [1]:
            assert not error_codes(connection.produce("t", 0, record_batch([bytes(size)])))
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 1000})
    follower.kill()
    directory = follower.data / "t-0"
    original = (directory / "partition.metadata").read_bytes()
    flip(directory / "partition.metadata", 25)
    follower.spawn()
    wait_until(lambda: follower.log_lines(SET_ASIDE) and segments(follower), "the copy has begun")
    if by_hand:
        follower.stop()
        leader.stop()
        shutil.rmtree(directory)
        next(follower.data.glob("t-0.*-aside")).rename(directory)
        follower.spawn()
    else:
        leader.stop()
    wait_until(lambda: follower.log_lines("restart the broker to replay"), "the former copy is back")
    follower.stop()
    (directory / "partition.metadata").write_bytes(original)
    follower.start()
    wait_until(lambda: cluster.admin.leader("t") is follower, "the repaired replica is elected")
    assert cluster.admin.end_offsets("t") == {0: 2 * RECORDS + 1}


@pytest.mark.long
def test_unfinished_copies_do_not_pile_up(cluster, shards):
    corrupt, other = start(cluster, shards, THROTTLED)
    start_slow_copy(cluster, corrupt)
    for copies in range(1, 4):
        other.stop()
        wait_until(lambda count=copies: len(corrupt.log_lines(PUT_BACK)) == count, "the former copy returns")
        corrupt.stop()
        other.start()
        wait_until(lambda: cluster.admin.leader("t") is other, "the other replica leads")
        corrupt.spawn()
        wait_until(lambda count=copies: len(corrupt.log_lines(f"{SET_ASIDE}.*corrupt")) > count, "a new copy begins")
    wait_until(lambda: len(list(corrupt.data.glob("t-0.*-aside"))) == 2, "the former copy and one other are kept")


@pytest.mark.long
def test_an_emptied_directory_is_not_put_back(cluster, shards):
    corrupt, other = start(cluster, shards, UNCLEAN | THROTTLED)
    start_slow_copy(cluster, corrupt)
    for file in corrupt.data.glob("t-0.*-aside/*"):
        file.unlink()
    other.stop()
    wait_until(lambda: cluster.admin.leader("t") is corrupt, "the unfinished copy is elected")
    assert not corrupt.log_lines(PUT_BACK)


@pytest.mark.long
def test_no_copy_starts_that_does_not_fit(cluster, shards):
    node, _ = start(cluster, shards, disk=Disk(size=512 * MIB), records=10 * RECORDS)
    cluster.admin.create_topic("other", assignment=[[2]])
    ballast = fill_disk(node, 30 * MIB)
    flip(segments(node)[0], 500)
    wait_until(lambda: node.log_lines(f"{REPLACED}|{SET_ASIDE}"), "one segment fits")
    restart_as_corrupt(node)
    wait_until(lambda: node.log_lines(f"no disk has enough free space|{SET_ASIDE}"), "the broker says why it waits")
    assert not node.log_lines(SET_ASIDE)
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "it goes on following")
    with cluster.admin.leader("other").connect() as connection:
        assert not error_codes(connection.produce("other", 0, record_batch([b"value"])))
    ballast.unlink()
    wait_until(lambda: node.log_lines("deleted a directory that was set aside"), "the replica is copied")


def start_compacted(cluster: Cluster, shards: int, replicas: int = 2) -> list[Node]:
    """Like `start`, but all sealed segments are compacted, and the brokers are stopped. No key repeats."""
    cluster.expect_errors(*error_lines.CORRUPT_REPLICA)
    cluster.add()
    nodes = [cluster.add(BROKER) for _ in range(replicas)]
    cluster.start(shards=shards, settings=SETTINGS | {"log.cleaner.backoff.ms": 100})
    configs = {"segment.bytes": MIB, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}
    cluster.admin.create_topic("t", assignment=[[node.id for node in nodes]], configs=configs)
    with nodes[0].connect() as connection:
        for key in range(RECORDS):
            assert not error_codes(connection.produce("t", 0, record_batch([bytes(RECORD_BYTES)], [b"%d" % key])))
    files = [node.data / "t-0" / "partition.offsets" for node in nodes]
    wait_until(lambda: all("dirty_offset: 60" in file.read_text() for file in files), "compacted", retry_on=(OSError,))
    for node in reversed(nodes):
        node.stop()
    return nodes


@pytest.mark.long
def test_a_rescan_does_not_take_corruption_for_a_gap(cluster, shards):
    corrupt, other = start_compacted(cluster, shards)
    flip(segments(corrupt)[0], 2 * BATCH_BYTES + 500)
    for snapshot in corrupt.data.glob("t-0/*.snapshot"):
        snapshot.unlink()
    cluster.admin.alter_topic("t", UNCLEAN)
    other.start()
    corrupt.spawn()
    wait_until(lambda: corrupt.log_lines(SET_ASIDE), "the replica is replicated again")


@pytest.mark.long
def test_no_replica_is_set_aside_for_a_corrupt_leader(cluster, shards):
    leader, follower = start_compacted(cluster, shards)
    flip(segments(leader)[0], 500)
    flip(segments(follower)[2], 500)
    leader.spawn()
    wait_until(lambda: leader.log_lines("replica cannot serve"), "the leader knows")
    wait_until(lambda: "all" in (leader.data / "t-0" / "corrupt-replica").read_text(), "it has recorded that")
    leader.settings["millrace.scrub.bytes.per.second"] = 0
    leader.stop()
    # A follower that does not know yet would join the ISR, and become the leader.
    follower.spawn()
    wait_until(lambda: follower.log_lines("replica cannot serve|is damaged"), "the follower knows")
    leader.start()
    wait_until(lambda: follower.log_lines(f"is corrupt too|{SET_ASIDE}"), "the follower decides")
    assert not leader.log_lines(SET_ASIDE) + follower.log_lines(SET_ASIDE)
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "both are in sync")


@pytest.mark.long
def test_a_truncation_keeps_the_records_after_a_corrupt_batch(cluster, shards):
    """The other replica has lost one of them."""
    records = RECORDS + 8
    former, successor = start(cluster, shards, {"min.insync.replicas": 2}, records=records)
    wait_until(lambda: read_end(successor) == records, "the follower knows the high watermark")
    successor.stop()
    with former.connect() as connection:
        diverging = produce_request("t", {0: record_batch([b"value"])}, acks=1)
        assert not error_codes(connection.call("Produce", 11, diverging))
    former.stop()
    flip(segments(former)[-1], 500)
    flip(segments(successor)[-1], 5 * BATCH_BYTES + 500)
    successor.start()
    wait_until(lambda: cluster.admin.leader("t") is successor, "the other replica leads")
    former.spawn()
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "the former leader has truncated")
    wait_until(lambda: read_end(successor) == records, "all records are served", retry_on=(ConnectionError,))


@pytest.mark.long
@pytest.mark.parametrize("corrupt_count", [2, 3])
def test_several_of_three_compacted_replicas_are_corrupt(cluster, shards, corrupt_count):
    nodes = start_compacted(cluster, shards, replicas=3)
    for node in nodes:
        node.start()
    corrupt = nodes[:corrupt_count]
    for index, node in enumerate(corrupt):
        flip(segments(node)[index], 500)
    if corrupt == nodes:
        wait_until(lambda: all(node.log_lines(f"is corrupt too|{SET_ASIDE}") for node in nodes), "all decide")
        assert not any(node.log_lines(SET_ASIDE) for node in nodes)
        assert len(cluster.admin.isr("t")) >= 2
    else:
        wait_until(lambda: all(node.log_lines("deleted a directory") for node in corrupt), "both are copied")
        assert read_end(cluster.admin.leader("t")) == RECORDS


@pytest.mark.long
def test_the_former_copy_returns_if_the_leader_cannot_read_the_next_batch(cluster, shards):
    leader, follower = start(cluster, shards, {"min.insync.replicas": 2})
    follower.stop()
    leader.stop()
    flip(segments(leader)[2], 500)
    leader.settings["millrace.scrub.bytes.per.second"] = 0
    leader.start()
    (follower.data / "t-0" / "corrupt-replica").touch()
    follower.spawn()
    wait_until(lambda: follower.log_lines(PUT_BACK), "the former copy returns")
    wait_until(lambda: leader.log_lines(REPLACED), "the leader gets the batch from it")
    wait_until(lambda: not list(follower.data.glob("t-0.*-aside")), "the second copy is complete")
    assert len(follower.log_lines(PUT_BACK)) == 1
    cluster.fill("t", RECORD_BYTES)
    wait_until(lambda: read_end(leader) == read_end(follower) == RECORDS + 1, "both have all records")


@pytest.mark.long
def test_a_segment_that_cannot_be_replaced_affects_no_other_and_is_forgotten_when_deleted(cluster, shards):
    node, _ = start(cluster, shards, disk=Disk(size=512 * MIB), records=10 * RECORDS)
    marker, third = node.data / "t-0" / "corrupt-replica", segments(node)[2]
    original = third.read_bytes()
    fill_disk(node, 30 * MIB)
    delete_records(cluster, 5)
    flip(segments(node)[0], 500)
    wait_until(lambda: "all" in marker.read_text(), "it needs a copy, which does not fit", retry_on=(OSError,))
    node.stop()
    flip(third, 500)
    node.spawn()
    wait_until(lambda: third.read_bytes() == original, "the other segment is replaced")
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "it follows")
    delete_records(cluster, int(third.stem))
    wait_until(lambda: not marker.exists() and node.log_lines("back in service"), "the fault is gone")
    assert not node.log_lines(SET_ASIDE)


@pytest.mark.long
@pytest.mark.parametrize("has_election", [False, True])
def test_after_a_restart_the_former_copy_is_kept_only_if_there_was_an_election(cluster, shards, has_election):
    node, other = start(cluster, shards, THROTTLED, disk=Disk(size=512 * MIB))
    start_slow_copy(cluster, node)
    node.stop()
    [former] = node.data.glob("t-0.*-aside")
    if has_election:
        other.restart()
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 1 << 30})
    node.start()
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "the copy is complete")
    if has_election:
        cluster.expect_errors(*error_lines.FULL_DISK)
        fill_disk(node, 4 * MIB)
        wait_until(lambda: node.log_lines(f"ERROR.*{former.name}"), "an error names the directory")
        assert former.exists()
    else:
        wait_until(lambda: not former.exists(), "the directory is deleted")


@pytest.mark.long
def test_the_move_of_a_replica_that_is_being_copied_delays_no_other_move(cluster, shards):
    cluster.add()
    node, _ = cluster.add(BROKER), cluster.add(BROKER)
    cluster.start(shards=shards, settings=SETTINGS)
    cluster.admin.create_topic("t", assignment=[[2, 3]], configs=THROTTLED)
    cluster.admin.create_topic("other", assignment=[[2]] * shards)
    cluster.fill("t", RECORDS * RECORD_BYTES)
    cluster.fill("other", RECORD_BYTES)
    target = node.data.with_name("target")
    node.settings["log.dirs"] = f"{node.data},{target}"
    start_slow_copy(cluster, node)

    def move(topic: str, partitions: int) -> bool:
        dirs = [{"path": str(target), "topics": [{"name": topic, "partitions": list(range(partitions))}]}]
        with node.connect() as connection:
            return not error_codes(connection.call("AlterReplicaLogDirs", 2, {"dirs": dirs}))

    wait_until(lambda: move("t", 1), "the first move begins", retry_on=(OSError,))
    wait_until(lambda: node.log_lines("has not recorded the new directory"), "it waits")
    assert move("other", shards)
    wait_until(lambda: len(list(target.glob("other-?"))) == shards, "the other replicas have moved", timeout=20)
    assert not (target / "t-0").exists()


@pytest.mark.long
def test_a_copy_that_stops_above_the_high_watermark_is_given_up(cluster: Cluster, shards: int) -> None:
    """Below `min.insync.replicas`, the high watermark of the leader stays before its corrupt batch."""
    leader, follower = start(cluster, shards, {"min.insync.replicas": 2})
    for node in (follower, leader):
        node.stop()
    flip(segments(leader)[1], RECORD_BYTES // 2)
    for checkpoint in leader.data.glob("high-watermarks.*"):
        checkpoint.unlink()
    (follower.data / "t-0" / "corrupt-replica").touch()
    leader.settings["millrace.scrub.bytes.per.second"] = 0
    leader.start()
    follower.spawn()
    wait_until(lambda: follower.log_lines(PUT_BACK), "the former copy is put back")
    wait_until(lambda: RECORDS in (read_end(leader), read_end(follower)), "all records are served")
