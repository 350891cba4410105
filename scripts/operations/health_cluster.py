"""A cluster for the tests of health, with `cluster status` and the probes of each node."""
import dataclasses
import json
import pathlib
import subprocess
from typing import Any

import paths
from caller import Caller
from cluster import VOTERS, WAITS_FOR_QUORUM, Cluster, Node
from node_access import HTTP_PORT, http, output, scrape, values
from servers import Servers, until

TIMEOUT = 180  # seconds for what is sure to come
HEALTHY, FAILED, UNHEALTHY = 0, 1, 3
Row = dict[str, Any]


@dataclasses.dataclass
class Status:
    exit_code: int
    rows: list[Row]
    errors: str

    def of(self, kind: str) -> list[Row]:
        return [row for row in self.rows if row["kind"] == kind]

    def states(self, kind: str) -> dict[int, str]:
        return {row["id"]: row["state"] for row in self.of(kind)}

    def problems(self) -> list[str]:
        return [row["name"] for row in self.of("problem")]


def run_status(bootstrap: str, *options: object) -> subprocess.CompletedProcess[str]:
    command = [str(word) for word in (paths.MILLRACE, "cluster", "status", "-b", bootstrap, *options)]
    return subprocess.run(command, capture_output=True, text=True, timeout=2 * TIMEOUT, check=False)


def status(bootstrap: str, *options: object) -> Status:
    done = run_status(bootstrap, "--json", *options)
    return Status(done.returncode, [json.loads(line) for line in done.stdout.splitlines()], done.stderr)


def http_address(node: Node) -> str:
    return f"127.0.0.1:{HTTP_PORT + node.node_id}"


def probe(node: Node, path: str) -> tuple[int, str]:
    return http(path, at=http_address(node))


def metric(node: Node, name: str, **labels: str) -> float:
    return sum(values(scrape(http_address(node)), name, **labels))


class HealthCluster:
    """Three voters with the ids 1 to 3. They are brokers too, unless there are `separate_brokers`."""

    def __init__(self, servers: Servers, separate_brokers: int = 0, kind: str = "millrace") -> None:
        cluster = Cluster(servers.directory)
        self.directory: pathlib.Path = servers.directory
        self.voters = cluster.quorum(dict.fromkeys((1, 2, 3), kind))
        self.brokers = self.voters
        if separate_brokers:
            self.brokers = [cluster.broker(kind, 4 + number, **WAITS_FOR_QUORUM) for number in range(separate_brokers)]
            for voter in self.voters:
                voter.settings |= {"process.roles": "controller", "listeners": f"CONTROLLER://{voter.host}:{voter.port + 1}"}
                voter.settings.pop("advertised.listeners", None)
        self.nodes = cluster.nodes
        assert all(VOTERS in node.settings for node in self.nodes)
        for node in self.nodes:
            node.settings |= {"offsets.topic.replication.factor": len(self.brokers), "group.initial.rebalance.delay.ms": 0}
            if kind == "millrace":
                node.settings |= {"millrace.http.listener": http_address(node), "millrace.shards": servers.options.shards,
                                  "millrace.pin.cores": "false"}
        self.bootstrap = ",".join(broker.bootstrap for broker in self.brokers)
        servers.processes += self.nodes

    def start(self) -> None:
        """Starts the nodes that are not running, and returns when the cluster is healthy."""
        for node in self.nodes:
            if not node.alive():
                node.spawn()
        for broker in self.brokers:
            broker.wait_until_ready(TIMEOUT)
        self.wait_for()

    def status(self, *options: object) -> Status:
        return status(self.bootstrap, *options)

    def wait_for(self, *options: object) -> Status:
        """`cluster status --wait`, which must succeed."""
        found = self.status("--wait", "--timeout", TIMEOUT, *options)
        assert found.exit_code == HEALTHY, found
        return found

    def wait_until_ready(self, nodes: list[Node]) -> None:
        until("the nodes are ready", lambda: all(probe(node, "/readyz")[0] == 200 for node in nodes), TIMEOUT, *nodes, pause=0.05)

    def produce(self, topic: str, lines: str) -> None:
        running = ",".join(broker.bootstrap for broker in self.brokers if broker.alive())
        output(paths.MILLRACE, "produce", topic, "-b", running, data=lines)

    def create_topic(self, name: str, replicas: list[list[int]], min_isr: int = 1) -> None:
        assignments = [{"partition_index": index, "broker_ids": ids} for index, ids in enumerate(replicas)]
        topic = {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": assignments,
                 "configs": [{"name": "min.insync.replicas", "value": str(min_isr)}]}
        Caller(self.brokers[0].port).must("CreateTopics", 7, {"topics": [topic], "timeout_ms": 60_000})

    def throttle(self, topic: str, bytes_per_second: int | None) -> None:
        """Limits how fast the topic's replicas outside the ISR are copied; `None` removes the limit."""
        def change(resource_type: int, name: str, config: str, value: object) -> Row:
            entry = {"name": config, "config_operation": int(bytes_per_second is None), "value": str(value)}
            return {"resource_type": resource_type, "resource_name": name, "configs": [entry]}
        resources = [change(2, topic, "follower.replication.throttled.replicas", "*"),
                     change(4, "", "follower.replication.throttled.rate", bytes_per_second)]
        port = next(broker.port for broker in self.brokers if broker.alive())
        Caller(port).must("IncrementalAlterConfigs", 1, {"resources": resources})
