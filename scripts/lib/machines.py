"""The cluster of test-histories: three nodes, each with a machine, a disk and a clock of its own. What it is made of is said here alone."""
from __future__ import annotations

import pathlib
import shutil

import clock
import network
import paths
import replicas
from cluster import CLUSTER_ID, Cluster, Node, within
from disks import Disk, command

DIRECTORY_IDS = {1: "aGlzdG9yaWVzLW5vZGUtMQ", 2: "aGlzdG9yaWVzLW5vZGUtMg", 3: "aGlzdG9yaWVzLW5vZGUtMw"}
NODES = list(DIRECTORY_IDS)
# That the clients write to.
TOPICS = ["written", "transacted", "copied"]
OF_COORDINATORS = ["__consumer_offsets", "__transaction_state"]
# Failures are noticed within seconds, so that a short run sees what follows.
SETTINGS: dict[str, object] = {
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "offsets.topic.replication.factor": 3,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.replication.factor": 3,
    "transaction.state.log.num.partitions": 3,
    "transaction.state.log.min.isr": 2,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    "broker.heartbeat.interval.ms": 500,
    "broker.session.timeout.ms": 2500,
    "replica.lag.time.max.ms": 3000,
    "replica.fetch.backoff.ms": 200,
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 1000,
    "group.consumer.min.session.timeout.ms": 1000,
    "group.consumer.session.timeout.ms": 3000,
    "group.consumer.min.heartbeat.interval.ms": 100,
    "group.consumer.heartbeat.interval.ms": 300,
}
OF_KIND: dict[str, dict[str, object]] = {
    "millrace": {"millrace.pin.cores": "false", "millrace.journal.bytes": 8 << 20, "millrace.disk.reserve.bytes": 16 << 20},
    # A request to its controller may take as long as a heartbeat's interval, and three JVMs beside each other are slow.
    "kafka": {"log.cleaner.enable": "false", "broker.heartbeat.interval.ms": 2000, "broker.session.timeout.ms": 6000},
}
# How long a fault or a rest lasts, in seconds: long enough for another leader, most of the time.
PERIOD = {"millrace": (1.5, 4.5), "kafka": (5, 12)}
# The exit status after SIGTERM.
STOPPED = {"millrace": 0, "kafka": 143}


class Machines(Cluster):
    """Nodes that find each other by the addresses of their machines. Each is broker and controller; the voters can change."""

    def __init__(self, kind: str, directory: pathlib.Path, disk: str, settings: dict[str, str]) -> None:
        super().__init__(directory)
        self.network = network.Network(NODES)
        disks = fresh(directory / "disks")
        command("mount", "-t", "tmpfs", "disks", disks)  # in memory: what else the machine writes holds none of them up
        self.disks = {node_id: Disk(fresh(disks / str(node_id)), disk, size="512M") for node_id in NODES}
        self.clocks = {node_id: directory / f"clock-{node_id}" for node_id in NODES}
        self.clock_library = clock.build(directory)
        all_settings = SETTINGS | OF_KIND[kind] | settings
        controllers = {node_id: f"{self.host_of(node_id)}:{self.port_of(node_id) + 1}" for node_id in NODES}
        voters = ",".join(f"{node_id}@{address}:{DIRECTORY_IDS[node_id]}" for node_id, address in controllers.items())
        for node_id in NODES:
            node = self.controller(kind, node_id, controller_quorum_bootstrap_servers=",".join(controllers.values()))
            node.data = self.disks[node.node_id].directory
            node.settings |= all_settings | {"log.dirs": node.data}
            node.write_settings()
            command(paths.MILLRACE, "storage", "format", "-t", CLUSTER_ID, "-c", node.file, "--initial-controllers", voters)

    @property
    def bootstrap(self) -> str:
        return ",".join(node.bootstrap for node in self.nodes)

    def host_of(self, node_id: int) -> str:
        return network.address_of(node_id)

    def launcher_of(self, node_id: int) -> list[str]:
        return [*network.enter(node_id), *clock.command(self.clock_library, self.clocks[node_id])]

    def start(self) -> None:
        """All at once: a quorum needs more than its first node."""
        for node in self.nodes:
            node.spawn()
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        for node in self.nodes:
            node.wait_until_ready()

    def keep_data(self) -> None:
        """The disks are gone when the run ends."""
        for node in self.nodes:
            node.kill()
            if node.data.exists():
                shutil.copytree(node.data, self.directory / "data" / str(node.node_id))

    def placed(self) -> list[replicas.Placed]:
        """Every partition that the clients write to."""
        return [one for topic in TOPICS for one in replicas.all_placed(self.bootstrap, topic)]

    def place(self, node_ids: list[int]) -> None:
        """Has replicas of all of them, and of those of the coordinators, on these nodes, and no others."""
        self._ask("reassign", topics=",".join(TOPICS + OF_COORDINATORS), brokers=",".join(map(str, node_ids)))

    def let_vote(self, node: Node, votes: bool) -> int:
        """Makes a node a voter, or none; returns how many there are."""
        key = {"id": node.node_id, "directory": DIRECTORY_IDS[node.node_id]}
        return int(self._ask("voter", **key, host=node.host, port=node.port + 1, votes=votes))

    def _ask(self, program: str, **options: object) -> str:
        return command(paths.GO_BIN / program, f"-bootstrap={self.bootstrap}", *(f"-{name}={value}" for name, value in options.items()))

    def stop_and_compare(self) -> None:
        """Every replica is in sync, every node stops cleanly, and the replicas are equal."""
        within("every replica is in sync", 40, lambda: all(len(one.in_sync) == len(NODES) for one in self.placed()))
        partitions = [f"{topic}-{partition}" for topic in TOPICS for partition in range(len(replicas.all_placed(self.bootstrap, topic)))]
        for node in reversed(self.nodes):
            status, _ = node.stop()
            assert status == STOPPED[node.kind], f"node {node.node_id} stopped with status {status}"
            assert not node.said("panicked"), f"a thread of node {node.node_id} has panicked"
        for partition in partitions:
            replicas.compare(partition, {node.node_id: node.data for node in self.nodes})


def fresh(directory: pathlib.Path) -> pathlib.Path:
    directory.mkdir()
    return directory
