"""The markers and verifications of many transactions share a request, and one that is stuck does not block the rest."""

import contextlib

from harness import error_codes, produce_request, record_batch, wait_until
from tests.replication.clusters import KEEP_IN_ISR, call_until_accepted, start_brokers

TRANSACTIONS = 40
# The timeout of a request to another broker.
REQUEST_SECONDS = 30
NONE, NOT_ENOUGH_REPLICAS = 0, 19
# With the first version the broker verifies that a partition is in the transaction. With the second it adds it.
VERIFYING_PRODUCE, ADDING_PRODUCE = 9, 12


def start(cluster, brokers, state_assignment):
    """Broker 1 is the coordinator."""
    nodes = start_brokers(cluster, brokers, KEEP_IN_ISR | {"millrace.shards": 1})
    cluster.admin.create_topic(
        "__transaction_state", assignment=state_assignment, configs={"cleanup.policy": "compact"}
    )
    return nodes


def new_producer(coordinator, name):
    request = {"transactional_id": name, "transaction_timeout_ms": 600_000}
    response = call_until_accepted(coordinator, "InitProducerId", 1, request)
    return {"transactional_id": name} | {field: response[field] for field in ("producer_id", "producer_epoch")}


def begin(coordinator, topic, count):
    producers = [new_producer(coordinator, f"{topic}-{number}") for number in range(count)]
    for producer in producers:
        fields = producer | {"topics": [{"name": topic, "partitions": [0]}]}
        request = {f"v3_and_below_{name}": value for name, value in fields.items()}
        call_until_accepted(coordinator, "AddPartitionsToTxn", 3, request)
    return producers


def commit_at_once(coordinator, follower, producers):
    """The decisions time out while the follower hangs, and are committed together when it returns."""
    with follower.paused(), contextlib.ExitStack() as stack:
        connections = [stack.enter_context(coordinator.connect()) for _ in producers]
        for connection, producer in zip(connections, producers, strict=True):
            connection.send("EndTxn", 3, producer | {"committed": True})
        for connection in connections:
            connection.receive()


def produce_at_once(leader, version, producers):
    """Returns the error code of each producer."""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(leader.connect()) for _ in producers]
        for connection in connections:
            connection.call("ApiVersions", 0, {})
        with leader.paused():
            for connection, producer in zip(connections, producers, strict=True):
                identity = {"producer_id": producer["producer_id"], "epoch": producer["producer_epoch"]}
                batch = record_batch([b"x"], sequence=0, transactional=True, **identity)
                request = produce_request("t", {0: batch}) | {"transactional_id": producer["transactional_id"]}
                connection.send("Produce", version, request)
        return [max(error_codes(connection.receive()), default=NONE) for connection in connections]


def states(coordinator, producers):
    request = {"transactional_ids": [producer["transactional_id"] for producer in producers]}
    response = call_until_accepted(coordinator, "DescribeTransactions", 0, request)
    return {state["transaction_state"] for state in response["transaction_states"]}


def wait_for_commits(coordinator, producers):
    wait_until(lambda: states(coordinator, producers) == {"CompleteCommit"}, "the transactions are complete")


def requests(node, api):
    return node.metric("kafka_network_requestmetrics_requests_total", request=api)


def test_verifications_and_markers_share_requests(cluster):
    coordinator, follower, leader = start(cluster, 3, [[1, 2]])
    cluster.admin.create_topic("t", assignment=[[3]])
    producers = begin(coordinator, "t", TRANSACTIONS)
    before = requests(coordinator, "AddPartitionsToTxn")
    assert set(produce_at_once(leader, VERIFYING_PRODUCE, producers)) == {NONE}
    assert requests(coordinator, "AddPartitionsToTxn") - before <= TRANSACTIONS // 2
    commit_at_once(coordinator, follower, producers)
    wait_for_commits(coordinator, producers)
    assert requests(leader, "WriteTxnMarkers") <= TRANSACTIONS // 2


def test_markers_complete_beside_one_that_cannot_commit(cluster):
    coordinator, follower, _, hanging = start(cluster, 4, [[1, 2]])
    cluster.admin.create_topic("healthy", assignment=[[3]])
    cluster.admin.create_topic("stuck", assignment=[[3, 4]])
    healthy = begin(coordinator, "healthy", TRANSACTIONS)
    stuck = begin(coordinator, "stuck", 1)
    with hanging.paused():
        commit_at_once(coordinator, follower, healthy + stuck)
        wait_for_commits(coordinator, healthy)
        assert states(coordinator, stuck) == {"PrepareCommit"}
    wait_for_commits(coordinator, stuck)


def test_markers_go_to_a_new_leader_beside_one_whose_partition_has_none(cluster):
    coordinator, follower, hanging, _ = start(cluster, 4, [[1, 2]])
    cluster.admin.create_topic("moving", assignment=[[3, 4]])
    cluster.admin.create_topic("single", assignment=[[3]])
    moving = begin(coordinator, "moving", 10)
    stuck = begin(coordinator, "single", 1)
    with hanging.paused():
        commit_at_once(coordinator, follower, moving[:5] + stuck + moving[5:])
        move = {"name": "moving", "partitions": [{"partition_index": 0, "replicas": [4]}]}
        call_until_accepted(coordinator, "AlterPartitionReassignments", 0, {"timeout_ms": 10_000, "topics": [move]})
        wait_until(lambda: states(coordinator, moving) == {"CompleteCommit"}, "they are complete", REQUEST_SECONDS / 2)
    wait_for_commits(coordinator, stuck)


def test_partitions_are_added_beside_a_coordinator_that_cannot_commit(cluster):
    coordinator, hanging, leader = start(cluster, 3, [[1, 3], [1, 2]])
    cluster.admin.create_topic("t", assignment=[[3]])
    # Ids that differ by one in their last character have different coordinators.
    producers = [new_producer(coordinator, f"id-{number}") for number in range(10)]
    with hanging.paused():
        codes = produce_at_once(leader, ADDING_PRODUCE, producers)
    assert sorted(codes) == [NONE] * 5 + [NOT_ENOUGH_REPLICAS] * 5
