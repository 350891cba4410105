"""Small requests do not queue behind bulk."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import (
    BROKER,
    KIB,
    MIB,
    Disk,
    Limits,
    SlowVolume,
    error_codes,
    produce_request,
    record_batch,
    run,
    wait_until,
)
from harness.connection import PRODUCE_VERSION

BATCH_BYTES, BULK_PRODUCERS = 900 * KIB, 4
SMALL = record_batch([b"x"])


@pytest.mark.long
def test_a_small_produce_passes_a_full_backlog_but_not_its_own_connection(cluster):
    [node] = cluster.start(shards=1, limits=Limits(disk=Disk()), settings={"millrace.tail.bytes": 8 * MIB})
    cluster.admin.create_topic("t")
    node.throttle_disk(4 * MIB)
    requests = [produce_request("t", {0: batch}) for batch in [record_batch([bytes(BATCH_BYTES)]), SMALL] * 8]

    def produce_bulk(_):
        with node.connect() as connection:
            for request in requests:
                connection.send("Produce", PRODUCE_VERSION, request)
            responses = [connection.receive() for _ in requests]
        assert not error_codes(responses)
        return [response["responses"][0]["partition_responses"][0]["base_offset"] for response in responses]

    with ThreadPoolExecutor(BULK_PRODUCERS) as producers, node.connect() as light:
        bulk_offsets = producers.map(produce_bulk, range(BULK_PRODUCERS))
        wait_until(lambda: node.metric("millrace_shard_request_memory_bytes") > 12 * MIB, "appends are queued")
        assert light.produce("t", 0, SMALL)["base_offset"] < BULK_PRODUCERS * len(requests) - 4
        assert all(offsets == sorted(offsets) for offsets in bulk_offsets)


def fetcher_ports(leader):
    listed = run("ss", "-Htn", "state", "established", f"dport = :{leader.port}").stdout
    return {line.split()[2] for line in listed.splitlines()}


def start_replicas(cluster, settings=None):
    """The follower has one fetcher for both topics, and a volume that can be throttled."""
    leader, follower = cluster.add(), cluster.add(BROKER, limits=Limits(disk=SlowVolume(latency_seconds=0.001)))
    cluster.start(shards=1, settings={"replica.lag.time.max.ms": 600_000, **(settings or {})})
    for topic in ("bulk", "light"):
        cluster.admin.create_topic(topic, assignment=[[leader.id, follower.id]])
        cluster.fill(topic, 1, 1)
    return leader, follower


@pytest.mark.long
def test_a_small_partition_does_not_wait_for_the_backlog_of_another_on_the_same_connection(cluster):
    """A small record may wait for the eight responses that can be in flight, each with one large batch."""
    backlog_batches, passed_batches_max = 80, 24
    leader, follower = start_replicas(cluster)
    wait_until(lambda: len(fetcher_ports(leader)) == 1, "only the fetcher is connected")
    ports = fetcher_ports(leader)
    follower.throttle_disk(8 * MIB)
    batch = record_batch([bytes(BATCH_BYTES)])

    def committed_batches():
        return cluster.admin.end_offsets("bulk")[0] - 1

    with leader.connect() as producer:
        assert not error_codes([producer.produce("bulk", 0, batch, acks=1) for _ in range(backlog_batches)])
        wait_until(lambda: committed_batches() >= 4, "the follower copies the backlog")
        before = committed_batches()
        assert producer.produce("light", 0, SMALL)["error_code"] == 0
        after = committed_batches()
    assert after < backlog_batches and after - before <= passed_batches_max
    follower.throttle_disk()
    wait_until(lambda: committed_batches() == backlog_batches, "the backlog is copied")
    wait_until(lambda: fetcher_ports(leader) == ports, "the follower has only its first connection", timeout=5)
    assert cluster.admin.isr("bulk") == cluster.admin.isr("light") == {leader.id, follower.id}


def test_a_fetcher_continues_when_a_partition_leaves_during_a_slow_write(cluster):
    leader, follower = start_replicas(cluster, {"message.max.bytes": 40 * MIB})
    follower.throttle_disk(8 * MIB)  # a write of 8 s would get the broker fenced
    written_before = follower.volume.written().bytes
    with leader.connect() as producer:
        assert producer.produce("bulk", 0, record_batch([bytes(30 * MIB)]), acks=1)["error_code"] == 0
        wait_until(lambda: follower.volume.written().bytes > written_before + MIB, "the follower writes the batch")
        cluster.admin.reassign("bulk", [leader.id])
        cluster.admin.wait_for_isr("bulk", {leader.id})
        producer.send("Produce", PRODUCE_VERSION, produce_request("light", {0: SMALL}))
        time.sleep(0.5)  # the follower learns of the reassignment
        follower.throttle_disk()
        assert not error_codes(producer.receive())
    assert cluster.admin.isr("light") == {leader.id, follower.id}
    wait_until(lambda: not (follower.data / "bulk-0").exists(), "the follower deletes its replica")
