"""No broker counts as sick because of what all brokers suffer alike, or because of routine work."""

import pytest

from harness import GIB, MIB, Limits, SlowVolume, VerifiedLoad
from harness.sick_broker import TOPIC

pytestmark = pytest.mark.long

BROKERS, SHARDS, PARTITIONS = 3, 4, 12
VOLUME = SlowVolume(size=2 * GIB, latency_seconds=0.002, bytes_per_second=10 * MIB, file_system="xfs")
# Several times as long as it takes to detect a sick broker.
LOAD_SECONDS = 40


def start(cluster, limits):
    brokers = [cluster.add(limits=limits) for _ in range(BROKERS)]
    cluster.start(shards=SHARDS, settings={"min.insync.replicas": 2})
    cluster.admin.create_topic(TOPIC, PARTITIONS)
    return brokers


def assert_none_was_sick(brokers):
    assert not [line for node in brokers for line in node.log_lines("is sick|asks to be fenced")]


@pytest.mark.parametrize("limits", [Limits(disk=VOLUME), Limits(cores=0.05)], ids=["volumes", "cpu"])
def test_a_load_that_saturates_every_broker(cluster, limits):
    brokers = start(cluster, limits)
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
