"""Rolling restarts and drains under load, in which only exit codes and probes decide when the next node is stopped.
TEST_SEED sets the seed of the restarts."""

import contextlib
import os
import random
import re
import signal
import threading
import time

import pytest

from harness import Admin, Background, Node, VerifiedLoad, error_codes, millrace, wait_until
from harness.admin import TOPIC_RESOURCE
from harness.health import probe, wait_for_status
from tests.operations.health_cluster import start, throttle

TOPIC = "load"
PARTITIONS, REPLICAS, MIN_ISR = 6, 3, 2
RECORDS_PER_SECOND, RECORD_BYTES = 200, 1000
# A few times the load, so that a replica needs a while to catch up.
CATCH_UP_RATE = 4 * RECORDS_PER_SECOND * RECORD_BYTES
# Shorter than any timeout after which the cluster itself gives up on a node, which no check could foresee.
PAUSE_SECONDS_MAX = 0.6
METADATA_LOG = "__cluster_metadata-0"


def can_stop(cluster, node):
    wait_for_status(cluster, "--can-stop", node.id)


def is_healthy(cluster, _node):
    wait_for_status(cluster)


def all_are_ready(cluster, _node):
    """As a PodDisruptionBudget with `maxUnavailable: 1`."""
    wait_until(
        lambda: all(probe(node, "/readyz").status == 200 for node in cluster.nodes), "all are ready", backoff=0.05
    )


def safe_to_stop(_cluster, node):
    wait_until(lambda: probe(node, "/safe-to-stop?wait=30").status == 200, f"{node.name} is safe to stop")


# Each gate is used alone, so that one cannot cover for another.
RESTART_GATES = [can_stop, is_healthy]
DRAIN_GATES = [safe_to_stop, all_are_ready]


class Restarts:
    def __init__(self, cluster, seed):
        self._cluster = cluster
        self._random = random.Random(seed)
        self._pause_random = random.Random(seed + 1)
        self._stops = 0
        # A config value that was committed while the previous node was down.
        self._marker = b""
        # Keeps a pause from signalling a process that has been reaped.
        self._processes = threading.Lock()

    def pause_a_node(self):
        time.sleep(self._pause_random.uniform(0.2, 1.5))
        node = self._pause_random.choice(self._cluster.nodes)
        seconds = self._pause_random.uniform(0, PAUSE_SECONDS_MAX)
        with self._processes, contextlib.suppress(ProcessLookupError):
            if node.alive():
                os.kill(node.pid, signal.SIGSTOP)
                time.sleep(seconds)
                os.kill(node.pid, signal.SIGCONT)

    def restart_all(self, gate, kill_chance):
        """Nothing but the gate waits for the node that was started last."""
        for node in self._random.sample(self._cluster.nodes, len(self._cluster.nodes)):
            gate(self._cluster, node)
            self._expect_majority_without(node, gate)
            is_killed = self._random.random() < kill_chance
            with self._processes:
                if is_killed:
                    node.kill()
                else:
                    assert node.stop()[0] == 0, f"{node.name} did not shut down cleanly"
            self._stops += 1
            self._commit_marker()
            time.sleep(self._random.uniform(0, 1.5))
            with self._processes:
                node.spawn()

    def _commit_marker(self):
        """Also shows that the quorum works without the stopped node."""
        value = str(7_000_000_000_000 + self._stops)
        configs = [{"name": "retention.ms", "value": value}]
        request = {"resources": [{"resource_type": TOPIC_RESOURCE, "resource_name": TOPIC, "configs": configs}]}

        def commits(broker):
            try:
                return not error_codes(Admin([broker]).call("IncrementalAlterConfigs", 1, request))
            except OSError:
                return False

        wait_until(lambda: any(map(commits, self._cluster.brokers)), "the quorum commits without the stopped node")
        self._marker = value.encode()

    def _expect_majority_without(self, node, gate):
        """Reads the voters' disks: one that restarted counts only if it has fetched what it missed."""

        def has_marker(voter):
            return any(self._marker in segment.read_bytes() for segment in (voter.data / METADATA_LOG).glob("*.log"))

        voters = self._cluster.controllers
        remaining = [voter.name for voter in voters if voter is not node and voter.alive() and has_marker(voter)]
        assert 2 * len(remaining) > len(voters), f"{gate.__name__} lets {node.name} stop with only {remaining}"


def isr_sizes(voter):
    """The size of every ISR that the metadata log has ever recorded."""
    dump = millrace("log", "dump", "--deep", "--print-data", voter.data / METADATA_LOG).stdout
    return [len(re.findall(r"\d+", members)) for members in re.findall(r"\bisr: (?:Some\()?\[([\d, ]*)\]", dump)]


@pytest.mark.long
@pytest.mark.parametrize(
    ("rounds", "separate_brokers"),
    [
        pytest.param(1, 0, id="combined-1"),
        pytest.param(4, 0, id="combined-4"),
        pytest.param(2, 3, id="dedicated-2"),
    ],
)
def test_the_gates_keep_the_quorum_and_min_insync_replicas(new_cluster, rounds, separate_brokers):
    """A round is a rolling restart, in which some nodes are killed instead, and then a drain of every node."""
    seed = int(os.environ.get("TEST_SEED", random.randrange(1_000_000)))
    print(f"TEST_SEED={seed}")
    cluster = new_cluster(node_type=Node)
    start(cluster, separate_brokers, {"min.insync.replicas": MIN_ISR})  # also for the offsets topic of the load
    ids = [broker.id for broker in cluster.brokers]
    assignment = [[ids[(index + rank) % len(ids)] for rank in range(REPLICAS)] for index in range(PARTITIONS)]
    cluster.admin.create_topic(TOPIC, configs={"min.insync.replicas": MIN_ISR}, assignment=assignment)
    cluster.admin.coordinator("group")
    throttle(cluster, TOPIC, CATCH_UP_RATE)
    restarts = Restarts(cluster, seed)
    with VerifiedLoad(cluster, TOPIC, RECORDS_PER_SECOND, RECORD_BYTES):
        with Background(restarts.pause_a_node):
            for number in range(rounds):
                restarts.restart_all(RESTART_GATES[number % 2], kill_chance=0.25)
                restarts.restart_all(DRAIN_GATES[number % 2], kill_chance=0)
        wait_for_status(cluster)
    assert min(isr_sizes(cluster.controllers[0])) == MIN_ISR
