"""Followers catch up at the throttled rate, and their partitions share it."""

import time

import pytest

from harness import MIB, Admin, fetch_request, kcat, wait_until
from harness.kcat import SMALL_BATCHES, kilobytes
from harness.lifecycle import start, stop
from harness.log_directories import replica_sizes
from harness.topologies import add_broker, spawn_controller, start_brokers

LEADER_RATE, LEADER_REPLICAS = "leader.replication.throttled.rate", "leader.replication.throttled.replicas"


def alter_broker(node, name, value):
    Admin([node]).alter_broker(name, value, node.id)


def log_bytes(node, partition=None):
    """Of all partitions of `t`, or of one."""
    return sum(size for (_, index), size in replica_sizes(node, "t").items() if partition in (None, index))


def test_the_leader_throttle_names_the_sender_and_its_removal_takes_effect_at_once(cluster):
    rate, fetch_bytes = 10_000, 100_000
    one, two = start_brokers(cluster, 2, {"replica.fetch.max.bytes": fetch_bytes})
    alter_broker(one, LEADER_RATE, rate)
    cluster.admin.create_topic("t", assignment=[[1]], configs={LEADER_REPLICAS: "0:1"})
    kcat.produce(one, "t", kilobytes(4000), *SMALL_BATCHES)
    began = time.monotonic()
    cluster.admin.reassign("t", [1, 2])
    wait_until(lambda: log_bytes(two), "the copy begins")
    time.sleep(2)
    assert log_bytes(two) <= rate * (time.monotonic() - began + 1) + 2 * fetch_bytes
    alter_broker(one, LEADER_RATE, None)
    cluster.admin.wait_for_isr("t", {1, 2})


def test_throttled_fetches_do_not_grow(cluster):
    """With the default limits a backlog would be fetched 8 MiB at a time from the second round on."""
    rate, fetch_bytes = 500_000, MIB
    one, two = start_brokers(cluster, 2)
    alter_broker(one, LEADER_RATE, rate)
    cluster.admin.create_topic("t", assignment=[[1]], configs={LEADER_REPLICAS: "0:1"})
    kcat.produce(one, "t", kilobytes(12_000), *SMALL_BATCHES)
    began = time.monotonic()
    cluster.admin.reassign("t", [1, 2])
    wait_until(lambda: log_bytes(two) > fetch_bytes, "the second round has begun")
    time.sleep(1)
    assert log_bytes(two) <= rate * (time.monotonic() - began + 1) + fetch_bytes


def test_the_leader_throttle_counts_only_what_is_sent(cluster):
    """A fetch spans the leader's shards, which together have more than fits into the response."""
    rate, window_seconds, partitions = 100, 10_000, 16
    spawn_controller(cluster)
    one = add_broker(cluster, 1, {"millrace.shards": 8, "replication.quota.window.size.seconds": window_seconds})
    two = add_broker(cluster, 2, {"millrace.shards": 1, "replica.fetch.response.max.bytes": 1})
    start(one, two)
    cluster.admin.create_topic("t", assignment=[[1, 2]] * partitions, configs={LEADER_REPLICAS: "*"})
    stop(two)
    for partition in range(partitions):
        cluster.admin.wait_for_isr("t", {1}, partition=partition)
        kcat.produce(one, "t", kilobytes(150), *SMALL_BATCHES, partition=partition)
    alter_broker(one, LEADER_RATE, rate)
    start(two)
    budget = rate * window_seconds
    wait_until(lambda: log_bytes(two) >= 0.9 * budget, "the budget of one window is copied")
    time.sleep(1)
    assert log_bytes(two) <= 1.5 * budget


@pytest.mark.long
def test_a_backlog_on_the_disk_shares_the_leader_throttle_with_one_in_memory(cluster):
    """It gets its turn although it is read later in the same fetch."""
    on_disk, in_memory, fetch_bytes = 0, 1, 100_000
    one, two = start_brokers(cluster, 2, {"millrace.shards": 1, "replica.fetch.max.bytes": fetch_bytes})
    cluster.admin.create_topic("t", assignment=[[1, 2]] * 2, configs={LEADER_REPLICAS: "*"})
    alter_broker(one, LEADER_RATE, fetch_bytes // 2)
    stop(two)
    cluster.admin.wait_for_isr("t", {1}, partition=on_disk)
    kcat.produce(one, "t", kilobytes(2000), *SMALL_BATCHES, partition=on_disk)
    stop(one)
    start(one)
    kcat.produce(one, "t", kilobytes(2000), *SMALL_BATCHES, partition=in_memory)
    start(two)
    wait_until(lambda: log_bytes(two, in_memory) > 2 * fetch_bytes, "the backlog in memory has had several turns")
    assert log_bytes(two, on_disk) > 0


def test_one_partition_gets_the_whole_rate_of_a_follower_and_of_a_move_between_directories(cluster):
    """Divided by the shards, the rate would make the test time out."""
    rate, shards, fetch_bytes, timeout = 1_000_000, 32, 100_000, 90
    spawn_controller(cluster)
    directories = [cluster.directory / "first", cluster.directory / "second"]
    one = add_broker(cluster, 1, {"millrace.shards": 1})
    log_dirs = ",".join(map(str, directories))
    two = add_broker(
        cluster, 2, {"millrace.shards": shards, "replica.fetch.max.bytes": fetch_bytes, "log.dirs": log_dirs}
    )
    start(one, two)
    alter_broker(two, "follower.replication.throttled.rate", rate)
    alter_broker(two, "replica.alter.log.dirs.io.max.bytes.per.second", rate)
    configs = {"follower.replication.throttled.replicas": "0:2", "segment.bytes": MIB}
    cluster.admin.create_topic("t", assignment=[[1]], configs=configs)
    kcat.produce(one, "t", kilobytes(4000), *SMALL_BATCHES)
    began = time.monotonic()
    cluster.admin.reassign("t", [1, 2])

    def is_copied():
        assert log_bytes(two) <= rate * (time.monotonic() - began + 1) + 2 * fetch_bytes
        return cluster.admin.isr("t") == {1, 2}

    wait_until(is_copied, "the replica is copied", timeout)
    (target,) = (directory for directory in directories if (str(directory), 0) not in replica_sizes(two, "t"))
    move = {"dirs": [{"path": str(target), "topics": [{"name": "t", "partitions": [0]}]}]}
    Admin([two]).checked_call("AlterReplicaLogDirs", 2, move)
    wait_until((target / "t-0").exists, "the replica has moved", timeout)
    kcat.produce(one, "t", ["after the move"])


def test_a_follower_without_a_fetch_session_lets_no_partition_wait_behind_the_backlog_of_another(cluster):
    backlog_kilobytes = 3000
    settings = {
        "millrace.shards": 1,
        "max.incremental.fetch.session.cache.slots": 0,
        "replica.fetch.response.max.bytes": 1,
    }
    one, two = start_brokers(cluster, 2, settings)
    alter_broker(one, LEADER_RATE, 50_000)
    cluster.admin.create_topic("t", assignment=[[1]] * 2, configs={LEADER_REPLICAS: "*"})
    for partition in 0, 1:
        kcat.produce(one, "t", kilobytes(backlog_kilobytes), *SMALL_BATCHES, partition=partition)
    offsets = dict.fromkeys(range(10), 0)
    new_session = fetch_request("t", offsets, 1, replica_id=3, max_wait_ms=0, max_bytes=1, session_epoch=0)
    sessions = [cluster.admin.call("Fetch", 12, new_session)["session_id"] for _ in range(3)]
    assert sessions[-1] == 0, "the session cache is not full"
    for partition in 0, 1:
        cluster.admin.reassign("t", [1, 2], partition)
    wait_until(lambda: log_bytes(two, 0) and log_bytes(two, 1), "both partitions have records")
    assert log_bytes(two) < backlog_kilobytes * 1000
