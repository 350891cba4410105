"""Compaction keeps tombstones and transaction markers for absent replicas, and a replica that missed some is copied."""

import contextlib
import shutil

import pytest
from confluent_kafka import Producer

from harness import TIMEOUT, Admin, kcat, produce_request, record_batch, wait_until
from harness.connection import PRODUCE_VERSION
from harness.lifecycle import start, stop
from harness.partition_state import wait_for_checkpoint, wait_for_stalls
from harness.segments import stop_and_compare
from harness.topologies import start_brokers

FREQUENT_CHECKPOINTS = {"replica.high.watermark.checkpoint.interval.ms": 100}
EAGER_CLEANER = FREQUENT_CHECKPOINTS | {"log.cleaner.backoff.ms": 50, "log.initial.task.delay.ms": 0}
COMPACTED = {"cleanup.policy": "compact"}
COMPACTED_OFTEN = COMPACTED | {"delete.retention.ms": 100, "segment.ms": 100, "min.cleanable.dirty.ratio": 0.001}
# Enough rounds of the cleaner to drop a record, set the delete horizon of its tombstone or marker, and drop that.
CLEANER_ROUNDS = 6
COPIED_AGAIN = "replicates the partition again"


def start_with_compacted_topic(cluster):
    brokers = start_brokers(cluster, 2, EAGER_CLEANER)
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs=COMPACTED_OFTEN)
    return brokers


def put(cluster, key, value):
    def send():
        request = produce_request("t", {0: record_batch([value], [key])})
        return Admin([cluster.admin.leader("t")]).checked_call("Produce", PRODUCE_VERSION, request)

    wait_until(send, f"{key} is written", retry_on=(AssertionError,))


def fill_until(cluster, condition, what):
    """Only new records make the cleaner run."""

    def fill_and_check():
        put(cluster, b"filler", b"value")
        return condition()

    wait_until(fill_and_check, what)


def keys(node):
    """Whether the last committed record of each key has a value."""
    lines = kcat.consume(node, "t", "-f", "%k %S\n", "-X", "isolation.level=read_committed")
    assert lines
    return {key: size != "-1" for key, size in map(str.split, lines)}


def move_leadership_to_second(cluster):
    cluster.admin.wait_for_isr("t", {1, 2})
    cluster.admin.reassign("t", [2, 1])
    cluster.admin.elect_leader("t")
    cluster.admin.wait_for_isr("t", {1, 2}, leader=2)
    put(cluster, b"filler", b"last")


def back_up(node):
    stop(node)
    backup = shutil.copytree(node.data, node.data.with_name("backup"))
    start(node)
    return backup


def stop_and_restore(node, backup):
    stop(node)
    shutil.rmtree(node.data)
    backup.rename(node.data)


@pytest.mark.long
def test_tombstones_and_markers_wait_for_an_absent_replica(cluster):
    first, second = start_with_compacted_topic(cluster)
    cluster.admin.create_topic("__transaction_state", assignment=[[1]], configs=COMPACTED)
    put(cluster, b"deleted", b"old")
    with contextlib.closing(Producer(cluster.client_config() | {"transactional.id": "x", "linger.ms": 0})) as producer:
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        producer.produce("t", key="aborted", value="never")
        assert producer.flush(TIMEOUT) == 0
        stop(second)
        cluster.admin.wait_for_isr("t", {1})
        producer.abort_transaction(TIMEOUT)
        put(cluster, b"deleted", None)
        producer.begin_transaction()
        producer.produce("t", key="committed", value="yes")
        producer.commit_transaction(TIMEOUT)

    def cleaner_rounds():
        return len(first.log_lines("compacted partition=t-0"))

    enough_rounds = cleaner_rounds() + CLEANER_ROUNDS
    fill_until(cluster, lambda: cleaner_rounds() >= enough_rounds, "the cleaner has run")
    assert keys(first) == {"deleted": False, "committed": True, "filler": True}
    wait_for_stalls(first, "compaction", 1)
    assert first.log_lines("tombstones and transaction markers are kept")

    start(second)
    move_leadership_to_second(cluster)
    assert {key for key, has_value in keys(first).items() if has_value} == {"committed", "filler"}
    assert not first.log_lines(COPIED_AGAIN)
    fill_until(cluster, lambda: "deleted" not in keys(first), "the tombstone is removed")
    wait_for_stalls(first, "compaction", 0)


@pytest.mark.long
def test_a_restored_replica_does_not_bring_back_deleted_keys(cluster):
    """It discards its log, but not for a leader that is corrupt."""
    first, second = start_with_compacted_topic(cluster)
    put(cluster, b"deleted", b"old")
    backup = back_up(second)
    cluster.admin.wait_for_isr("t", {1, 2})
    put(cluster, b"deleted", None)
    fill_until(cluster, lambda: "deleted" not in keys(first), "the tombstone is removed")
    stop_and_restore(second, backup)
    stop(first)
    marker = first.data / "t-0" / "corrupt-replica"
    marker.touch()
    start(first, second)
    wait_until(
        lambda: second.log_lines("KAFKA_STORAGE_ERROR") or first.log_lines(COPIED_AGAIN),
        "the leader responds to the follower",
    )
    assert not first.log_lines(COPIED_AGAIN)
    stop(first)
    marker.unlink()
    start(first)
    move_leadership_to_second(cluster)
    assert keys(first) == {"filler": True}


def test_replicas_that_missed_no_tombstone_keep_their_logs(cluster):
    """Nothing has been compacted. One follower is restored from a backup; the leader has no checkpoint, as after an
    upgrade."""
    upgraded, other, restored = start_brokers(cluster, 3, FREQUENT_CHECKPOINTS)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs=COMPACTED)
    records = [f"{number}:value" for number in range(30)]
    kcat.produce(other, "t", records[:10], "-K:")
    backup = back_up(restored)
    Admin([other]).wait_for_isr("t", {1, 2, 3})
    kcat.produce(other, "t", records[10:20], "-K:")
    stop_and_restore(restored, backup)
    stop(upgraded)
    checkpoints = list(upgraded.data.glob("high-watermarks.*"))
    assert checkpoints
    for file in checkpoints:
        file.unlink()
    kcat.produce(other, "t", records[20:], "-K:")
    start(upgraded)
    Admin([other]).wait_for_isr("t", {1, 2})
    cluster.admin.elect_leader("t")
    cluster.admin.wait_for_isr("t", {1, 2}, leader=1)
    wait_for_checkpoint(upgraded, 30)
    start(restored)
    cluster.admin.wait_for_isr("t", {1, 2, 3})
    assert not upgraded.log_lines(COPIED_AGAIN)
    stop_and_compare([restored, other, upgraded], "t-0")
