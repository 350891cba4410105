"""A cluster whose partitions move, as `test_balance` sees it: assignments, sizes, reassignments and throttles."""
import collections
import contextlib
import json
import re
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import paths
from cluster import Cluster, Node
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, PartitionMetadata
from ledger import QUICK, Ledger
from node_access import millrace, output
from own_scripts import OwnScripts
from process import Process
from servers import Servers, until

Row = dict[str, Any]
PartitionName = tuple[str, int]
Throttles = dict[tuple[str, str], str]
TIMEOUT = 240
LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
# Brokers reach each other over SASL. The test and the controller listener are ANONYMOUS; `operator` has only its ACLs.
SECURED: dict[str, object] = {
    "inter.broker.listener.name": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{LOGIN} username="node" password="a" user_node="a" user_operator="b";',
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:node",
}


def sasl_address(node: Node) -> str:
    return f"{node.host}:{node.port + 50}"


class Scene:
    """Three nodes that are brokers and controllers, and the brokers that join them."""

    def __init__(self, servers: Servers, cluster: Cluster, settings: dict[str, object]) -> None:
        self.cluster = cluster
        self.kind = servers.options.kind
        # Only the command elects preferred leaders.
        self.settings: dict[str, object] = {"auto.leader.rebalance.enable": "false", **settings}
        if self.kind == "millrace":
            self.settings |= {"millrace.shards": servers.options.shards, "millrace.journal.bytes": "8MiB", "millrace.http.listener": "off"}
        self.nodes = {node.node_id: node for node in cluster.quorum(dict.fromkeys((1, 2, 3), self.kind))}
        self.bootstrap = ",".join(node.bootstrap for node in self.nodes.values())
        self._start(list(self.nodes.values()))
        self.scripts = OwnScripts(self.bootstrap)
        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, **QUICK})
        self.wait_for_brokers()

    def _start(self, nodes: list[Node]) -> None:
        for node in nodes:
            node.settings |= self.settings
            if self.settings.items() >= SECURED.items():
                node.settings["listeners"] = f"{node.settings['listeners']},SASL_PLAINTEXT://{sasl_address(node)}"
            node.spawn()
        for node in nodes:
            node.wait_until_ready(TIMEOUT)

    def add_brokers(self, *ids: int) -> None:
        self.nodes |= {node_id: self.cluster.broker(self.kind, node_id) for node_id in ids}
        self._start([self.nodes[node_id] for node_id in ids])
        self.wait_for_brokers()

    def wait_for_brokers(self) -> None:
        def is_known_to(node: Node) -> bool:
            client = AdminClient({"bootstrap.servers": node.bootstrap, **QUICK})
            return set(client.list_topics(timeout=TIMEOUT).brokers) >= {other.node_id for other in running}

        running = [node for node in self.nodes.values() if node.alive()]
        until("the brokers know each other", lambda: all(map(is_known_to, running)), TIMEOUT, *running)

    def text(self, words: str, status: int = 0) -> str:
        return output(paths.MILLRACE, *words.split(), "-b", self.bootstrap, status=status, seconds=TIMEOUT)

    def as_operator(self, words: str) -> subprocess.CompletedProcess[str]:
        """Needs `SECURED`."""
        login = f'{LOGIN} username="operator" password="b";'
        properties = ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f"sasl.jaas.config={login}")
        options = [f"--command-property={one}" for one in properties]
        command = [str(paths.MILLRACE), *words.split(), "-b", sasl_address(self.nodes[1]), *options]
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT)

    def rows(self, words: str, kind: str) -> list[Row]:
        return [row for row in millrace(self.bootstrap, words) if row["kind"] == kind]

    def topic(self, name: str, partitions: int, replicas: int, records: int, options: str = "") -> Ledger:
        self.text(f"topic create {name} -p {partitions} -r {replicas} {options}")
        until(f"{name} is listed", lambda: (name, 0) in self.partitions(), TIMEOUT)
        ledger = Ledger(self.bootstrap, name, partitions)
        ledger.write(records)
        return ledger

    def partitions(self) -> dict[PartitionName, PartitionMetadata]:
        topics = self.admin.list_topics(timeout=TIMEOUT).topics
        return {(name, index): partition for name, topic in topics.items() for index, partition in topic.partitions.items()}

    def assignments(self) -> dict[PartitionName, list[int]]:
        return {name: partition.replicas for name, partition in self.partitions().items()}

    def sizes(self) -> dict[PartitionName, int]:
        sizes: dict[PartitionName, int] = collections.defaultdict(int)
        described = json.loads(self.scripts.run("LogDirsCommand", "--describe").splitlines()[-1])
        for broker in described["brokers"]:
            for replica in (replica for directory in broker["logDirs"] for replica in directory["partitions"]):
                topic, _, index = replica["partition"].rpartition("-")
                sizes[topic, int(index)] = max(sizes[topic, int(index)], replica["size"])
        return sizes

    def moving(self) -> set[str]:
        return set(re.findall(r"(?m)^(\S+): replicas", self.scripts.run("ReassignPartitionsCommand", "--list")))

    def active_controller(self) -> Node:
        def leader() -> list[str]:
            return re.findall(r"LeaderId:\s+(\d+)", self.scripts.run("MetadataQuorumCommand", "describe", "--status", status=None))

        return self.nodes[int(until("a controller is active", leader, TIMEOUT)[0])]

    def throttles(self) -> Throttles:
        """The throttle configs of all topics and running brokers, by resource and name."""
        resources = [("topic", topic) for topic in {topic for topic, _ in self.partitions()}]
        resources += [("broker", str(node.node_id)) for node in self.nodes.values() if node.alive()]
        configs = ((name, row) for kind, name in resources for row in millrace(self.bootstrap, f"config get {kind} {name}"))
        return {(name, row["setting"]): row["value"] for name, row in configs if ".throttled." in row["setting"]}

    def expect_throttles(self, expected: Throttles) -> None:
        """Brokers apply a change a moment after the controller has accepted it."""
        until(f"the throttles are {expected}", lambda: self.throttles() == expected, 60)

    def expect_balanced(self, brokers: set[int]) -> None:
        """Replicas and leaders are at most one apart, for each topic and in total, and each leader is the preferred one."""
        def unevenness() -> list[str]:
            partitions = self.partitions()
            wrong = [f"{name} is led by {one.leader}" for name, one in partitions.items() if one.leader != one.replicas[0]]
            for topic in {topic for topic, _ in partitions} | {"all topics"}:
                chosen = [one for name, one in partitions.items() if topic in (name[0], "all topics")]
                replicas = [sum(broker in one.replicas for one in chosen) for broker in brokers]
                leaders = [sum(broker == one.leader for one in chosen) for broker in brokers]
                wrong += [f"{topic}: {counts}" for counts in (replicas, leaders) if max(counts) - min(counts) > 1]
            return wrong

        deadline = time.monotonic() + 60
        while wrong := unevenness():
            assert time.monotonic() < deadline, f"not balanced: {wrong}"
            time.sleep(0.2)

    @contextlib.contextmanager
    def watching_replicas(self) -> Iterator[set[tuple[PartitionName, int]]]:
        """Collects every replica that exists at some time, so that one that is copied and then moved again counts twice."""
        seen: set[tuple[PartitionName, int]] = set()
        done = threading.Event()

        def watch() -> None:
            is_last = False
            while not is_last:
                is_last = done.wait(0.2)
                with contextlib.suppress(KafkaException):  # a broker was killed during the request
                    seen.update((name, broker) for name, replicas in self.assignments().items() for broker in replicas)

        thread = threading.Thread(target=watch, daemon=True)
        thread.start()
        try:
            yield seen
        finally:
            done.set()
        thread.join()


@contextlib.contextmanager
def three_nodes(servers: Servers, settings: dict[str, object]) -> Iterator[Scene]:
    with Cluster(servers.directory) as cluster:
        scene = Scene(servers, cluster, settings)
        with contextlib.closing(scene.scripts):
            yield scene


class BackgroundCommand(Process):
    """A command whose JSON output is read while it runs. It is killed at the end of its block."""

    def __init__(self, scene: Scene, words: str) -> None:
        super().__init__(words, scene.cluster.directory / f"command-{time.monotonic_ns()}.log")
        self.arguments = [str(paths.MILLRACE), *words.split(), "--json", "-b", scene.bootstrap]
        self.lines_read = 0
        self.spawn()

    def command(self) -> list[str]:
        return self.arguments

    def skip_output(self) -> None:
        self.lines_read = self.log.read_text().count("\n")

    def wait_for(self, what: str, kind: str, holds: Callable[[Row], object]) -> Row:
        def matching() -> list[Row]:
            lines = self.log.read_text().split("\n")[self.lines_read:-1]
            rows = [json.loads(line) for line in lines if line.startswith("{")]
            return [row for row in rows if row["kind"] == kind and holds(row)]

        return until(what, matching, TIMEOUT, self)[0]

    def __enter__(self) -> "BackgroundCommand":
        return self

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        self.kill()
        if failure is not None:
            print(self.log_tail(), flush=True)
