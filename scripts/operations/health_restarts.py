"""Rolling restarts and drains under load, in which only exit codes and probes decide when the next node is stopped."""
import contextlib
import os
import random
import re
import signal
import threading
import time
from collections.abc import Callable, Iterator

import confluent_kafka
import paths
from caller import Caller, errors
from cluster import Node
from health_cluster import TIMEOUT, HealthCluster, probe
from node_access import output
from servers import until

TOPIC = "load"
PARTITIONS = 6
MIN_ISR = 2
RECORD_BYTES = 1000
RECORDS_PER_TICK, TICK = 10, 0.05
# A few times the load, so that a replica needs a while to catch up.
CATCH_UP_RATE = 4 * int(RECORD_BYTES * RECORDS_PER_TICK / TICK)
# Shorter than any timeout after which the cluster itself gives up on a node, which no check could foresee.
PAUSE_MAX = 0.6
METADATA_LOG = "__cluster_metadata-0"

Gate = Callable[[HealthCluster, Node], None]


def can_stop(cluster: HealthCluster, node: Node) -> None:
    cluster.wait_for("--can-stop", node.node_id)


def is_healthy(cluster: HealthCluster, _node: Node) -> None:
    cluster.wait_for()


def all_are_ready(cluster: HealthCluster, _node: Node) -> None:
    """As a PodDisruptionBudget with `maxUnavailable: 1`."""
    cluster.wait_until_ready(cluster.nodes)


def safe_to_stop(_cluster: HealthCluster, node: Node) -> None:
    until(f"{node.name} is safe to stop", lambda: probe(node, "/safe-to-stop?wait=30")[0] == 200, TIMEOUT, node)


# Each gate is used alone, so that one cannot cover for another.
RESTART_GATES: list[Gate] = [can_stop, is_healthy]
DRAIN_GATES: list[Gate] = [safe_to_stop, all_are_ready]


@contextlib.contextmanager
def repeating(step: Callable[[], None]) -> Iterator[None]:
    """Repeats the step on another thread during the block, and raises its failure afterwards."""
    is_over = threading.Event()
    failures: list[Exception] = []

    def repeat() -> None:
        try:
            while not is_over.is_set():
                step()
        except Exception as failure:
            failures.append(failure)

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
    assert not failures, failures


class Load:
    """Numbered records with `acks=all`."""

    def __init__(self, bootstrap: str) -> None:
        self.bootstrap = bootstrap
        self.producer = confluent_kafka.Producer({
            "bootstrap.servers": bootstrap, "acks": "all", "enable.idempotence": True, "message.timeout.ms": TIMEOUT * 1000,
            "reconnect.backoff.max.ms": 500, "log_level": 0})
        self.sent = 0
        self.failures: list[object] = []

    def send_some(self) -> None:
        for _ in range(RECORDS_PER_TICK):
            value = str(self.sent).ljust(RECORD_BYTES)
            self.producer.produce(TOPIC, value, partition=self.sent % PARTITIONS, on_delivery=self.delivered)
            self.sent += 1
        self.producer.poll(0)
        time.sleep(TICK)

    def delivered(self, error: object, _message: object) -> None:
        if error:
            self.failures.append(error)

    def check(self) -> None:
        assert self.producer.flush(TIMEOUT) == 0 and not self.failures, self.failures[:3]
        read = output("kcat", "-C", "-e", "-q", "-b", self.bootstrap, "-t", TOPIC, "-o", "beginning")
        assert sorted(map(int, read.split())) == list(range(self.sent)), f"{len(read.split())} of {self.sent} records were read"


class Restarts:
    def __init__(self, cluster: HealthCluster, seed: int) -> None:
        self.cluster = cluster
        self.random = random.Random(seed)
        self.pause_random = random.Random(seed + 1)
        self.stops = 0
        # A config value that was committed while the previous node was down.
        self.marker = b""
        # Keeps a pause from signalling a process that has been reaped.
        self.processes = threading.Lock()

    def pause_a_node(self) -> None:
        time.sleep(self.pause_random.uniform(0.2, 1.5))
        node = self.pause_random.choice(self.cluster.nodes)
        seconds = self.pause_random.uniform(0, PAUSE_MAX)
        with self.processes, contextlib.suppress(ProcessLookupError):
            if node.alive():
                os.kill(node.pid, signal.SIGSTOP)
                time.sleep(seconds)
                os.kill(node.pid, signal.SIGCONT)

    def restart_all(self, gate: Gate, kill_chance: float) -> None:
        """Nothing but the gate waits for the node that was started last."""
        for node in self.random.sample(self.cluster.nodes, len(self.cluster.nodes)):
            gate(self.cluster, node)
            self.check_majority_without(node, gate)
            is_killed = self.random.random() < kill_chance
            with self.processes:
                if is_killed:
                    node.kill()
                else:
                    assert node.stop(TIMEOUT)[0] == 0, f"{node.name} did not shut down cleanly"
            self.stops += 1
            self.commit_marker()
            time.sleep(self.random.uniform(0, 1.5))
            with self.processes:
                node.spawn()

    def commit_marker(self) -> None:
        """Also shows that the quorum works without the stopped node."""
        value = str(7_000_000_000_000 + self.stops)
        change = {"resource_type": 2, "resource_name": TOPIC, "configs": [{"name": "retention.ms", "value": value}]}
        running = [broker for broker in self.cluster.brokers if broker.alive()]

        def is_committed() -> bool:
            return any(not errors(Caller(broker.port).call("IncrementalAlterConfigs", 1, {"resources": [change]})) for broker in running)

        until("the quorum commits without the stopped node", is_committed, TIMEOUT)
        self.marker = value.encode()

    def check_majority_without(self, node: Node, gate: Gate) -> None:
        """Reads the voters' disks: one that restarted counts only if it has fetched what it missed."""
        def has_marker(voter: Node) -> bool:
            return any(self.marker in segment.read_bytes() for segment in (voter.data / METADATA_LOG).glob("*.log"))
        remaining = [voter.name for voter in self.cluster.voters if voter is not node and voter.alive() and has_marker(voter)]
        assert 2 * len(remaining) > len(self.cluster.voters), f"{gate.__name__} lets {node.name} stop with only the voters {remaining}"


def isr_sizes(voter: Node) -> list[int]:
    """The size of every ISR that the metadata log has ever recorded."""
    dump = output(paths.MILLRACE, "log", "dump", "--deep", "--print-data", voter.data / METADATA_LOG)
    return [len(re.findall(r"\d+", members)) for members in re.findall(r"\bisr: (?:Some\()?\[([\d, ]*)\]", dump)]


def run_rounds(cluster: HealthCluster, rounds: int, seed: int) -> str:
    """A round is a rolling restart, in which some nodes are killed instead, and then a drain of every node."""
    print(f"     seed {seed}", flush=True)
    cluster.start()
    ids = [broker.node_id for broker in cluster.brokers]
    cluster.create_topic(TOPIC, [[ids[(index + offset) % len(ids)] for offset in range(3)] for index in range(PARTITIONS)], MIN_ISR)
    cluster.throttle(TOPIC, CATCH_UP_RATE)
    load, restarts = Load(cluster.bootstrap), Restarts(cluster, seed)
    with repeating(load.send_some), repeating(restarts.pause_a_node):
        for number in range(rounds):
            restarts.restart_all(RESTART_GATES[number % 2], kill_chance=0.25)
            restarts.restart_all(DRAIN_GATES[number % 2], kill_chance=0)
    cluster.wait_for()
    load.check()
    sizes = isr_sizes(cluster.voters[0])
    assert min(sizes) == MIN_ISR, f"the smallest of {len(sizes)} ISRs has {min(sizes)} replicas"
    return (f"in {restarts.stops} stops, none of {len(sizes)} ISRs is under min.insync.replicas, a majority of the "
            f"voters always remained, and each of {load.sent} records is there once")
