"""millrace.memory.bytes: the tail uses free memory and returns it, producers wait for the disk, state is refused."""

import contextlib
import json
import subprocess
import sys
import urllib.error
import urllib.request

import pytest

import paths
from harness import (
    GIB,
    KIB,
    MIB,
    TIMEOUT,
    Cluster,
    Connection,
    Disk,
    Limits,
    Node,
    error_codes,
    produce_request,
    record_batch,
    wait_until,
)
from harness.admin import TRANSACTION
from harness.connection import HOST, PRODUCE_VERSION
from harness.large_logs import NO_SCRUBBING, RECORD_BYTES, read_offsets

COORDINATOR_NOT_AVAILABLE, POLICY_VIOLATION = 15, 44
NO_PRESSURE, CRITICAL = 0, 2
CONNECTIONS_PER_ADDRESS = 32
PARTITIONS = 64
METADATA = "m" * 30_000
BATCH_BYTES = 512 * KIB
SLOW_DISK = Limits(memory=512 * MIB, disk=Disk(bytes_per_second=20 * MIB))


@pytest.mark.long
def test_free_memory_keeps_the_records_of_one_partition(cluster: Cluster) -> None:
    (node,) = cluster.start(shards=4, limits=Limits(memory=2 * GIB))
    cluster.admin.create_topic("events")
    # More than the shard's equal share. It borrows the rest while it grows.
    for step in range(1, 13):
        cluster.fill("events", 16 * MIB, BATCH_BYTES)
        wait_for_tail(node, step * 16 * MIB)
    before = node.disk_bytes_read()
    with node.connect() as connection:
        for offset in range(0, cluster.admin.end_offsets("events")[0], 8):
            assert connection.fetch("events", {0: offset}, 4 * MIB)[0]["records"]
    assert node.disk_bytes_read() - before < MIB


@pytest.mark.long
@pytest.mark.alone
def test_a_consumer_that_is_2_gb_behind_reads_nothing_from_the_disk(cluster: Cluster) -> None:
    """The machine needs 16 GiB of free memory. Older records have filled the tail before."""
    (node,) = cluster.start(limits=Limits(memory=16 * GIB), settings=NO_SCRUBBING)
    for topic in ("older", "events"):
        cluster.admin.create_topic(topic, 16)
        cluster.fill(topic, 2 * GIB // 16, RECORD_BYTES)
    before = node.disk_bytes_read()
    with node.connect() as connection:
        fetched = read_offsets(connection, "events", range(16), range(cluster.admin.end_offsets("events")[0]))
    from_disk = node.disk_bytes_read() - before
    print(f"{from_disk} of {fetched} bytes came from the disk")
    assert fetched > 2 * GIB
    assert node.metric("millrace_shard_disk_read_bytes_total") == 0
    assert from_disk < MIB  # the kernel also counts the pages of the executable that it loads


def wait_for_tail(node: Node, size: int) -> None:
    wait_until(lambda: node.metric("millrace_memory_bytes", use="tail") >= size, f"the tail has {size} bytes")


@pytest.mark.long
def test_the_tail_is_given_back_to_another_process(cluster: Cluster) -> None:
    (node,) = cluster.start(limits=Limits(memory=GIB))
    cluster.admin.create_topic("events", 8)
    cluster.fill("events", 40 * MIB)
    full = node.anonymous_rss()
    assert full > 192 * MIB
    program = f"import sys; held = b'x' * {GIB - full - 32 * MIB}; sys.stdin.read()"
    with subprocess.Popen([*node.launcher(), sys.executable, "-c", program], stdin=subprocess.PIPE):
        wait_until(lambda: node.anonymous_rss() < full - 48 * MIB, "the tail has shrunk")
    assert node.oom_kills() == 0


@pytest.mark.long
def test_large_batches_leave_the_tail(cluster: Cluster) -> None:
    (node,) = cluster.start(settings={"millrace.tail.bytes": 16 * MIB, "message.max.bytes": 8 * MIB})
    cluster.admin.create_topic("events")
    batch = record_batch([bytes(5 * MIB)])
    before = node.anonymous_rss()
    with node.connect() as connection:
        for _ in range(50):
            assert not error_codes(connection.produce("events", 0, batch))
    assert node.anonymous_rss() - before < 100 * MIB


@pytest.mark.long
@pytest.mark.parametrize(
    ("durability", "acks", "replicas"),
    [("relaxed", 1, 1), ("durable", 0, 1), ("relaxed", 1, 2)],
    ids=["relaxed", "acks-0", "follower"],
)
def test_records_wait_for_a_slow_disk(cluster: Cluster, durability: str, acks: int, replicas: int) -> None:
    for _ in range(replicas - 1):
        cluster.add()
    slow = cluster.add(limits=SLOW_DISK, settings={"millrace.tail.bytes": 16 * MIB})
    nodes = cluster.start(settings={"millrace.durability": durability})
    cluster.admin.create_topic("events", assignment=[[node.id for node in nodes]])
    request, count = produce_request("events", {0: record_batch([bytes(BATCH_BYTES)])}, acks), 400
    slow.reset_peak()
    before = slow.anonymous_rss()
    with nodes[0].connect() as connection:
        for _ in range(count):
            connection.send("Produce", PRODUCE_VERSION, request)
        wait_until(lambda: cluster.admin.end_offsets("events")[0] == count, "all records are committed")
    assert slow.peak_anonymous_rss() - before < 100 * MIB


def commit(connection: Connection, group: str) -> set[int]:
    partitions = [
        {"partition_index": index, "committed_offset": 1, "committed_metadata": METADATA} for index in range(PARTITIONS)
    ]
    return error_codes(
        connection.call(
            "OffsetCommit", 8, {"group_id": group, "topics": [{"name": "events", "partitions": partitions}]}
        )
    )


def add_state(connection: Connection) -> dict[str, set[int]]:
    """The errors of one request for each kind of state."""
    member = {"member_id": "member", "subscribed_topic_names": ["events"], "rebalance_timeout_ms": 10_000}
    protocol = {"protocol_type": "test", "protocols": [{"name": "range", "metadata": b""}]}
    requests = [
        ("JoinGroup", 3, {"group_id": "classic", "session_timeout_ms": 10_000, "rebalance_timeout_ms": 1, **protocol}),
        ("ConsumerGroupHeartbeat", 1, {"group_id": "consumer", "topic_partitions": [], **member}),
        ("ShareGroupHeartbeat", 1, {"group_id": "share", "member_id": "member", "subscribed_topic_names": ["none"]}),
        ("InitProducerId", 4, {"transactional_id": "new", "transaction_timeout_ms": 10_000}),
        ("CreateTopics", 7, {"topics": [{"name": "new", "num_partitions": 1, "replication_factor": 1}]}),
        (
            "CreatePartitions",
            3,
            {"topics": [{"name": "events", "count": PARTITIONS + 1, "assignments": None}], "timeout_ms": 10_000},
        ),
    ]
    return {api: error_codes(connection.call(api, version, request)) for api, version, request in requests}


@pytest.mark.long
def test_new_state_is_refused_until_some_is_deleted(cluster: Cluster) -> None:
    (node,) = cluster.start(limits=Limits(memory=512 * MIB), settings={"offset.metadata.max.bytes": len(METADATA)})
    cluster.admin.create_topic("events", PARTITIONS)
    cluster.admin.coordinator("new", TRANSACTION)
    cluster.admin.coordinator("group-0")
    groups = [f"group-{number}" for number in range(300)]
    with node.connect() as connection:
        wait_until(lambda: not commit(connection, groups[0]), "the coordinator is loaded")
        assert any(COORDINATOR_NOT_AVAILABLE in commit(connection, group) for group in groups)
    assert node.metric("millrace_memory_pressure") == CRITICAL
    wait_until(lambda: node.log_lines("WARN.*memory pressure is critical"), "the refusal is logged")
    command = [str(paths.MILLRACE), "cluster", "status", "-b", node.address]
    status = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert status.returncode != 0
    assert "memory_exhausted" in status.stdout

    node.restart(clean=False)
    with node.connect() as connection:
        wait_until(lambda: not error_codes(connection.call("ListGroups", 4, {})), "all groups are loaded")
        wait_until(lambda: node.metric("millrace_memory_pressure") == CRITICAL, "the pressure is critical again")
        for api, errors in add_state(connection).items():
            assert errors == {POLICY_VIOLATION if api.startswith("Create") else COORDINATOR_NOT_AVAILABLE}, api
        assert not commit(connection, groups[0])
        assert not error_codes(connection.produce("events", 0, record_batch([b"value"])))
        with contextlib.ExitStack() as others, pytest.raises(ConnectionError):
            for _ in range(CONNECTIONS_PER_ADDRESS):
                others.enter_context(node.connect()).call("ApiVersions", 0, {})

        connection.call("DeleteGroups", 2, {"groups_names": groups[::2]})
        wait_until(lambda: node.metric("millrace_memory_pressure") == NO_PRESSURE, "the pressure has ended")
        assert not {api: errors for api, errors in add_state(connection).items() if errors}
    assert node.peak_anonymous_rss() < node.metric("millrace_memory_limit_bytes")


def test_the_console_refuses_a_reset_that_cannot_fit(cluster: Cluster) -> None:
    (node,) = cluster.start()
    reset = {"group": "group", "to": "start", "topic": f"{'x' * 16_000}:{','.join(['1'] * 8000)}"}
    body = json.dumps({"call": {"plan-reset": reset}}).encode()
    request = urllib.request.Request(f"http://{HOST}:{node.http_port}/api", body, {"content-type": "application/json"})
    with pytest.raises(urllib.error.HTTPError) as refusal:
        urllib.request.urlopen(request, timeout=TIMEOUT)
    with refusal.value as response:
        assert b"would repeat names" in response.read()
