"""Producer state expires and is bounded, on leaders and followers, and keeps every producer that may retry."""

import itertools
import time

import pytest

from harness import MIB, Node, batches, error_codes, produce_request, record_batch, wait_until

STATE_BYTES = "millrace_shard_producer_state_bytes"
UNVERIFIED = {"transaction.partition.verification.enable": False}
FREQUENT_CHECKS = {"producer.id.expiration.check.interval.ms": 100}
IN_TRANSACTION = 0
NOT_ENOUGH_REPLICAS = 19
MEMORY = 512 * MIB
PARTITIONS = 100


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


def start_with_little_memory(cluster, shards, settings=None):
    [node] = cluster.start(shards=shards, settings=UNVERIFIED | {"millrace.memory.bytes": MEMORY} | (settings or {}))
    cluster.admin.create_topic("events", PARTITIONS)
    return node


def errors_of_new_producer(connection, producer_id):
    batch = record_batch([b"value"], producer_id=producer_id)
    request = produce_request("events", dict.fromkeys(range(PARTITIONS), batch))
    return error_codes(connection.call("Produce", 9, request))


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 4])
def test_a_topic_that_fills_the_state_is_refused_and_evicts_nobody(cluster, shards):
    node = start_with_little_memory(cluster, shards)
    cluster.admin.create_topic("payments")

    def pay(producer_id):
        with node.connect() as connection:
            return connection.produce("payments", 0, record_batch([b"value"], producer_id=producer_id, timestamp=1000))

    assert pay(1)["base_offset"] == 0
    with node.connect() as connection:
        errors = [errors_of_new_producer(connection, producer_id) for producer_id in range(1000, 2500)]
    assert pay(1)["base_offset"] == 0, "the retry is a duplicate"
    assert set().union(*errors) == errors[-1] == {NOT_ENOUGH_REPLICAS}
    assert node.log_lines("refusing new producers.*events")
    node.wait_for_log("millrace.memory.bytes is reached")
    assert node.metric("millrace_shard_refused_producer_batches_total") > 0
    for new_payer, clean in [(2, False), (3, True)]:
        assert pay(new_payer)["base_offset"] == new_payer - 1
        node.restart(clean=clean)
        assert pay(1)["base_offset"] == 0
        end_offsets = cluster.admin.end_offsets("events")
        with node.connect() as connection:
            assert errors_of_new_producer(connection, 1000) == set()
            assert errors_of_new_producer(connection, 3000) == {NOT_ENOUGH_REPLICAS}
        assert cluster.admin.end_offsets("events") == end_offsets
        assert node.metric(STATE_BYTES) <= MEMORY / 16 * 1.01
    assert node.metric("millrace_shard_evicted_producers_total") == 0


@pytest.mark.long
def test_idle_producers_make_room(cluster):
    """They are idle after five minutes, or after their expiration, for which the broker does not check here."""
    node = start_with_little_memory(cluster, 1)
    begin_transaction(node)
    with node.connect() as connection:
        refused = next(each for each in itertools.count(1) if errors_of_new_producer(connection, each))
        cluster.admin.alter_brokers({"producer.id.expiration.ms": 1})
        wait_until(lambda: not errors_of_new_producer(connection, refused), "the retry is accepted")
    kept = producers(node)
    assert 1 not in kept and kept >= {IN_TRANSACTION, refused}
    assert node.metric(STATE_BYTES) <= MEMORY / 16
    assert node.metric("millrace_shard_evicted_producers_total") > 0


def test_a_follower_beyond_its_limit_detects_the_retries_when_it_leads(cluster):
    cluster.add("controller")
    leader, follower = cluster.add("broker"), cluster.add("broker")
    follower.settings["millrace.producers.max"] = 3
    cluster.start()
    cluster.admin.create_topic("events", assignment=[[leader.id, follower.id]])
    produce_once(leader, range(10))
    leader.stop()
    assert cluster.admin.end_offsets("events") == {0: 10}
    produce_once(follower, range(10))
    assert cluster.admin.end_offsets("events") == {0: 10}


@pytest.mark.long
def test_the_ended_producers_that_a_new_replica_copies_refuse_nobody(cluster):
    cluster.add("controller")
    source, target = cluster.add("broker", settings={"millrace.memory.bytes": 4 * MEMORY}), cluster.add("broker")
    target.settings["millrace.memory.bytes"] = MEMORY
    cluster.start(shards=1)
    cluster.admin.create_topic("events", assignment=[[source.id]] * PARTITIONS + [[target.id]])
    an_hour_ago = int(time.time() - 3600) * 1000
    with source.connect() as connection:
        for producer_id in range(1, 1300):
            batch = record_batch([b"value"], producer_id=producer_id, timestamp=an_hour_ago)
            request = produce_request("events", dict.fromkeys(range(PARTITIONS), batch))
            assert not error_codes(connection.call("Produce", 9, request))
    for partition in range(PARTITIONS):
        cluster.admin.reassign("events", [source.id, target.id], partition)
    for partition in range(PARTITIONS):
        cluster.admin.wait_for_isr("events", {source.id, target.id}, partition=partition)
    assert target.metric("millrace_shard_evicted_producers_total") > 0
    with target.connect() as connection:
        assert not error_codes(connection.produce("events", PARTITIONS, record_batch([b"value"], producer_id=5000)))
