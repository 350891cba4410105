"""Requests that wait for replicas fill a bounded resource, and replication goes on."""

import contextlib
import time

from harness import BROKER, MIB, TIMEOUT, Connection, error_codes, fetch_request, record_batch, wait_until
from harness.admin import call_until_accepted
from harness.lifecycle import start
from harness.messages import delete_records_request
from harness.topologies import KEEP_IN_ISR, MIN_ISR_2, configure, start_brokers

TOPIC, PARTITIONS = "t", range(4)
REQUEST_TIMEOUT_MS = 30_000
REQUEST_TIMED_OUT = 7
CONSUMER = -1


def produce_to(partitions, value=b"x", timeout_ms=REQUEST_TIMEOUT_MS):
    """A request in which a partition may occur several times."""
    data = [{"index": index, "records": record_batch([value])} for index in partitions]
    return {"acks": -1, "timeout_ms": timeout_ms, "topic_data": [{"name": TOPIC, "partition_data": data}]}


def new_fetch_session(replica_id):
    return fetch_request(TOPIC, {0: 0}, 1, replica_id=replica_id, max_wait_ms=0, max_bytes=1, session_epoch=0)


def create_replicated_topic(cluster):
    """Broker 1 leads. Returns when each partition has a record on both brokers."""
    cluster.admin.create_topic(TOPIC, assignment=[[1, 2]] * len(PARTITIONS), configs=MIN_ISR_2)
    cluster.admin.wait_for_isr(TOPIC, {1, 2}, leader=1)
    call_until_accepted(cluster.node(1), "Produce", 7, produce_to(PARTITIONS))


@contextlib.contextmanager
def waiting_for_follower(cluster, api, version, request, connections, in_flight):
    """The requests wait while the follower is paused in the block, and must succeed once it runs again."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.node(1).connect()) for _ in range(connections)]
        with cluster.node(2).paused():
            for client in clients:
                for _ in range(in_flight):
                    client.send(api, version, request)
            yield
        responses = [client.receive() for client in clients for _ in range(in_flight)]
    assert error_codes(responses) == set(), api


def test_more_requests_wait_for_a_follower_than_a_mailbox_lane_holds(cluster):
    start_brokers(cluster, 2, KEEP_IN_ISR | {"millrace.mailbox.messages": 16})
    create_replicated_topic(cluster)
    deletion = delete_records_request(TOPIC, 1, REQUEST_TIMEOUT_MS, PARTITIONS)
    for api, version, request, in_flight in [
        ("Produce", 7, produce_to(PARTITIONS), 8),
        ("DeleteRecords", 1, deletion, 1),
    ]:
        with waiting_for_follower(cluster, api, version, request, connections=128, in_flight=in_flight):
            time.sleep(1)  # the leader reads them


def test_a_combined_node_serves_other_nodes_while_produces_hold_all_request_memory(cluster):
    small = {"millrace.shards": 1, "millrace.request.memory.bytes": MIB, "socket.request.max.bytes": MIB}
    leader = cluster.add(settings=small)
    cluster.add(BROKER)
    start(*configure(cluster, KEEP_IN_ISR))
    create_replicated_topic(cluster)

    def clients_wait():
        with leader.connect(timeout=1) as client:
            try:
                client.call("Metadata", 1, {"topics": []})
            except TimeoutError:
                return True
        return False

    request = produce_to([0], b"x" * 500, timeout_ms=int(10 * TIMEOUT * 1000))
    other_broker = 3
    with waiting_for_follower(cluster, "Produce", 7, request, connections=32, in_flight=32):
        wait_until(clients_wait, "clients wait for memory")
        with leader.connect() as broker:
            broker.checked_call("ApiVersions", 0, {})
            assert "responses" in broker.call("Fetch", 12, new_fetch_session(other_broker))
            broker.checked_call("WriteTxnMarkers", 1, {"markers": []})
        with Connection(leader.controller_port) as controller:
            alteration = {"broker_id": other_broker, "broker_epoch": 1, "topics": []}
            assert "topics" in controller.call("AlterPartition", 2, alteration)


def test_a_follower_gets_a_fetch_session_when_consumers_have_taken_all(cluster):
    start_brokers(cluster, 1, {"millrace.shards": 1, "max.incremental.fetch.session.cache.slots": 2})
    cluster.admin.create_topic(TOPIC)
    sessions = [cluster.admin.call("Fetch", 12, new_fetch_session(CONSUMER))["session_id"] for _ in range(5)]
    assert sessions[0] != 0 and sessions[-1] == 0
    assert cluster.admin.call("Fetch", 12, new_fetch_session(replica_id=2))["session_id"] != 0


def test_the_batches_of_a_produce_time_out_together(cluster):
    """One timeout after the other would outlast the wait for the response."""
    leader, follower = start_brokers(cluster, 2, KEEP_IN_ISR)
    create_replicated_topic(cluster)
    with follower.paused(), leader.connect(timeout=60) as client:
        response = client.call("Produce", 7, produce_to([0] * 250, timeout_ms=500))
    assert error_codes(response) == {REQUEST_TIMED_OUT}
