"""Prints the cost of many partitions with three replicas on three idle brokers, and the time from the controller's
detection of a killed broker until clients see a leader for every partition.
Run it on a release build: `scripts/benchmark many-replicas`. The clusters run one after the other."""

import json
import time
from collections.abc import Callable

import pytest

from benchmarks.rivals import KAFKA, MILLRACE, TunedKafkaNode
from benchmarks.test_failover import describe_quorum
from harness import Cluster, Fields, Node, messages, run, wait_until

PARTITIONS, TOPICS, REPLICAS = 10_000, 10, 3
RUNS, IDLE_SECONDS = 3, 10
TIMEOUT_SECONDS = 300
# What the controller logs when it gives up on a broker.
DETECTION = r"broker {id} is dead|fenced broker {id} after|Fencing broker {id}\b"


class LoggingKafkaNode(TunedKafkaNode):
    log_level = "info"


def partitions(node: Node) -> list[Fields]:
    """Decoding so many in Python would take a large part of the measured time."""
    topics = json.loads(run("kcat", "-L", "-J", "-b", node.address).stdout)["topics"]
    return [partition for topic in topics for partition in topic["partitions"]]


def leader_ids(node: Node) -> list[int]:
    return [partition["leader"] for partition in partitions(node)]


def seconds_until(condition: Callable[[], object], what: str) -> float:
    began = time.monotonic()
    wait_until(condition, what, TIMEOUT_SECONDS)
    return time.monotonic() - began


def print_idle_cost(nodes: list[Node]) -> None:
    before = [node.cpu_seconds() for node in nodes]
    time.sleep(IDLE_SECONDS)
    for node, used in zip(nodes, before, strict=True):
        share = (node.cpu_seconds() - used) / IDLE_SECONDS
        print(f"{node.name}, idle: RSS {node.rss_mib():.0f} MiB, CPU {share:.1%} of a core")


def print_failover(cluster: Cluster) -> None:
    controller = cluster.node(describe_quorum(cluster)["leader_id"])
    caught_up = seconds_until(
        lambda: sum(len(partition["isrs"]) for partition in partitions(controller)) == REPLICAS * PARTITIONS,
        "all replicas are in the ISR",
    )
    leaders = leader_ids(controller)
    others = [node for node in cluster.nodes if node is not controller]
    observer, victim = sorted(others, key=lambda node: leaders.count(node.id))
    detection = DETECTION.format(id=victim.id)
    earlier = len(controller.log_lines(detection))
    victim.kill()
    detected = seconds_until(lambda: len(controller.log_lines(detection)) > earlier, "the controller detects the kill")
    elected = seconds_until(lambda: set(leader_ids(observer)) <= {controller.id, observer.id}, "all have a leader")
    print(
        f"full ISRs after {caught_up:.1f} s; {victim.name}, which led {leaders.count(victim.id)} partitions, "
        f"is killed: detected after {detected:.2f} s, leaders everywhere {elected:.2f} s later"
    )
    victim.spawn()
    victim.wait_until_ready(TIMEOUT_SECONDS)


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("node_type", [Node, LoggingKafkaNode], ids=["millrace", "kafka"])
def test_many_replicas(cluster: Cluster) -> None:
    nodes = cluster.start(REPLICAS, settings={"millrace.journal.bytes": None})
    began = time.monotonic()
    for number in range(TOPICS):
        request = messages.create_topics(f"many-{number}", partitions=PARTITIONS // TOPICS, replicas=REPLICAS)
        cluster.admin.checked_call("CreateTopics", 7, request)
    name = KAFKA if cluster.node_type.is_kafka else MILLRACE
    print(f"{name}: {PARTITIONS} partitions created in {time.monotonic() - began:.1f} s")
    time.sleep(IDLE_SECONDS)
    print_idle_cost(nodes)
    for _ in range(RUNS):
        print_failover(cluster)
