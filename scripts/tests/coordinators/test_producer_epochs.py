"""Transactions and idempotent producers continue after a timeout, and past their last epoch and sequence."""

import struct
import subprocess
import time
from typing import NamedTuple

import pytest

import paths
from harness import BROKER, TIMEOUT, Cluster, Fields, Node, error_codes, produce_request, record_batch, wait_until
from harness.admin import TRANSACTION

pytestmark = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])

ID, STATE_TOPIC = "payments", "__transaction_state"
LAST_EPOCH, RESERVED_EPOCH, LAST_SEQUENCE = 32766, 32767, 2**31 - 1
OLD_PRODUCER_ID = 1_000_000
EMPTY, ONGOING, COMPLETE_COMMIT = 0, 1, 4
OUT_OF_ORDER_SEQUENCE_NUMBER, CONCURRENT_TRANSACTIONS, PRODUCER_FENCED = 45, 51, 90
COORDINATOR_ERRORS = {14, 15, 16}
FOREVER_MS = 600_000
SETTINGS = {
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 100,
    "transaction.partition.verification.enable": False,
}


class Producer(NamedTuple):
    producer_id: int
    producer_epoch: int


NEW = Producer(-1, -1)


def start(cluster: Cluster, shards: int) -> Node:
    """Returns the coordinator, which also leads `events`."""
    node, *_ = cluster.start(shards=shards, settings=SETTINGS)
    cluster.admin.create_topic(STATE_TOPIC, assignment=[[1]], configs={"cleanup.policy": "compact"})
    cluster.admin.create_topic("events", assignment=[[1]])
    assert cluster.admin.coordinator(ID, TRANSACTION) is node
    return node


def load_state(cluster: Cluster, producer: Producer, state: int, age_ms: int = 0) -> None:
    """Restarts the coordinator with this state, instead of running 32,766 transactions."""

    def string(text: str) -> bytes:
        return struct.pack(">h", len(text)) + text.encode()

    topics = [string("events") + struct.pack(">ii", 1, 0)] if state == ONGOING else []
    started_ms = int(time.time() * 1000) - age_ms
    value = struct.pack(">hqhibi", 0, *producer, FOREVER_MS, state, len(topics))
    value += b"".join(topics) + struct.pack(">qq", started_ms, started_ms)
    node = cluster.nodes[0]
    with node.connect(client_id="__admin_client") as connection:
        assert not error_codes(connection.produce(STATE_TOPIC, 0, record_batch([value], [bytes(2) + string(ID)])))
    node.restart()
    cluster.admin.end_offsets("events")


def call(node: Node, api: str, version: int, request: Fields) -> Fields:
    """Retries as a client does."""

    def attempt() -> Fields | None:
        with node.connect() as connection:
            response = connection.call(api, version, request)
        return None if error_codes(response) & {*COORDINATOR_ERRORS, CONCURRENT_TRANSACTIONS} else response

    return wait_until(attempt, f"{api} completes")


def producer_of(response: Fields) -> Producer:
    assert not error_codes(response)
    return Producer(response["producer_id"], response["producer_epoch"])


def init(node: Node, producer: Producer, timeout_ms: int = FOREVER_MS) -> Fields:
    request = {"transactional_id": ID, "transaction_timeout_ms": timeout_ms, **producer._asdict()}
    return call(node, "InitProducerId", 4, request)


def end(node: Node, producer: Producer, committed: bool) -> Producer:
    return producer_of(call(node, "EndTxn", 5, {"transactional_id": ID, "committed": committed, **producer._asdict()}))


def add_request(producer: Producer, topic: str = "events") -> Fields:
    fields = {"transactional_id": ID, "topics": [{"name": topic, "partitions": [0]}], **producer._asdict()}
    return {f"v3_and_below_{name}": value for name, value in fields.items()}


def add(node: Node, producer: Producer, topic: str = "events") -> None:
    assert not error_codes(call(node, "AddPartitionsToTxn", 3, add_request(producer, topic)))


def write(node: Node, producer: Producer) -> None:
    """Opens a transaction in the partition, without the coordinator."""
    batch = record_batch([b"v"], producer_id=producer.producer_id, epoch=producer.producer_epoch, transactional=True)
    assert not error_codes(call(node, "Produce", 9, produce_request("events", {0: batch}) | {"transactional_id": ID}))


def wait_for_timeout(node: Node) -> None:
    def state() -> str:
        response = call(node, "DescribeTransactions", 0, {"transactional_ids": [ID]})
        return response["transaction_states"][0]["transaction_state"]

    wait_until(lambda: state() == "CompleteAbort", "the transaction has timed out")


def aborted_offsets(node: Node) -> list[int]:
    """The first offsets of the aborted transactions, once none is open."""

    def fetch_stable() -> Fields | None:
        with node.connect() as connection:
            fetched = connection.fetch("events", {0: 0}, isolation_level=1)[0]
        return fetched if fetched["last_stable_offset"] == fetched["high_watermark"] > 0 else None

    fetched = wait_until(fetch_stable, "no transaction is open")
    return [aborted["first_offset"] for aborted in fetched["aborted_transactions"] or []]


@pytest.mark.parametrize("recovery", ["abort", "init"])
def test_a_producer_continues_after_a_timeout_at_the_last_epoch(cluster, shards, recovery):
    node, old = start(cluster, shards), Producer(OLD_PRODUCER_ID, LAST_EPOCH)
    write(node, old)
    load_state(cluster, old, ONGOING, age_ms=2 * FOREVER_MS)
    wait_for_timeout(node)
    new = end(node, old, committed=False) if recovery == "abort" else producer_of(init(node, old))
    assert new.producer_id != old.producer_id and new.producer_epoch == 0
    add(node, new)
    write(node, new)
    end(node, new, committed=True)
    assert aborted_offsets(node) == [0]


def test_a_producer_recovers_from_a_timeout_until_it_is_replaced(cluster, shards):
    node = start(cluster, shards)
    old = producer_of(init(node, NEW, timeout_ms=1))
    add(node, old)
    wait_for_timeout(node)
    assert producer_of(init(node, old)) == (old.producer_id, old.producer_epoch + 1)
    producer_of(init(node, NEW))
    assert error_codes(init(node, old)) == {PRODUCER_FENCED}


def test_a_new_producer_id_is_retriable_until_the_markers_are_written(cluster, shards):
    _, remote = cluster.add(), cluster.add(BROKER)
    node, old = start(cluster, shards), Producer(OLD_PRODUCER_ID, LAST_EPOCH)
    cluster.admin.create_topic("remote", assignment=[[remote.id]])
    load_state(cluster, old, EMPTY)
    add(node, old, "remote")
    with remote.paused(), node.connect() as connection:
        new = end(node, old, committed=True)
        assert error_codes(connection.call("AddPartitionsToTxn", 3, add_request(new))) == {CONCURRENT_TRANSACTIONS}
    add(node, new)


def test_a_transaction_that_an_older_version_began_at_the_reserved_epoch_commits(cluster, shards):
    node, old = start(cluster, shards), Producer(OLD_PRODUCER_ID, RESERVED_EPOCH)
    write(node, old)
    load_state(cluster, old, ONGOING)
    assert end(node, old, committed=True).producer_epoch == 0
    assert aborted_offsets(node) == []


def test_a_transaction_that_an_older_version_left_hanging_can_be_aborted(cluster, shards):
    node = start(cluster, shards)
    write(node, Producer(OLD_PRODUCER_ID, RESERVED_EPOCH))
    load_state(cluster, Producer(OLD_PRODUCER_ID + 1, 0), COMPLETE_COMMIT)
    call(node, "ListTransactions", 0, {})
    abort = ["transaction", "abort", "--topic", "events", "--partition", "0", "--start-offset", "0"]
    subprocess.run([paths.MILLRACE, *abort, "--bootstrap-server", node.address], check=True, timeout=TIMEOUT)
    assert aborted_offsets(node) == [0]


def test_sequences_wrap_within_and_between_batches(cluster, shards):
    node = start(cluster, shards)
    with node.connect() as connection:  # an empty log accepts only the sequence 0
        assert connection.produce("events", 0, record_batch([b"first"]))["error_code"] == 0

    def produce(producer_id: int, sequence: int) -> Fields:
        with node.connect() as connection:
            return connection.produce(
                "events", 0, record_batch([b"a", b"b"], producer_id=producer_id, sequence=sequence)
            )

    for producer_id, sequence, following in [(1, LAST_SEQUENCE - 1, 0), (2, LAST_SEQUENCE, 1)]:
        offset = produce(producer_id, sequence)["base_offset"]
        node.restart()
        assert cluster.admin.end_offsets("events") == {0: offset + 2}
        assert produce(producer_id, sequence)["base_offset"] == offset
        assert error_codes(produce(producer_id, following + 1)) == {OUT_OF_ORDER_SEQUENCE_NUMBER}
        assert produce(producer_id, following)["base_offset"] == offset + 2
