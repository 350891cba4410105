"""The high watermark checkpoint: below the minimum ISR a restarted leader serves what was committed, and no more."""

import pytest

from harness import TIMEOUT, Admin, kcat, wait_until
from harness.admin import UNCLEAN
from harness.kcat import LEADER_ACK, numbers
from harness.lifecycle import start, stop
from harness.partition_state import wait_for_checkpoint
from harness.topologies import MIN_ISR_2, start_brokers

CHECKPOINT_INTERVAL = "replica.high.watermark.checkpoint.interval.ms"


def high_watermarks(leader, partitions=(0,)):
    """As a consumer's fetch reports them, once the leader has opened these partitions of `t`."""

    def fetch():
        with leader.connect() as connection:
            fetched = connection.fetch("t", dict.fromkeys(partitions, 0), 1, max_wait_ms=0, max_bytes=1)
        found = {fetched[index]["high_watermark"] for index in partitions}
        return min(found) >= 0 and found

    return wait_until(fetch, "the leader has opened the partitions")


def try_unclean_elections(node):
    """Of all partitions without a leader. There may be none."""
    request = {"election_type": UNCLEAN, "topic_partitions": None, "timeout_ms": int(TIMEOUT * 1000)}
    Admin([node]).call("ElectLeaders", 2, request)


def test_the_high_watermark_survives_a_restart(cluster):
    leader, follower = start_brokers(cluster, 2, {CHECKPOINT_INTERVAL: 3_600_000})
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs=MIN_ISR_2)
    kcat.produce(leader, "t", range(100))
    stop(follower)
    cluster.admin.wait_for_isr("t", {1})
    kcat.produce(leader, "t", ["uncommitted"], *LEADER_ACK)
    stop(leader)
    leader.settings["millrace.shards"] += 1
    start(leader)
    cluster.admin.wait_for_isr("t", {1})
    assert high_watermarks(leader) == {100}
    assert kcat.consume(leader, "t", "-c", "100") == numbers(100)


def test_the_high_watermark_survives_resharding(cluster):
    """One shard replaces its checkpoint file, and the new owners of its former partitions have nothing to write."""
    partitions = range(12)  # several on each shard, before and after
    leader, follower = start_brokers(cluster, 2, {"millrace.shards": 4})
    cluster.admin.create_topic("t", assignment=[[1, 2]] * len(partitions), configs=MIN_ISR_2)
    cluster.admin.create_topic("busy", assignment=[[1, 2]], configs={"min.insync.replicas": 1})
    for partition in partitions:
        kcat.produce(leader, "t", ["record"], partition=partition)
    stop(follower)
    cluster.admin.wait_for_isr("t", {1})
    leader.settings["millrace.shards"] = 3
    for _ in range(2):
        stop(leader)
        start(leader)
        kcat.produce(leader, "busy", ["record"])
    assert high_watermarks(leader, partitions) == {1}


@pytest.mark.long
def test_the_high_watermark_survives_an_unclean_election(cluster):
    """The line of a partition's former shard has a higher epoch than the truncated log, and must not replace the
    current one."""
    partitions = range(8)
    one, two = start_brokers(cluster, 2, {"millrace.shards": 4})
    cluster.admin.create_topic("t", assignment=[[1, 2]] * len(partitions), configs={"min.insync.replicas": 1})

    def wait_for_all(leader, isr):
        for partition in partitions:
            Admin([leader]).wait_for_isr("t", isr, leader.id, partition)

    for partition in partitions:
        kcat.produce(one, "t", range(10), partition=partition)
    stop(two, one)
    start(one)
    wait_for_all(one, {1})
    for partition in partitions:
        kcat.produce(one, "t", ["truncated"], partition=partition)
    stop(one)
    start(two)
    try_unclean_elections(two)
    wait_for_all(two, {2})
    one.settings["millrace.shards"] = 5
    start(one)
    wait_for_all(two, {1, 2})
    stop(two)
    wait_for_all(one, {1})
    wait_until(lambda: high_watermarks(one, partitions) == {10}, "everything is committed")
    cluster.admin.alter_topic("t", MIN_ISR_2)
    stop(one)
    start(one)
    assert high_watermarks(one, partitions) == {10}


def test_the_high_watermark_survives_a_crash(cluster):
    leader, follower = start_brokers(cluster, 2, {CHECKPOINT_INTERVAL: 100})
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs=MIN_ISR_2)
    kcat.produce(leader, "t", range(100))
    stop(follower)
    cluster.admin.wait_for_isr("t", {1})
    wait_for_checkpoint(leader, 100)
    leader.kill()
    start(leader)
    try_unclean_elections(leader)
    assert high_watermarks(leader) == {100}
