"""`millrace top` names what limits a broker and who causes it, and names nothing on a cluster with room."""

import json
import os
import subprocess
import time

import pytest

import paths
from harness import (
    KIB,
    Background,
    Cluster,
    Disk,
    Fields,
    Limits,
    SlowVolume,
    VerifiedLoad,
    error_codes,
    fetch_request,
    record_batch,
    wait_until,
)
from harness.raw_load import flooding, producing

NAMED_WITHIN_SECONDS = 30
WINDOW_SECONDS = 9
TINY = record_batch([b"x" * 30])
# In a CPU cgroup of its own the node waits less for a core on a busy machine, which would hide the limit of the disk.
OWN_DISK = Limits(disk=Disk(), cores=2)
RELAXED = {"millrace.durability": "relaxed"}


def run(cluster: Cluster, *arguments: str) -> str:
    return subprocess.check_output([paths.MILLRACE, *arguments, "-b", cluster.bootstrap], text=True, timeout=60)


def top(cluster: Cluster, *options: str) -> str:
    return run(cluster, "top", "-n", "1", "--interval", "1", *options)


def statuses(cluster: Cluster) -> dict[int, Fields]:
    rows = map(json.loads, top(cluster, "--json").splitlines())
    return {row["broker"]: row for row in rows if "broker" in row}


def named(cluster: Cluster, kind: str, broker: int = 1) -> Fields:
    """Waits for the limit, which must be the broker's first."""
    began, status = time.monotonic(), {}

    def find() -> Fields | None:
        status.update(statuses(cluster)[broker])
        return next((limit for limit in status["limits"][:1] if limit["kind"] == kind), None)

    try:
        return wait_until(find, f"top names {kind}", NAMED_WITHIN_SECONDS)
    finally:
        print(f"after {time.monotonic() - began:.0f} s: {status}\n{top(cluster)}")


@pytest.mark.long
def test_clients_and_partitions_are_listed_without_a_quota(cluster: Cluster) -> None:
    [node] = cluster.start()
    cluster.admin.create_topic("t", 4)
    batch, hostile = record_batch([os.urandom(2 * KIB)] * 2), "checkout\x1b[2J\n"

    def step() -> None:
        with node.connect(client_id=hostile) as producer, node.connect(client_id="billing") as consumer:
            offset = producer.produce("t", 3, batch)["base_offset"]
            assert not error_codes([consumer.call("Fetch", 12, fetch_request("t", {3: offset}))])

    def load_with_both() -> Fields | None:
        load = statuses(cluster)[1]["load"]
        return load if len(load["clients"]) == 2 else None

    with Background(step, 0.2):
        load = wait_until(load_with_both, "both clients are listed")
        text = top(cluster)
    rates = {client["client_id"]: client["per_second"] for client in load["clients"]}
    assert rates[hostile]["bytes_in"] / rates[hostile]["batches"] == pytest.approx(len(batch))
    assert rates[hostile]["records"] == pytest.approx(2 * rates[hostile]["batches"])
    assert rates["billing"]["bytes_out"] > 0 == rates["billing"]["bytes_in"]
    [partition] = load["partitions"]
    assert (partition["topic"], partition["partition"]) == ("t", 3) and partition["per_second"]["bytes_out"] > 0
    written = [index for index, shard in enumerate(load["shards"]) if shard["appended_per_second"]["batches"]]
    assert written == [partition["shard"]]
    assert r"checkout\u{1b}[2J\n" in text and "\x1b" not in text


@pytest.mark.long
def test_a_quota_is_named_among_many_client_ids(cluster: Cluster) -> None:
    [node] = cluster.start(shards=1)
    cluster.admin.create_topic("t")
    run(cluster, "quota", "set", "--client", "greedy", "producer_byte_rate=1000")
    for number in range(600):
        with node.connect(client_id=f"{number}-{'x' * 1000}") as connection:
            connection.call("Metadata", 12, {"topics": []})
    with node.connect(client_id="greedy") as connection:
        connection.produce("t", 0, record_batch([os.urandom(500 * KIB)]))
        [limit] = wait_until(lambda: statuses(cluster)[1]["limits"], "a limit is named")
    assert limit["kind"] == "client_quota" and 'client "greedy"' in limit["description"]


def test_the_load_needs_describe_on_the_cluster(cluster: Cluster) -> None:
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster.start(settings={"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": True})
    cluster.admin.create_topic("t")
    assert statuses(cluster)
    run(cluster, "acl", "add", "User:ANONYMOUS", "cluster_action", "cluster", "kafka-cluster")
    wait_until(lambda: not statuses(cluster), "the load is hidden")
    assert json.loads(top(cluster, "--json")) == {"topic": "t", "records": 0, "records_per_second": 0}
    assert "needs Describe on the cluster" in top(cluster)


@pytest.mark.long
@pytest.mark.alone
def test_a_cluster_with_room_has_no_limit(cluster: Cluster) -> None:
    cluster.start(3)
    cluster.admin.create_topic("t", 6)
    with VerifiedLoad(cluster, "t"):
        end = time.monotonic() + NAMED_WITHIN_SECONDS
        while time.monotonic() < end:
            brokers = statuses(cluster)
            assert [status["limits"] for status in brokers.values()] == [[], [], []], brokers
    for status in brokers.values():
        assert status["load"]["seconds"] > WINDOW_SECONDS and len(status["load"]["partitions"]) == 6
        assert {client["client_id"] for client in status["load"]["clients"]} == {"rdkafka"}


@pytest.mark.long
@pytest.mark.alone
def test_a_hot_key(cluster: Cluster) -> None:
    [node] = cluster.start()
    cluster.admin.create_topic("t", 8, configs=RELAXED)
    batch = {5: record_batch([b""] * 150, [b"k"] * 150)}
    with flooding(node, "checkout", batch), flooding(node, "checkout", batch):
        limit = named(cluster, "shard")
    assert "partition t-5" in limit["description"] and "records of t-5" in limit["advice"]
    wait_until(lambda: not statuses(cluster)[1]["limits"], "the limit goes away", NAMED_WITHIN_SECONDS)


@pytest.mark.long
@pytest.mark.alone
def test_tiny_batches(cluster: Cluster) -> None:
    [node] = cluster.start(shards=1)
    cluster.admin.create_topic("t", 4, configs=RELAXED)
    with flooding(node, "sensor", {0: TINY}):
        limit = named(cluster, "shard")
    assert f"batches of {len(TINY)} B" in limit["description"]
    assert 'client "sensor"' in limit["advice"] and "linger.ms" in limit["advice"]


@pytest.mark.long
@pytest.mark.alone
def test_a_bandwidth_limit(cluster: Cluster) -> None:
    [node] = cluster.start(limits=OWN_DISK)
    cluster.admin.create_topic("t", 4)
    node.throttle_disk(bytes_per_second=5_000_000)
    with producing(node, "backup", {2: record_batch([os.urandom(256 * KIB)])}):
        limit = named(cluster, "disk_bandwidth")
    assert "partition t-2" in limit["description"] and 'client "backup"' in limit["description"]


@pytest.mark.long
@pytest.mark.alone
def test_an_iops_limit(cluster: Cluster) -> None:
    """Each request is a commit on every shard."""
    [node] = cluster.start(shards=4, limits=OWN_DISK)
    cluster.admin.create_topic("t", 4)
    node.throttle_disk(iops=200)
    with producing(node, "sensor", dict.fromkeys(range(4), TINY), 2):
        limit = named(cluster, "disk_iops")
    assert 'client "sensor"' in limit["description"] and "IOPS" in limit["advice"]


@pytest.mark.long
@pytest.mark.alone
def test_a_producer_with_five_small_batches_in_flight(cluster: Cluster) -> None:
    [node] = cluster.start(shards=1, limits=Limits(disk=SlowVolume(latency_seconds=0.003)))
    cluster.admin.create_topic("t")
    with producing(node, "perf-test", {0: record_batch([bytes(16 * KIB)])}, 5):
        limit = named(cluster, "requests_in_flight")
    assert 'client "perf-test"' in limit["description"] and "5 at a time" in limit["description"]
    assert "batch.size" in limit["advice"] and "more partitions" in limit["advice"]


@pytest.mark.long
@pytest.mark.alone
def test_a_cpu_quota(cluster: Cluster) -> None:
    [node] = cluster.start(limits=Limits(cores=0.2))
    cluster.admin.create_topic("t", 4, configs=RELAXED)
    with flooding(node, "sensor", {0: TINY}):
        limit = named(cluster, "cpu_quota")
        before, began = node.metrics(), time.monotonic()
        time.sleep(3)
        after, seconds = node.metrics(), time.monotonic() - began
    assert "0.20 cores" in limit["description"] and 'client "sensor"' in limit["description"]
    busy, cpu = (
        (sum(after.values(name)) - sum(before.values(name))) / seconds
        for name in ("millrace_shard_busy_seconds_total", "redpanda_cpu_busy_seconds_total")
    )
    assert cpu < 0.3 and busy > 0.7


@pytest.mark.long
@pytest.mark.alone
def test_a_slow_follower(cluster: Cluster) -> None:
    leader, _, slow = cluster.add(), cluster.add(), cluster.add(limits=Limits(disk=Disk()))
    cluster.start()
    # A sick follower leaves the ISR, unless that would stop writes.
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs={"min.insync.replicas": 3})
    slow.throttle_disk(bytes_per_second=1_000_000)
    with producing(leader, "backup", {0: record_batch([os.urandom(256 * KIB)])}, 8):
        limit = named(cluster, "slow_follower")
        slow.throttle_disk()
    assert limit["description"].startswith("Broker 3 is") and "t-0" in limit["description"]
