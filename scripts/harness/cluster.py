"""A cluster of Millrace nodes on the loopback interface."""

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
from harness.admin import MAX_DEFAULT_REPLICAS, Admin
from harness.connection import HOST, PRODUCE_VERSION, Fields, error_codes, produce_request
from harness.node import BROKER, COMBINED, CONTROLLER, Limits, Node
from harness.records import record_batch
from harness.units import KIB, MIB
from harness.waiting import TIMEOUT, WATCHDOGS, wait_until
from node_check import Expectations, check_nodes

UNLIMITED = Limits()
INTERNAL_TOPICS = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
FILL_REQUEST_BYTES = MIB
FILL_REQUESTS_IN_FLIGHT = 16
# Memory budgets keep the product's defaults.
SETTINGS = {
    "cluster.id": "MkU3OEVBNTcwNTJENDM2Qg",
    "controller.listener.names": "CONTROLLER",
    "millrace.pin.cores": False,
    "millrace.journal.bytes": 8 * MIB,
    "auto.leader.rebalance.enable": False,
    "group.initial.rebalance.delay.ms": 0,
    "transaction.state.log.min.isr": 1,
    "share.coordinator.state.topic.min.isr": 1,
    **{f"{topic}.num.partitions": 3 for topic in INTERNAL_TOPICS},
}


class Cluster(Expectations):
    """`start` alone gives equal nodes. For nodes that differ, `add` each of them first. Node ids count from 1."""

    def __init__(self, directory: Path, base_port: int = paths.FIRST_PORT, node_type: type[Node] = Node) -> None:
        super().__init__()
        self._base_port = base_port
        self._node_type = node_type
        self.directory = directory
        self.nodes: list[Node] = []
        self.admin = Admin(self.nodes)
        self._authority: Authority | None = None
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Self:
        WATCHDOGS.append(self._check_exits)
        return self

    def __exit__(self, *_: object) -> None:
        WATCHDOGS.remove(self._check_exits)
        self._cleanup.close()

    @property
    def brokers(self) -> list[Node]:
        return [node for node in self.nodes if BROKER in node.roles]

    @property
    def bootstrap(self) -> str:
        return ",".join(node.address for node in self.brokers)

    def add(
        self, roles: str = COMBINED, *, settings: Mapping[str, object] | None = None, limits: Limits = UNLIMITED
    ) -> Node:
        """A node for the next `start`. Its settings override those of `start`."""
        node = self._node_type(len(self.nodes) + 1, roles, self.directory, limits, self._base_port)
        node.settings.update(settings or {})
        node.set_up(self._cleanup)
        self.nodes.append(node)
        return node

    def start(
        self,
        nodes: int = 0,
        *,
        roles: str = COMBINED,
        limits: Limits = UNLIMITED,
        shards: int = 2,
        settings: Mapping[str, object] | None = None,
        tls: bool = False,
    ) -> list[Node]:
        """Adds `nodes` nodes with these roles and limits, or one to an empty cluster. Starts and returns all new nodes.

        `tls` applies to clients and replication."""
        for _ in range(nodes if self.nodes else max(nodes, 1)):
            self.add(roles, limits=limits)
        if tls and not self._authority:
            self._authority = Authority(self.directory / "tls")
        new = [node for node in self.nodes if node.process is None]
        for node in new:
            defaults = {**SETTINGS, **self._topology(node), **self._set_up_tls(node), "millrace.shards": shards}
            node.settings = {**defaults, **(settings or {}), **node.settings}
            node.spawn()
        for node in new:
            node.wait_until_ready()
        wait_until(self._brokers_know_each_other, "every broker lists all brokers")
        return new

    def client_config(self) -> Fields:
        """For a producer, consumer or admin client of confluent_kafka."""
        config: Fields = {"bootstrap.servers": self.bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 1000}
        if self._authority:
            config |= {"security.protocol": "SSL", "ssl.ca.location": str(self._authority.certificate)}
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
        if self._authority:
            file = self.directory / "client.properties"
            trust_store = f"ssl.truststore.type=PEM\nssl.truststore.location={self._authority.certificate}\n"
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
        listed = (Admin([node]).call("Metadata", 12, {"topics": []})["brokers"] for node in running)
        return all(len(brokers) >= len(running) for brokers in listed)

    def _topology(self, node: Node) -> dict[str, object]:
        protocol = "SSL" if self._authority else "PLAINTEXT"
        listeners = {BROKER: f"{protocol}://{node.address}", CONTROLLER: f"CONTROLLER://{HOST}:{node.controller_port}"}
        voters = [f"{voter.id}@{HOST}:{voter.controller_port}" for voter in self.nodes if CONTROLLER in voter.roles]
        replicas = min(MAX_DEFAULT_REPLICAS, len(self.brokers)) or 1
        return {
            "node.id": node.id,
            "process.roles": node.roles,
            "log.dirs": node.data,
            "listeners": ",".join(listeners[role] for role in node.roles.split(",")),
            "listener.security.protocol.map": f"{protocol}:{protocol},CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": protocol,
            "controller.quorum.voters": ",".join(voters),
            "millrace.http.listener": f"{HOST}:{node.http_port}",
            **{f"{topic}.replication.factor": replicas for topic in INTERNAL_TOPICS},
        }

    def _set_up_tls(self, node: Node) -> dict[str, object]:
        if not self._authority:
            return {}
        node.tls = ssl.create_default_context(cafile=self._authority.certificate)
        return {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self._authority.sign(node.name, f"/CN={node.name}"),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self._authority.certificate,
        }
