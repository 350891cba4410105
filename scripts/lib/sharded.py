"""Millrace brokers with a chosen number of shards, and the counters of their shards."""
from __future__ import annotations

import collections
import contextlib
import json
import re
import shutil
import typing
import urllib.request

import load
import paths
from caller import PATIENCE, Caller, Fields, errors
from cluster import CLUSTER_ID, Cluster, Node
from production import LATEST, Report, call, metadata
from servers import until

from broker import fresh_directory

# A node's ports, in order.
PORTS = ["PLAINTEXT", "CONTROLLER", "HTTP"]
CALLS = "millrace_shard_mailbox_calls_total"
DISK_WRITES = "millrace_shard_disk_writes_total"
DISK_READ_BYTES = "millrace_shard_disk_read_bytes_total"
LEADERS = "millrace_shard_leaders"
REPLICAS = "millrace_shard_replicas"
RECORDS = "kafka_server_brokertopicmetrics_messagesin_total"
SHARD_SERIES = re.compile(r'(\w+)\{shard="\d+"\}')
SETTINGS: dict[str, object] = {
    "cluster.id": CLUSTER_ID,
    "millrace.pin.cores": "false",  # the shards outnumber the cores
    "auto.leader.rebalance.enable": "false",
    "log.segment.delete.delay.ms": 1000,
}


class Sharded(Cluster):
    """The first broker is also the controller. The block that it is opened in ends the brokers and, unless it fails, removes their data."""

    def __init__(self, name: str, shards: int, brokers: int = 1, settings: dict[str, object] | None = None) -> None:
        super().__init__(fresh_directory(name), paths.FIRST_PORT)
        self.shards = shards
        self.quorum({1: "millrace"})
        for node_id in range(2, brokers + 1):
            self.broker("millrace", node_id)
        for node in self.nodes:
            node.settings |= SETTINGS | {"millrace.http.listener": self.address("HTTP", node)} | (settings or {})

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        super().__exit__(kind, failure, trace)
        if failure is None:
            shutil.rmtree(self.directory)

    def port_of(self, node_id: int) -> int:
        return self.first_port + len(PORTS) * (node_id - 1)

    def port(self, listener: str, node: Node) -> int:
        return node.port + PORTS.index(listener)

    def address(self, listener: str, node: Node) -> str:
        return f"{node.host}:{self.port(listener, node)}"

    def start(self) -> typing.Self:
        for node in self.nodes:
            node.settings["millrace.shards"] = self.shards
            node.spawn()
        for node in self.nodes:
            node.wait_until_ready()
        self.wait_for("every broker knows all", lambda: all(len(metadata(node)["brokers"]) == len(self.nodes) for node in self.nodes))
        return self

    def stop(self) -> None:
        for node in reversed(self.nodes):
            status, _ = node.stop(PATIENCE)
            assert status == 0, f"{node.name} stopped with status {status}"

    def wait_for(self, what: str, check: typing.Callable[[], object]) -> None:
        until(what, check, PATIENCE, *self.nodes, pause=0.05)

    def create(self, topic: str, partitions: int | list[list[int]], configs: dict[str, object] | None = None) -> None:
        """`partitions` is their number, with a replica on up to three brokers, or an assignment. Returns when all of them are served."""
        if isinstance(partitions, int):
            shape: Fields = {"num_partitions": partitions, "replication_factor": min(3, len(self.nodes))}
        else:
            assignments = [{"partition_index": index, "broker_ids": replicas} for index, replicas in enumerate(partitions)]
            shape = {"num_partitions": -1, "replication_factor": -1, "assignments": assignments}
        named = [{"name": name, "value": str(value)} for name, value in (configs or {}).items()]
        response = call(self.nodes[0], "CreateTopics", 7, {"topics": [{"name": topic, "configs": named, **shape}]})
        assert not errors(response), response
        self.wait_until_served(topic)

    def partitions(self, topic: str, asked: Node | None = None) -> list[Fields]:
        """As a Metadata response describes them; none if the broker does not know the topic."""
        listed = metadata(asked or self.nodes[0])["topics"]
        return [partition for found in listed if found["name"] == topic for partition in found["partitions"]]

    def led_by(self, node: Node, topic: str) -> list[int]:
        return sorted(it["partition_index"] for it in self.partitions(topic, node) if it["leader_id"] == node.node_id)

    def end_offsets(self, topic: str) -> dict[int, int]:
        """A partition whose leader is not ready is missing."""
        offsets: dict[int, int] = {}
        for node in self.nodes:
            wanted = [{"partition_index": index, "timestamp": LATEST} for index in self.led_by(node, topic)]
            response = call(node, "ListOffsets", 1, {"replica_id": -1, "topics": [{"name": topic, "partitions": wanted}]})
            offsets |= {it["partition_index"]: it["offset"] for one in response["topics"] for it in one["partitions"] if not errors(it)}
        return offsets

    def wait_until_served(self, topic: str) -> None:
        def is_served() -> bool:
            partitions = self.partitions(topic)
            is_in_sync = all(len(it["isr_nodes"]) == len(it["replica_nodes"]) for it in partitions)
            return is_in_sync and 0 < len(partitions) == len(self.end_offsets(topic))
        self.wait_for(f"every partition of {topic} has a leader and a complete ISR", is_served)

    def caller(self) -> contextlib.closing[Caller]:
        """A connection to the first broker."""
        return contextlib.closing(Caller(self.nodes[0].port))

    def bench(self, *arguments: str) -> Report:
        """The report of `millrace-bench run`, with the brokers' cost."""
        pids = ",".join(str(node.pid) for node in self.nodes)
        target = ["--bootstrap", self.nodes[0].bootstrap, "--broker-pid", pids, "--give-up", "60s"]
        return dict(json.loads(load.run([str(paths.BENCH), "run", *arguments, *target, "--json", "--quiet"])))

    def scrape(self, node: Node) -> dict[str, list[float]]:
        """The samples by series. Those that differ only in their shard are listed under the metric's name."""
        with urllib.request.urlopen(f"http://{self.address('HTTP', node)}/metrics", timeout=PATIENCE) as response:
            lines = response.read().decode().splitlines()
        samples = collections.defaultdict(list)
        for series, _, value in (line.rpartition(" ") for line in lines if line and not line.startswith("#")):
            of_shard = SHARD_SERIES.fullmatch(series)
            samples[of_shard[1] if of_shard else series].append(float(value))
        return dict(samples)

    def totals(self) -> Totals:
        """The samples, summed over all shards and brokers."""
        totals = Totals()
        for node in self.nodes:
            for series, values in self.scrape(node).items():
                totals[series] = totals.get(series, 0) + sum(values)
        return totals


class Totals(dict[str, float]):
    def __missing__(self, series: str) -> float:
        raise AssertionError(f"the broker has no metric {series}")

    def since(self, earlier: Totals) -> Totals:
        return Totals({series: value - earlier.get(series, 0) for series, value in self.items()})
