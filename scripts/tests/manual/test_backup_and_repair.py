"""The manual's commands for backup, restore and repair work as they are written."""

import os
import re
import shutil

import pytest

import error_lines
import paths
from harness import TIMEOUT, Admin, kcat, run
from harness.admin import call_until_accepted
from harness.kcat import SINGLE_RECORD_BATCHES, numbers
from harness.lifecycle import start, stop, wait_until_unfenced
from harness.manual import blocks
from harness.partition_state import wait_until_leaderless
from harness.quorum import voter_ids
from harness.segments import corrupt_batch
from harness.topologies import MIN_ISR_2, add_standalone_node, start_brokers, start_combined_nodes


def only_block(heading):
    (block,) = blocks(heading)
    return block


@pytest.fixture
def follow(cluster, own_scripts):
    """Runs a block on a node. The test stands in for systemd, and a shell runs the lines between two `systemctl`."""

    def run_block(node, block, **variables):
        others = [other for other in cluster.brokers if other is not node and other.alive()]
        variables |= {
            "PATH": os.pathsep.join([str(paths.MILLRACE.parent), own_scripts.directory.name, os.environ["PATH"]]),
            "DATA": node.data,
            "BACKUP": f"{node.data}.backup",
            "METADATA": cluster.directory / "metadata",
            "CONFIG": node.write_settings(),
            "NODE_ID": node.id,
            "BOOTSTRAP": ",".join(broker.address for broker in others or [node]),
        }
        environment = {name: str(value) for name, value in variables.items()}
        for part in re.split(r"    (systemctl \w+) millrace\n", block):
            if part == "systemctl start":
                node.spawn()
            elif part == "systemctl stop":
                if node.alive():
                    stop(node)
            else:
                run("timeout", TIMEOUT, "bash", "-euc", part, environment=environment)
        shutil.rmtree(f"{node.data}.old", ignore_errors=True)

    return run_block


def new_producer_id(node):
    request = {"transactional_id": None, "transaction_timeout_ms": 1000}
    return call_until_accepted(node, "InitProducerId", 1, request)["producer_id"]


@pytest.mark.long
def test_a_broker_is_restored(cluster, follow):
    restored, other = start_brokers(cluster, 2)
    admin = Admin([other])
    for topic, replicas in ("replicated", [1, 2]), ("single", [1]):
        cluster.admin.create_topic(topic, assignment=[replicas])
        kcat.produce(restored, topic, range(10))
    follow(restored, only_block("Back up a node"))
    wait_until_unfenced(restored, other)
    admin.wait_for_isr("replicated", {1, 2})
    kcat.produce(other, "replicated", range(10, 20))
    follow(restored, only_block("Restore a broker"))
    admin.wait_for_isr("replicated", {1, 2})
    admin.elect_leader("replicated")
    Admin([restored]).wait_for_isr("replicated", {1, 2}, leader=1)
    assert kcat.consume(restored, "replicated") == numbers(20)
    assert kcat.consume(restored, "single") == numbers(10)


@pytest.mark.long
def test_a_controller_and_then_the_whole_cluster_are_restored(cluster, follow):
    """The backups are from different moments: node 3 has the newest."""
    nodes = first, second, newest = start_combined_nodes(cluster, dynamic_quorum=True)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs=MIN_ISR_2)
    cluster.admin.create_topic("single", assignment=[[1]])
    kcat.produce(first, "single", range(10))
    for index, node in enumerate(nodes):
        kcat.produce(node, "t", range(10 * index, 10 * index + 10), *kcat.IDEMPOTENT)
        follow(node, only_block("Back up a node"))
        wait_until_unfenced(node)
        Admin([node]).wait_for_isr("t", {1, 2, 3})

    follow(first, only_block("Restore a controller"))
    assert voter_ids(first) == {1, 2, 3}
    for topic in ("t", "single"):
        cluster.admin.elect_leader(topic)
    cluster.admin.wait_for_isr("t", {1, 2, 3}, leader=1)
    assert kcat.consume(first, "t") == numbers(30)
    assert kcat.consume(first, "single") == numbers(10)

    kcat.produce(first, "t", ["after the backups"])
    used_producer_id = max(map(new_producer_id, nodes))
    on_every_node, on_newest_controller, on_other_controllers, after_each_start = blocks("Restore a cluster")
    for node in nodes:
        node.kill()
    for node in nodes:
        follow(node, on_every_node)
    for node in (newest, second, first):
        follow(node, on_newest_controller if node is newest else on_other_controllers)
        wait_until_unfenced(node)
        follow(node, after_each_start)
    Admin([newest]).wait_for_isr("t", {1, 2, 3})
    Admin([newest]).wait_for_isr("single", {1})
    assert voter_ids(newest) == {1, 2, 3}
    assert new_producer_id(newest) > used_producer_id
    kcat.produce(newest, "t", range(30, 40), *kcat.IDEMPOTENT)
    assert kcat.consume(newest, "t") == numbers(40)
    assert kcat.consume(newest, "single") == numbers(10)


def test_a_standalone_node_is_restored(cluster, follow):
    (node,) = start(add_standalone_node(cluster))
    cluster.admin.create_topic("t")
    kcat.produce(node, "t", range(10))
    follow(node, only_block("Back up a node"))
    wait_until_unfenced(node)
    kcat.produce(node, "t", ["after the backup"], *kcat.IDEMPOTENT)
    used_producer_id = new_producer_id(node)
    follow(node, only_block("Restore a standalone node"))
    wait_until_unfenced(node)
    assert new_producer_id(node) > used_producer_id
    kcat.produce(node, "t", range(10, 20), *kcat.IDEMPOTENT)
    assert kcat.consume(node, "t") == numbers(20)


@pytest.mark.long
def test_partitions_without_a_healthy_replica_are_repaired(cluster, follow):
    """Two partitions have one replica. Of the third, one replica is corrupt and the other one lost."""
    cluster.expect_errors(*error_lines.CORRUPT_REPLICA)
    first, second = start_brokers(cluster, 2)
    for topic, replicas in ("corrupt", [1]), ("lost", [1]), ("both", [1, 2]):
        cluster.admin.create_topic(topic, assignment=[replicas])
        kcat.produce(first, topic, range(10), *SINGLE_RECORD_BATCHES)
    stop(second, first)
    for replica in (first.data / "corrupt-0", first.data / "both-0"):
        corrupt_batch(replica, 5)
    for replica in (first.data / "lost-0", second.data / "both-0"):
        shutil.rmtree(replica)
    repair, restart = only_block("Repair a corrupt partition"), only_block("Restart a lost partition")
    for block, topic in (repair, "both"), (repair, "corrupt"), (restart, "lost"):
        follow(first, block, TOPIC=topic, PARTITION=0, OFFSET=10)
        wait_until_unfenced(first)
    salvaged = numbers(5) + numbers(6, 10)
    assert kcat.consume(first, "corrupt") == salvaged
    kcat.produce(first, "lost", ["new"])
    assert kcat.consume(first, "lost", "-f", "%o %s\n") == ["10 new"]
    wait_until_leaderless(first, "both")
    follow(first, only_block("Elect a repaired replica"), TOPIC="both", PARTITION=0)
    start(second)
    cluster.admin.wait_for_isr("both", {1, 2}, leader=1)
    assert kcat.consume(first, "both") == salvaged
