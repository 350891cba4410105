"""Nodes of one cluster: Apache Kafka's and Millrace's, brokers with a controller or without one, beside each other on this machine.

A node with a controller begins a cluster, with a quorum that others can find and join (`kraft.version` 1); a broker without one joins the
cluster of the nodes before it. Each node has a directory, a log and a file of settings of its own below that of the cluster."""
from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import subprocess
import time
import typing
from collections.abc import Callable, Iterator

import paths
import releases
import wire
from node_check import CheckedProcess, Expectations, check_after_block
from pausing import pause
from servers import until

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
# Between the nodes; a node's own ports are the first two.
PORTS_EACH = 2
VOTERS = "controller.quorum.voters"
# The first compiler alone, which is ready sooner, and a heap that several nodes fit beside each other.
QUICK_JAVA = ["java", "-Xmx512M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
# A voter waits for the others, and on a busy machine a Kafka node takes longer to start than the default of a minute.
WAITS_FOR_QUORUM = {"initial.broker.registration.timeout.ms": 300_000}
ONE_REPLICA = {
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
}


class Node(CheckedProcess):
    """`start` after `stop` or `kill` continues with the same directory."""

    def __init__(self, cluster: Cluster, kind: str, node_id: int, settings: dict[str, object]) -> None:
        super().__init__(f"{kind}-{node_id}", cluster.directory / f"{kind}-{node_id}.log", is_millrace=kind == "millrace")
        self.kind = kind
        self.java = cluster.java
        self.release = cluster.release
        self.node_id = node_id
        self.host = cluster.host_of(node_id)
        self.port = cluster.port_of(node_id)
        self.launcher = cluster.launcher_of(node_id)
        self.data = cluster.directory / f"{kind}-{node_id}"
        self.settings = {"node.id": node_id, "log.dirs": self.data, **settings}
        self.file = cluster.directory / f"{kind}-{node_id}.properties"
        # SCRAM users of a new cluster, as `--add-scram` takes them.
        self.first_users: list[str] = []
        # Further options of `kafka-storage format`.
        self.format_options: list[str] = []
        self.millrace = paths.MILLRACE

    @property
    def bootstrap(self) -> str:
        return f"{self.host}:{self.port}"

    def start(self, seconds: float = 90) -> Node:
        """Returns when the node responds to clients."""
        self.spawn()
        self.wait_until_ready(seconds)
        return self

    def wait_until_ready(self, seconds: float = 90) -> None:
        wire.wait_for_metadata(self.port, seconds, self.alive, host=self.host)

    def write_settings(self) -> None:
        self.file.write_text("".join(f"{name}={value}\n" for name, value in self.settings.items()))

    def command(self) -> list[str]:
        self.write_settings()
        if self.kind == "millrace":
            if self.first_users or self.format_options:
                self._format([str(self.millrace), "storage"])
            return [*self.launcher, str(self.millrace), "start", str(self.file)]
        logging = releases.logging_option(self.release, self.data.parent, "info")
        java = [*self.java, logging, f"-Dkafka.logs.dir={self.data.parent}", "-cp", releases.class_path(self.release)]
        self._format([*java, "kafka.tools.StorageTool"])
        return [*self.launcher, *java, "kafka.Kafka", str(self.file)]

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """The process does nothing inside of the block, and has not noticed."""
        pause(self.pid)
        try:
            yield
        finally:
            os.kill(self.pid, signal.SIGCONT)

    def _format(self, tool: list[str]) -> None:
        if not (self.data / "meta.properties").exists():
            users = [option for user in self.first_users for option in ("--add-scram", user)]
            formatting = [*tool, "format", "-t", CLUSTER_ID, "-c", str(self.file), *self._quorum(), *users, *self.format_options]
            subprocess.run(formatting, check=True, stdout=subprocess.DEVNULL)

    def _quorum(self) -> list[str]:
        """The quorum options for formatting the node."""
        if VOTERS in self.settings:
            return []
        return ["--standalone" if "controller" in str(self.settings["process.roles"]) else "--no-initial-controllers"]

    def said(self, text: str) -> int:
        """How often the log has a text."""
        return self.log.read_text(errors="replace").count(text) if self.log.exists() else 0


class Cluster(Expectations):
    """The nodes end with the block that the cluster is opened in, and a failure shows how their logs end."""

    def __init__(self, directory: pathlib.Path, first_port: int = paths.FIRST_PORT, java: list[str] | None = None,
                 release: str = releases.REFERENCE) -> None:
        super().__init__()
        self.directory = directory
        self.java = java or QUICK_JAVA
        self.release = release
        self.first_port = first_port
        self.nodes: list[Node] = []

    def port_of(self, node_id: int) -> int:
        return self.first_port + PORTS_EACH * node_id

    def host_of(self, _node_id: int) -> str:
        return "127.0.0.1"

    def launcher_of(self, _node_id: int) -> list[str]:
        """What a node's command line begins with."""
        return []

    def controller(self, kind: str, node_id: int, **settings: object) -> Node:
        """A node that is controller and broker, the first of its cluster; not started."""
        host, port = self.host_of(node_id), self.port_of(node_id)
        listeners = f"PLAINTEXT://{host}:{port},CONTROLLER://{host}:{port + 1}"
        of_kafka = {"advertised.listeners": listeners} if kind == "kafka" else {"cluster.id": CLUSTER_ID}
        roles = {"process.roles": "broker,controller", "listeners": listeners}
        return self._add(kind, node_id, {**roles, **of_kafka, **settings}, f"{host}:{port + 1}")

    def quorum(self, kinds: dict[int, str]) -> list[Node]:
        """Nodes, by their ids, that are controllers and brokers, with a quorum that does not change (`kraft.version` 0); not started."""
        voters = ",".join(f"{node_id}@{self.host_of(node_id)}:{self.port_of(node_id) + 1}" for node_id in kinds)
        return [self.controller(kind, node_id, **{VOTERS: voters}, **WAITS_FOR_QUORUM) for node_id, kind in kinds.items()]

    def broker(self, kind: str, node_id: int, **settings: object) -> Node:
        """A broker of the cluster whose controllers are there already; not started."""
        controllers = [node for node in self.nodes if "controller" in str(node.settings["process.roles"])]
        listeners = f"PLAINTEXT://{self.host_of(node_id)}:{self.port_of(node_id)}"
        voters = {name: value for name, value in controllers[0].settings.items() if name == VOTERS}
        quorum = f"{controllers[0].host}:{controllers[0].port + 1}"
        return self._add(kind, node_id, {"process.roles": "broker", "listeners": listeners, **voters, **settings}, quorum)

    def _add(self, kind: str, node_id: int, settings: dict[str, object], quorum: str) -> Node:
        found_by = {} if VOTERS in settings else {"controller.quorum.bootstrap.servers": quorum}
        common = {
            **found_by,
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            **ONE_REPLICA,
        }
        given = {name.replace("_", "."): value for name, value in settings.items()}
        self.nodes.append(Node(self, kind, node_id, common | given))
        return self.nodes[-1]

    def __enter__(self) -> typing.Self:
        return self

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        for node in reversed(self.nodes):
            if failure is not None:
                print(node.log_tail(), flush=True)
            node.kill()
        check_after_block(self.nodes, self, failure)


def within(what: str, seconds: float, check: Callable[[], object], *nodes: Node) -> float:
    """Waits until the check holds; returns how long that took."""
    began = time.monotonic()
    until(what, check, seconds, *nodes)
    return time.monotonic() - began
