"""No broker counts as sick because of what all brokers suffer alike, or because of routine work."""

import time

import pytest

from harness import GIB, MIB, Limits, SlowVolume, VerifiedLoad
from harness.sick_broker import TOPIC

pytestmark = pytest.mark.long

BROKERS, SHARDS, PARTITIONS = 3, 4, 12
VOLUME = SlowVolume(size=2 * GIB, latency_seconds=0.002, bytes_per_second=10 * MIB, file_system="xfs")
# Several times as long as it takes to detect a sick broker.
LOAD_SECONDS = 40


def start(cluster, limits, leaders=BROKERS):
    brokers = [cluster.add(limits=limits) for _ in range(BROKERS)]
    cluster.start(shards=SHARDS, settings={"min.insync.replicas": 2})
    ids = 2 * [node.id for node in brokers]
    assignment = [ids[index % leaders :][:BROKERS] for index in range(PARTITIONS)]
    cluster.admin.create_topic(TOPIC, assignment=assignment)
    return brokers


def assert_none_was_sick(brokers):
    assert not [line for node in brokers for line in node.log_lines("is sick|follower alone|asks to be fenced")]


@pytest.mark.parametrize("leaders", [1, BROKERS])
@pytest.mark.parametrize("limits", [Limits(disk=VOLUME), Limits(cores=0.05)], ids=["volumes", "cpu"])
def test_a_load_that_saturates_every_broker(cluster, limits, leaders):
    brokers = start(cluster, limits, leaders)
    report = cluster.bench("--topic", TOPIC, "--producers", 48, "--closed", "--duration", f"{LOAD_SECONDS}s")
    assert report["account"]["acked"] > 0
    assert_none_was_sick(brokers)
    assert not any(node.log_lines("ISR shrank") for node in brokers)


def test_a_rolling_restart(cluster):
    brokers = start(cluster, Limits(disk=VOLUME))
    all_ids = {node.id for node in brokers}
    with VerifiedLoad(cluster, TOPIC, 2000, 1000) as load:
        for node in 2 * brokers:
            load.wait_for_every_partition()
            node.restart()
            for partition in range(PARTITIONS):
                cluster.admin.wait_for_isr(TOPIC, all_ids, partition=partition)
        load.wait_for_every_partition()
    assert_none_was_sick(brokers)


def test_a_catch_up_that_saturates_a_volume_beside_replicas_in_the_isr(cluster):
    *peers, node = brokers = start(cluster, Limits(disk=SlowVolume(size=2 * GIB, file_system="xfs")))
    cluster.admin.create_topic("backlog", assignment=[[peer.id for peer in (*peers, node)]] * 4)
    node.stop()
    cluster.fill("backlog", 50 * MIB)
    node.volume.set_limits(VOLUME)
    with VerifiedLoad(cluster, TOPIC, 200, 1000):
        node.start()
        for partition in range(4):
            cluster.admin.wait_for_isr("backlog", {member.id for member in brokers}, partition=partition)
    assert_none_was_sick(brokers)


def test_a_pause_of_all_brokers(cluster):
    brokers = start(cluster, Limits())
    with VerifiedLoad(cluster, TOPIC, 200, 1000) as load:
        load.wait_for_every_partition()
        with brokers[0].paused(), brokers[1].paused(), brokers[2].paused():
            time.sleep(6)
        load.wait_for_progress(1000)
    assert_none_was_sick(brokers)


def test_a_leader_that_holds_back_small_fetches(cluster):
    brokers = cluster.start(BROKERS, settings={"replica.fetch.min.bytes": MIB})
    cluster.admin.create_topic(TOPIC, PARTITIONS, replicas=BROKERS)
    with VerifiedLoad(cluster, TOPIC, 100, 100) as load:
        load.wait_for_progress(1200)
    assert_none_was_sick(brokers)
