"""A replica responds as deploy/docs/replica-states.md says, to clients that send no leader epoch."""

import contextlib
import resource
import subprocess

import pytest

import error_lines
from harness import (
    BROKER,
    CONTROLLER,
    MIB,
    TIMEOUT,
    Cluster,
    Fields,
    Node,
    error_codes,
    fetch_request,
    produce_request,
    record_batch,
    wait_until,
)
from harness.segments import wait_for_segment

pytestmark = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])

SERVED, OUT_OF_RANGE, NOT_LEADER, TOPIC_DENIED, STORAGE_ERROR = 0, 1, 6, 29, 56
DEBUGGING_REPLICA_ID = -2
TOPIC_RESOURCE, CLUSTER_RESOURCE, LITERAL, DENY, READ, CLUSTER_ACTION = 2, 4, 3, 2, 3, 9
TIMEOUT_MS = int(TIMEOUT * 1000)
RECORDS = 10
BATCH = record_batch([b"value"] * RECORDS)
SESSIONS = "kafka_server_fetchsessioncache_numincrementalfetchsessions"
RACK_AWARE = {"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}
# Under a file size limit of 0 all writes of the node fail, except those of its log, which goes through a pipe.
SURVIVES_FILE_LIMIT = ["bash", "-c", 'trap "" XFSZ; exec "$@" > >(cat) 2>&1', "bash"]

REQUESTS: dict[str, tuple[str, int, Fields]] = {
    "produce": ("Produce", 12, produce_request("t", {0: BATCH})),
    "delete": (
        "DeleteRecords",
        2,
        {"topics": [{"name": "t", "partitions": [{"partition_index": 0}]}], "timeout_ms": TIMEOUT_MS},
    ),
    "marker": ("WriteTxnMarkers", 1, {"markers": [{"topics": [{"name": "t", "partition_indexes": [0]}]}]}),
    "offsets": ("ListOffsets", 7, {"replica_id": -1, "topics": [{"name": "t", "partitions": [{"timestamp": -2}]}]}),
    "epoch": ("OffsetForLeaderEpoch", 4, {"replica_id": -1, "topics": [{"topic": "t", "partitions": [{}]}]}),
    "probe": ("OffsetForLeaderEpoch", 4, {"replica_id": 1, "topics": [{"topic": "t", "partitions": [{}]}]}),
    "old_fetch": ("Fetch", 10, fetch_request("t", {0: 0})),
    "consume": ("Fetch", 12, fetch_request("t", {0: 0})),
    "inspect": ("Fetch", 12, fetch_request("t", {0: 0}, replica_id=DEBUGGING_REPLICA_ID)),
    "producers": ("DescribeProducers", 0, {"topics": [{"name": "t", "partition_indexes": [0]}]}),
}


def start(cluster: Cluster, shards: int, replicas: list[int], release: str | None = None) -> tuple[Node, Node]:
    """Two brokers in the racks `r1` and `r2`, and `t-0` with one batch. Node 1 is also the controller."""
    one, two = cluster.add(settings={"broker.rack": "r1"}), cluster.add(BROKER, settings={"broker.rack": "r2"})
    two.launcher = lambda: SURVIVES_FILE_LIMIT
    if release:
        one.format_options = ["--release-version", release]
    cluster.start(shards=shards, settings=RACK_AWARE | {"broker.heartbeat.interval.ms": 200})
    cluster.admin.create_topic("t", assignment=[replicas])
    assert error_of(cluster.admin.leader("t"), *REQUESTS["produce"]) == SERVED
    return one, two


def fail_writes(node: Node) -> None:
    node.expect_errors(*error_lines.FAILED_DISK)
    resource.prlimit(node.pid, resource.RLIMIT_FSIZE, (0, 0))


def error_of(node: Node, api: str, version: int, request: Fields) -> int:
    with node.connect() as connection:
        [error] = error_codes(connection.call(api, version, request)) or [SERVED]
    return error


def wait_for_responses(node: Node, others: int, **named: int) -> None:
    expected = dict.fromkeys(REQUESTS, others) | named

    def check() -> bool:
        assert {name: error_of(node, *request) for name, request in REQUESTS.items()} == expected
        return True

    wait_until(check, f"{node.name} responds according to its state", retry_on=(AssertionError,))


def fetch(node: Node, offset: int, **fields: object) -> Fields:
    with node.connect() as connection:
        return connection.fetch("t", {0: offset}, **fields)[0]


def reassign(cluster: Cluster, replicas: list[int]) -> None:
    topics = [{"name": "t", "partitions": [{"partition_index": 0, "replicas": replicas}]}]
    cluster.admin.checked_call("AlterPartitionReassignments", 0, {"topics": topics, "timeout_ms": TIMEOUT_MS})
    wait_until(lambda: cluster.admin.isr("t") == set(replicas), "the reassignment is complete")


@pytest.mark.long
def test_only_the_leader_reports_an_offset_out_of_range(cluster, shards):
    leader, follower = start(cluster, shards, [1, 2])
    wait_for_responses(leader, SERVED)
    wait_for_responses(follower, NOT_LEADER, consume=SERVED, inspect=SERVED, producers=SERVED)
    topics = [{"name": "t", "partitions": [{"partition_index": 0, "offset": RECORDS}]}]
    cluster.admin.checked_call("DeleteRecords", 2, {"topics": topics, "timeout_ms": TIMEOUT_MS})
    assert fetch(leader, RECORDS, rack_id="r2")["preferred_read_replica"] == follower.id
    for offset in (0, 1000 * RECORDS):
        assert fetch(leader, offset, rack_id="r2")["error_code"] == OUT_OF_RANGE
        assert fetch(follower, offset, rack_id="r2")["preferred_read_replica"] == leader.id
        assert fetch(follower, offset)["error_code"] == NOT_LEADER


def test_a_healing_replica_serves_no_consumer(cluster, shards):
    _, healing = start(cluster, shards, [2, 1])
    healing.expect_errors(*error_lines.DELETED_REPLICA)
    cluster.admin.alter_topic("t", {"follower.replication.throttled.replicas": "*", "segment.bytes": MIB})
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": 1})
    cluster.fill("t", 8 * MIB)
    end = cluster.admin.end_offsets("t")[0]
    wait_for_segment(healing.data / "t-0")
    (healing.data / "t-0").rename(cluster.directory / "lost")

    def is_copying() -> bool:
        assert fetch(healing, end, max_wait_ms=0)["error_code"] != OUT_OF_RANGE
        return 0 <= fetch(healing, 0, replica_id=DEBUGGING_REPLICA_ID)["high_watermark"] < end

    # A response whose segment is gone closes its connection.
    wait_until(is_copying, "the replica is replicated again", retry_on=(ConnectionError,))
    assert fetch(healing, end)["error_code"] == NOT_LEADER
    wait_for_responses(healing, NOT_LEADER, inspect=SERVED, producers=SERVED)


@pytest.mark.parametrize("release", [None, "3.6"])
@pytest.mark.parametrize("replicas", [[2, 1], [1, 2]], ids=["leader", "follower"])
def test_clients_leave_a_failed_disk(cluster, shards, replicas, release):
    healthy, failed = start(cluster, shards, replicas, release)
    wait_until(lambda: fetch(failed, 0)["high_watermark"] == RECORDS, "the batch is committed")
    with failed.connect() as waiting:
        waiting.send("Fetch", 12, fetch_request("t", {0: RECORDS}, max_wait_ms=2 * TIMEOUT_MS))
        fail_writes(failed)
        error_of(cluster.admin.leader("t"), "Produce", 12, produce_request("t", {0: BATCH}, acks=1))
        assert error_codes(waiting.receive()) == {STORAGE_ERROR}
    wait_until(lambda: cluster.admin.isr("t") == {healthy.id}, "the replica has left the ISR")
    wait_until(lambda: error_of(healthy, *REQUESTS["produce"]) == SERVED, "the partition accepts writes")
    offline = dict.fromkeys(["consume", "inspect", "producers", "probe"], STORAGE_ERROR)
    wait_for_responses(failed, NOT_LEADER, **offline)
    assert fetch(failed, 0, rack_id="r2")["preferred_read_replica"] == healthy.id
    inspect = REQUESTS["inspect"][2]
    assert [error_of(failed, "Fetch", version, inspect) for version in (5, 6)] == [NOT_LEADER, STORAGE_ERROR]
    wait_until(lambda: len(cluster.admin.call("Metadata", 12, {"topics": []})["brokers"]) == 2, "no broker is fenced")
    assert bool(failed.log_lines("requesting to be fenced")) == bool(release)
    assert cluster.admin.isr("t") == {healthy.id}
    if not release:
        assert error_of(healthy, *REQUESTS["delete"]) == SERVED


@pytest.mark.long
def test_librdkafka_leaves_a_failed_follower_in_its_rack(cluster, shards):
    leader, follower = start(cluster, shards, [1, 2])
    options = ["-C", "-u", "-q", "-t", "t", "-p", "0", "-o", "0", "-c", str(2 * RECORDS), "-X", "client.rack=r2"]
    command = ["timeout", str(TIMEOUT), "kcat", "-b", leader.address, *options, "-f", "%o\n"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as consumer:
        assert consumer.stdout
        offsets = [consumer.stdout.readline() for _ in range(RECORDS)]
        fail_writes(follower)
        assert error_of(leader, *REQUESTS["produce"]) == SERVED
        offsets += consumer.stdout.readlines()
    assert list(map(int, offsets)) == list(range(2 * RECORDS))


def test_the_only_replica_is_read_after_a_failed_write(cluster, shards):
    _, leader = start(cluster, shards, [2])
    fail_writes(leader)
    wait_for_responses(leader, SERVED, **dict.fromkeys(["produce", "delete", "marker", "probe"], STORAGE_ERROR))


def test_a_removed_replica_is_not_the_leader_on_any_connection(cluster, shards):
    removed, _ = start(cluster, shards, [1])
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(removed.connect()) for _ in range(2 * shards)]
        assert {connection.produce("t", 0, BATCH)["error_code"] for connection in connections} == {SERVED}
        reassign(cluster, [2])
        wait_until(lambda: not (removed.data / "t-0").exists(), "the replica is deleted")
        assert {connection.produce("t", 0, BATCH)["error_code"] for connection in connections} == {NOT_LEADER}
    wait_for_responses(removed, NOT_LEADER)


@pytest.mark.long
def test_a_full_disk_rejects_a_produce_only_as_the_leader(cluster, shards):
    cluster.add()
    full = cluster.add(BROKER, settings={"millrace.disk.reserve.bytes": 1 << 50})
    full.expect_errors(*error_lines.FULL_DISK)
    cluster.start(shards=shards)
    cluster.admin.create_topic("t", assignment=[[2]])
    cluster.admin.create_topic("followed", assignment=[[1, 2]])
    wait_for_responses(full, SERVED, produce=STORAGE_ERROR)
    assert error_of(full, "Produce", 12, produce_request("followed", {0: BATCH})) == NOT_LEADER


def test_a_new_fetch_session_closes_the_previous_one(cluster, shards):
    leader, _ = start(cluster, shards, [1, 2])
    reassign(cluster, [1])
    reassign(cluster, [1, 2])
    session_id = 0
    with contextlib.ExitStack() as stack:
        for _ in range(2 * shards):
            request = fetch_request("t", {0: 0}, session_id=session_id, session_epoch=0)
            session_id = stack.enter_context(leader.connect()).call("Fetch", 12, request)["session_id"]
    wait_until(lambda: leader.metric(SESSIONS) == 2, "the follower and the consumer have one session each")


def test_cluster_action_authorizes_only_the_debugging_replica_id(cluster, shards):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    [node] = cluster.start(
        shards=shards, settings={"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": True}
    )
    cluster.admin.create_topic("t")

    def deny(resource_type: int, name: str, operation: int) -> None:
        pattern = {"resource_type": resource_type, "resource_name": name, "resource_pattern_type": LITERAL}
        entry = {"principal": "User:ANONYMOUS", "host": "*", "operation": operation, "permission_type": DENY}
        cluster.admin.checked_call("CreateAcls", 3, {"creations": [pattern | entry]})

    deny(TOPIC_RESOURCE, "t", READ)
    wait_until(lambda: error_of(node, *REQUESTS["consume"]) == TOPIC_DENIED, "a consumer is denied")
    assert error_of(node, *REQUESTS["inspect"]) == SERVED
    deny(CLUSTER_RESOURCE, "kafka-cluster", CLUSTER_ACTION)
    wait_until(lambda: error_of(node, *REQUESTS["inspect"]) == TOPIC_DENIED, "the debugging replica id is denied")


@pytest.mark.long
def test_a_broker_is_not_fenced_while_its_successor_is_silent(cluster, shards):
    _, two = start(cluster, shards, [1, 2], release="3.6")
    [silent] = cluster.start(1, roles=BROKER, shards=shards)
    cluster.admin.create_topic("healthy", assignment=[[2, 3]])
    two.expect_errors(*error_lines.DELETED_REPLICA)
    cluster.fill("t", MIB)
    wait_for_segment(two.data / "t-0")
    with silent.paused():
        (two.data / "t-0").rename(cluster.directory / "lost")
        wait_until(lambda: two.log_lines("requesting to be fenced"), "the broker resigns")
        wait_until(lambda: cluster.admin.isr("healthy") == {2}, "the live replica leads")


@pytest.mark.long
def test_without_a_controller_no_consumer_stays_with_a_failed_follower(cluster, shards):
    controller = cluster.add(CONTROLLER)
    leader, follower = (cluster.add(BROKER, settings={"broker.rack": rack}) for rack in ("r1", "r2"))
    follower.launcher = lambda: SURVIVES_FILE_LIMIT
    cluster.start(shards=shards, settings=RACK_AWARE | {"replica.lag.time.max.ms": 5000})
    cluster.admin.create_topic("t", assignment=[[2, 3]])
    assert error_of(leader, *REQUESTS["produce"]) == SERVED
    with controller.paused():
        fail_writes(follower)
        assert error_of(leader, "Produce", 12, produce_request("t", {0: BATCH}, acks=1)) == SERVED
        wait_until(lambda: fetch(leader, 0, rack_id="r2")["records"], "the leader serves the consumer")
