"""A follower fetches while it writes, reports only what is durable, and learns the high watermark without a delay."""

import select
import time

import pytest

from harness import (
    BROKER,
    KIB,
    MIB,
    Limits,
    SlowVolume,
    batches,
    error_codes,
    produce_request,
    record_batch,
    wait_until,
)
from harness.connection import PRODUCE_VERSION
from harness.log_directories import replica_sizes
from harness.partition_state import wait_for_stalls
from harness.topologies import KEEP_IN_ISR
from tests.replication.three_replicas import SETTINGS

TOPIC = "t"
# A follower fetches ahead only if its disk is slow.
SLOW = Limits(disk=SlowVolume(latency_seconds=0.005))
NO_STANDBY = {"millrace.sick.replica.standby.enable": "false"}
RACK_AWARE = {"replica.selector.class": SETTINGS["replica.selector.class"]}


def start_with_a_slow_follower(cluster, settings):
    """Returns the leader, a follower on the machine's disk, and one on a slow volume. Each is in a rack of its own."""
    nodes = [cluster.add(), cluster.add(BROKER), cluster.add(BROKER, limits=SLOW)]
    for node in nodes:
        node.settings["broker.rack"] = node.name
    cluster.start(settings=KEEP_IN_ISR | settings)
    cluster.admin.create_topic(TOPIC, assignment=[[node.id for node in nodes]])
    return nodes


def produce_one_by_one(leader, count):
    """Returns the offset after the last record."""
    with leader.connect() as producer:
        responses = [producer.produce(TOPIC, 0, record_batch([b"value"])) for _ in range(count)]
    assert not error_codes(responses)
    return responses[-1]["base_offset"] + 1


def send_record(producer):
    producer.send("Produce", PRODUCE_VERSION, produce_request(TOPIC, {0: record_batch([b"value"])}))


def wait_for_log_end(node, offset):
    def has_appended():
        return node.metric("kafka_log_log_logendoffset", topic=TOPIC) >= offset

    wait_until(has_appended, f"the log of {node.name} reaches offset {offset}", timeout=20)


def test_a_consumer_of_a_follower_does_not_wait_for_the_end_of_a_replica_fetch(cluster):
    """The slow follower's own fetch commits each record, while a fetch of the other one already waits at the leader."""
    fetch_wait_ms = 60_000
    leader, *followers = start_with_a_slow_follower(cluster, RACK_AWARE | {"replica.fetch.wait.max.ms": fetch_wait_ms})
    for _ in range(5):
        offset = produce_one_by_one(leader, 1) - 1
        for follower in followers:
            with follower.connect() as consumer:
                fetched = consumer.fetch(TOPIC, {0: offset}, rack_id=follower.name, max_wait_ms=fetch_wait_ms // 3)[0]
            found = [batch.base_offset for batch in batches(fetched["records"] or b"")]
            assert found == [offset], f"{follower.name}: {fetched}"


def test_no_record_is_acknowledged_while_the_volume_of_a_follower_is_stopped(cluster):
    records = 12
    leader, fast, slow = start_with_a_slow_follower(cluster, {})
    committed = produce_one_by_one(leader, 20)
    with leader.connect() as producer:
        with slow.volume.stopped():
            for _ in range(records):
                send_record(producer)
                time.sleep(0.02)  # the followers get each record in a response of its own
            wait_for_log_end(fast, committed + records)
            wait_for_log_end(slow, committed + 1)
            responded, _, _ = select.select([producer.socket], [], [], 1.5)
            assert not responded, "a record was acknowledged before it was durable on every replica"
            assert cluster.admin.end_offsets(TOPIC) == {0: committed}
        assert not error_codes([producer.receive() for _ in range(records)])
    assert cluster.admin.end_offsets(TOPIC) == {0: committed + records}
    assert cluster.admin.isr(TOPIC) == {leader.id, fast.id, slow.id}


def test_a_follower_gets_the_next_record_before_its_write_completes(cluster):
    leader, _, slow = start_with_a_slow_follower(cluster, {})
    committed = produce_one_by_one(leader, 20)
    with leader.connect() as producer:
        with slow.volume.stopped():
            for count in (1, 2):
                send_record(producer)
                wait_for_log_end(slow, committed + count)
        assert not error_codes([producer.receive(), producer.receive()])


@pytest.mark.long
def test_an_idle_fetcher_sends_one_request_in_each_fetch_wait(cluster):
    """Both followers have had small records and a backlog just before."""
    fetch_wait_seconds, idle_seconds = 0.25, 2.5
    settings = RACK_AWARE | {"replica.fetch.wait.max.ms": round(fetch_wait_seconds * 1000), "millrace.shards": 1}
    leader, *followers = start_with_a_slow_follower(cluster, settings)
    cluster.admin.create_topic("bulk", assignment=[[node.id for node in cluster.nodes]])
    cluster.fill("bulk", 8 * MIB, 900 * KIB)
    produce_one_by_one(leader, 20)
    time.sleep(2 * fetch_wait_seconds)

    def fetches():
        return leader.metric("kafka_network_requestmetrics_requests_total", request="FetchFollower")

    began = time.monotonic()
    before = fetches()
    time.sleep(idle_seconds)
    per_fetcher = (fetches() - before) / len(followers)
    waits = (time.monotonic() - began) / fetch_wait_seconds
    assert 0 < per_fetcher <= waits + 3


def test_a_throttled_partition_does_not_wait_for_the_end_of_a_replica_fetch(cluster):
    """The fetch wait is longer than the test may take."""
    leader, follower = cluster.add(), cluster.add(BROKER)
    cluster.start(shards=1, settings=KEEP_IN_ISR | {"replica.fetch.wait.max.ms": 500_000})
    cluster.admin.create_topic(
        TOPIC, assignment=[[leader.id]], configs={"follower.replication.throttled.replicas": "*"}
    )
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 4 * MIB})
    cluster.fill(TOPIC, 16 * MIB, 250 * KIB)
    cluster.admin.reassign(TOPIC, [leader.id, follower.id])
    cluster.admin.wait_for_isr(TOPIC, {leader.id, follower.id})


def produce_without_followers(leader, topic, partitions, batch_bytes):
    batch = record_batch([bytes(batch_bytes)])
    with leader.connect() as producer:
        assert not error_codes([producer.produce(topic, partition, batch, acks=1) for partition in partitions])


@pytest.mark.long
def test_a_stopped_volume_holds_only_some_of_a_backlog_in_many_partitions(cluster):
    partitions = 100
    leader, follower = cluster.add(), cluster.add(BROKER, limits=SLOW)
    # The second log directory is on the machine's disk, and gets every other partition.
    follower.settings["log.dirs"] = f"{follower.data},{follower.data.parent}-healthy"
    memory = {"millrace.request.memory.bytes": 8 * MIB, "socket.request.max.bytes": 8 * MIB}
    cluster.start(shards=1, settings=KEEP_IN_ISR | NO_STANDBY | memory)
    cluster.admin.create_topic(TOPIC, assignment=[[leader.id, follower.id]] * partitions)
    cluster.fill(TOPIC, 1, 1)
    stopped = {index for directory, index in replica_sizes(follower, TOPIC) if directory == str(follower.data)}
    healthy = set(range(partitions)) - stopped
    assert min(len(stopped), len(healthy)) >= partitions // 3

    def copied(indexes):
        ends = cluster.admin.end_offsets(TOPIC)
        return all(ends[index] == 2 for index in indexes)

    with follower.volume.stopped():
        produce_without_followers(leader, TOPIC, stopped, 900 * KIB)
        wait_for_stalls(follower, "replication", len(stopped))
        appended = follower.metric("kafka_log_log_logendoffset", topic=TOPIC) - partitions
        assert appended < len(stopped) * 2 // 3
        produce_without_followers(leader, TOPIC, healthy, 1)
        wait_until(lambda: copied(healthy), "the healthy directory has its records")
    wait_until(lambda: copied(stopped), "the other directory has its records")


@pytest.mark.long
def test_a_follower_fetches_while_a_relaxed_topic_waits_for_its_disk(cluster):
    """Each batch is a response of its own, and the follower reports none that it appends beyond its tail limit."""
    batches_count = 300
    leader, follower = cluster.add(), cluster.add(BROKER, limits=SLOW)
    settings = {"millrace.tail.bytes": 16 * MIB, "replica.fetch.max.bytes": 64 * KIB}
    cluster.start(shards=1, settings=KEEP_IN_ISR | NO_STANDBY | settings)
    cluster.admin.create_topic(TOPIC, assignment=[[leader.id, follower.id]], configs={"millrace.durability": "relaxed"})
    produce_one_by_one(leader, 1)
    with follower.volume.stopped():
        produce_without_followers(leader, TOPIC, [0] * batches_count, 100 * KIB)
        wait_for_stalls(follower, "replication", 1)
        reported = cluster.admin.end_offsets(TOPIC)[0]
        assert follower.metric("kafka_log_log_logendoffset", topic=TOPIC) >= reported + 2
    wait_until(lambda: cluster.admin.end_offsets(TOPIC) == {0: 1 + batches_count}, "the follower has all records")
