"""Clients get a coordinator's errors, never those of its partition, which would make them fail instead of retry."""

import contextlib
import shutil

import pytest

import error_lines
from harness import Background, error_codes
from harness.admin import call_until_accepted
from harness.lifecycle import start, stop
from harness.topologies import start_brokers

COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR = 14, 15, 16
RETRIED = {COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR}
# These go to every broker, so there is no other coordinator to find.
RETRIED_BY_API = {
    "ListGroups": {COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE},
    "ListTransactions": {COORDINATOR_LOAD_IN_PROGRESS},
}
OFFSETS, TRANSACTIONS = "__consumer_offsets", "__transaction_state"
COMMIT = {"group_id": "g", "topics": [{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 1}]}]}
MOVES = 30


def begin_transaction(cluster, coordinator):
    """Returns requests to both coordinators that can be repeated, as (API, version, request)."""
    for topic in (OFFSETS, TRANSACTIONS, "t"):
        cluster.admin.create_topic(topic, assignment=[[coordinator.id]], configs={"cleanup.policy": "compact"})
    producer = {"transactional_id": "id"}
    response = call_until_accepted(coordinator, "InitProducerId", 1, producer | {"transaction_timeout_ms": 900_000})
    producer |= {name: response[name] for name in ("producer_id", "producer_epoch")}
    requests = [
        ("AddOffsetsToTxn", 3, producer | {"group_id": "g"}),
        ("TxnOffsetCommit", 3, producer | COMMIT),
        ("OffsetCommit", 8, COMMIT),
        ("OffsetFetch", 7, {"group_id": "g", "topics": None}),
        ("ListGroups", 4, {}),
        ("ListTransactions", 0, {}),
    ]
    for request in requests:
        call_until_accepted(coordinator, *request)
    return requests


@pytest.mark.long
def test_coordinators_move_between_brokers(cluster):
    coordinator, other = start_brokers(cluster, 2)
    requests = begin_transaction(cluster, coordinator)

    def repeat(connection, api, version, request):
        def step():
            assert error_codes(connection.call(api, version, request)) <= RETRIED_BY_API.get(api, RETRIED), api

        return Background(step)

    with contextlib.ExitStack() as clients:
        for node in (coordinator, other):
            for request in requests:
                clients.enter_context(repeat(clients.enter_context(node.connect()), *request))
        for _ in range(MOVES):
            coordinator, other = other, coordinator
            for topic in (OFFSETS, TRANSACTIONS):
                cluster.admin.reassign(topic, [coordinator.id])
            for request in requests:
                call_until_accepted(coordinator, *request)


def test_the_partitions_of_the_coordinators_are_offline(cluster):
    cluster.expect_errors(*error_lines.OFFLINE_REPLICA)
    (coordinator,) = start_brokers(cluster, 1)
    requests = begin_transaction(cluster, coordinator)
    stop(coordinator)
    for topic in (OFFSETS, TRANSACTIONS):
        shutil.rmtree(coordinator.data / f"{topic}-0")
    start(coordinator)
    for api, version, request in requests:
        errors = error_codes(cluster.admin.call(api, version, request))
        assert errors <= RETRIED_BY_API.get(api, RETRIED), api
        assert errors or api == "ListGroups", f"{api} succeeded without its partition"
