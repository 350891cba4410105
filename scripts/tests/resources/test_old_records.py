"""Reading records that have left the tail costs memory, descriptors and disk reads by use, not by what is stored."""

import contextlib
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import GIB, KIB, MIB, Background, Limits, batches, error_codes, fetch_request, record_batch, wait_until
from harness.connection import FETCH_VERSION
from harness.large_logs import (
    BATCH_BYTES,
    NO_SCRUBBING,
    RECORD_BYTES,
    copy_first_partition,
    fill_first_partition,
    read_offsets,
)
from page_cache import evict

with_and_without_tls = pytest.mark.parametrize("tls", [False, True], ids=["plaintext", "tls"])


def read_concurrently(node, readers, partitions, offsets):
    def read(_):
        with node.connect() as connection:
            return read_offsets(connection, "t", range(partitions), offsets)

    with ThreadPoolExecutor(readers) as pool:
        return list(pool.map(read, range(readers)))


@pytest.mark.long
@with_and_without_tls
@pytest.mark.parametrize("stored", [48 * MIB, pytest.param(2 * GIB, marks=pytest.mark.alone)], ids=["48MiB", "2GiB"])
def test_five_readers_share_one_disk_read(cluster, stored, tls):
    """Half of each partition is in its active segment."""
    [node] = cluster.start(tls=tls, settings=NO_SCRUBBING)
    cluster.admin.create_topic("t", 8, configs={"segment.bytes": stored // 15})
    cluster.fill("t", stored // 8, RECORD_BYTES)
    node.stop()
    evict(node.data)
    node.start()
    end = cluster.admin.end_offsets("t")[0]
    before = node.disk_bytes_read()
    fetched = read_concurrently(node, 5, 8, range(end))
    ratio = (node.disk_bytes_read() - before) / fetched[0]
    print(f"{ratio:.3f} disk bytes for each of {fetched[0]} stored bytes")
    assert 0.9 <= ratio <= 1.1


@pytest.mark.long
def test_fetches_of_more_segments_than_descriptors_complete(cluster):
    [node] = cluster.start(limits=Limits(descriptors=256))
    cluster.admin.create_topic("t", 300, configs={"segment.ms": 1})
    for _ in range(2):
        cluster.fill("t", RECORD_BYTES, RECORD_BYTES)
    node.restart()
    cluster.admin.end_offsets("t")
    assert read_concurrently(node, 6, 300, range(2)) == [600 * BATCH_BYTES] * 6
    with node.connect() as producer:
        assert producer.produce("t", 0, record_batch([b"x"]))["error_code"] == 0


def test_a_fetch_is_filled_with_any_index_interval(cluster):
    [node] = cluster.start(settings={"log.index.interval.bytes": 10 * MIB})
    cluster.admin.create_topic("t")
    cluster.fill("t", 6 * MIB, 16 * KIB)
    node.restart()
    with node.connect() as connection:
        assert len(connection.fetch("t", {0: 100})[0]["records"]) > 0.9 * MIB


@pytest.mark.long
@with_and_without_tls
def test_stalled_consumers_keep_no_evicted_records_in_memory(cluster, tls):
    """Each one stalls on other records while they are in the tail, and later gets them intact."""
    tail = dict.fromkeys(["millrace.tail.bytes", "millrace.tail.bytes.max"], 32 * MIB)
    [node] = cluster.start(tls=tls, settings=tail)
    cluster.admin.create_topic("t", 16)
    cluster.fill("t", 4 * MIB)
    before = node.anonymous_rss()
    with contextlib.ExitStack() as connections:
        stalled = {}
        for _ in range(20):
            offsets = cluster.admin.end_offsets("t")
            cluster.fill("t", MIB)
            connection = connections.enter_context(node.connect(receive_buffer=64 * KIB))
            connection.send("Fetch", FETCH_VERSION, fetch_request("t", offsets))
            stalled[connection] = offsets[0]
        assert node.anonymous_rss() - before < 100 * MIB
        for connection, offset in stalled.items():
            for partition in connection.receive()["responses"][0]["partitions"]:
                assert [batch.base_offset for batch in batches(partition["records"])] == [*range(offset, offset + 15)]


@pytest.mark.parametrize("policy", ["compact", "delete"])
def test_a_response_in_flight_outlasts_its_segments(cluster, policy):
    intervals = ["log.retention.check.interval.ms", "log.initial.task.delay.ms", "log.cleaner.backoff.ms"]
    [node] = cluster.start(settings=dict.fromkeys(intervals, 200))
    cluster.admin.create_topic("t", 4, configs={"segment.bytes": MIB})
    batch = record_batch([bytes(900 * KIB)], [b"key"])
    with node.connect() as producer, node.connect(receive_buffer=64 * KIB) as slow:
        for partition in [*range(4)] * 2:
            assert producer.produce("t", partition, batch)["error_code"] == 0
        slow.send("Fetch", FETCH_VERSION, fetch_request("t", dict.fromkeys(range(4), 0)))
        assert slow.socket.recv(1, socket.MSG_PEEK)
        cluster.admin.alter_topic("t", {"cleanup.policy": policy, "retention.bytes": 1})
        wait_until(lambda: len([*node.data.glob("t-*/*0.log.deleted")]) == 4, "the segments are removed")
        partitions = slow.receive()["responses"][0]["partitions"]
    assert [len(batches(partition["records"])) for partition in partitions] == [1] * 4


def test_a_stalled_consumer_never_gets_the_records_of_a_recreated_topic(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("t", 16)
    cluster.fill("t", MIB)
    with node.connect(receive_buffer=64 * KIB) as stalled:
        stalled.send("Fetch", FETCH_VERSION, fetch_request("t", dict.fromkeys(range(16), 0)))
        assert stalled.socket.recv(1, socket.MSG_PEEK)
        cluster.admin.delete_topic("t")
        cluster.admin.create_topic("t", 16)
        cluster.fill("t", 2 * MIB, 100 * KIB)
        try:
            partitions = stalled.receive()["responses"][0]["partitions"]
        except ConnectionError:
            wait_until(lambda: node.log_lines("in the middle of a fetch response"), "the close is logged")
        else:
            assert [len(batches(partition["records"])) for partition in partitions] == [15] * 16


@pytest.mark.long
@pytest.mark.parametrize("is_sealed", [False, True], ids=["active", "sealed"])
@pytest.mark.parametrize(
    ("partitions", "segment_bytes", "rss_max"),
    [
        pytest.param(600, 64 * MIB, 128 * MIB, id="40GB"),
        pytest.param(2000, GIB, 512 * MIB, id="2TB", marks=[pytest.mark.alone]),
    ],
)
def test_large_logs_start_and_serve_old_offsets(cluster, partitions, segment_bytes, rss_max, is_sealed):
    [node] = cluster.start(limits=Limits(memory=GIB), settings=NO_SCRUBBING)
    fill_first_partition(cluster, "t", partitions, segment_bytes, segment_bytes + is_sealed * BATCH_BYTES)
    node.stop()
    first = segment_bytes // BATCH_BYTES // 3
    copy_first_partition(node.data, "t", range(1, partitions), range(first, first + 8))
    node.reset_peak()
    node.start()
    cluster.admin.end_offsets("t")
    before = node.metric("millrace_shard_disk_read_bytes_total")
    [fetched] = read_concurrently(node, 1, partitions, range(first, first + 8))
    stored = sum(segment.stat().st_size for segment in node.data.glob("t-*/*.log"))
    print(f"{stored / 1e12:.2f} TB: peak anonymous RSS {node.peak_anonymous_rss() // MIB} MiB")
    assert node.metric("millrace_shard_disk_read_bytes_total") - before < 3 * fetched
    assert node.peak_anonymous_rss() < rss_max


@pytest.mark.long
def test_a_timestamp_is_found_while_records_are_deleted(cluster):
    [node] = cluster.start(shards=1)
    cluster.admin.create_topic("t", configs={"segment.bytes": MIB})
    cluster.fill("t", 6 * MIB, 16 * KIB)
    node.restart()
    with node.connect() as reader, node.connect() as deleter:

        def look_up():
            assert reader.list_offsets("t", [0], timestamp=1), "ListOffsets has failed"

        with Background(look_up):
            for offset in range(350):
                topics = [{"name": "t", "partitions": [{"partition_index": 0, "offset": offset}]}]
                assert not error_codes(deleter.call("DeleteRecords", 2, {"topics": topics, "timeout_ms": 60_000}))
