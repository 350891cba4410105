"""A producer with several batches in flight cannot skip its first one, whose retry would then be out of order."""

import pytest

from harness import MIB, error_codes, record_batch, wait_until
from harness.admin import TRANSACTION, call_until_accepted
from harness.messages import delete_records_request
from harness.topologies import ONE_REPLICA

NONE, UNKNOWN_TOPIC_OR_PARTITION, MESSAGE_TOO_LARGE, OUT_OF_ORDER_SEQUENCE_NUMBER = 0, 3, 10, 45
UNKNOWN_PRODUCER_ID = 59
PARTITIONS = 4


@pytest.fixture(params=[1, 4])
def node(cluster, request):
    [node] = cluster.start(shards=request.param, settings=ONE_REPLICA)
    return node


def produce(connection, partition, producer_id, sequence):
    batch = record_batch([b"x"], producer_id=producer_id, sequence=sequence)
    return connection.produce("t", partition, batch)["error_code"]


def test_a_log_that_has_never_had_a_record_requires_the_sequence_zero(cluster, node):
    """Any other log accepts any sequence from a producer that it does not know, whose state may have expired."""
    cluster.admin.create_topic("t")
    with node.connect() as connection:
        skipping = connection.produce("t", 0, record_batch([b"x"], producer_id=7, sequence=1))
        assert skipping["error_code"] == UNKNOWN_PRODUCER_ID
        assert skipping["log_start_offset"] == 0, "without it the Java client never raises its epoch"
        assert [produce(connection, 0, 7, sequence) for sequence in (0, 1)] == [NONE, NONE]
        assert produce(connection, 0, 8, 5) == NONE
        connection.checked_call("DeleteRecords", 2, delete_records_request("t", 3))
        assert produce(connection, 0, 9, 5) == NONE


def test_a_refused_first_batch_is_not_skipped_after_other_producers_have_written(cluster, node):
    with node.connect() as connection:
        for partition in range(PARTITIONS):
            assert produce(connection, partition, 7, 0) == UNKNOWN_TOPIC_OR_PARTITION
        cluster.admin.create_topic("t", PARTITIONS)
        for partition in range(PARTITIONS):
            assert produce(connection, partition, 8, 0) == NONE
            errors = [produce(connection, partition, 7, sequence) for sequence in (1, 0, 1)]
            assert errors == [OUT_OF_ORDER_SEQUENCE_NUMBER, NONE, NONE]
        too_large = record_batch([bytes(2 * MIB)], producer_id=9)
        assert connection.produce("t", 0, too_large)["error_code"] == MESSAGE_TOO_LARGE
        assert produce(connection, 0, 9, 1) == NONE, "aiokafka goes on after a batch that it does not retry"


def test_a_first_batch_whose_transaction_could_not_be_verified_is_not_skipped(cluster):
    for roles in ("controller", "broker", "broker"):
        cluster.add(roles)
    cluster.start(shards=4, settings=ONE_REPLICA | {"transaction.state.log.num.partitions": 1})
    coordinator = cluster.admin.coordinator("id", TRANSACTION)
    [leader] = set(cluster.brokers) - {coordinator}
    cluster.admin.create_topic("t", assignment=[[leader.id]])
    started = call_until_accepted(
        coordinator, "InitProducerId", 1, {"transactional_id": "id", "transaction_timeout_ms": 600_000}
    )
    added = {name: started[name] for name in ("producer_id", "producer_epoch")}
    added |= {"transactional_id": "id", "topics": [{"name": "t", "partitions": [0]}]}
    added = {f"v3_and_below_{name}": value for name, value in added.items()}
    call_until_accepted(coordinator, "AddPartitionsToTxn", 1, added)
    identity = {"producer_id": started["producer_id"], "epoch": started["producer_epoch"], "transactional": True}
    with leader.connect() as connection:

        def errors_of(sequence):
            topics = [
                {"name": "t", "partition_data": [{"records": record_batch([b"x"], **identity, sequence=sequence)}]}
            ]
            request = {"transactional_id": "id", "acks": -1, "timeout_ms": 30_000, "topic_data": topics}
            return error_codes(connection.call("Produce", 9, request))

        assert produce(connection, 0, 7000, 0) == NONE
        coordinator.stop()
        [retriable] = errors_of(0)
        coordinator.start()
        wait_until(lambda: errors_of(1) != {retriable}, "the transaction is verified")
        assert [errors_of(sequence) for sequence in (1, 0, 1)] == [{OUT_OF_ORDER_SEQUENCE_NUMBER}, set(), set()]
