"""Every consumer of the remote tier advances, however slow it or the store is, and whatever the others do."""

import contextlib
import itertools

import pytest

import error_lines
from harness import KIB, MIB, batches, error_codes, fetch_request, messages, wait_until
from harness.connection import FETCH_VERSION
from harness.share_queue import Queue
from harness.tiering import EARLIEST_LOCAL
from harness.topic_settings import SINGLE_BATCHES, Topic, alter_brokers, sized
from tests.tiers.slow_store import LONG_WAIT_MS, WAIT, start

pytestmark = pytest.mark.parametrize("shards", [1, 4])

READS = "kafka_server_brokertopicmetrics_remotefetchrequests_total"
REMOTE = SINGLE_BATCHES | {"remote.storage.enable": True, "local.retention.bytes": 0}
# The memory then keeps only the chunk that was loaded last.
NO_MEMORY_CACHE = {"millrace.remote.memory.bytes": 1}
NO_DISK_CACHE = {"rsm.config.fetch.chunk.cache.size": 1}
# More than the reads that a broker has in flight with the setting below, on one shard or on four.
MANY_PARTITIONS = 48
FEW_READS = {"remote.log.reader.max.pending.tasks": 8}
READ_COMMITTED = 1
REQUEST_TIMED_OUT = 7
SEARCHES_MAX = 16


def remote_topic(cluster, counts, batch_bytes=KIB, name="t"):
    """Each partition has its count of batches, each in a segment that is only in the remote tier."""
    topic = Topic(cluster, name, REMOTE, partitions=len(counts))
    for partition, count in enumerate(counts):
        topic.append(*[sized(batch_bytes)] * count, partition=partition)
    wait_until_remote(topic.node, name, counts)
    return topic


def wait_until_remote(node, name, counts):
    def is_remote():
        partitions = [{"partition_index": index, "timestamp": EARLIEST_LOCAL} for index in range(len(counts))]
        request = {"replica_id": -1, "topics": [{"name": name, "partitions": partitions}]}
        [topic] = connection.call("ListOffsets", 9, request)["topics"]
        return [partition["offset"] for partition in topic["partitions"]] == counts

    with node.connect() as connection:
        wait_until(is_remote, f"no record of {name} is local", backoff=0.02)


def with_records(fetched):
    assert not error_codes(list(fetched.values()))
    return {partition for partition, part in fetched.items() if part["records"]}


def fetch_beside_live(connection, offsets, **fields):
    """Also fetches the topic `live`, which must return records. Returns the parts of the topic `t`."""
    request = fetch_request("t", offsets, **fields)
    request["topics"] += fetch_request("live", {0: 0})["topics"]
    tiered, live = connection.checked_call("Fetch", FETCH_VERSION, request)["responses"]
    assert live["partitions"][0]["records"]
    return {part["partition_index"]: part for part in tiered["partitions"]}


@pytest.mark.long
def test_every_fetch_returns_remote_records_beside_local_ones(cluster, bucket, shards):
    """Nothing has to last from one fetch to the next, so neither a pause nor a throttle matters."""
    node = start(cluster, bucket, shards, FEW_READS)
    remote_topic(cluster, [3] + [1] * (MANY_PARTITIONS - 1))
    Topic(cluster, "live", {}).append(sized(KIB))
    with node.connect() as connection:
        for offset, fields in enumerate([{}, {"isolation_level": READ_COMMITTED}, {"max_wait_ms": 0}]):
            [batch] = batches(fetch_beside_live(connection, {0: offset}, **fields)[0]["records"])
            assert batch.next_offset == offset + 1
        everything = dict.fromkeys(range(MANY_PARTITIONS), 0)
        assert with_records(fetch_beside_live(connection, everything)) == set(everything)

    quota = messages.alter_quota("client-id", None, "consumer_byte_rate", 4.0 * KIB)
    cluster.admin.checked_call("AlterClientQuotas", 1, quota)
    remote_topic(cluster, [1], 128 * KIB, "large")
    with node.connect() as connection:
        request = fetch_request("large", {0: 0}, max_wait_ms=0)
        response = connection.checked_call("Fetch", FETCH_VERSION, request)
    assert response["throttle_time_ms"] > 0
    assert response["responses"][0]["partitions"][0]["records"]


def test_a_store_slower_than_the_wait_serves_the_second_fetch_after_an_eviction(cluster, bucket, shards):
    node = start(cluster, bucket, shards, NO_MEMORY_CACHE | NO_DISK_CACHE | {WAIT: 100})
    remote_topic(cluster, [1, 1])
    Topic(cluster, "live", {}).append(sized(KIB))
    bucket.objects.delay = 0.1
    with node.connect() as slow, node.connect() as other:
        assert not with_records(fetch_beside_live(slow, {0: 0}))
        wait_until(lambda: node.metric(READS) == 1, "the read completes")
        wait_until(lambda: with_records(other.fetch("t", {1: 0})), "the other consumer replaces the cached chunks")
        assert with_records(fetch_beside_live(slow, {0: 0})) == {0}


@pytest.mark.long
def test_reads_that_hang_delay_no_cached_or_local_records(cluster, bucket, shards):
    node = start(cluster, bucket, shards, NO_MEMORY_CACHE | FEW_READS)
    remote_topic(cluster, [1] * MANY_PARTITIONS)
    remote_topic(cluster, [1, 1], name="cached")
    Topic(cluster, "live", {}).append(sized(KIB))
    with node.connect() as greedy, node.connect() as other:
        for partition in [0, 1] * 3:  # a chunk goes to the disk cache when it is evicted again
            assert with_records(other.fetch("cached", {partition: 0}, max_wait_ms=LONG_WAIT_MS))
        alter_brokers(cluster, {WAIT: 100})
        with bucket.objects.hanging():
            for _ in range(3):
                assert not with_records(fetch_beside_live(greedy, dict.fromkeys(range(MANY_PARTITIONS), 0)))
            alter_brokers(cluster, {WAIT: 5000})
            assert with_records(other.fetch("cached", {0: 0}, max_wait_ms=5000)) == {0}


def test_a_fetch_with_local_records_does_not_wait_for_the_same_read_again(cluster, bucket, shards):
    node = start(cluster, bucket, shards, {WAIT: 100})
    remote_topic(cluster, [1])
    Topic(cluster, "live", {}).append(sized(KIB))
    with node.connect() as connection:
        with bucket.objects.hanging():
            assert not with_records(fetch_beside_live(connection, {0: 0}))
            # A fetch that waits would now outlast the connection's timeout.
            alter_brokers(cluster, {WAIT: 2 * LONG_WAIT_MS})
            assert not with_records(fetch_beside_live(connection, {0: 0}))
        wait_until(lambda: with_records(fetch_beside_live(connection, {0: 0})), "the remote records arrive")


@pytest.mark.long
def test_a_fetch_whose_reads_hang_still_gets_its_cached_partition(cluster, bucket, shards):
    node = start(cluster, bucket, shards, FEW_READS)
    remote_topic(cluster, [1] * MANY_PARTITIONS)
    Topic(cluster, "live", {}).append(sized(KIB))
    everything = dict.fromkeys(range(MANY_PARTITIONS), 0)
    with node.connect() as connection:
        assert with_records(fetch_beside_live(connection, {0: 0})) == {0}
        alter_brokers(cluster, {WAIT: 300})
        with bucket.objects.hanging():
            for _ in range(3):
                fetch_beside_live(connection, everything)
            alter_brokers(cluster, {WAIT: 5000})
            assert with_records(fetch_beside_live(connection, everything)) == {0}


def test_a_share_fetch_returns_local_records_while_the_store_hangs(cluster, bucket, shards):
    node = start(cluster, bucket, shards, {"share.coordinator.state.topic.num.partitions": 1})
    queue = Queue(cluster, "t", partitions=2)
    queue.begin()
    cluster.admin.alter_topic("t", REMOTE)
    with node.connect() as connection:
        epochs = itertools.count()
        partitions = [{"partition_index": index} for index in queue.partitions]

        def acquired_partitions():
            request = {
                "group_id": "t",
                "member_id": "member",
                "share_session_epoch": next(epochs),
                "max_wait_ms": 100,
                "max_records": 10,
                "batch_size": 10,
                "topics": [{"topic_id": queue.topic_id, "partitions": partitions}],
            }
            topics = connection.checked_call("ShareFetch", 1, request)["responses"]
            return {part["partition_index"] for topic in topics for part in topic["partitions"] if part["records"]}

        connection.produce("t", 0, sized(KIB))
        wait_until_remote(node, "t", [1, 0])
        cluster.admin.alter_topic("t", {"local.retention.bytes": -2})
        alter_brokers(cluster, {WAIT: 100})
        with bucket.objects.hanging():
            connection.produce("t", 1, sized(KIB))
            assert wait_until(acquired_partitions, "the local record is delivered") == {1}
        assert wait_until(acquired_partitions, "the remote record is delivered") == {0}


def test_an_unreadable_partition_does_not_keep_the_response_to_itself(cluster, bucket, shards):
    cluster.expect_errors(*error_lines.FAILED_REMOTE_READ)
    node = start(cluster, bucket, shards, {})
    remote_topic(cluster, [1, 1])
    [corrupt] = [key for key in bucket.keys(".log") if "/0/" in key]
    bucket.objects[corrupt] = bytes(KIB)
    with node.connect() as connection:
        request = fetch_request("t", {0: 0, 1: 0}, max_bytes=1, max_wait_ms=LONG_WAIT_MS, session_epoch=0)
        first = connection.call("Fetch", FETCH_VERSION, request)
        request |= {"session_id": first["session_id"], "session_epoch": 1, "topics": []}
        second = connection.call("Fetch", FETCH_VERSION, request)
    parts = first["responses"][0]["partitions"] + second["responses"][0]["partitions"]
    assert [part["partition_index"] for part in parts if part["records"]] == [1]


@pytest.mark.long
def test_consumers_that_do_not_read_make_the_responses_of_others_smaller(cluster, bucket, shards):
    """With these settings, a shard has 8 MiB for the responses that it is sending."""
    partitions = 24
    batch_bytes = MIB // 2
    memory = {"millrace.request.memory.bytes": shards * 32 * MIB, "socket.request.max.bytes": MIB}
    node = start(cluster, bucket, shards, memory)
    remote_topic(cluster, [1] * partitions, batch_bytes)
    offsets = dict.fromkeys(range(partitions), 0)
    with contextlib.ExitStack() as stack:
        reader, *stalled = (stack.enter_context(node.connect()) for _ in range(1 + 8 * shards))
        assert 1 < len(with_records(reader.fetch("t", offsets))) <= 4 * MIB // batch_bytes
        for connection in stalled:
            connection.send("Fetch", FETCH_VERSION, fetch_request("t", offsets))
        while offsets:
            fetched = with_records(reader.fetch("t", offsets))
            assert fetched
            offsets = dict.fromkeys(offsets.keys() - fetched, 0)


@pytest.mark.long
def test_lookups_that_time_out_do_not_pile_up(cluster, bucket, shards):
    node = start(cluster, bucket, shards, {})
    remote_topic(cluster, [1] * MANY_PARTITIONS)
    with node.connect() as connection:
        with bucket.objects.hanging():
            for partition in range(1, MANY_PARTITIONS):
                topics = [{"name": "t", "partitions": [{"partition_index": partition, "timestamp": 0}]}]
                request = {"replica_id": -1, "timeout_ms": 5, "topics": topics}
                assert error_codes(connection.call("ListOffsets", 10, request)) == {REQUEST_TIMED_OUT}
        assert with_records(connection.fetch("t", {0: 0}, max_wait_ms=LONG_WAIT_MS))
    assert bucket.count("GET .*manifest") <= SEARCHES_MAX + 1
