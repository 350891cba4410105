"""The events, in the order in which they happen."""

import dataclasses
import os
import ssl
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from harness import GIB, TIMEOUT, Cluster, Connection, Node, error_codes, wait_until
from harness.admin import PREFERRED, TIMEOUT_MS

WIDE, BULK, OFFSETS = "wide", "bulk", "__consumer_offsets"
STEADY = "steady"
TLS_LISTENER = "SECURE"
BULK_BYTES = 2 * GIB
WIDE_SECONDS = 10
CONNECTIONS, TLS_CONNECTIONS, TLS_CLIENTS = 3000, 1000, 50
GROUPS = 10
# Kafka's controller limits the records of one operation.
PARTITIONS_PER_REQUEST = 5000
ELECTION_NOT_NEEDED = 84


def run_thread_only_when_idle() -> None:
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))


@dataclasses.dataclass
class Events:
    cluster: Cluster
    partitions: int
    tls: ssl.SSLContext
    bulk_megabytes_per_second: float = 0

    @property
    def node(self) -> Node:
        return self.cluster.nodes[0]

    def all(self) -> dict[str, Callable[[], object]]:
        admin = self.cluster.admin
        replicated: dict[str, Callable[[], object]] = {
            "all its leaders change": lambda: self.change_leaders(WIDE),
            "coordinators load its offsets": lambda: self.change_leaders(OFFSETS),
            "a reassignment copies a replica of each partition": self.copy_replicas,
        }
        return {
            STEADY: lambda: time.sleep(WIDE_SECONDS),
            "a bulk producer": self.produce_bulk,
            "a reader of its backlog": self.read_backlog,
            "its topic is deleted": lambda: admin.delete_topic(BULK),
            f"{CONNECTIONS:,} connections": self.connect,
            f"{TLS_CONNECTIONS:,} TLS connections": self.connect_with_tls,
            "a large topic is created": lambda: admin.create_topic(WIDE, self.partitions),
            "its first records": self.write_everywhere,
            "more records, and checkpoints": self.write_everywhere,
            "metadata and scrapes": self.describe,
            "groups commit its offsets": self.commit_offsets,
            **(replicated if len(self.cluster.nodes) > 1 else {}),
            "all its segments roll": self.roll,
            "compaction": lambda: self.configure({"cleanup.policy": "compact"}),
            "retention": lambda: self.configure({"cleanup.policy": "delete", "retention.ms": 1}),
            "it is deleted": lambda: admin.delete_topic(WIDE),
        }

    def generate(self, topic: str, *options: object) -> float:
        common = ["--topic", topic, "--record-size", 1024, "--warm-up", "0s", "--give-up", "120s"]
        return self.cluster.bench(*common, *options)["mb_per_second"]

    def produce_bulk(self) -> None:
        self.cluster.admin.create_topic(BULK, 8)
        records = BULK_BYTES // 1024 // len(self.cluster.nodes)
        batching = ["-P", "batch.size=1000000", "-P", "linger.ms=10"]
        self.bulk_megabytes_per_second = self.generate(
            BULK, "--closed", "--producers", 4, "--records", records, *batching
        )

    def read_backlog(self) -> None:
        command = ["kcat", "-b", self.node.address, "-C", "-t", BULK, "-e", "-q", "-f", ""]
        subprocess.run(command, check=True, timeout=5 * TIMEOUT)

    def connect(self) -> None:
        self.generate(STEADY, "--idle-connections", CONNECTIONS, "--producers", 1, "--rate", 10, "--duration", "2s")

    def connect_with_tls(self) -> None:
        ports = [self.node.listeners[TLS_LISTENER].port] * TLS_CONNECTIONS
        # They share a core with the steady load, whose backlog would otherwise arrive as a burst in the next event.
        with ThreadPoolExecutor(TLS_CLIENTS, initializer=run_thread_only_when_idle) as clients:
            list(clients.map(lambda port: Connection(port, self.tls).close(), ports))

    def write_everywhere(self) -> None:
        """Five records for each partition leave under 1 % of them without one."""
        rate = 5 * self.partitions // WIDE_SECONDS
        self.generate(
            WIDE, "--keys", "uniform 100000", "--producers", 1, "--rate", rate, "--duration", f"{WIDE_SECONDS}s"
        )

    def describe(self) -> None:
        for _ in range(8):
            subprocess.run(["kcat", "-b", self.node.address, "-L"], check=True, stdout=subprocess.DEVNULL)
            if not self.node.is_kafka:
                self.node.http("/metrics")
            time.sleep(0.3)

    def commit_offsets(self) -> None:
        for number in range(GROUPS):
            self.commit_offsets_of(f"group-{number}")

    def commit_offsets_of(self, group: str) -> None:
        offsets = [{"partition_index": index, "committed_offset": 1} for index in range(self.partitions)]
        request = {"group_id": group, "topics": [{"name": WIDE, "partitions": offsets}]}
        with self.cluster.admin.coordinator(group).connect() as connection:
            wait_until(
                lambda: not error_codes(connection.call("OffsetCommit", 8, request)), "the offsets are committed"
            )

    def change_leaders(self, topic: str) -> None:
        assignment = {index: [*others, first] for index, (first, *others) in self.assignment(topic).items()}
        self.reassign(topic, assignment)
        partitions = [{"topic": topic, "partitions": list(assignment)}]
        election = {"election_type": PREFERRED, "topic_partitions": partitions, "timeout_ms": TIMEOUT_MS}

        def elect() -> bool:
            return error_codes(self.cluster.admin.call("ElectLeaders", 2, election)) <= {ELECTION_NOT_NEEDED}

        wait_until(elect, "the preferred replicas lead")

    def copy_replicas(self) -> None:
        assignment = self.assignment(WIDE)
        self.reassign(WIDE, {index: replicas[:-1] for index, replicas in assignment.items()})
        self.reassign(WIDE, assignment)

        def is_complete() -> bool:
            return not self.cluster.admin.call("ListPartitionReassignments", 0, {"topics": None})["topics"]

        wait_until(is_complete, "the reassignment is complete", 5 * TIMEOUT, backoff=2)

    def assignment(self, topic: str) -> dict[int, list[int]]:
        return {index: partition["replica_nodes"] for index, partition in self.cluster.admin.partitions(topic).items()}

    def reassign(self, topic: str, assignment: dict[int, list[int]]) -> None:
        partitions = [{"partition_index": index, "replicas": replicas} for index, replicas in assignment.items()]
        for first in range(0, len(partitions), PARTITIONS_PER_REQUEST):
            topics = [{"name": topic, "partitions": partitions[first : first + PARTITIONS_PER_REQUEST]}]
            self.cluster.admin.checked_call(
                "AlterPartitionReassignments", 0, {"timeout_ms": TIMEOUT_MS, "topics": topics}
            )

    def roll(self) -> None:
        self.cluster.admin.alter_topic(WIDE, {"segment.ms": 2 * WIDE_SECONDS * 1000})
        self.write_everywhere()

    def configure(self, configs: dict[str, object]) -> None:
        self.cluster.admin.alter_topic(WIDE, configs)
        time.sleep(WIDE_SECONDS)
