"""Runs the backup, restore and repair commands of deploy/docs/README.md as they are written."""
from __future__ import annotations

import os
import re
import shutil
import subprocess

import error_lines
import paths
from cluster import CLUSTER_ID, Node
from harness import (
    IDEMPOTENT,
    TIMEOUT,
    Lab,
    case,
    consume,
    corrupt_batch,
    live_brokers,
    numbers,
    partition_state,
    produce,
    request,
    run_millrace,
    stop_cleanly,
    wait_for,
    wait_for_isr,
)

MANUAL = paths.SCRIPTS.parent / "deploy" / "docs" / "README.md"
DIRECTORY_IDS = {1: "AAAAAAAAQACAAAAAAAABAQ", 2: "AAAAAAAAQACAAAAAAAACAg", 3: "AAAAAAAAQACAAAAAAAADAw"}
SINGLE_BATCHES = ("-X", "batch.num.messages=1")


def blocks(heading: str) -> list[str]:
    """The indented blocks of a section."""
    section = MANUAL.read_text().split(f"\n### {heading}\n")[1].split("\n#")[0]
    return re.findall(r"(?:^    .*\n)+", section, re.MULTILINE)


def follow(lab: Lab, node: Node, block: str, **variables: object) -> None:
    """Runs a block on a node. The lab stands in for systemd; a shell runs the lines between two calls of `systemctl`."""
    others = [other for other in lab.nodes if other is not node and other.alive() and "broker" in str(other.settings["process.roles"])]
    variables |= {
        "PATH": os.pathsep.join([str(paths.MILLRACE.parent), lab.scripts.directory.name, os.environ["PATH"]]),
        "DATA": node.data,
        "BACKUP": f"{node.data}.backup",
        "METADATA": lab.directory / "metadata",
        "CONFIG": node.file,
        "NODE_ID": node.node_id,
        "BOOTSTRAP": ",".join(broker.bootstrap for broker in others or [node]),
    }
    environment = {name: str(value) for name, value in variables.items()}
    for part in re.split(r"    (systemctl \w+) millrace\n", block):
        if part == "systemctl start":
            node.spawn()
        elif part == "systemctl stop":
            if node.alive():
                stop_cleanly(node)
        else:
            shell = ["timeout", str(TIMEOUT), "bash", "-euc", part]
            done = subprocess.run(shell, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            assert done.returncode == 0, f"node {node.node_id}: exit code {done.returncode} of\n{part}{done.stdout[-1500:]}"
    shutil.rmtree(f"{node.data}.old", ignore_errors=True)


def run_section(lab: Lab, node: Node, heading: str, **variables: object) -> None:
    (block,) = blocks(heading)
    follow(lab, node, block, **variables)


def start_combined_nodes(lab: Lab) -> list[Node]:
    """Three nodes that are brokers and controllers, formatted as the manual does it."""
    nodes = [lab.controller("millrace", node_id) for node_id in DIRECTORY_IDS]
    addresses = {node.node_id: f"{node.host}:{node.port + 1}" for node in nodes}
    voters = ",".join(f"{node_id}@{address}:{DIRECTORY_IDS[node_id]}" for node_id, address in addresses.items())
    for node in nodes:
        node.settings["controller.quorum.bootstrap.servers"] = ",".join(addresses.values())
        node.write_settings()
        run_millrace("storage", "format", "--config", node.file, "--cluster-id", CLUSTER_ID, "--initial-controllers", voters)
    lab.start(*nodes)
    return nodes


def voters(node: Node) -> set[int]:
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    quorum = request(node, "DescribeQuorum", 0, {"topics": topics})["topics"][0]["partitions"][0]
    return {voter["replica_id"] for voter in quorum["current_voters"]}


def new_producer_id(node: Node) -> int:
    def allocate() -> int:
        response = request(node, "InitProducerId", 1, {"transactional_id": None, "transaction_timeout_ms": 1000})
        return int(response.get("producer_id", -1))
    wait_for("producer ids are available", lambda: allocate() >= 0, node)
    return allocate()


def wait_until_live(node: Node) -> None:
    wait_for(f"broker {node.node_id} is live", lambda: node.node_id in live_brokers(node), node)


@case
def manual_restore_broker(lab: Lab) -> None:
    restored, other = lab.start_cluster(2)
    lab.create_topic(other, "replicated", "1:2")
    lab.create_topic(other, "single", "1")
    for topic in ("replicated", "single"):
        produce(other, topic, numbers(10))
    run_section(lab, restored, "Back up a node")
    wait_for_isr(other, "replicated", {1, 2})
    produce(other, "replicated", numbers(20)[10:])
    run_section(lab, restored, "Restore a broker")
    wait_for_isr(other, "replicated", {1, 2})
    lab.elect(other, "replicated")
    wait_for_isr(restored, "replicated", {1, 2}, leader=1)
    assert consume(restored, "replicated") == numbers(20)
    assert consume(restored, "single") == numbers(10)


@case
def manual_restore_controller_and_cluster(lab: Lab) -> None:
    """The backups are from different moments: node 3 has the newest."""
    nodes = first, second, newest = start_combined_nodes(lab)
    lab.create_topic(first, "t", "1:2:3", min_insync_replicas=2)
    lab.create_topic(first, "single", "1")
    produce(first, "single", numbers(10))
    for node in nodes:
        produce(node, "t", numbers(10 * node.node_id)[-10:], *IDEMPOTENT)
        run_section(lab, node, "Back up a node")
        wait_until_live(node)
        wait_for_isr(node, "t", {1, 2, 3})

    run_section(lab, first, "Restore a controller")
    assert voters(first) == {1, 2, 3}
    lab.tool("LeaderElectionCommand", first, "--election-type", "preferred", "--all-topic-partitions")
    wait_for_isr(first, "t", {1, 2, 3}, leader=1)
    assert consume(first, "t") == numbers(30)
    assert consume(first, "single") == numbers(10)

    produce(first, "t", ["after the backups"])
    used_producer_id = max(map(new_producer_id, nodes))
    on_every_node, on_newest_controller, on_other_controllers, after_each_start = blocks("Restore a cluster")
    for node in nodes:
        node.kill()
    for node in nodes:
        follow(lab, node, on_every_node)
    for node in (newest, second, first):
        follow(lab, node, on_newest_controller if node is newest else on_other_controllers)
        wait_until_live(node)
        follow(lab, node, after_each_start)
    wait_for_isr(newest, "t", {1, 2, 3})
    wait_for_isr(newest, "single", {1})
    assert voters(newest) == {1, 2, 3}
    assert new_producer_id(newest) > used_producer_id
    produce(newest, "t", numbers(40)[-10:], *IDEMPOTENT)
    assert consume(newest, "t") == numbers(40)
    assert consume(newest, "single") == numbers(10)


@case
def manual_restore_standalone_node(lab: Lab) -> None:
    node = lab.controller("millrace", 1)
    lab.start(node)
    lab.create_topic(node, "t", "1")
    produce(node, "t", numbers(10))
    run_section(lab, node, "Back up a node")
    wait_until_live(node)
    produce(node, "t", ["after the backup"], *IDEMPOTENT)
    used_producer_id = new_producer_id(node)
    run_section(lab, node, "Restore a standalone node")
    wait_until_live(node)
    assert new_producer_id(node) > used_producer_id
    produce(node, "t", numbers(20)[-10:], *IDEMPOTENT)
    assert consume(node, "t") == numbers(20)


@case
def manual_repair_without_healthy_replica(lab: Lab) -> None:
    """Two partitions have one replica. Of the third, one replica is corrupt and the other one lost."""
    lab.expect_errors(*error_lines.CORRUPT_REPLICA)
    first, second = lab.start_cluster(2)
    for topic, assignment in (("corrupt", "1"), ("lost", "1"), ("both", "1:2")):
        lab.create_topic(first, topic, assignment)
        produce(first, topic, numbers(10), *SINGLE_BATCHES)
    stop_cleanly(second, first)
    for partition in (first.data / "corrupt-0", first.data / "both-0"):
        corrupt_batch(partition, 5)
    for partition in (first.data / "lost-0", second.data / "both-0"):
        shutil.rmtree(partition)
    repairs = (("Repair a corrupt partition", "both"), ("Repair a corrupt partition", "corrupt"), ("Restart a lost partition", "lost"))
    for heading, topic in repairs:
        run_section(lab, first, heading, TOPIC=topic, PARTITION=0, OFFSET=10)
        wait_until_live(first)
    salvaged = [number for number in numbers(10) if number != "5"]
    assert consume(first, "corrupt") == salvaged
    produce(first, "lost", ["new"])
    assert consume(first, "lost", "-f", "%o %s\n") == ["10 new"]
    wait_for("the partition is offline", lambda: partition_state(first, "both").leader < 0, first)
    run_section(lab, first, "Elect a repaired replica", TOPIC="both", PARTITION=0)
    lab.start(second)
    wait_for_isr(first, "both", {1, 2}, leader=1)
    assert consume(first, "both") == salvaged
