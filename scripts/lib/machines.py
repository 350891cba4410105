"""The cluster of test-histories: three brokers, each with a machine, a disk and a clock of its own, and what an operator does with it."""
from __future__ import annotations

import json
import pathlib
import subprocess

import clock
import network
import paths
import replica_files
import replicas
from cluster import CLUSTER_ID, Cluster, Node
from disks import Disk, command
from history_setup import Setup
from servers import until

BROKERS = [1, 2, 3]
CONTROLLER = 9
# Machines that no node has at the start: one for a broker's replacement, and one for the librdkafka clients.
SPARE, LIBRDKAFKA = 4, 253
DIRECTORY_IDS = {1: "aGlzdG9yaWVzLW5vZGUtMQ", 2: "aGlzdG9yaWVzLW5vZGUtMg", 3: "aGlzdG9yaWVzLW5vZGUtMw", 9: "aGlzdG9yaWVzLW5vZGUtOQ"}
# That the clients write to.
TRIMMED, COMPACTED = "trimmed", "compacted"
TOPICS = ["written", "transacted", "copied", "flooded", TRIMMED, COMPACTED]
# A short run may write nothing to a partition of these.
SPORADIC = ("transacted", "copied", "flooded")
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
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 1000,
    "group.consumer.min.session.timeout.ms": 1000,
    "group.consumer.session.timeout.ms": 3000,
    "group.consumer.min.heartbeat.interval.ms": 100,
    "group.consumer.heartbeat.interval.ms": 300,
}
OF_KIND: dict[str, dict[str, object]] = {
    "millrace": {
        "millrace.pin.cores": "false",
        "millrace.journal.bytes": 8 << 20,
        "millrace.disk.reserve.bytes": 16 << 20,
        "millrace.scrub.interval.ms": 2000,
        "millrace.scrub.bytes.per.second": 64 << 20,
        "log.initial.task.delay.ms": 500,
        "log.cleaner.backoff.ms": 500,
        "log.dir.failure.timeout.ms": 5000,
    },
    # A request to its controller may take as long as a heartbeat's interval, and three JVMs beside each other are slow.
    "kafka": {"log.cleaner.enable": "false", "broker.heartbeat.interval.ms": 2000, "broker.session.timeout.ms": 6000},
}
# How long a fault lasts, in seconds: long enough for another leader, most of the time.
PERIOD = {"millrace": (1.5, 4.5), "kafka": (5, 12)}
# The exit status after SIGTERM.
STOPPED = {"millrace": 0, "kafka": 143}
# A disk has room for the records, and for each shard's journal and reserve.
DISK_MIB, SHARD_MIB = 480, 16


class Machines(Cluster):
    """Nodes that find each other by the addresses of their machines. A healthy cluster has `limit` seconds for anything."""

    def __init__(self, setup: Setup, directory: pathlib.Path, overrides: dict[str, str], limit: float) -> None:
        super().__init__(directory)
        self.setup = setup
        self.limit = limit
        node_ids = [CONTROLLER, *BROKERS] if setup.separate_controller else BROKERS
        self.machine_of = {node_id: node_id for node_id in node_ids}
        self.spare = SPARE
        self.network = network.Network([*node_ids, SPARE, LIBRDKAFKA])
        self.disk_store = fresh(directory / "disks")
        command("mount", "-t", "tmpfs", "disks", self.disk_store)  # in memory: what else the machine writes holds none of them up
        self.disks: dict[int, Disk] = {}
        self.clocks = {node_id: directory / f"clock-{node_id}" for node_id in node_ids}
        self.clock_library = clock.build(directory)
        voter_ids = [CONTROLLER] if setup.separate_controller else BROKERS
        controllers = {node_id: f"{self.host_of(node_id)}:{self.port_of(node_id) + 1}" for node_id in voter_ids}
        voters = ",".join(f"{node_id}@{address}:{DIRECTORY_IDS[node_id]}" for node_id, address in controllers.items())
        for node_id in node_ids:
            node = self.controller(setup.kind, node_id) if node_id in voter_ids else self.broker(setup.kind, node_id)
            node.settings |= SETTINGS | OF_KIND[setup.kind] | setup.settings() | overrides
            node.settings["controller.quorum.bootstrap.servers"] = ",".join(controllers.values())
            node.settings["broker.rack"] = f"rack-{node_id}"
            if node_id == CONTROLLER:
                listener = f"CONTROLLER://{controllers[node_id]}"
                node.settings |= {"process.roles": "controller", "listeners": listener, "advertised.listeners": listener}
            self.install_disk(node, voters if node_id in voter_ids else None)
        self.brokers = [node for node in self.nodes if node.node_id in BROKERS]

    @property
    def bootstrap(self) -> str:
        return ",".join(node.bootstrap for node in self.brokers)

    def host_of(self, node_id: int) -> str:
        return network.address_of(self.machine_of[node_id])

    def launcher_of(self, node_id: int) -> list[str]:
        return [*network.enter(self.machine_of[node_id]), *clock.command(self.clock_library, self.clocks[node_id])]

    def install_disk(self, node: Node, first_voters: str | None = None) -> None:
        """Gives a node that does not run a new, formatted disk."""
        place = fresh(self.disk_store / str(len(list(self.disk_store.iterdir()))))
        self.disks[node.node_id] = Disk(place, self.setup.file_system, size=f"{DISK_MIB + SHARD_MIB * self.setup.shards}M")
        node.data = node.settings["log.dirs"] = self.disks[node.node_id].directory
        node.write_settings()
        quorum = ["--initial-controllers", first_voters] if first_voters else ["--no-initial-controllers"]
        command(paths.MILLRACE, "storage", "format", "-t", CLUSTER_ID, "-c", node.file, *quorum)

    def move_to_spare_machine(self, node: Node) -> None:
        """The next process of a broker has another address and an empty disk. Its former machine becomes the spare one."""
        self.machine_of[node.node_id], self.spare = self.spare, self.machine_of[node.node_id]
        node.host, node.launcher = self.host_of(node.node_id), self.launcher_of(node.node_id)
        node.settings["listeners"] = f"PLAINTEXT://{node.bootstrap}"
        self.install_disk(node)

    def start(self) -> None:
        """All at once: a quorum needs more than its first node."""
        for node in self.nodes:
            node.spawn()
        for node in self.brokers:
            node.wait_until_ready()

    def stop(self, node: Node) -> None:
        status, _ = node.stop(self.limit)
        assert status == STOPPED[node.kind], f"node {node.node_id} stopped with status {status}"

    def keep_data(self) -> None:
        """The disks are gone when the run ends."""
        for node in self.nodes:
            node.kill()
            subprocess.run(["cp", "-a", "--sparse=always", node.data, self.directory / f"data-{node.node_id}"])

    def placed(self, asked: Node) -> dict[str, replicas.Placed]:
        """Every partition by its name, as one broker knows it; none when the broker does not respond."""
        done = subprocess.run(["kcat", "-L", "-J", "-m", "2", "-b", asked.bootstrap], capture_output=True, text=True)
        found = {}
        for topic in json.loads(done.stdout)["topics"] if done.returncode == 0 else []:
            for one in topic["partitions"]:
                assigned, in_sync = ([replica["id"] for replica in one[key]] for key in ("replicas", "isrs"))
                leader = one["leader"] if one["leader"] >= 0 else None
                found[f"{topic['topic']}-{one['partition']}"] = replicas.Placed(leader, assigned, in_sync)
        return found

    def wait_until_healthy(self) -> None:
        """Every broker responds, and knows a leader and a complete ISR of every partition."""
        lacking: list[str] = []

        def is_healthy() -> bool:
            lacking[:] = next(filter(None, map(self._lacking, self.brokers)), [])
            return not lacking
        try:
            until("every replica is in the ISR", is_healthy, self.limit, *self.nodes)
        except AssertionError as failure:
            raise AssertionError(f"{failure}: {'; '.join(lacking[:5])}") from None

    def _lacking(self, asked: Node) -> list[str]:
        placed = self.placed(asked)
        unknown = [f"broker {asked.node_id} does not list {topic}" for topic in TOPICS + OF_COORDINATORS if f"{topic}-0" not in placed]
        return unknown + [f"{name}: {one}" for name, one in placed.items() if one.leader is None or len(one.in_sync) < len(BROKERS)]

    def wait_until_out_of_isr(self, node: Node) -> None:
        def is_out(asked: Node) -> bool:
            placed = self.placed(asked).values()
            return bool(placed) and not any(node.node_id in one.in_sync for one in placed)
        others = self.others(node)
        until(f"broker {node.node_id} is in no ISR", lambda: all(map(is_out, others)), self.limit, *others)

    def is_in_every_isr(self, node: Node) -> bool:
        placed = self.placed(self.others(node)[0]).values()
        return bool(placed) and all(node.node_id in one.in_sync for one in placed)

    def source_of(self, node: Node, partition: str) -> Node:
        """The broker from which a node replicates a partition: the leader, or else the next replica to be elected."""
        others = {other.node_id: other for other in self.others(node)}
        placed = self.placed(self.others(node)[0]).get(partition)
        candidates = [placed.leader, *placed.replicas] if placed else list(others)
        return next(others[node_id] for node_id in candidates if node_id in others)

    def others(self, node: Node) -> list[Node]:
        return [other for other in self.brokers if other is not node]

    def place(self, node_ids: list[int]) -> None:
        """Has replicas of all topics, the coordinators' too, on these brokers and no others, and elects the preferred leaders."""
        self._ask("reassign", topics=",".join(TOPICS + OF_COORDINATORS), brokers=",".join(map(str, node_ids)))

    def let_vote(self, node: Node, votes: bool) -> int:
        """Makes a node a voter, or none; returns how many there are."""
        key = {"id": node.node_id, "directory": self._directory_id(node)}
        return int(self._ask("voter", **key, host=node.host, port=node.port + 1, votes=votes))

    def _directory_id(self, node: Node) -> str:
        lines = (node.data / "meta.properties").read_text().splitlines()
        return next(line.removeprefix("directory.id=") for line in lines if line.startswith("directory.id="))

    def _ask(self, program: str, **options: object) -> str:
        return command(paths.GO_BIN / program, f"-bootstrap={self.bootstrap}", *(f"-{name}={value}" for name, value in options.items()))

    def stop_and_compare(self) -> None:
        """Every replica is in the ISR, every node stops cleanly, and the replicas are equal."""
        self.wait_until_healthy()
        partitions = [name for name in self.placed(self.brokers[0]) if name.rpartition("-")[0] in TOPICS]
        log_start = int(command("kcat", "-Q", "-b", self.bootstrap, "-t", f"{TRIMMED}:0:-2").split()[-1])
        for node in reversed(self.nodes):
            self.stop(node)
        data = {node.node_id: node.data for node in self.brokers}
        for partition in partitions:
            if partition == f"{TRIMMED}-0":
                replica_files.compare_from(log_start, partition, data)
            elif partition == f"{COMPACTED}-0":
                replica_files.compare_keys(partition, data)
            else:
                replicas.compare(partition, data, may_be_empty=partition.startswith(SPORADIC))


def fresh(directory: pathlib.Path) -> pathlib.Path:
    directory.mkdir()
    return directory
