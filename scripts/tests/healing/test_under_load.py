"""Replicas heal without a command while clients produce and consume, and the clients see only retriable errors."""

import contextlib
import random
import resource
import shutil

import pytest
from confluent_kafka import KafkaError

import error_lines
from harness import Admin, VerifiedLoad, wait_until
from harness.lifecycle import start
from harness.node import SURVIVES_FILE_LIMIT
from harness.partition_state import leader_id
from harness.replica_files import sealed_batch
from harness.segments import stop_and_compare
from harness.topologies import MIN_ISR_2, add_broker, spawn_controller

ASSIGNMENT = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
PARTITIONS = range(len(ASSIGNMENT))
SETTINGS = {
    "millrace.scrub.interval.ms": 500,
    "log.initial.task.delay.ms": 0,
    "replica.fetch.backoff.ms": 200,
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 3,
    "replica.lag.time.max.ms": 600_000,  # no leader may wait for a replica that is known to be offline
}
# Errors of librdkafka's connections, which it opens again by itself. It reports no other retriable error.
DISCONNECTED = {KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN}


@contextlib.contextmanager
def under_load(cluster):
    """Three brokers with clients. After the block the ISRs become complete, and the replicas are equal."""
    spawn_controller(cluster)
    brokers = [add_broker(cluster, node_id, SETTINGS) for node_id in (1, 2, 3)]
    brokers[0].prefix = SURVIVES_FILE_LIMIT
    start(*brokers)
    cluster.admin.create_topic("t", assignment=ASSIGNMENT, configs=MIN_ISR_2 | {"segment.ms": 500})
    client_errors = []
    config = cluster.client_config() | {"error_cb": client_errors.append, "topic.metadata.refresh.interval.ms": 1000}
    with VerifiedLoad(cluster, "t", record_bytes=10, client_config=config) as load:
        wait_for_every_partition(load, brokers)
        yield load
        for node in brokers:
            for partition in PARTITIONS:
                Admin([node]).wait_for_isr("t", {1, 2, 3}, partition=partition)
        wait_for_every_partition(load, brokers)
    assert [error for error in client_errors if error.code() not in DISCONNECTED] == []
    stop_and_compare(brokers, *(f"t-{partition}" for partition in PARTITIONS))


def consumed_from_each_partition(load):
    """A lower bound: the load sends to the partitions in turn, and all of its lag may be in one."""
    consumed, sent = load.consumed, load.sent
    return sent // len(PARTITIONS) - (sent - consumed)


def wait_for_every_partition(load, leaders):
    """Until each has committed a record that is not sent yet."""
    load.wait_for_progress(10)
    sent_to_each = load.sent // len(PARTITIONS) + 1
    wait_until(lambda: min(Admin(leaders).end_offsets("t").values()) > sent_to_each, "every partition accepts writes")


def batch_of_sealed_segment(node):
    return wait_until(lambda: sealed_batch(node.data / "t-0", random.Random(1)), "a segment is sealed")


@pytest.mark.long
def test_the_deleted_directory_of_a_running_follower_is_replicated_again(cluster):
    with under_load(cluster):
        follower = cluster.node(2)
        batch = batch_of_sealed_segment(follower)
        assert leader_id(follower, "t") != follower.id
        follower.expect_errors(*error_lines.DELETED_REPLICA)
        # In one step, because the broker adds files.
        shutil.rmtree(batch.segment.parent.rename(cluster.directory / "deleted"))
        wait_until(batch.is_intact, "the follower has replicated the partition again")


@pytest.mark.long
def test_a_corrupt_sealed_segment_of_a_leader_is_replicated_again(cluster):
    with under_load(cluster) as load:
        leader = cluster.node(1)
        batch = batch_of_sealed_segment(leader)
        # A consumer would receive the corrupt bytes until the scrubber has found them, as it does from Kafka.
        wait_until(lambda: consumed_from_each_partition(load) > batch.offset, "the consumer is past the batch")
        assert leader_id(leader, "t") == leader.id
        leader.expect_errors(*error_lines.CORRUPT_REPLICA)
        batch.corrupt()
        wait_until(batch.is_intact, "the former leader has replicated the batch again")


@pytest.mark.long
def test_others_take_over_from_a_leader_whose_disk_fails_and_it_returns_with_an_empty_one(cluster):
    with under_load(cluster) as load:
        leader, *others = cluster.brokers
        assert leader_id(leader, "t") == leader.id
        leader.expect_errors(*error_lines.FAILED_DISK)
        resource.prlimit(leader.pid, resource.RLIMIT_FSIZE, (0, 0))
        for partition in PARTITIONS:
            Admin(others).wait_for_isr("t", {2, 3}, partition=partition)
        wait_for_every_partition(load, others)
        leader.kill()
        shutil.rmtree(leader.data)
        start(leader)
