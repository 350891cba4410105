"""The markers and verifications of many transactions share a request, and one that is stuck does not block the rest."""

import contextlib
import socket
import socketserver
import threading
import time
from pathlib import Path

import pytest

from harness import BROKER, batches, error_codes, lifecycle, produce_request, record_batch, topologies, wait_until
from harness.admin import call_until_accepted
from harness.connection import HOST
from harness.partition_state import leader_id
from harness.topologies import KEEP_IN_ISR, start_brokers
from harness.waiting import assert_holds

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
        add_partition(coordinator, topic, producer)
    return producers


def add_partition(coordinator, topic, producer):
    fields = producer | {"topics": [{"name": topic, "partitions": [0]}]}
    request = {f"v3_and_below_{name}": value for name, value in fields.items()}
    call_until_accepted(coordinator, "AddPartitionsToTxn", 3, request)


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


def log_end(node, topic):
    return node.metric("kafka_log_log_logendoffset", topic=topic)


def requests(node, api):
    return node.metric("kafka_network_requestmetrics_requests_total", request=api)


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
def test_the_markers_that_wait_for_one_broker_share_a_few_connections(cluster):
    coordinator, follower, leader, hanging = start(cluster, 4, [[1, 2]])
    cluster.admin.create_topic("stuck", assignment=[[3, 4]])
    stuck = begin(coordinator, "stuck", 5 * TRANSACTIONS)
    with hanging.paused():
        commit_at_once(coordinator, follower, stuck)
        descriptors = Path(f"/proc/{leader.pid}/fd")
        most = len(list(descriptors.iterdir())) + TRANSACTIONS
        assert_holds(lambda: len(list(descriptors.iterdir())) < most, "the leader has few connections", 4)
    wait_for_commits(coordinator, stuck)
    assert requests(leader, "WriteTxnMarkers") < TRANSACTIONS


@pytest.mark.long
def test_the_markers_of_a_recovered_partition_do_not_wait_for_one_that_is_still_stuck(cluster):
    coordinator, follower, leader, hanging, recovering = start(cluster, 5, [[1, 2]])
    cluster.admin.create_topic("stuck", assignment=[[3, 4]])
    cluster.admin.create_topic("late", assignment=[[3, 5]])
    producers = begin(coordinator, "stuck", 1), begin(coordinator, "late", 1)
    with hanging.paused():
        with recovering.paused():
            commit_at_once(coordinator, follower, [*producers[0], *producers[1]])
            wait_until(lambda: log_end(leader, "late") > 1, "the marker is written again")
        wait_for_commits(coordinator, producers[1])
        assert log_end(leader, "stuck") <= 2, "its second attempt has not ended"


@pytest.mark.long
@pytest.mark.parametrize("is_connected", [False, True])
def test_markers_go_to_a_new_leader_beside_one_whose_partition_has_none(cluster, is_connected):
    coordinator, follower, hanging, _ = start(cluster, 4, [[1, 2]])
    cluster.admin.create_topic("moving", assignment=[[3, 4]])
    cluster.admin.create_topic("single", assignment=[[3]])
    if is_connected:
        earlier = begin(coordinator, "single", 1)
        call_until_accepted(coordinator, "EndTxn", 3, earlier[0] | {"committed": True})
        wait_for_commits(coordinator, earlier)
    moving = begin(coordinator, "moving", 10)
    stuck = begin(coordinator, "single", 1)
    with hanging.paused():
        commit_at_once(coordinator, follower, moving[:5] + stuck + moving[5:])
        move = {"name": "moving", "partitions": [{"partition_index": 0, "replicas": [4]}]}
        call_until_accepted(coordinator, "AlterPartitionReassignments", 0, {"timeout_ms": 10_000, "topics": [move]})
        wait_until(lambda: states(coordinator, moving) == {"CompleteCommit"}, "they are complete", REQUEST_SECONDS / 2)
    wait_for_commits(coordinator, stuck)


class HoldsCoordinator(socketserver.BaseRequestHandler):
    """A proxy that holds the connections for the markers of broker 1 until the server's `released` is set."""

    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection((HOST, self.server.target_port)) as target:
            first = self.request.recv(4096)
            if b"broker-1-peer" in first:
                self.server.released.wait()
            target.sendall(first)
            threading.Thread(target=self.copy, args=(target, self.request), daemon=True).start()
            self.copy(self.request, target)

    @staticmethod
    def copy(source, sink):
        with contextlib.suppress(OSError):
            while piece := source.recv(4096):
                sink.sendall(piece)
            sink.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def proxy():
    with socketserver.ThreadingTCPServer((HOST, 0), HoldsCoordinator) as server:
        server.daemon_threads = True
        server.released = threading.Event()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.released.set()
        server.shutdown()


@pytest.mark.long
@pytest.mark.parametrize("staying_replicas", [[3], [3, 4]], ids=["one_replica", "two_replicas"])
def test_a_delayed_marker_does_not_end_the_next_transaction(cluster, proxy, staying_replicas):
    """The partition moves away and back while the request is delayed. Another transaction's partition stays."""
    settings = KEEP_IN_ISR | {"millrace.shards": 1, "inter.broker.listener.name": "INTERNAL"}
    topologies.spawn_controller(cluster, KEEP_IN_ISR)
    nodes = [cluster.add(BROKER, node_id=node_id) for node_id in range(1, 5)]
    coordinator, follower, leader, _ = nodes
    ports = {node: node.add_listener("INTERNAL", "PLAINTEXT") for node in nodes}
    proxy.target_port = ports[leader]
    proxied = f"INTERNAL://{HOST}:{proxy.server_address[1]}"
    leader.settings["advertised.listeners"] = f"PLAINTEXT://{leader.address},{proxied}"
    lifecycle.start(*topologies.configure(cluster, settings))
    cluster.admin.create_topic("__transaction_state", assignment=[[1, 2]], configs={"cleanup.policy": "compact"})
    cluster.admin.create_topic("t", assignment=[[3, 4]])
    cluster.admin.create_topic("staying", assignment=[staying_replicas])
    moving = begin(coordinator, "t", 4)
    staying = begin(coordinator, "staying", 1)
    commit_at_once(coordinator, follower, moving[:2] + staying + moving[2:])
    for replicas in [4, 3], [3, 4]:
        cluster.admin.reassign("t", replicas)
        cluster.admin.elect_leader("t")
        wait_until(lambda new=replicas[0]: {leader_id(node, "t") for node in nodes} == {new}, "the leader has changed")
        time.sleep(1.5)  # the coordinator checks its requests against the metadata

    def begin_next(producers):
        for producer in producers:
            add_partition(coordinator, "t", producer)
        assert set(produce_at_once(leader, VERIFYING_PRODUCE, producers)) <= {NONE}

    complete = [producer for producer in moving if states(coordinator, [producer]) == {"CompleteCommit"}]
    begin_next(complete)
    proxy.released.set()
    wait_for_commits(coordinator, staying)
    begin_next([producer for producer in moving if producer not in complete])
    for producer in moving:
        call_until_accepted(coordinator, "EndTxn", 3, producer | {"committed": False})
    wait_until(lambda: states(coordinator, moving) == {"CompleteAbort"}, "the transactions are aborted")
    with leader.connect() as consumer:
        fetched = consumer.fetch("t", {0: 0}, isolation_level=1)[0]
    written = {batch.base_offset for batch in batches(fetched["records"]) if not batch.is_control}
    assert len(written) == len(moving)
    assert {aborted["first_offset"] for aborted in fetched["aborted_transactions"]} == written


@pytest.mark.long
def test_partitions_are_added_beside_a_coordinator_that_cannot_commit(cluster):
    coordinator, hanging, leader = start(cluster, 3, [[1, 3], [1, 2]])
    cluster.admin.create_topic("t", assignment=[[3]])
    # Ids that differ by one in their last character have different coordinators.
    producers = [new_producer(coordinator, f"id-{number}") for number in range(10)]
    with hanging.paused():
        codes = produce_at_once(leader, ADDING_PRODUCE, producers)
    assert sorted(codes) == [NONE] * 5 + [NOT_ENOUGH_REPLICAS] * 5
