"""Requests, responses and waiting fetches stay within the request memory, and no client starves the others."""

import contextlib
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import KIB, MIB, Background, error_codes, fetch_request, produce_request, record_batch, wait_until
from harness.connection import API_KEYS, MESSAGES

REQUEST_MEMORY = 32 * MIB
FOREVER_MS = 600_000
MESSAGE_TOO_LARGE = 10
BROKER_CONFIGS = {"resource_type": 4, "resource_name": "1", "configuration_keys": None}


def request_memory(size=REQUEST_MEMORY):
    return {"millrace.request.memory.bytes": size, "socket.request.max.bytes": size}


def encode(api, version, request):
    return MESSAGES["request", API_KEYS[api]].encode(request, version)


def describe_configs(times):
    return {"resources": [BROKER_CONFIGS] * times, "include_synonyms": True, "include_documentation": True}


def assert_refused(node, api, version, request):
    with node.connect() as connection:
        connection.send(api, version, request)
        assert connection.socket.recv(1) == b"", f"{api} gets a response"
    wait_until(lambda: node.log_lines(f"{api} .* {REQUEST_MEMORY} bytes"), "the log names the limit", timeout=30)


def test_a_request_with_too_many_entries_is_refused(cluster):
    [node] = cluster.start(settings=request_memory())
    entries = 150_000
    for api, version, request, entry_bytes in [
        ("Fetch", 4, fetch_request("t", {}), 16),
        ("Produce", 3, produce_request("t", {}), 8),
        ("ListOffsets", 1, {"topics": [{"name": "t", "partitions": []}]}, 12),
        ("OffsetFetch", 5, {"group_id": "g", "topics": [{"name": "t", "partition_indexes": []}]}, 4),
        ("DescribeGroups", 0, {"groups": []}, 2),
    ]:
        before_last_list = encode(api, version, request)[:-4]
        assert_refused(node, api, version, before_last_list + struct.pack(">i", entries) + bytes(entries * entry_bytes))


def test_a_low_setting_refuses_no_ordinary_request(cluster):
    [node] = cluster.start(shards=4, settings=request_memory(MIB))
    with node.connect() as connection:
        assert len(connection.fetch("absent", dict.fromkeys(range(20_000), 0))) == 20_000
        assert len(connection.call("DescribeConfigs", 4, describe_configs(30))["results"]) == 30
        for version in (0, 1, 5):
            groups = connection.call("DescribeGroups", version, {"groups": ["a", "b"]})["groups"]
            assert [group["group_id"] for group in groups] == ["a", "b"]


@pytest.mark.long
def test_a_response_that_multiplies_its_request_is_refused(cluster):
    [node] = cluster.start(settings=request_memory())
    cluster.admin.create_topic("events")
    cluster.admin.coordinator("g")
    offset = {"partition_index": 0, "committed_offset": 0, "committed_metadata": "m" * 4000}
    commit = {"group_id": "g", "topics": [{"name": "events", "partitions": [offset]}]}
    wait_until(lambda: not error_codes(cluster.admin.call("OffsetCommit", 8, commit)), "the offset is committed")
    repeated = [{"name": "events", "partition_indexes": [0] * 10_000}]
    assert_refused(node, "OffsetFetch", 5, {"group_id": "g", "topics": repeated})
    assert_refused(node, "OffsetFetch", 8, {"groups": [{"group_id": "g", "topics": None}] * 10_000})
    assert_refused(node, "DescribeConfigs", 4, describe_configs(1500))


def test_a_client_that_does_not_read_a_large_response_makes_room(cluster):
    [node] = cluster.start(settings=request_memory())
    with node.connect(receive_buffer=4 * KIB) as stalled, node.connect() as reading:
        stalled.send("DescribeConfigs", 4, describe_configs(300))
        assert stalled.socket.recv(1)
        assert len(reading.call("DescribeConfigs", 4, describe_configs(20))["results"]) == 20
        wait_until(lambda: node.log_lines("does not read its response"), "it is disconnected", timeout=30)


def test_a_closed_connection_with_a_pipelined_request_releases_its_large_response(cluster):
    [node] = cluster.start(settings=request_memory())
    with node.connect(receive_buffer=4 * KIB) as stalled, node.connect() as reading:
        stalled.send("DescribeConfigs", 4, describe_configs(300))
        assert stalled.socket.recv(1)
        stalled.send("DescribeConfigs", 4, describe_configs(20))  # waits for the memory of the first response
        wait_until(lambda: node.log_lines("does not read its response"), "it is disconnected", timeout=30)
        assert len(reading.call("DescribeConfigs", 4, describe_configs(20))["results"]) == 20


def test_a_slow_reader_of_a_description_delays_only_descriptions(cluster):
    [node] = cluster.start(shards=1, settings=request_memory())
    cluster.admin.create_topic("events", 1100)
    long_request = describe_configs(20)
    long_request["resources"] += [BROKER_CONFIGS | {"configuration_keys": ["k" * 32_700] * 4}]
    with node.connect(receive_buffer=64 * KIB) as slow, node.connect() as waiting, node.connect() as consumer:
        slow.send("DescribeConfigs", 4, describe_configs(300))
        assert slow.socket.recv(1)
        with Background(lambda: slow.socket.recv(16 * KIB), 0.1):
            waiting.send("DescribeConfigs", 4, long_request)
            for _ in range(3):
                assert consumer.call("Metadata", 4, {"topics": None})["topics"]
                assert error_codes(consumer.call("Heartbeat", 0, {"group_id": "g" * 1000, "member_id": "unknown"}))
            assert not node.log_lines("does not read its response")


@pytest.mark.long
def test_a_response_behind_a_waiting_fetch_is_not_taken_for_unread(cluster):
    [node] = cluster.start(settings=request_memory())
    cluster.admin.create_topic("events")
    with node.connect() as connection:
        connection.send("Fetch", 12, fetch_request("events", {0: 0}, max_wait_ms=8000))
        connection.send("DescribeConfigs", 4, describe_configs(120))
        assert not error_codes([connection.receive(), connection.receive()])


def test_a_stalled_large_produce_does_not_block_another(cluster):
    [node] = cluster.start(settings=request_memory(64 * MIB))
    cluster.admin.create_topic("events", 10)
    body = encode("Produce", 3, produce_request("events", dict.fromkeys(range(10), record_batch([bytes(900 * KIB)]))))
    with node.connect() as stalled, node.connect(timeout=30) as other:
        stalled.socket.sendall(struct.pack(">ihhih", len(body), API_KEYS["Produce"], 3, 1, 0) + body[:MIB])
        for _ in range(2):
            assert not error_codes(other.call("Produce", 3, body))


def test_large_bodies_do_not_multiply_by_the_shards(cluster):
    shards = 8
    [node] = cluster.start(shards=shards, settings=request_memory())
    node.reset_peak()
    cluster.admin.create_topic("events")
    body = encode("Produce", 3, produce_request("events", {0: record_batch([bytes(30 * MIB)])}))
    before = node.anonymous_rss()
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(shards) as threads:
        connections = [stack.enter_context(node.connect()) for _ in range(shards)]
        responses = list(threads.map(lambda connection: connection.call("Produce", 3, body), connections))
    assert error_codes(responses) == {MESSAGE_TOO_LARGE}
    assert node.peak_anonymous_rss() - before < 3 * REQUEST_MEMORY


@pytest.mark.long
def test_idle_consumers_beyond_the_session_cache_poll(cluster):
    [node] = cluster.start(settings={"millrace.memory.bytes": 12 * REQUEST_MEMORY})
    node.reset_peak()
    cluster.admin.create_topic("events", partitions=1000)
    offsets = dict.fromkeys(range(1000), 0)
    body = encode("Fetch", 12, fetch_request("events", offsets, max_wait_ms=FOREVER_MS, session_epoch=0))
    before = node.anonymous_rss()
    with contextlib.ExitStack() as stack:
        consumers = [stack.enter_context(node.connect()) for _ in range(250)]
        for consumer in consumers:
            consumer.send("Fetch", 12, body)
        late = stack.enter_context(node.connect())
        assert not late.fetch("events", offsets)[7]["records"]
        assert not error_codes(late.produce("events", 7, record_batch([b"new"])))
        assert late.fetch("events", offsets)[7]["records"]
        assert all(consumer.socket.recv(1) for consumer in consumers)
    assert node.peak_anonymous_rss() - before < 6 * REQUEST_MEMORY
    assert node.log_lines("no memory for a fetch session")


@pytest.mark.parametrize("batch_bytes", [16 * KIB, 200 * KIB])
def test_produces_that_wait_for_a_follower_release_their_memory(cluster, batch_bytes):
    keep_in_isr = {"broker.session.timeout.ms": FOREVER_MS, "replica.lag.time.max.ms": FOREVER_MS}
    leader, follower = cluster.add(), cluster.add("broker")
    cluster.start(settings=request_memory(MIB) | keep_in_isr)
    cluster.admin.create_topic("replicated", assignment=[[1, 2]] * 2)
    cluster.admin.create_topic("local", assignment=[[1]])
    batch, requests = record_batch([bytes(batch_bytes)]), 40
    with leader.connect(timeout=30) as waiting, leader.connect(timeout=30) as other:
        with follower.paused():
            for number in range(requests):
                waiting.send("Produce", 12, produce_request("replicated", {number % 2: batch}))
            waiting.send("Produce", 12, produce_request("local", {0: batch}))
            wait_until(lambda: other.list_offsets("local", [0]) == {0: 1}, "the last one is appended", timeout=30)
        assert not error_codes([waiting.receive() for _ in range(requests + 1)])


def test_queued_fetches_end_with_their_connection(cluster):
    [node] = cluster.start(settings={"millrace.connection.requests.max": 2})
    cluster.admin.create_topic("events")
    before, consumers = node.descriptors(), 40
    for _ in range(consumers):
        with node.connect() as connection:
            connection.call("ApiVersions", 0, {})
            for _ in range(5):
                connection.send("Fetch", 12, fetch_request("events", {0: 0}, max_wait_ms=FOREVER_MS))
    wait_until(lambda: node.descriptors() < before + consumers // 2, "the sockets are closed", timeout=30)


def throttle_producer(cluster):
    entity = [{"entity_type": "client-id", "entity_name": "throttled"}]
    quota = {"entity": entity, "ops": [{"key": "producer_byte_rate", "value": 2500.0}]}
    cluster.admin.checked_call("AlterClientQuotas", 0, {"entries": [quota]})


def test_the_sockets_of_throttled_clients_that_have_closed_are_freed(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("events")
    throttle_producer(cluster)
    before, clients = node.descriptors(), 60
    for _ in range(clients):
        with node.connect(client_id="throttled") as connection:
            response = connection.call("Produce", 9, produce_request("events", {0: record_batch([bytes(100_000)])}))
    assert response["throttle_time_ms"] > 600_000
    wait_until(lambda: node.descriptors() < before + clients // 2, "the sockets are closed", timeout=30)


@pytest.mark.long
def test_a_throttled_producer_that_has_closed_loses_no_records(cluster):
    """Its close is noticed behind a waiting fetch, before its last requests are read."""
    [node] = cluster.start(settings={"millrace.connection.requests.max": 1})
    for topic in ("events", "empty"):
        cluster.admin.create_topic(topic)
    throttle_producer(cluster)
    with node.connect(client_id="throttled") as connection:
        for _ in range(2):
            connection.send("Fetch", 12, fetch_request("empty", {0: 0}, max_wait_ms=FOREVER_MS))
        for _ in range(150):
            connection.send("Produce", 3, produce_request("events", {0: record_batch([bytes(100)])}, acks=0))
        connection.socket.shutdown(socket.SHUT_WR)
        wait_until(lambda: cluster.admin.end_offsets("events") == {0: 150}, "all records are appended")
