"""What the replication cases share: a cluster with a separate controller, and short ways to use it.

A case is a function with the decorator `case` in a module `cases_*.py`. It receives a `Lab` without nodes, and fails by raising."""
from __future__ import annotations

import json
import pathlib
import subprocess
import typing
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable

import paths
from caller import Caller
from cluster import CLUSTER_ID, VOTERS, Cluster, Node
from own_scripts import OwnScripts
from replicas import compare, log_of
from servers import until

TIMEOUT = 90  # seconds for what is sure to happen, on a busy machine
CONTROLLER = 9
# Node ids are 1 to 9. The ports of a case: two for each node, one for each node's HTTP listener, and spare ones.
PORTS, FIRST_HTTP_PORT, FIRST_SPARE_PORT = 40, 20, 30
# Options of `produce`.
IDEMPOTENT = ("-X", "enable.idempotence=true")
# A launcher: writes beyond the file size limit fail instead of killing the process. The log goes through a pipe, which has no limit.
SURVIVES_FILE_LIMIT = ["bash", "-c", 'trap "" XFSZ; exec "$@" > >(cat) 2>&1', "bash"]

CASES: dict[str, Callable[[Lab], None]] = {}


def case(function: Callable[[Lab], None]) -> Callable[[Lab], None]:
    """Registers a case under the function's name, with hyphens."""
    name = function.__name__.replace("_", "-")
    assert name not in CASES, f"two cases are named {name}"
    CASES[name] = function
    return function


class PartitionState(typing.NamedTuple):
    """`leader` is -1 when there is none."""
    leader: int
    isr: set[int]
    replicas: list[int]


class Lab(Cluster):
    """In the names of settings, underscores stand for dots."""

    def __init__(self, directory: pathlib.Path, first_port: int, shards: int) -> None:
        super().__init__(directory, first_port)
        self.shards = shards
        self.scripts = OwnScripts("")

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        self.scripts.close()
        super().__exit__(kind, failure, trace)

    def _add(self, kind: str, node_id: int, settings: dict[str, object], quorum: str) -> Node:
        small = {
            "cluster.id": CLUSTER_ID,
            "millrace.shards": self.shards,
            "millrace.pin.cores": "false",
            "millrace.journal.bytes": 8 << 20,
            "millrace.http.listener": f"127.0.0.1:{self.first_port + FIRST_HTTP_PORT + node_id}",
            "auto.leader.rebalance.enable": "false",
            "group.initial.rebalance.delay.ms": 0,
        }
        return super()._add(kind, node_id, small | settings, quorum)

    def spare_port(self, number: int) -> int:
        assert FIRST_SPARE_PORT + number < PORTS
        return self.first_port + FIRST_SPARE_PORT + number

    def separate_controller(self, **settings: object) -> Node:
        """The only controller, which is no broker; not started."""
        address = f"127.0.0.1:{self.port_of(CONTROLLER) + 1}"
        role = {"process.roles": "controller", "listeners": f"CONTROLLER://{address}", VOTERS: f"{CONTROLLER}@{address}"}
        return self.controller("millrace", CONTROLLER, **(role | {"millrace.shards": 1} | settings))

    def start_cluster(self, brokers: int, **settings: object) -> list[Node]:
        """Starts a separate controller and the brokers 1, 2 and so on, all with these settings. Returns the brokers."""
        self.separate_controller(**settings).spawn()
        nodes = [self.broker("millrace", node_id, **settings) for node_id in range(1, brokers + 1)]
        self.start(*nodes)
        return nodes

    def node(self, node_id: int) -> Node:
        return next(node for node in self.nodes if node.node_id == node_id)

    def start(self, *brokers: Node) -> None:
        """Returns when each of these brokers lists all of them as live."""
        for node in brokers:
            node.spawn()
        wanted = {node.node_id for node in brokers}
        wait_for("the brokers are live", lambda: all(wanted <= live_brokers(node) for node in brokers), *brokers)

    def tool(self, name: str, node: Node, *arguments: str, status: int | None = 0) -> str:
        """The output of one of Millrace's `kafka-*.sh`, named by Kafka's class, such as `TopicCommand`."""
        self.scripts.bootstrap = node.bootstrap
        return self.scripts.run(name, *arguments, status=status)

    def create_topic(self, node: Node, topic: str, assignment: str, **config: object) -> None:
        """`assignment` is that of `--replica-assignment`. Returns when every partition has a leader."""
        options = [option for name, value in config.items() for option in ("--config", f"{name.replace('_', '.')}={value}")]
        self.tool("TopicCommand", node, "--create", "--topic", topic, "--replica-assignment", assignment, *options)
        partitions = range(assignment.count(",") + 1)
        wait_for(f"{topic} has leaders", lambda: all(partition_state(node, topic, index).leader >= 0 for index in partitions), node)

    def elect(self, node: Node, topic: str, partition: int = 0, election: str = "preferred") -> None:
        self.tool("LeaderElectionCommand", node, "--election-type", election, "--topic", topic, "--partition", str(partition))

    def reassign(self, node: Node, topic: str, replicas: list[int], partition: int = 0) -> None:
        """Starts the reassignment, and does not wait for it."""
        file = self.directory / "reassignment.json"
        file.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": partition, "replicas": replicas}]}))
        self.tool("ReassignPartitionsCommand", node, "--execute", "--additional", "--reassignment-json-file", str(file))

    def http(self, node: Node, path: str) -> tuple[int, str]:
        """Status and body."""
        try:
            with urllib.request.urlopen(f"http://{node.settings['millrace.http.listener']}{path}", timeout=TIMEOUT) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def metric(self, node: Node, prefix: str) -> float:
        """The sum of the series that begin so, such as `name{label="value"`."""
        lines = self.http(node, "/metrics")[1].splitlines()
        values = [float(line.rpartition(" ")[2]) for line in lines if line.startswith(prefix)]
        assert values, f"node {node.node_id} has no metric {prefix}"
        return sum(values)


def wait_for(what: str, check: Callable[[], object], *alive: Node) -> None:
    """Fails after the timeout, or as soon as one of these nodes has exited."""
    until(what, check, TIMEOUT, *alive, pause=0.1)


def request(node: Node, api: str, version: int, fields: dict[str, typing.Any]) -> dict[str, typing.Any]:
    """One request of any API on a connection of its own. Without a response the result has only the key ""."""
    caller = Caller(node.port)
    try:
        return caller.call(api, version, fields)
    finally:
        caller.close()


def live_brokers(node: Node) -> set[int]:
    return {broker["node_id"] for broker in request(node, "Metadata", 1, {"topics": []}).get("brokers", [])}


def partition_state(node: Node, topic: str, partition: int = 0) -> PartitionState:
    """As this node knows it; without leader and replicas when it does not."""
    response = request(node, "Metadata", 8, {"topics": [{"name": topic}], "allow_auto_topic_creation": False})
    for described in response.get("topics", []):
        for found in described["partitions"]:
            if found["partition_index"] == partition:
                return PartitionState(found["leader_id"], set(found["isr_nodes"]), found["replica_nodes"])
    return PartitionState(-1, set(), [])


def wait_for_isr(node: Node, topic: str, isr: set[int], leader: int | None = None, partition: int = 0) -> None:
    """Without `leader`, any member of the ISR may lead."""
    def is_reached() -> bool:
        state = partition_state(node, topic, partition)
        return state.isr == isr and state.leader in (isr if leader is None else {leader})
    try:
        wait_for(f"{topic}-{partition} has the ISR {isr} and the leader {leader}", is_reached, node)
    except AssertionError as failure:
        raise AssertionError(f"{failure}: {partition_state(node, topic, partition)}") from None


def numbers(count: int) -> list[str]:
    return [str(number) for number in range(count)]


def produce(node: Node, topic: str, values: Iterable[object], *kcat_options: str, partition: int = 0) -> None:
    """One record for each value, with `acks=all`. Fails unless all are acknowledged."""
    command = ["kcat", "-b", node.bootstrap, "-P", "-t", topic, "-p", str(partition), "-X", "acks=all"]
    command += ["-X", f"message.timeout.ms={TIMEOUT * 1000}", *kcat_options]
    done = subprocess.run(command, input="".join(f"{value}\n" for value in values), text=True, capture_output=True, timeout=2 * TIMEOUT)
    assert done.returncode == 0, f"producing to {topic}-{partition} failed: {done.stderr[-500:]}"


def consume(node: Node, topic: str, *kcat_options: str, partition: int = 0) -> list[str]:
    """The committed values from the log start offset to the last stable offset."""
    command = ["kcat", "-b", node.bootstrap, "-C", "-t", topic, "-p", str(partition), "-o", "beginning", "-e", "-q"]
    done = subprocess.run([*command, "-X", "fetch.wait.max.ms=50", *kcat_options], text=True, capture_output=True, timeout=TIMEOUT)
    assert done.returncode == 0, f"consuming {topic}-{partition} failed: {done.stderr[-500:]}"
    return done.stdout.splitlines()


def stop_cleanly(*nodes: Node) -> None:
    for node in nodes:
        status, _ = node.stop(TIMEOUT)
        assert status == 0, f"node {node.node_id} stopped with status {status}"


def run_millrace(*arguments: object) -> str:
    """The output of a command, which must succeed."""
    done = subprocess.run([paths.MILLRACE, *map(str, arguments)], text=True, capture_output=True, timeout=TIMEOUT)
    assert done.returncode == 0, f"{done.args} exited with status {done.returncode}: {done.stderr[-500:]}"
    return done.stdout


def corrupt_batch(partition: pathlib.Path, base_offset: int) -> None:
    """Changes the last byte of a batch in the first segment of a stopped broker."""
    segment = min(partition.glob("*.log"))
    content = bytearray(segment.read_bytes())
    batch = log_of(partition)[base_offset]
    content[content.index(batch) + len(batch) - 1] ^= 0xFF
    segment.write_bytes(content)


def stop_and_compare(brokers: list[Node], *partitions: str) -> None:
    """Stops the brokers. Their replicas of each partition, such as `t-0`, must have the same batches."""
    stop_cleanly(*brokers)
    for partition in partitions:
        compare(partition, {node.node_id: node.data for node in brokers})
