"""The latency of the Java producer during a rolling restart of three brokers, beside Apache Kafka."""

import contextlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator

import paths
from benchmarks.rivals import KAFKA, MILLRACE, SETTINGS, Options, Rival, Runs, TunedKafkaNode, in_turn, running
from benchmarks.summary import spread, table
from harness import TIMEOUT, Admin, Cluster, Fields, Node, wait_until

TOPIC, PARTITIONS, BROKERS, MIN_ISR = "restarts", 12, 3, 2
RATE, RECORD_BYTES = 2000, 1024
# Both clusters get the same time for a restart, so that the same share of their records is sent during one.
SECONDS_PER_BROKER = 15
WARM_UP_SECONDS = {MILLRACE: 5, KAFKA: 30}
PREFERRED_ELECTION = 0
FIGURES = {
    "p50, ms": "p50",
    "p99, ms": "p99",
    "p99.9, ms": "p99.9",
    "max, ms": "max",
    "failed records": "errors",
    "longest restart, s": "restart_seconds",
}


class RestartedRival(Rival):
    """Its brokers may use all cores: a JVM that starts would otherwise stall the two others."""

    def start(self, cluster: Cluster) -> None:
        self.cluster = cluster
        cluster.start(BROKERS, shards=self.shards, settings=SETTINGS)
        cluster.admin.create_topic(TOPIC, PARTITIONS, configs={"min.insync.replicas": MIN_ISR})


class Producer:
    """One JVM serves all runs, each with a new producer."""

    def __init__(self) -> None:
        logging = f"-Dlog4j2.configurationFile={paths.SCRIPTS}/clients/java/log4j2.properties"
        # The optimizing compiler would compete with the brokers for several runs.
        java = ["java", "-Xmx512M", "-XX:TieredStopAtLevel=1", logging, "-cp", paths.JARS]
        command = [*java, "TimedProducer", TOPIC, str(RATE), str(RECORD_BYTES)]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    @contextlib.contextmanager
    def sending(self, cluster: Cluster) -> Iterator[Fields]:
        """The figures are filled in at the end of the block."""
        figures: Fields = {}
        self._command(cluster.bootstrap, "measuring")
        yield figures
        figures |= json.loads(self._command("end", "{"))

    def close(self) -> None:
        self._process.kill()
        self._process.wait()

    def _command(self, line: str, response_prefix: str) -> str:
        assert self._process.stdin and self._process.stdout
        print(line, file=self._process.stdin, flush=True)
        for response in self._process.stdout:
            if response.startswith(response_prefix):
                return response
        raise RuntimeError("the Java producer failed")


def measure(options: Options) -> Runs:
    rivals: list[Rival] = [RestartedRival(MILLRACE), RestartedRival(KAFKA, TunedKafkaNode)]
    with running(*rivals), contextlib.closing(Producer()) as producer:
        for rival in reversed(rivals):
            with producer.sending(rival.cluster):
                time.sleep(WARM_UP_SECONDS[rival.name])
        return in_turn(rivals, options.long_runs, lambda rival: restart_all(rival, producer))


def restart_all(rival: Rival, producer: Producer) -> Fields:
    os.sync()  # what Kafka's last run has left in the page cache
    durations = []
    with producer.sending(rival.cluster) as figures:
        for node in rival.cluster.nodes:
            began = time.monotonic()
            restart(rival.cluster, node)
            durations.append(time.monotonic() - began)
            time.sleep(max(0, SECONDS_PER_BROKER - durations[-1]))
    figures["restart_seconds"] = max(durations)
    print(f"rolling restart, {rival.name}: {figures}", file=sys.stderr, flush=True)
    return figures


def restart(cluster: Cluster, node: Node) -> None:
    """Returns when the node is in every ISR, and leads its partitions again."""
    admin = Admin([other for other in cluster.nodes if other is not node])

    def has_rejoined() -> bool:
        return all(node.id in partition["isr_nodes"] for partition in admin.partitions(TOPIC).values())

    def leads_again() -> bool:
        election = {"election_type": PREFERRED_ELECTION, "topic_partitions": None, "timeout_ms": int(TIMEOUT * 1000)}
        admin.call("ElectLeaders", 2, election)
        return all(each["leader_id"] == each["replica_nodes"][0] for each in admin.partitions(TOPIC).values())

    node.restart()
    wait_until(has_rejoined, f"{node.name} is in every ISR")
    wait_until(leads_again, "the preferred replicas lead")


def render(runs: Runs) -> str:
    rows = [[name, *(spread(run[key] for run in each) for each in runs.values())] for name, key in FIGURES.items()]
    return f"""## Rolling restart

The Java producer, with its defaults, sends {RATE:,} records of 1 KiB a second to {PARTITIONS} partitions
with three replicas, `acks=all` and `min.insync.replicas={MIN_ISR}`. Latency counts from when a record was due.
In a run, each of the three nodes in turn gets a controlled shutdown, starts again, rejoins the ISR, and gets its
leaderships back by a preferred election. The next one stops {SECONDS_PER_BROKER} s after it, or when that is complete.

The clusters take turns for {len(runs[MILLRACE])} runs, after a warm-up under the same load. Each node is a broker
and a controller, and Millrace has one shard. The nodes and the producer share all cores, so a JVM that starts or
compiles delays the other brokers, which it would not do on a machine of its own.

{table(["figure", *runs], rows)}
"""
