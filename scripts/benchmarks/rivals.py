"""The clusters that a benchmark compares: their brokers share one core, and the generator has another."""

import contextlib
import dataclasses
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import paths
from benchmarks import generator
from benchmarks.loads import PARTITIONS, options_of
from benchmarks.progress import Progress
from broker import JAVA_AS_SHIPPED
from harness import MIB, Cluster, Disk, Fields, KafkaNode, Limits, Node, wait_until
from harness.interrupts import reclaim_directory

MILLRACE, KAFKA, OTHER_BUILD = "Millrace", "Apache Kafka", "other build"
CORES = os.sched_getaffinity(0)
BROKER_CORE, GENERATOR_CORE = min(CORES), max(CORES)
ON_GENERATOR_CORE = ["taskset", "-c", str(GENERATOR_CORE)]
SEGMENT_MIB = 64
WARM_UP_SECONDS_MAX = 300
SETTINGS = {
    "millrace.journal.bytes": 64 * MIB,  # the default, which the tests lower
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 5000,
    "log.segment.delete.delay.ms": 500,  # with 0, Kafka looks for deleted logs every millisecond
    "socket.listen.backlog.size": 1024,
}
JVM_OPTIONS = ["-Xms2G", "-Xmx2G", "-XX:ActiveProcessorCount=2"]
KAFKA_SETTINGS = {
    "socket.send.buffer.bytes": -1,
    "socket.receive.buffer.bytes": -1,
    # A transaction waits this long if the one before it is not complete. The default is 20.
    "add.partitions.to.txn.retry.backoff.ms": 2,
}
Runs = dict[str, list[Fields]]


@dataclasses.dataclass(frozen=True)
class Options:
    runs: int
    # For the sections in which a run takes long.
    long_runs: int
    other_build: Path | None
    progress: Progress


class TunedKafkaNode(KafkaNode):
    java = (*JAVA_AS_SHIPPED, *JVM_OPTIONS)
    log_level = "error"

    def command(self) -> list[str]:
        self.settings |= KAFKA_SETTINGS
        return super().command()


@dataclasses.dataclass
class Rival:
    """It has a cluster inside `running`."""

    name: str
    node_type: type[Node] = Node
    binary: Path = paths.MILLRACE
    brokers: int = 1
    shards: int = 1
    disk: Disk | None = None
    cluster: Cluster = dataclasses.field(init=False)
    warm_up_warnings: dict[str, list[str]] = dataclasses.field(default_factory=dict)

    @property
    def is_kafka(self) -> bool:
        return issubclass(self.node_type, KafkaNode)

    def start(self, cluster: Cluster) -> None:
        self.cluster = cluster
        for _ in range(self.brokers):
            self.add_node()
        for image in cluster.directory.glob("*.img"):  # or the limit would be the allocation of its blocks
            subprocess.run(["fallocate", "-l", str(image.stat().st_size), image], check=True)
        cluster.start(shards=self.shards, settings=SETTINGS)
        self.confine({BROKER_CORE})

    def add_node(self) -> Node:
        node = self.cluster.add(limits=Limits(disk=self.disk))
        node.binary = self.binary
        return node

    @contextlib.contextmanager
    def topic(self, load: str) -> Iterator[None]:
        """A topic with the name of the load. Runs that share it do not measure the creation of its files."""
        configs = dict.fromkeys(["segment.bytes", "retention.bytes"], SEGMENT_MIB * MIB)
        self.cluster.admin.create_topic(load, PARTITIONS[load], self.brokers, configs=configs)
        yield
        self.cluster.admin.delete_topic(load)
        self._wait_until_deleted(load)

    def warm_up(self, load: str, *options: object) -> Fields:
        """The generator also waits until Kafka's compiler is idle, which may use all cores meanwhile."""
        if self.is_kafka:
            self.confine(CORES)
        times = ["--warm-up", "0s", "--until-steady", f"{WARM_UP_SECONDS_MAX}s", "--duration", "4s"]
        self.warm_up_warnings.pop(load, None)
        report = self.run(load, *options, *times)
        self.confine({BROKER_CORE})
        self.warm_up_warnings[load] = [warning for warning in report["warnings"] if "warm-up" in warning]
        return report

    def run_on_idle_disk(self, load: str, *options: object) -> Fields:
        disk_warnings = generator.wait_for_disk()
        report = self.run(load, *options)
        report["warnings"] += disk_warnings
        return report

    def run(self, load: str, *options: object) -> Fields:
        """The generator's report. Fails if a record is lost. Returns when the run's topics are gone."""
        nodes = self.cluster.nodes
        common = ["--replication-factor", self.brokers, "--give-up", "60s"]
        common += ["--broker-pid", ",".join(str(node.pid) for node in nodes)]
        line = self.cluster.bench_command(*options_of(load), *options, *common)
        process = subprocess.run([*ON_GENERATOR_CORE, *line], stdout=subprocess.PIPE, text=True)
        report = json.loads(process.stdout or "{}")
        if process.returncode:
            raise RuntimeError(f"{load} failed on {self.name}: {report.get('complaints')} {report.get('failures')}")
        if duplicated := report["account"]["duplicated"]:  # a rebalance allows that
            report["warnings"].append(f"{duplicated} records were consumed twice")
        report["warnings"][:0] = self.warm_up_warnings.get(load, [])  # the page shows the first one
        self._wait_until_deleted("bench")
        progress = f"{load}, {self.name}: {report['records_per_second']:,.0f} records/s, limit: {report['limit']}"
        print(progress, *report["warnings"], sep="; ", file=sys.stderr, flush=True)
        return report

    def _wait_until_deleted(self, prefix: str) -> None:
        nodes = self.cluster.nodes
        wait_until(lambda: not any(any(node.data.glob(f"{prefix}-*")) for node in nodes), "the topics are deleted")
        os.sync()

    def confine(self, cores: set[int]) -> None:
        for node in self.cluster.nodes:
            for thread in os.listdir(f"/proc/{node.pid}/task"):
                with contextlib.suppress(OSError):  # it has ended, or is a worker of io_uring
                    os.sched_setaffinity(int(thread), cores)


@contextlib.contextmanager
def running(*rivals: Rival) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for place, rival in enumerate(rivals):
            directory = reclaim_directory(f"benchmark-{place}")
            stack.callback(shutil.rmtree, directory)
            cluster = Cluster(directory, rival.node_type)
            rival.start(stack.enter_context(cluster))
        try:
            yield
        except Exception:
            for rival in rivals:  # their directories are too large to keep
                for node in rival.cluster.nodes:
                    print(f"{rival.name}, {node.name}:\n{node.log_tail()}", file=sys.stderr)
            raise
        for rival in rivals:
            rival.cluster.check()


@contextlib.contextmanager
def topics(rivals: list[Rival], load: str) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for rival in rivals:
            stack.enter_context(rival.topic(load))
        yield


def in_turn(rivals: list[Rival], runs: int, measure: Callable[[Rival], Fields]) -> Runs:
    rounds = [{rival.name: measure(rival) for rival in rivals} for _ in range(runs)]
    return {rival.name: [reports[rival.name] for reports in rounds] for rival in rivals}
