"""The effects of the transaction settings that need a running broker."""

import time

import pytest

from harness import BROKER, KIB, MIB, Fields, Node, error_codes, produce_request, record_batch, wait_until
from harness.admin import TRANSACTION

ID, STATE_TOPIC = "payments", "__transaction_state"
COORDINATOR_NOT_AVAILABLE, INVALID_TXN_STATE, INVALID_TRANSACTION_TIMEOUT, CONCURRENT_TRANSACTIONS = 15, 48, 50, 51
COORDINATOR_ERRORS = {14, 15, 16}
TIMEOUT_MS = 600_000
# The last version of Produce that does not add its partitions to the transaction, nor knows TRANSACTION_ABORTABLE.
EXPLICIT_ADD_VERSION = 10


def call(node: Node, api: str, version: int, request: Fields) -> Fields:
    with node.connect() as connection:
        return connection.call(api, version, request)


def init_once(node: Node, transactional_id: str = ID, timeout_ms: int = TIMEOUT_MS) -> Fields:
    return call(node, "InitProducerId", 2, {"transactional_id": transactional_id, "transaction_timeout_ms": timeout_ms})


def init(node: Node, transactional_id: str = ID) -> Fields:
    """The fields that name the producer in a request, once the coordinator is ready."""

    def attempt() -> Fields | None:
        response = init_once(node, transactional_id)
        return None if response["error_code"] in COORDINATOR_ERRORS else response

    response = wait_until(attempt, "the coordinator is ready")
    assert not error_codes(response)
    return {"transactional_id": transactional_id} | {name: response[name] for name in ("producer_id", "producer_epoch")}


def produce(node: Node, version: int, producer: Fields, topic: str, partition: int = 0) -> set[int]:
    batch = record_batch(
        [b"value"], producer_id=producer["producer_id"], epoch=producer["producer_epoch"], transactional=True
    )
    request = produce_request(topic, {partition: batch}) | {"transactional_id": ID}
    return error_codes(call(node, "Produce", version, request))


def test_limits_and_verification(cluster):
    [node] = cluster.start(settings={"transaction.max.timeout.ms": TIMEOUT_MS})
    cluster.admin.create_topic("events", 2)
    cluster.admin.coordinator(ID, TRANSACTION)
    producer = init(node)
    for timeout_ms in (0, TIMEOUT_MS + 1):
        assert init_once(node, timeout_ms=timeout_ms)["error_code"] == INVALID_TRANSACTION_TIMEOUT

    assert produce(node, EXPLICIT_ADD_VERSION, producer, "events") == {INVALID_TXN_STATE}
    cluster.admin.alter_brokers({"transaction.partition.verification.enable": False})
    wait_until(lambda: not produce(node, EXPLICIT_ADD_VERSION, producer, "events"), "the write is not verified")
    assert not produce(node, 12, producer, "events", 1)
    [state] = call(node, "DescribeTransactions", 0, {"transactional_ids": [ID]})["transaction_states"]
    assert state["topics"][0]["partitions"] == [1], "newer clients still have their partitions added"


@pytest.mark.long
def test_the_state_topic(cluster):
    cluster.add()
    cluster.add(BROKER)
    cluster.add(BROKER)
    cluster.start(
        settings={
            "transaction.state.log.num.partitions": 1,
            "transaction.state.log.replication.factor": 2,
            "transaction.state.log.min.isr": 2,
            "transaction.state.log.segment.bytes": MIB,
        }
    )
    coordinator = cluster.admin.coordinator(ID, TRANSACTION)
    [partition] = cluster.admin.partitions(STATE_TOPIC).values()
    assert len(partition["replica_nodes"]) == 2

    for index in range(40):
        init(coordinator, str(index).ljust(30 * KIB, "x"))
    directory = coordinator.data / f"{STATE_TOPIC}-0"
    wait_until(lambda: len(list(directory.glob("*.log"))) > 1, "a full segment is rolled")

    # Node 1 is the controller, and has to stay.
    cluster.nodes[max(partition["replica_nodes"]) - 1].stop()
    wait_until(lambda: len(cluster.admin.isr(STATE_TOPIC)) == 1, "the ISR shrinks")
    survivor = cluster.nodes[min(partition["replica_nodes"]) - 1]
    wait_until(lambda: init_once(survivor)["error_code"] == COORDINATOR_NOT_AVAILABLE, "writes are refused")


def test_adding_a_partition_waits_for_the_previous_transaction(cluster):
    wait_ms = 700
    cluster.add()
    cluster.add(BROKER)
    coordinator, other = cluster.start(settings={"add.partitions.to.txn.retry.backoff.max.ms": wait_ms})
    cluster.admin.create_topic(STATE_TOPIC, assignment=[[1]], configs={"cleanup.policy": "compact"})
    cluster.admin.create_topic("events", assignment=[[1], [2]])
    producer = init(coordinator)
    assert not produce(other, 12, producer, "events", 1)
    with other.paused():
        ended = call(coordinator, "EndTxn", 5, producer | {"committed": True})
        producer["producer_epoch"] = ended["producer_epoch"]
        started = time.monotonic()
        assert produce(coordinator, 12, producer, "events") == {CONCURRENT_TRANSACTIONS}
        assert time.monotonic() - started >= wait_ms / 1000
    wait_until(lambda: not produce(coordinator, 12, producer, "events"), "the next transaction begins")
