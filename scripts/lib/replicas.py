"""Shared by the replication tests: the cluster, its topics as Apache Kafka's tools describe them, and the comparison of logs."""
from __future__ import annotations

import functools
import json
import pathlib
import re
import struct
import subprocess
import typing

import paths
from cluster import Cluster, Node, within
from servers import ToolRunner, until

from broker import JAVA_AS_SHIPPED, fresh_directory

# One node is controller and has no replica of what the tests write, so that any of the others may die.
CONTROLLER, BROKERS = 1, (2, 3, 4)
REPLICATED = {
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "offsets.topic.replication.factor": 3,
    "offsets.topic.num.partitions": 5,
    "transaction.state.log.replication.factor": 3,
    "transaction.state.log.num.partitions": 5,
    "transaction.state.log.min.isr": 2,
    "group.initial.rebalance.delay.ms": 0,
    "auto.leader.rebalance.enable": "false",
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
}
BATCH_FRONT = struct.Struct(">qii")  # base offset, length, leader epoch
LENGTH_OVERHEAD = 12


class Placed(typing.NamedTuple):
    """Where a partition is; leader None where there is none."""
    leader: int | None
    replicas: list[int]
    in_sync: list[int]


class Replicas:
    """A controller and three brokers of one kind, and Apache Kafka's tools. `as_shipped` is for what is measured."""

    def __init__(self, name: str, kind: str, first_port: int = paths.FIRST_PORT, as_shipped: bool = False, **settings: object) -> None:
        self.cluster = Cluster(fresh_directory(name), first_port, JAVA_AS_SHIPPED if as_shipped else None)
        self.controller = self.cluster.controller(kind, CONTROLLER, **(REPLICATED | settings))
        of_broker = lambda number: REPLICATED | {"broker.rack": f"rack-{number}"} | settings  # noqa: E731
        self.brokers = {number: self.cluster.broker(kind, number, **of_broker(number)) for number in BROKERS}
        self.topics: list[str] = []
        self.bootstrap = ",".join(node.bootstrap for node in self.cluster.nodes)

    def __enter__(self) -> Replicas:
        try:
            self.controller.start()
            self.tools = ToolRunner(self.controller.bootstrap)
            for node in self.brokers.values():
                node.spawn()
            within("all brokers are in", 90, self.are_all_in, *self.cluster.nodes)
        except BaseException as failure:
            self.cluster.__exit__(type(failure), failure, None)
            raise
        return self

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        self.tools.close()
        self.cluster.__exit__(kind, failure, trace)

    def are_all_in(self) -> bool:
        options = ["list-endpoints", "--bootstrap-server", self.controller.bootstrap, "--include-fenced-brokers"]
        shown, _ = self.tools.outcome("ClusterTool", *options)
        return len(re.findall(r"\bunfenced\b", shown)) == len(self.cluster.nodes)

    def create(self, topic: str, assignment: str = "2:3:4", **config: object) -> None:
        options = [option for name, value in config.items() for option in ("--config", f"{name.replace('_', '.')}={value}")]
        self.tools.run("TopicCommand", "--create", "--topic", topic, "--replica-assignment", assignment, *options)
        self.topics.append(topic)

    def all_placed(self, topic: str) -> list[Placed]:
        return all_placed(self.controller.bootstrap, topic)

    def placed(self, topic: str, partition: int = 0) -> Placed:
        return self.all_placed(topic)[partition]

    def leader_of(self, topic: str, partition: int = 0) -> Node | None:
        leader = self.placed(topic, partition).leader
        return None if leader is None else self.brokers.get(leader)

    def batches(self, node: int, topic: str, partition: int = 0) -> dict[int, bytes]:
        return log_of(self.brokers[node].data / f"{topic}-{partition}")

    def end_offsets(self, topic: str) -> list[int]:
        def query(partition: int) -> list[str]:
            command = ["kcat", "-Q", "-b", self.bootstrap, "-t", f"{topic}:{partition}:-1"]
            return re.findall(r"offset (\d+)", subprocess.run(command, text=True, capture_output=True, timeout=60).stdout)
        partitions = range(len(self.all_placed(topic)))
        return [int(until(f"{topic}-{index} is served", functools.partial(query, index), 90)[0]) for index in partitions]

    def stop_and_compare(self) -> None:
        """The segments of all replicas have the same batches, byte for byte. What a running broker has written last may be in its journal
        alone."""
        ends = {topic: self.end_offsets(topic) for topic in self.topics}
        assert any(map(any, ends.values())), "no partition has a record"
        for node in self.brokers.values():
            status, _ = node.stop()
            assert status == 0, f"broker {node.node_id} stopped with status {status}"
        for topic in self.topics:
            for partition, placed in enumerate(self.all_placed(topic)):
                data = {number: self.brokers[number].data for number in placed.replicas}
                compare(f"{topic}-{partition}", data, may_be_empty=ends[topic][partition] == 0)


def all_placed(bootstrap: str, topic: str) -> list[Placed]:
    """Every partition of a topic, in order."""
    command = ["kcat", "-L", "-J", "-b", bootstrap, "-t", topic]
    shown = subprocess.run(command, text=True, capture_output=True, timeout=60, check=True).stdout
    partitions = json.loads(shown)["topics"][0]["partitions"]
    ids = lambda listed: [one["id"] for one in listed]  # noqa: E731
    return [Placed(one["leader"] if one["leader"] >= 0 else None, ids(one["replicas"]), ids(one["isrs"]))
            for one in sorted(partitions, key=lambda one: one["partition"])]


def compare(partition: str, data: dict[int, pathlib.Path], may_be_empty: bool = False) -> None:
    """The replicas of a partition, in the data directories of stopped brokers, have the same batches."""
    first, *others = ((number, log_of(directory / partition)) for number, directory in data.items())
    assert first[1] or may_be_empty, f"{partition}: broker {first[0]} has no batch"
    for number, batches in others:
        offsets = sorted(offset for offset in batches.keys() | first[1].keys() if batches.get(offset) != first[1].get(offset))
        counts = f"{len(first[1])} and {len(batches)} batches"
        assert not offsets, f"{partition}: brokers {first[0]} and {number} differ at {offsets[:5]}: {counts}"


def log_of(directory: pathlib.Path) -> dict[int, bytes]:
    """The batches in the segments of a partition, by base offset."""
    found = {}
    for file in sorted(directory.glob("*.log")):
        found.update(batches_in(file))
    return found


def batches_in(file: pathlib.Path) -> dict[int, bytes]:
    """Whole batches of a segment; what a running broker has behind them is no batch yet."""
    content = file.read_bytes()
    found, position = {}, 0
    while position + BATCH_FRONT.size <= len(content):
        base_offset, length, _ = BATCH_FRONT.unpack_from(content, position)
        end = position + LENGTH_OVERHEAD + length
        if length <= 0 or end > len(content):
            break
        found[base_offset] = content[position:end]
        position = end
    return found
