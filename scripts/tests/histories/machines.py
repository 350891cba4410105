"""The cluster of a run, and what an operator does with it. Each node has a machine, a disk and a clock of its own."""

import pytest

import clock
import disks
import paths
from harness import BROKER, COMBINED, CONTROLLER, MIB, Cluster, network, replica_files, run, segments, wait_until
from harness.cluster import NO_INITIAL_CONTROLLERS
from harness.kafka_node import JVM_STATUS_AFTER_SIGTERM
from harness.slow_volume import VolumeFile

BROKERS = [1, 2, 3]
SEPARATE_CONTROLLER = 9
# Machines without a node at the start: one for a broker's replacement, and one for the librdkafka clients.
SPARE, LIBRDKAFKA = 4, 253
# The clients write to these.
TRIMMED, COMPACTED = "trimmed", "compacted"
TOPICS = ["written", "transacted", "copied", "flooded", TRIMMED, COMPACTED]
# A short run may write nothing to a partition of these.
SPORADIC = ("transacted", "copied", "flooded")
COORDINATOR_TOPICS = ["__consumer_offsets", "__transaction_state"]
# Failures are detected within seconds, so that a short run sees what follows.
SETTINGS = {
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "auto.leader.rebalance.enable": True,
    "transaction.state.log.min.isr": 2,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    "broker.heartbeat.interval.ms": 500,
    "broker.session.timeout.ms": 2500,
    "replica.lag.time.max.ms": 3000,
    "replica.fetch.backoff.ms": 200,
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "group.min.session.timeout.ms": 1000,
    "group.consumer.min.session.timeout.ms": 1000,
    "group.consumer.session.timeout.ms": 3000,
    "group.consumer.min.heartbeat.interval.ms": 100,
    "group.consumer.heartbeat.interval.ms": 300,
}
RESERVE = 16 * MIB
MILLRACE_SETTINGS = {
    "millrace.disk.reserve.bytes": RESERVE,
    "millrace.scrub.interval.ms": 2000,
    "millrace.scrub.bytes.per.second": 64 * MIB,
    "log.initial.task.delay.ms": 500,
    "log.cleaner.backoff.ms": 500,
    "log.retention.check.interval.ms": 1000,
    "log.dir.failure.timeout.ms": 5000,
}
# A request to its controller may take as long as a heartbeat's interval, and three JVMs beside each other are slow.
KAFKA_SETTINGS = {"log.cleaner.enable": False, "broker.heartbeat.interval.ms": 2000, "broker.session.timeout.ms": 6000}
# A disk has room for the records, and for each shard's journal and reserve.
DISK_MIB, SHARD_MIB = 480, 16
METADATA_TIMEOUT_SECONDS = 2
POLL_SECONDS = 0.2
STARTUP_SECONDS = 90
NO_LEADER = -1


class VolumeDisk(disks.Disk):
    """A disk on a `volume`, whose writes can be delayed."""

    def __init__(self, directory, file_system, size, cleanup):
        self.volume = VolumeFile(directory / "fuse", size, cleanup)
        cleanup.callback(run, "umount", "--lazy", self.volume.file.parent)
        super().__init__(directory, file_system, device=self.volume.file)
        cleanup.callback(run, "umount", "--lazy", self.mount_point, status=None)

    def mount(self):
        """Without direct I/O, the loop device would send the volume one write at a time."""
        self.options = ["-o", "loop"]
        super().mount()
        loop = run("findmnt", "--noheadings", "--output=SOURCE", self.mount_point).stdout.strip()
        run("losetup", "--direct-io=on", loop)


class Machines(Cluster):
    """Nodes that reach each other at the addresses of their machines."""

    def set_up(self, setup, overrides, limit):
        """Adds and formats the nodes. A healthy cluster has `limit` seconds for anything."""
        if reason := disks.missing():
            pytest.skip(f"cannot mount a loop device: {reason}")
        self.setup = setup
        self.limit = limit
        if setup.separate_controller:
            roles = {SEPARATE_CONTROLLER: CONTROLLER, **dict.fromkeys(BROKERS, BROKER)}
        else:
            roles = dict.fromkeys(BROKERS, COMBINED)
        self.network = network.Network([*roles, SPARE, LIBRDKAFKA])
        self.machine_of = {node_id: node_id for node_id in roles}
        self.clocks = {node_id: self.directory / f"clock-{node_id}" for node_id in roles}
        self.disks = {}
        self._spare = SPARE
        self._clock_library = clock.build(self.directory)
        self._mount_disk_images()
        for node_id, own_roles in roles.items():
            self._put_on_machine(self.add(own_roles, node_id=node_id, settings={"broker.rack": f"rack-{node_id}"}))
        own_settings = KAFKA_SETTINGS if setup.is_kafka else MILLRACE_SETTINGS
        for node in self.configure(settings=SETTINGS | own_settings | setup.settings(), dynamic_quorum=True):
            node.settings |= overrides
            # Only here, so that a node that has lost its files is not formatted again.
            quorum_options, node.format_options = node.format_options, None
            self.install_disk(node, quorum_options)

    def _mount_disk_images(self):
        """They are in memory, so that nothing else that the host writes delays them."""
        self._images = self.directory / "disks"
        self._images.mkdir()
        run("mount", "-t", "tmpfs", "disks", self._images)
        self._cleanup.callback(run, "umount", "--lazy", self._images)

    def _put_on_machine(self, node):
        machine = self.machine_of[node.id]
        node.host = network.address_of(machine)
        shifted_clock = clock.command(self._clock_library, self.clocks[node.id])
        node.prefix = [*network.enter(machine), *shifted_clock, "env", *self.setup.environment()]

    def install_disk(self, node, quorum_options=None):
        """Gives a stopped node a new, formatted disk."""
        directory = self._images / str(len(list(self._images.iterdir())))
        directory.mkdir()
        size = (DISK_MIB + SHARD_MIB * self.setup.shards) * MIB
        if self.setup.slow_volumes:
            self.disks[node.id] = VolumeDisk(directory, self.setup.file_system, size, self._cleanup)
            self._cleanup.callback(node.kill)  # the volume ends only when no process has its files open
        else:
            self.disks[node.id] = disks.Disk(directory, self.setup.file_system, size)
        node.data = node.settings["log.dirs"] = self.disks[node.id].directory
        node.format(*quorum_options or [NO_INITIAL_CONTROLLERS])

    def move_to_spare_machine(self, node):
        """The next process of a broker has another address and an empty disk. Its former machine becomes the spare."""
        self.machine_of[node.id], self._spare = self._spare, self.machine_of[node.id]
        self._put_on_machine(node)
        node.settings |= {"listeners": f"PLAINTEXT://{node.address}", "millrace.http.listener": node.http_address}
        self.install_disk(node)

    def start_nodes(self):
        for node in self.nodes:
            node.spawn()
        for node in self.brokers:
            self.wait_until_serving(node, STARTUP_SECONDS)

    def wait_until(self, condition, what):
        return wait_until(condition, what, self.limit, POLL_SECONDS)

    def wait_until_serving(self, node, timeout):
        """Unlike readiness, this does not require that its replicas have caught up."""
        wait_until(lambda: metadata(node)["brokers"], f"{node.name} serves clients", timeout, retry_on=(OSError,))

    def stop(self, node):
        status, _ = node.stop(self.limit)
        assert status == (JVM_STATUS_AFTER_SIGTERM if node.is_kafka else 0), f"{node.name} stopped with status {status}"

    def keep_data(self):
        """The disks are gone when the run ends."""
        for node in self.nodes:
            node.kill()
            run("cp", "-a", "--sparse=always", node.data, self.directory / node.name, status=None)

    def partitions(self, node):
        """By name, as in the node's Metadata response. Empty if the node does not respond."""
        try:
            topics = metadata(node)["topics"]
        except OSError:
            return {}
        return {f"{topic['name']}-{it['partition_index']}": it for topic in topics for it in topic["partitions"]}

    def wait_until_healthy(self):
        """Every broker responds, and has a leader and a complete ISR for every partition."""

        def check():
            for node in self.brokers:
                if problems := self._health_problems(node):
                    raise LookupError(f"{node.name}: {'; '.join(problems[:5])}")
            return True

        wait_until(check, "every replica is in the ISR", self.limit, POLL_SECONDS, retry_on=(LookupError,))

    def _health_problems(self, node):
        partitions = self.partitions(node)
        problems = [f"{topic} is not listed" for topic in TOPICS + COORDINATOR_TOPICS if f"{topic}-0" not in partitions]
        for name, partition in partitions.items():
            leader, isr = partition["leader_id"], partition["isr_nodes"]
            if leader == NO_LEADER or len(isr) < len(BROKERS):
                problems.append(f"{name} has the leader {leader} and the ISR {isr}")
        return problems

    def wait_until_out_of_isr(self, node):
        def is_out(observer):
            partitions = self.partitions(observer).values()
            return bool(partitions) and not any(node.id in partition["isr_nodes"] for partition in partitions)

        self.wait_until(lambda: all(map(is_out, self.others(node))), f"broker {node.id} is in no ISR")

    def is_in_every_isr(self, node):
        partitions = self.partitions(self.others(node)[0]).values()
        return bool(partitions) and all(node.id in partition["isr_nodes"] for partition in partitions)

    def source_of(self, node, name):
        """The broker from which a node replicates a partition: the leader, or else the next replica to be elected."""
        others = {other.id: other for other in self.others(node)}
        partition = self.partitions(self.others(node)[0]).get(name)
        candidates = [partition["leader_id"], *partition["replica_nodes"]] if partition else list(others)
        return next(others[node_id] for node_id in candidates if node_id in others)

    def others(self, node):
        return [other for other in self.brokers if other is not node]

    def assign_replicas(self, node_ids):
        """Reassigns all topics, the coordinators' too, to exactly these brokers, and elects the preferred leaders."""
        self._run_tool("reassign", topics=",".join(TOPICS + COORDINATOR_TOPICS), brokers=",".join(map(str, node_ids)))

    def set_voter(self, node, votes):
        """Adds the node to the voters, or removes it. Returns how many there are then."""
        lines = (node.data / "meta.properties").read_text().splitlines()
        [directory_id] = [line.removeprefix("directory.id=") for line in lines if line.startswith("directory.id=")]
        endpoint = {"host": node.host, "port": node.controller_port}
        return int(self._run_tool("voter", id=node.id, directory=directory_id, votes=votes, **endpoint))

    def _run_tool(self, program, **options):
        flags = [f"-{name}={value}" for name, value in options.items()]
        return run(paths.GO_BIN / program, f"-bootstrap={self.bootstrap}", *flags).stdout

    def stop_and_compare(self, deleted_before):
        """Every replica is in the ISR, every node stops cleanly, and the replicas are equal.

        `deleted_before` is the highest offset of any DeleteRecords request."""
        self.wait_until_healthy()
        listed = self.wait_until(lambda: self.partitions(self.brokers[0]), "the first broker lists the partitions")
        log_start = self.admin.start_offsets(TRIMMED)[0]
        for node in reversed(self.nodes):
            self.stop(node)
        log_dirs = {node.id: node.data for node in self.brokers}
        for partition in listed:
            topic = partition.rpartition("-")[0]
            if topic == TRIMMED:
                # As in Kafka, a former leader keeps a deletion that it did not replicate, and so did not acknowledge.
                starts = [replica_files.log_start_offset(log_dir / partition) for log_dir in log_dirs.values()]
                assert max(starts) <= deleted_before, f"{partition} starts at {starts}, beyond {deleted_before}"
                replica_files.compare_from(max(log_start, *starts), partition, log_dirs)
            elif topic == COMPACTED:
                replica_files.compare_keys(partition, log_dirs)
            elif topic in TOPICS:
                segments.compare(partition, log_dirs, may_be_empty=topic in SPORADIC)


def metadata(node):
    with node.connect(timeout=METADATA_TIMEOUT_SECONDS) as connection:
        return connection.call("Metadata", 12, {"topics": None})
