"""A cluster of Millrace nodes on the loopback interface."""

import base64
import contextlib
import json
import os
import ssl
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Self

import paths
from certificates import Authority
from harness import ports
from harness.admin import MAX_DEFAULT_REPLICAS, Admin
from harness.connection import PRODUCE_VERSION, Fields, error_codes, produce_request
from harness.node import BROKER, CLUSTER_ID, COMBINED, CONTROLLER, Limits, Node
from harness.records import record_batch
from harness.units import KIB, MIB
from harness.waiting import TIMEOUT, WATCHDOGS, wait_until
from node_check import Expectations, check_nodes

UNLIMITED = Limits()
DEFAULT_SHARDS = 2
INTERNAL_TOPICS = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
NO_INITIAL_CONTROLLERS = "--no-initial-controllers"
FILL_REQUEST_BYTES = MIB
FILL_REQUESTS_IN_FLIGHT = 16
# Memory budgets keep the product's defaults.
SETTINGS = {
    "cluster.id": CLUSTER_ID,
    "controller.listener.names": "CONTROLLER",
    "millrace.pin.cores": False,
    "millrace.journal.bytes": 8 * MIB,
    "auto.leader.rebalance.enable": False,
    "group.initial.rebalance.delay.ms": 0,
    "transaction.state.log.min.isr": 1,
    "share.coordinator.state.topic.min.isr": 1,
    **{f"{topic}.num.partitions": 3 for topic in INTERNAL_TOPICS},
}

# Their nodes are checked after each test.
OPEN_CLUSTERS: list[Cluster] = []


class Cluster(Expectations):
    """`start` alone gives equal nodes. For nodes that differ, `add` each of them first. Node ids count from 1."""

    def __init__(self, directory: Path, node_type: type[Node] = Node) -> None:
        super().__init__()
        self.directory = directory
        self.node_type = node_type
        self.shards = DEFAULT_SHARDS
        self.nodes: list[Node] = []
        self.admin = Admin(self.nodes)
        self.authority: Authority | None = None
        self._has_dynamic_quorum = False
        self._configured: list[Node] = []
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Self:
        WATCHDOGS.append(self._check_exits)
        OPEN_CLUSTERS.append(self)
        return self

    def __exit__(self, *_: object) -> None:
        WATCHDOGS.remove(self._check_exits)
        OPEN_CLUSTERS.remove(self)
        self._cleanup.close()

    @property
    def controllers(self) -> list[Node]:
        return [node for node in self.nodes if CONTROLLER in node.roles]

    @property
    def brokers(self) -> list[Node]:
        return [node for node in self.nodes if BROKER in node.roles]

    @property
    def bootstrap(self) -> str:
        return ",".join(node.address for node in self.brokers)

    def node(self, node_id: int) -> Node:
        """The last one that was added with this id."""
        return next(node for node in reversed(self.nodes) if node.id == node_id)

    def reserve_port(self) -> int:
        """For a server of the test's own."""
        return ports.reserve(self._cleanup)

    def add(
        self,
        roles: str = COMBINED,
        *,
        settings: Mapping[str, object] | None = None,
        limits: Limits = UNLIMITED,
        node_type: type[Node] | None = None,
        node_id: int | None = None,
    ) -> Node:
        """A node for the next `start`. Its settings override those of `start`.

        With the id of an earlier node it is another machine: it has its own ports, log and data."""
        if node_id is None:
            node_id = max((node.id for node in self.nodes), default=0) + 1
        earlier = sum(node.id == node_id for node in self.nodes)
        name = f"node-{node_id}-{earlier + 1}" if earlier else f"node-{node_id}"
        node = (node_type or self.node_type)(node_id, name, roles, self.directory, limits, self._cleanup)
        node.settings.update(settings or {})
        self.nodes.append(node)
        return node

    def start(
        self,
        nodes: int = 0,
        *,
        roles: str = COMBINED,
        limits: Limits = UNLIMITED,
        shards: int | None = None,
        settings: Mapping[str, object] | None = None,
        tls: bool = False,
        dynamic_quorum: bool = False,
    ) -> list[Node]:
        """Adds these nodes, or one to an empty cluster. Starts and returns the new ones."""
        for _ in range(nodes if self.nodes else max(nodes, 1)):
            self.add(roles, limits=limits)
        new = self.configure(shards=shards, settings=settings, tls=tls, dynamic_quorum=dynamic_quorum)
        self.launch(*new)
        return new

    def configure(
        self,
        *,
        shards: int | None = None,
        settings: Mapping[str, object] | None = None,
        tls: bool = False,
        dynamic_quorum: bool = False,
    ) -> list[Node]:
        """The first half of `start`: completes the settings of the nodes that were added since, and returns those.

        `tls` applies to clients and replication. With `dynamic_quorum` the first controllers are formatted as the
        initial voters, and the others as observers. Both hold for later nodes too."""
        if tls and not self.authority:
            self.authority = Authority(self.directory / "tls")
        self._has_dynamic_quorum |= dynamic_quorum
        new = [node for node in self.nodes if node not in self._configured]
        quorum_options = self._quorum_options()
        for node in new:
            security = self._set_up_security(node)
            defaults = {**SETTINGS, **self._topology(node), **security, "millrace.shards": shards or self.shards}
            node.settings = {**defaults, **(settings or {}), **node.settings}
            if self._has_dynamic_quorum and (CONTROLLER in node.roles or node.is_kafka or node.format_options):
                own_options = quorum_options if CONTROLLER in node.roles else [NO_INITIAL_CONTROLLERS]
                node.format_options = [*own_options, *(node.format_options or [])]
        self._configured += new
        return new

    def launch(self, *nodes: Node) -> None:
        """The second half of `start`, also for stopped nodes. Returns when every running broker lists all of them."""
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_until_ready()
        wait_until(self._brokers_know_each_other, "every broker lists all brokers")

    def client_config(self) -> Fields:
        """For a producer, consumer or admin client of confluent_kafka."""
        config: Fields = {"bootstrap.servers": self.bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 1000}
        if self.authority:
            config |= {"security.protocol": "SSL", "ssl.ca.location": str(self.authority.certificate)}
        return config

    def fill(self, topic: str, bytes_per_partition: int, batch_bytes: int = 64 * KIB) -> None:
        """Appends batches of one record of `batch_bytes` to every partition, at little cost to the client."""
        batch = record_batch([os.urandom(batch_bytes)])
        width = max(1, FILL_REQUEST_BYTES // batch_bytes)
        for node, led in self.admin.leaders(topic).items():
            groups = [led[first : first + width] for first in range(0, len(led), width)]
            groups *= -(-bytes_per_partition // batch_bytes)
            with node.connect() as connection:
                for first in range(0, len(groups), FILL_REQUESTS_IN_FLIGHT):
                    in_flight = groups[first : first + FILL_REQUESTS_IN_FLIGHT]
                    for partitions in in_flight:
                        connection.send(
                            "Produce", PRODUCE_VERSION, produce_request(topic, dict.fromkeys(partitions, batch))
                        )
                    errors = error_codes([connection.receive() for _ in in_flight])
                    assert not errors, f"producing to {topic} failed with the errors {errors}"

    def bench(self, *arguments: object, timeout: float = 5 * TIMEOUT) -> Fields:
        """The report of `millrace-bench run`."""
        return json.loads(subprocess.check_output(self.bench_command(*arguments), timeout=timeout))

    def bench_command(self, *arguments: object, command: str = "run") -> list[str]:
        options = ["--bootstrap", self.brokers[0].address, "--json", "--quiet"]
        if self.authority:
            file = self.directory / "client.properties"
            trust_store = f"ssl.truststore.type=PEM\nssl.truststore.location={self.authority.certificate}\n"
            file.write_text(f"security.protocol=SSL\n{trust_store}")
            options += ["--command-config", str(file)]
        return [str(paths.BENCH), command, *map(str, arguments), *options]

    def check(self) -> None:
        """Fails on an unexpected exit, a panic or an unlisted ERROR line. It runs after every test."""
        check_nodes(self.nodes, self)

    def _check_exits(self) -> None:
        if any(node.unexpected_exits(self) for node in self.nodes):
            self.check()

    def _brokers_know_each_other(self) -> bool:
        running = [node for node in self.brokers if node.alive()]
        running_ids = {node.id for node in running}
        return all(Admin([node]).broker_ids() >= running_ids for node in running)

    def _quorum_options(self) -> list[str]:
        if self._configured:
            return [NO_INITIAL_CONTROLLERS]
        voters = [f"{node.id}@{node.controller_address}:{_new_directory_id()}" for node in self.controllers]
        return ["--initial-controllers", ",".join(voters)]

    def _topology(self, node: Node) -> dict[str, object]:
        bound = [
            f"{name}://{node.host}:{listener.port}"
            for name, listener in node.listeners.items()
            if (CONTROLLER if name == "CONTROLLER" else BROKER) in node.roles
        ]
        protocols = [f"{name}:{listener.protocol}" for name, listener in node.listeners.items()]
        if self._has_dynamic_quorum:
            servers = [controller.controller_address for controller in self.controllers]
            quorum = {"controller.quorum.bootstrap.servers": ",".join(servers)}
        else:
            voters = [f"{voter.id}@{voter.controller_address}" for voter in self.controllers]
            quorum = {"controller.quorum.voters": ",".join(voters)}
        replicas = min(MAX_DEFAULT_REPLICAS, len(self.brokers)) or 1
        return {
            "node.id": node.id,
            "process.roles": node.roles,
            "log.dirs": node.data,
            "listeners": ",".join(bound),
            "listener.security.protocol.map": ",".join(protocols),
            "inter.broker.listener.name": next(iter(node.listeners)),
            "millrace.http.listener": node.http_address,
            **quorum,
            **{f"{topic}.replication.factor": replicas for topic in INTERNAL_TOPICS},
        }

    def _set_up_security(self, node: Node) -> dict[str, object]:
        if not self.authority:
            return {}
        node.set_protocols(("SSL", "SSL"), "PLAINTEXT")
        node.tls = ssl.create_default_context(cafile=self.authority.certificate)
        return {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.authority.sign(node.name, f"/CN={node.name}"),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.authority.certificate,
        }


def _new_directory_id() -> str:
    return base64.urlsafe_b64encode(os.urandom(16)).decode().rstrip("=")
