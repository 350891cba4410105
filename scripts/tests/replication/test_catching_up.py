"""Followers catch up from any state of the leader's log, and deletions of records reach them."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import MIB, Admin, error_codes, kcat, wait_until
from harness.kcat import SMALL_BATCHES, kilobytes, numbers
from harness.lifecycle import start, stop
from harness.messages import delete_records_request
from harness.topologies import KEEP_IN_ISR, start_brokers

EARLIEST_LOCAL, LATEST_TIERED = -4, -5
UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, TOPIC_ALREADY_EXISTS = 3, 6, 36
LOG_START = 17


def list_offset(node, timestamp):
    """Of `t-0`; -1 after an error."""
    topics = [{"name": "t", "partitions": [{"partition_index": 0, "timestamp": timestamp}]}]
    response = Admin([node]).call("ListOffsets", 9, {"replica_id": -1, "topics": topics})
    return response["topics"][0]["partitions"][0]["offset"]


def delete_records(leader, topic, timeout_ms):
    """Returns the error code."""
    response = Admin([leader]).call("DeleteRecords", 2, delete_records_request(topic, LOG_START, timeout_ms))
    return response["topics"][0]["partitions"][0]["error_code"]


def wait_until_deleted(leader, topic):
    wait_until(lambda: kcat.consume(leader, topic, "-c", "1") == [str(LOG_START)], "the leader has deleted the records")


def test_a_new_replica_of_a_log_that_starts_inside_a_batch_does_not_bring_back_deleted_records(cluster):
    one, two = start_brokers(cluster, 2)
    cluster.admin.create_topic("t", assignment=[[1]])
    kcat.produce(one, "t", range(100), "-X", "linger.ms=1000")
    assert delete_records(one, "t", 30_000) == 0
    cluster.admin.reassign("t", [2])
    Admin([two]).wait_for_isr("t", {2})
    assert kcat.consume(two, "t") == numbers(LOG_START, 100)
    two.kill()
    start(two)
    Admin([two]).wait_for_isr("t", {2})
    assert kcat.consume(two, "t") == numbers(LOG_START, 100)


def test_delete_records_fails_when_the_leader_changes_before_a_live_follower_has_deleted_them(cluster):
    one, two, three = start_brokers(cluster, 3, KEEP_IN_ISR)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]])
    kcat.produce(one, "t", range(100))
    with ThreadPoolExecutor() as pool, three.paused():
        error = pool.submit(delete_records, one, "t", 60_000)
        wait_until_deleted(one, "t")
        cluster.admin.reassign("t", [2, 1, 3])
        cluster.admin.elect_leader("t")
        Admin([two]).wait_for_isr("t", {1, 2, 3}, leader=2)
        assert error.result() == NOT_LEADER_OR_FOLLOWER


@pytest.mark.long
def test_delete_records_waits_neither_for_a_deleted_topic_nor_for_a_fenced_follower(cluster):
    one, two = start_brokers(cluster, 2, {"broker.session.timeout.ms": 12_000})
    expected = {"deleted": UNKNOWN_TOPIC_OR_PARTITION, "kept": 0}
    for topic in expected:
        cluster.admin.create_topic(topic, assignment=[[1, 2]])
        kcat.produce(one, topic, range(100))
    with ThreadPoolExecutor() as pool, two.paused():
        errors = {topic: pool.submit(delete_records, one, topic, 40_000) for topic in expected}
        wait_until_deleted(one, "deleted")
        cluster.admin.delete_topic("deleted")
        assert {topic: error.result() for topic, error in errors.items()} == expected


@pytest.mark.long
def test_a_follower_whose_log_ends_inside_a_gap_batch_catches_up(cluster):
    """It is never sent a batch that Kafka would reject."""
    one, two, three = start_brokers(cluster, 3, {"log.cleaner.backoff.ms": 200, "log.initial.task.delay.ms": 0})
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs={"cleanup.policy": "compact", "segment.bytes": MIB})

    def write(count):
        kcat.produce(one, "t", [f"key:{value}" for value in kilobytes(count)], "-K:", *SMALL_BATCHES)

    write(100)
    stop(two)
    write(100)
    stop(three)
    end_of_three = 200
    write(2500)
    wait_until(lambda: 0 < len(kcat.consume(one, "t")) < 1000, "the log is compacted", backoff=0.3)
    start(two)
    cluster.admin.wait_for_isr("t", {1, 2})
    expected = kcat.consume(one, "t")
    stop(one)
    Admin([two]).wait_for_isr("t", {2})

    def fetch_as_third_broker():
        with two.connect() as connection:
            return connection.fetch("t", {0: end_of_three}, replica_id=3, max_bytes=MIB)[0]["records"]

    records = wait_until(fetch_as_third_broker, "the new leader serves its follower")
    base_offset = int.from_bytes(records[:8])
    assert base_offset >= end_of_three

    start(three)
    Admin([two]).wait_for_isr("t", {2, 3})
    stop(two)
    Admin([three]).wait_for_isr("t", {3})
    assert kcat.consume(three, "t")[-1] == expected[-1]


def test_a_new_replica_starts_before_a_remote_segment_that_an_unclean_leader_lacks(cluster):
    store = cluster.directory / "store"
    store.mkdir()
    tiering = {
        "remote.log.storage.system.enable": True,
        "rsm.config.storage.root": store,
        "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
        "remote.log.manager.task.interval.ms": 200,
        "log.initial.task.delay.ms": 0,
        "log.retention.check.interval.ms": 200,
    }
    one, two, three = start_brokers(cluster, 3, tiering)
    remote_metadata = {
        "name": "__remote_log_metadata",
        "num_partitions": -1,
        "replication_factor": -1,
        "assignments": [{"partition_index": 0, "broker_ids": [3]}],
        "configs": [{"name": "retention.ms", "value": "-1"}],
    }
    assert error_codes(cluster.admin.call("CreateTopics", 7, {"topics": [remote_metadata]})) <= {TOPIC_ALREADY_EXISTS}
    configs = {
        "segment.bytes": MIB,
        "remote.storage.enable": True,
        "local.retention.bytes": 1,
        "unclean.leader.election.enable": True,
    }
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs=configs)
    replicated, after_election = kilobytes(2500), kilobytes(10, first=9000)
    kcat.produce(one, "t", replicated, *SMALL_BATCHES)
    stop(two)
    kcat.produce(one, "t", kilobytes(1000, first=len(replicated)), *SMALL_BATCHES)
    wait_until(lambda: list_offset(one, LATEST_TIERED) > len(replicated), "a segment beyond the replica is copied")
    stop(one)
    start(two)
    Admin([two]).wait_for_isr("t", {2})
    wait_until(lambda: list_offset(two, EARLIEST_LOCAL) > 0, "the new leader frees its disk")
    kcat.produce(two, "t", after_election)
    cluster.admin.reassign("t", [3])
    Admin([three]).wait_for_isr("t", {3})
    assert kcat.consume(three, "t") == replicated + after_election


def test_a_former_leader_that_wrote_nothing_fetches_at_once(cluster):
    """It has only its epoch to truncate, which is no reason to back off."""
    one, _ = start_brokers(cluster, 2, {"replica.fetch.backoff.ms": 3_600_000, "replica.lag.time.max.ms": 3_600_000})
    cluster.admin.create_topic("t", assignment=[[1, 2]])
    kcat.produce(one, "t", ["before"])
    for replicas in [2, 1], [1, 2]:
        cluster.admin.reassign("t", replicas)
        cluster.admin.elect_leader("t")
        cluster.admin.wait_for_isr("t", {1, 2}, leader=replicas[0])
        assert cluster.admin.partitions("t")[0]["replica_nodes"] == replicas
    kcat.produce(one, "t", ["after"])
    assert kcat.consume(one, "t") == ["before", "after"]
