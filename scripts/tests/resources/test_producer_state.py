"""Producer state expires and stays within its limit, on leaders and followers."""

import itertools
import time

import pytest

from harness import MIB, Limits, Node, batches, error_codes, produce_request, record_batch, wait_until

STATE_BYTES = "millrace_shard_producer_state_bytes"
UNVERIFIED = {"transaction.partition.verification.enable": False}
FREQUENT_CHECKS = {"producer.id.expiration.check.interval.ms": 100}
IN_TRANSACTION = 0


def producers(node: Node, partition: int = 0) -> set[int]:
    with node.connect() as connection:
        response = connection.call(
            "DescribeProducers", 0, {"topics": [{"name": "events", "partition_indexes": [partition]}]}
        )
    assert not error_codes(response)
    return {producer["producer_id"] for producer in response["topics"][0]["partitions"][0]["active_producers"]}


def produce_once(node: Node, producer_ids: range, partitions: int = 1) -> None:
    with node.connect() as connection:
        for producer_id in producer_ids:
            batch = record_batch([b"value"], [b"key"], producer_id=producer_id)
            connection.send("Produce", 9, produce_request("events", dict.fromkeys(range(partitions), batch)))
        assert not error_codes([connection.receive() for _ in producer_ids])


def begin_transaction(node: Node) -> None:
    batch = record_batch([b"value"], producer_id=IN_TRANSACTION, transactional=True)
    with node.connect() as connection:
        request = produce_request("events", {0: batch}) | {"transactional_id": "open"}
        assert not error_codes(connection.call("Produce", 9, request))


def test_idle_producers_expire_on_every_replica(cluster):
    leader, follower = cluster.start(2, settings=UNVERIFIED | FREQUENT_CHECKS)
    cluster.admin.create_topic("events", assignment=[[1, 2]])
    begin_transaction(leader)
    produce_once(leader, range(1, 20))
    assert len(producers(leader)) == 20
    cluster.admin.alter_brokers({"producer.id.expiration.ms": 1})
    wait_until(lambda: producers(leader) == {IN_TRANSACTION}, "only the open transaction is left")
    wait_until(lambda: follower.metric(STATE_BYTES) == leader.metric(STATE_BYTES) > 0, "the follower has as few")


def test_expired_producers_are_not_loaded(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("events")
    produce_once(node, range(5))
    node.restart()
    assert len(producers(node)) == 5
    node.settings["producer.id.expiration.ms"] = 1
    node.restart()
    assert not producers(node)


def test_compaction_removes_the_empty_batches_of_expired_producers(cluster):
    [node] = cluster.start(settings=FREQUENT_CHECKS | {"log.initial.task.delay.ms": 0, "log.cleaner.backoff.ms": 50})
    cluster.admin.create_topic(
        "events", configs={"cleanup.policy": "compact", "segment.ms": 50, "min.cleanable.dirty.ratio": 0}
    )
    produce_once(node, range(50))

    def batches_after_a_write() -> int:
        with node.connect() as connection:
            assert not error_codes(connection.produce("events", 0, record_batch([b"value"], [b"key"])))
            return len(batches(connection.fetch("events", {0: 0})[0]["records"]))

    wait_until(lambda: batches_after_a_write() >= 50 and node.log_lines("compacted"), "active producers keep a batch")
    cluster.admin.alter_brokers({"producer.id.expiration.ms": 1})
    wait_until(lambda: batches_after_a_write() < 10, "the empty batches are removed")


def test_the_longest_idle_producers_of_all_partitions_are_evicted(cluster):
    memory, partitions, count = 512 * MIB, 50, 2500
    [node] = cluster.start(settings=UNVERIFIED, limits=Limits(memory=memory))
    cluster.admin.create_topic("events", partitions)
    begin_transaction(node)
    for first, end in itertools.pairwise(range(1, count + 2, 50)):
        produce_once(node, range(first, end), partitions)

    def check_limit() -> None:
        cluster.admin.end_offsets("events")
        kept = producers(node)
        assert 1 not in kept
        assert kept >= {IN_TRANSACTION, *range(count - 1000, count + 1)}
        assert node.metric(STATE_BYTES) <= memory / 16
        produce_once(node, range(count, count + 1), partitions)
        assert cluster.admin.end_offsets("events")[1] == count, "a retry is still a duplicate"

    check_limit()
    assert node.metric("millrace_shard_evicted_producers_total") > 0
    assert node.log_lines("evicted the state of the longest idle producers")
    node.restart(clean=False)
    check_limit()


@pytest.mark.parametrize("clean", [True, False])
def test_the_last_producer_is_not_evicted_first_after_a_restart(cluster, clean):
    """It has the lowest id and the oldest timestamp."""
    [node] = cluster.start(settings={"millrace.producers.max": 32})
    cluster.admin.create_topic("events")
    produce_once(node, range(100, 131))
    time.sleep(0.01)  # the broker counts in milliseconds
    old_event = record_batch([b"value"], producer_id=1, timestamp=1000)
    with node.connect() as connection:
        assert connection.produce("events", 0, old_event)["base_offset"] == 31
    node.restart(clean=clean)
    produce_once(node, range(99, 100))
    with node.connect() as connection:
        assert connection.produce("events", 0, old_event)["base_offset"] == 31
