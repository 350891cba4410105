"""Requests that wait for replicas fill a bounded resource, and replication goes on."""
import contextlib
import time
from collections.abc import Iterator

from caller import KEYS, Caller, Fields, errors
from cluster import Node
from harness import CONTROLLER, TIMEOUT, Lab, case, request, wait_for, wait_for_isr
from values import batch

TOPIC, PARTITIONS = "t", 4
# A paused follower stays in the ISR, so nothing but replication can complete the requests.
KEEP_IN_ISR = {"broker_session_timeout_ms": 600_000, "replica_lag_time_max_ms": 600_000}
REQUEST_TIMEOUT_MS = 30_000
REQUEST_TIMED_OUT = 7
MIB = 1 << 20


class Pipeline:
    """A connection that sends one request several times before it reads the responses."""

    def __init__(self, node: Node) -> None:
        self.caller = Caller(node.port)
        self.caller.connected(TIMEOUT)
        self.sent: list[tuple[int, int, int]] = []

    def send(self, api: str, version: int, fields: Fields, times: int = 1) -> None:
        self.caller.connection.sendall(self.caller.frame(KEYS[api], version, fields) * times)
        self.sent += [(KEYS[api], version, self.caller.correlation)] * times

    def expect_success(self) -> None:
        with contextlib.closing(self.caller):
            for sent in self.sent:
                failures = errors(self.caller.answer(*sent))
                assert not failures, f"API {sent[0]} failed with the error codes {failures}"


def produce_request(partitions: list[int], value: bytes = b"x", timeout_ms: int = REQUEST_TIMEOUT_MS) -> Fields:
    records = batch([value])
    data = [{"index": index, "records": records} for index in partitions]
    return {"acks": -1, "timeout_ms": timeout_ms, "topic_data": [{"name": TOPIC, "partition_data": data}]}


def fetch_request(replica_id: int) -> Fields:
    """It requests a new fetch session."""
    topic = {"topic": TOPIC, "partitions": [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1}]}
    return {"replica_id": replica_id, "max_wait_ms": 0, "max_bytes": 1, "session_id": 0, "session_epoch": 0, "topics": [topic]}


def replicate(lab: Lab, leader: Node, follower: Node) -> None:
    """Creates the topic, and returns when each partition has a record on both brokers."""
    lab.create_topic(leader, TOPIC, ",".join([f"{leader.node_id}:{follower.node_id}"] * PARTITIONS), min_insync_replicas=2)
    wait_for_isr(leader, TOPIC, {leader.node_id, follower.node_id}, leader.node_id)
    first = produce_request(list(range(PARTITIONS)))
    wait_for("a produce is acknowledged", lambda: not errors(request(leader, "Produce", 7, first)), leader, follower)


@contextlib.contextmanager
def paused(follower: Node, pipelines: list[Pipeline]) -> Iterator[None]:
    """What the block sends while the follower is paused must succeed once it runs again."""
    with follower.frozen():
        yield
    for pipeline in pipelines:
        pipeline.expect_success()


@case
def full_mailbox_lanes(lab: Lab) -> None:
    """Far more Produce and DeleteRecords requests wait for a follower than a lane between two shards holds."""
    leader, follower = lab.start_cluster(2, millrace_mailbox_messages=16, **KEEP_IN_ISR)
    replicate(lab, leader, follower)
    everywhere = list(range(PARTITIONS))
    deletions = [{"partition_index": index, "offset": 1} for index in everywhere]
    delete_records = {"topics": [{"name": TOPIC, "partitions": deletions}], "timeout_ms": REQUEST_TIMEOUT_MS}
    for api, version, fields, times in [("Produce", 7, produce_request(everywhere), 8), ("DeleteRecords", 1, delete_records, 1)]:
        pipelines = [Pipeline(leader) for _ in range(128)]
        with paused(follower, pipelines):
            for pipeline in pipelines:
                pipeline.send(api, version, fields, times)
            time.sleep(1)  # the leader takes them in


@case
def full_request_memory(lab: Lab) -> None:
    """While waiting produces hold all the memory of clients' requests, a combined node serves other nodes, on new connections too."""
    small = {"millrace_shards": 1, "millrace_request_memory_bytes": MIB, "socket_request_max_bytes": MIB, **KEEP_IN_ISR}
    leader = lab.controller("millrace", CONTROLLER, **small)
    follower = lab.broker("millrace", 1, **KEEP_IN_ISR)
    lab.start(leader, follower)
    replicate(lab, leader, follower)
    pipelines = [Pipeline(leader) for _ in range(32)]
    with paused(follower, pipelines), contextlib.closing(Caller(leader.port + 1)) as controller:
        for pipeline in pipelines:
            pipeline.send("Produce", 7, produce_request([0], b"x" * 500, 10 * TIMEOUT * 1000), 32)
        wait_for("clients wait for memory", lambda: not Caller(leader.port).is_served(1), leader)
        with contextlib.closing(Caller(leader.port)) as broker:
            broker.must("ApiVersions", 0, {})
            assert "responses" in broker.call("Fetch", 12, fetch_request(replica_id=2))
            broker.must("WriteTxnMarkers", 1, {"markers": []})
        assert "topics" in controller.call("AlterPartition", 2, {"broker_id": 2, "broker_epoch": 1, "topics": []})


@case
def full_fetch_session_cache(lab: Lab) -> None:
    """A follower gets a session when consumers have taken all."""
    (leader,) = lab.start_cluster(1, millrace_shards=1, max_incremental_fetch_session_cache_slots=2)
    lab.create_topic(leader, TOPIC, "1")
    sessions = [request(leader, "Fetch", 12, fetch_request(replica_id=-1))["session_id"] for _ in range(5)]
    assert sessions[0] != 0 and sessions[-1] == 0, sessions
    assert request(leader, "Fetch", 12, fetch_request(replica_id=2))["session_id"] != 0


@case
def one_timeout_for_a_produce(lab: Lab) -> None:
    """The batches of a request time out together. One timeout after the other would outlast the wait for the response."""
    leader, follower = lab.start_cluster(2, **KEEP_IN_ISR)
    replicate(lab, leader, follower)
    with follower.frozen():
        response = request(leader, "Produce", 7, produce_request([0] * 250, timeout_ms=500))
    assert errors(response) == {REQUEST_TIMED_OUT}, errors(response)
