"""Prints how long clients wait after a kill of a partition's leader, and of the active controller, beside Apache Kafka.
Run it on a release build: `scripts/benchmark failover`."""

import contextlib
import time
from collections.abc import Callable

import pytest

import harness.load
from benchmarks.rivals import KAFKA, MILLRACE, SETTINGS, Rival, TunedKafkaNode, in_turn, running
from benchmarks.summary import spread
from harness import BROKER, Cluster, Fields, Node, VerifiedLoad, error_codes, messages, wait_until

RUNS = 20
TOPIC, REPLICAS = "steady", [2, 3, 4]
POLL_SECONDS, REQUEST_TIMEOUT_SECONDS = 0.005, 5
TOPIC_ALREADY_EXISTS = 36
MAX_VOTER_LAG = 10
# What an application sets that must not wait long. The rest are the client's defaults.
SHORT_BACKOFFS = {
    "retry.backoff.ms": 20,
    "retry.backoff.max.ms": 100,
    "reconnect.backoff.ms": 20,
    "reconnect.backoff.max.ms": 200,
}


class ThreeBrokers(Rival):
    """Its controller is a fourth node. All nodes may use all cores."""

    def start(self, cluster: Cluster) -> None:
        self.cluster = cluster
        cluster.add()
        cluster.start(len(REPLICAS), roles=BROKER, settings=SETTINGS)
        cluster.admin.create_topic(TOPIC, assignment=[REPLICAS], configs={"min.insync.replicas": 2})


class ThreeControllers(Rival):
    """Its nodes are brokers too, and may use all cores."""

    def start(self, cluster: Cluster) -> None:
        self.cluster = cluster
        cluster.start(3, settings=SETTINGS)


def print_pauses(what: str, rival_type: type[Rival], measure: Callable[[Rival], Fields]) -> None:
    rivals = [rival_type(MILLRACE), rival_type(KAFKA, TunedKafkaNode)]
    with running(*rivals):
        for name, runs in in_turn(rivals, RUNS, measure).items():
            print(f"{what}, {name}, {len(runs)} kills, s: {spread(run['seconds'] for run in runs)}")


def kill_leader(rival: Rival) -> Fields:
    cluster = rival.cluster
    cluster.admin.wait_for_isr(TOPIC, set(REPLICAS))
    leader = cluster.admin.leader(TOPIC)
    with VerifiedLoad(cluster, TOPIC, record_bytes=10, client_config=cluster.client_config() | SHORT_BACKOFFS) as load:
        load.wait_for_progress()
        load.highest_latency = 0
        leader.kill()
        load.wait_for_progress()
    leader.start()
    return {"seconds": load.highest_latency}


def describe_quorum(cluster: Cluster) -> Fields:
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    return cluster.admin.checked_call("DescribeQuorum", 0, {"topics": topics})["topics"][0]["partitions"][0]


def have_voters_caught_up(cluster: Cluster) -> bool:
    ends = [voter["log_end_offset"] for voter in describe_quorum(cluster)["current_voters"]]
    return max(ends) - min(ends) < MAX_VOTER_LAG


def try_to_create(topic: str, node: Node) -> bool:
    with contextlib.suppress(OSError), node.connect(timeout=REQUEST_TIMEOUT_SECONDS) as connection:
        return error_codes(connection.call("CreateTopics", 7, messages.create_topics(topic))) <= {TOPIC_ALREADY_EXISTS}
    return False


def kill_controller(rival: Rival) -> Fields:
    cluster, suffix = rival.cluster, time.monotonic_ns()
    cluster.admin.create_topic(f"before-{suffix}", replicas=1)
    leader = cluster.node(describe_quorum(cluster)["leader_id"])
    others = [node for node in cluster.nodes if node is not leader]
    leader.kill()
    began = time.monotonic()
    wait_until(
        lambda: any(try_to_create(f"after-{suffix}", node) for node in others),
        "a topic is created",
        backoff=POLL_SECONDS,
    )
    seconds = time.monotonic() - began
    leader.start()
    wait_until(lambda: have_voters_caught_up(cluster), "the voters have caught up", retry_on=(AssertionError,))
    return {"seconds": seconds}


@pytest.mark.timeout(3600)
def test_leader_failover(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(harness.load, "STEP_SECONDS", POLL_SECONDS)  # the resolution of the latency
    print_pauses("longest wait of a producer with acks=all", ThreeBrokers, kill_leader)


@pytest.mark.timeout(3600)
def test_controller_failover() -> None:
    print_pauses("until a topic is created again", ThreeControllers, kill_controller)
