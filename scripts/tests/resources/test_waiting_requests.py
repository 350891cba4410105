"""What requests expand to while they wait is charged, and they keep their order."""

import contextlib
import gzip
import time

import pytest

from harness import (
    BROKER,
    CONTROLLER,
    KIB,
    MIB,
    Disk,
    Limits,
    batches,
    error_codes,
    fetch_request,
    produce_request,
    record_batch,
    wait_until,
)
from harness.admin import TRANSACTION, call_until_accepted
from harness.connection import API_KEYS, MESSAGES, PRODUCE_VERSION
from harness.message_sets import message, wrapper
from harness.raw_load import request_frame
from harness.records import TRANSACTIONAL, encode_records, framed_batch
from harness.topologies import KEEP_IN_ISR, ONE_REPLICA
from tests.resources.test_request_memory import request_memory

GZIP = 1
REQUEST_MEMORY = 32 * MIB
SMALL_MEMORY = request_memory(REQUEST_MEMORY) | {"millrace.memory.bytes": 384 * MIB}
IN_FLIGHT_MAX = 64
FOREVER_MS = 600_000


def compressible(version, value_bytes):
    if version < 3:
        return wrapper(1, "gzip", message(1, None, bytes(value_bytes)))
    return framed_batch(gzip.compress(encode_records([bytes(value_bytes)])), 1, GZIP, (-1, -1, -1))


def until_steady(measure):
    """Returns the measurement once it has stopped growing."""
    previous = None
    while (current := measure()) != previous:
        previous = current
        time.sleep(1)
    return current


@pytest.mark.long
@pytest.mark.parametrize(
    ("shards", "version", "value_bytes"),
    [
        (4, 9, 1_000_000),
        (1, 2, 100_000),
        (1, 9, 1_000_000),
        (4, 9, 100_000),
        (4, 2, 1_000_000),
    ],
)
def test_batches_that_grow_when_they_are_converted_take_bounded_memory(cluster, shards, version, value_bytes):
    """The larger ones are converted on the computing thread. Version 2 has message sets."""
    [node] = cluster.start(shards=shards, settings=SMALL_MEMORY)
    node.reset_peak()
    partitions, producers, converted_bytes = 20, 2, 400_000_000
    cluster.admin.create_topic("t", partitions, configs={"compression.type": "uncompressed"})
    repeats = converted_bytes // (producers * partitions * value_bytes)
    request = produce_request("t", dict.fromkeys(range(partitions), compressible(version, value_bytes)))
    request["topic_data"] *= repeats
    before = node.anonymous_rss()
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for _ in range(producers)]
        for connection in connections:
            connection.send("Produce", version, request)
        assert not error_codes([connection.receive() for connection in connections])
    assert set(cluster.admin.end_offsets("t").values()) == {producers * repeats}
    assert node.peak_anonymous_rss() - before < 160 * MIB


def test_a_transaction_is_verified_once_and_before_its_batches_are_converted(cluster):
    for roles in (CONTROLLER, BROKER, BROKER):
        cluster.add(roles)
    settings = SMALL_MEMORY | ONE_REPLICA | KEEP_IN_ISR | {"transaction.state.log.num.partitions": 1}
    cluster.start(shards=1, settings=settings)
    coordinator = cluster.admin.coordinator("id", TRANSACTION)
    [leader] = set(cluster.brokers) - {coordinator}
    requests, partitions_each = 6, 3
    assignment = [[leader.id]] * (requests * partitions_each)
    cluster.admin.create_topic("t", assignment=assignment, configs={"compression.type": "uncompressed"})
    started = call_until_accepted(
        coordinator, "InitProducerId", 1, {"transactional_id": "id", "transaction_timeout_ms": FOREVER_MS}
    )
    producer = (started["producer_id"], started["producer_epoch"], 0)
    batch = framed_batch(gzip.compress(encode_records([bytes(900 * KIB)])), 1, GZIP | TRANSACTIONAL, producer)
    records_before = cluster.admin.end_offsets("__transaction_state")[0]
    with contextlib.ExitStack() as stack:
        *waiting, other = [stack.enter_context(leader.connect(timeout=20)) for _ in range(requests + 1)]
        with coordinator.paused():
            for number, connection in enumerate(waiting):
                partitions = range(number * partitions_each, (number + 1) * partitions_each)
                request = produce_request("t", dict.fromkeys(partitions, batch)) | {"transactional_id": "id"}
                connection.send("Produce", PRODUCE_VERSION, request)
            until_steady(lambda: leader.metric("millrace_shard_request_memory_bytes"))
            assert not error_codes(other.produce("t", 0, compressible(PRODUCE_VERSION, 100)))
        assert not error_codes([connection.receive() for connection in waiting])
    assert cluster.admin.end_offsets("__transaction_state")[0] - records_before <= requests


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("partitions", [1, 100])
def test_produces_that_wait_for_a_follower_are_charged_for_their_state(cluster, shards, partitions):
    leader, follower = cluster.add(), cluster.add("broker")
    cluster.start(shards=shards, settings=SMALL_MEMORY | KEEP_IN_ISR)
    cluster.admin.create_topic("t", assignment=[[1, 2]] * partitions)
    cluster.admin.create_topic("local", assignment=[[1]] * partitions)
    request = produce_request("t", dict.fromkeys(range(partitions), record_batch([b""])))
    body = MESSAGES["request", API_KEYS["Produce"]].encode(request, 3)
    state_bytes = 2 * KIB + 512 * partitions
    requests_each = IN_FLIGHT_MAX if partitions == 1 else 8
    producers = REQUEST_MEMORY * 5 // 4 // (state_bytes * requests_each)
    assert not error_codes(cluster.admin.call("Produce", 3, body))

    def appended_requests():
        return leader.metric("kafka_server_brokertopicmetrics_messagesin_total", topic="t") // partitions - 1

    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(leader.connect()) for _ in range(producers)]
        with follower.paused():
            for connection in connections:
                for _ in range(requests_each):
                    connection.send("Produce", 3, body)
            waiting = until_steady(appended_requests)
            assert 0 < waiting * state_bytes < REQUEST_MEMORY
            for _ in range(shards):
                other = stack.enter_context(leader.connect(timeout=30))
                healthy = produce_request("local", dict.fromkeys(range(partitions), record_batch([b""])))
                other.checked_call("Produce", PRODUCE_VERSION, healthy)
                other.checked_call("Metadata", 12, {"topics": [{"name": "local"}]})
        for connection in connections:
            assert not error_codes([connection.receive() for _ in range(requests_each)])


@pytest.mark.parametrize("shards", [1, 4])
def test_fetches_that_wait_behind_another_are_charged_for_their_state(cluster, shards):
    [node] = cluster.start(shards=shards, settings=SMALL_MEMORY)
    cluster.admin.create_topic("t")
    fetch = request_frame("Fetch", 12, fetch_request("t", {0: 0}, max_wait_ms=FOREVER_MS))
    before = node.anonymous_rss()
    with contextlib.ExitStack() as stack:
        consumers = [stack.enter_context(node.connect()) for _ in range(600)]
        for consumer in consumers:
            consumer.socket.sendall(fetch * IN_FLIGHT_MAX)
        until_steady(lambda: node.anonymous_rss() // MIB)
        assert node.anonymous_rss() - before < REQUEST_MEMORY
        assert not error_codes(stack.enter_context(node.connect()).produce("t", 0, record_batch([b"x"])))
        assert all(consumer.socket.recv(1) for consumer in consumers)


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 4])
def test_a_retry_on_a_new_connection_does_not_pass_its_original(cluster, shards):
    """The original waits for the disk, behind large batches of its connection."""
    [node] = cluster.start(shards=shards, limits=Limits(disk=Disk()), settings={"millrace.tail.bytes": 2 * MIB})
    cluster.admin.create_topic("t")
    shortest_request_timeout, large_batches = 6, 30

    def send(connection, value):
        connection.send("Produce", PRODUCE_VERSION, produce_request("t", {0: record_batch([value])}))

    with node.connect() as first, node.connect() as second:
        assert not error_codes(first.produce("t", 0, record_batch([b"0"])))
        node.throttle_disk(bytes_per_second=4 * KIB)
        for _ in range(large_batches):
            send(first, bytes(900 * KIB))
        send(first, b"1")
        time.sleep(shortest_request_timeout)
        send(second, b"1")
        send(second, b"2")
        time.sleep(1)
        node.throttle_disk()
        assert not error_codes([second.receive(), second.receive()])
        last = large_batches + 3
        wait_until(lambda: cluster.admin.end_offsets("t") == {0: last + 1}, "every batch is appended")
        [batch] = batches(second.fetch("t", {0: last})[0]["records"])
    assert batch.records()[0].value == b"2"
