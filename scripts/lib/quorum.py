"""A cluster of combined broker and controller nodes, Millrace, Apache Kafka or both, with helpers for the quorum tests."""
from __future__ import annotations

import re
import struct
import time
from collections.abc import Iterable

import paths
from cluster import Cluster, Node
from plain_wire import PlainWire
from replicas import log_of
from servers import FAILURES, ToolRunner

from broker import JAVA_AS_SHIPPED, fresh_directory

TOPIC_EXISTS = 36
NEARLY = 10  # records
PATIENCE = 5  # seconds that a node has to respond
METADATA = "__cluster_metadata-0"
CONTROL, LEADER_CHANGE = 1 << 5, 2
RECORDS = 61  # bytes of a batch before its first record


class Quorum:
    """`kinds` are those of the nodes 1, 2 and so on. Its voters stand in the configuration."""

    def __init__(self, name: str, kinds: list[str], first_port: int = paths.FIRST_PORT, as_shipped: bool = False) -> None:
        self.cluster = Cluster(fresh_directory(name), first_port, JAVA_AS_SHIPPED if as_shipped else None)
        self.nodes = {node.node_id: node for node in self.cluster.quorum(dict(enumerate(kinds, 1)))}
        self.made: list[str] = []

    def __enter__(self) -> Quorum:
        try:
            for node in self.nodes.values():
                node.spawn()
            for node in self.nodes.values():
                node.wait_until_ready()
            self.tools = ToolRunner()
        except BaseException as failure:
            self.cluster.__exit__(type(failure), failure, None)
            raise
        return self

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        self.tools.close()
        self.cluster.__exit__(kind, failure, trace)

    def create(self, topic: str, seconds: float = 60, without: Iterable[Node] = ()) -> float:
        """Tries each node in turn until the topic exists; returns how long that took."""
        began = time.monotonic()
        nodes = [node for node in self.nodes.values() if node not in without]
        last: object = None
        while time.monotonic() < began + seconds:
            for node in nodes:
                try:
                    wire = PlainWire(node.port)
                    wire.socket.settimeout(PATIENCE)
                    last = wire.create_topic(topic, 1, {})
                except FAILURES as error:
                    last = error
                if last in (0, TOPIC_EXISTS):
                    self.made.append(topic)
                    return time.monotonic() - began
            time.sleep(0.005)
        raise TimeoutError(f"no topic within {seconds} s: {last}")

    def leader(self, at: Node | None = None) -> Node:
        """The active controller, as Apache Kafka's tool finds it."""
        self.tools.bootstrap = (at or next(node for node in self.nodes.values() if node.alive())).bootstrap
        shown = self.tools.run("MetadataQuorumCommand", "describe", "--status")
        found = re.search(r"LeaderId:\s+(\d+)", shown)
        assert found, shown
        return self.nodes[int(found[1])]

    def all_follow(self, at: Node) -> bool:
        """Every voter has nearly everything."""
        self.tools.bootstrap = at.bootstrap
        shown = self.tools.run("MetadataQuorumCommand", "describe", "--replication")
        lags = [int(line.split()[3]) for line in shown.splitlines() if line[:1].isdigit()]
        return len(lags) == len(self.nodes) and max(lags) < NEARLY

    def topics(self, at: Node) -> set[str]:
        self.tools.bootstrap = at.bootstrap
        return set(self.tools.run("TopicCommand", "--list").split())

    def stop_and_compare(self) -> int:
        """The metadata logs are equal as far as all of them reach, and each epoch has one leader; returns how many batches they share."""
        for node in self.nodes.values():
            node.stop(60)
        logs = {node.name: log_of(node.data / METADATA) for node in self.nodes.values()}
        offsets = [max(log) for log in logs.values()]
        shared = [offset for offset in set.union(*(set(log) for log in logs.values())) if offset < min(offsets)]
        for offset in shared:
            found = {log[offset] for log in logs.values() if offset in log}
            assert len(found) == 1, f"the metadata logs differ at offset {offset}"
        for name, log in logs.items():
            epochs = [epoch_of(batch) for batch in log.values() if is_leader_change(batch)]
            assert len(epochs) == len(set(epochs)), f"{name}: two leaders of one epoch"
        return len(shared)


def epoch_of(batch: bytes) -> int:
    return int(struct.unpack_from(">i", batch, 12)[0])


def is_leader_change(batch: bytes) -> bool:
    """Whether a batch begins with the record that a new leader writes."""
    attributes = struct.unpack_from(">h", batch, 21)[0]
    length_bytes = next(count for count, byte in enumerate(batch[RECORDS:], 1) if byte < 0x80)
    key = RECORDS + length_bytes + 4  # behind attributes, time, offset and its own length
    return bool(attributes & CONTROL) and batch[key + 3] == LEADER_CHANGE
