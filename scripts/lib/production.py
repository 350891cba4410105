"""Three nodes for the load generator's production presets, with plaintext, SASL_SSL and mTLS listeners, and a check of its reports."""
from __future__ import annotations

import pathlib
from typing import Any

import paths
from caller import PATIENCE, Caller
from certificates import PASSWORD, Authority
from cluster import Cluster, Node
from logins import PLAIN, SCRAM_512, Login
from servers import until

Report = dict[str, Any]
PLAIN_USER, SCRAM_USER = Login.of("alice", PLAIN), Login.of("alice", SCRAM_512)
PROTOCOLS = {"PLAINTEXT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT", "SASL": "SASL_SSL", "MTLS": "SSL"}
SECURED = ("SASL", "MTLS")
# A node's ports, in order.
PORTS = [*PROTOCOLS, "HTTP"]
SETTINGS = {
    "listener.security.protocol.map": ",".join(map(":".join, PROTOCOLS.items())),
    "inter.broker.listener.name": "PLAINTEXT",
    "listener.name.sasl.sasl.enabled.mechanisms": f"{PLAIN},{SCRAM_512}",
    "listener.name.sasl.plain.sasl.jaas.config": PLAIN_USER.jaas([PLAIN_USER.user]),
    "listener.name.sasl.scram-sha-512.sasl.jaas.config": SCRAM_USER.jaas(),
    "listener.name.mtls.ssl.client.auth": "required",
    "offsets.topic.replication.factor": 3,
    "group.initial.rebalance.delay.ms": 0,
    # The files of one run are removed before the next one starts.
    "log.segment.delete.delay.ms": 1000,
    "log.initial.task.delay.ms": 0,
}
LATEST = -1


class Production(Cluster):
    """Each node is a controller and a broker. Replication and the quorum use plaintext; the secured listeners bind `secured_host`."""

    def __init__(self, directory: pathlib.Path, kind: str, secured_host: str = "127.0.0.1") -> None:
        super().__init__(directory, paths.FIRST_PORT)
        self.secured_host = secured_host
        self.authority = Authority(directory / "certificates")
        store = self.authority.sign("node", "/O=Test/CN=node", f"IP:{secured_host}")
        self.trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.certificate}
        shared = SETTINGS | self.trust | {"ssl.keystore.type": "PEM", "ssl.keystore.location": store}
        for node in self.quorum(dict.fromkeys((1, 2, 3), kind)):
            listeners = ",".join(f"{name}://{self.address(name, node)}" for name in PROTOCOLS)
            node.settings |= shared | {"listeners": listeners, "advertised.listeners": listeners}
            node.first_users = [f"{SCRAM_512}=[name={SCRAM_USER.user},password={SCRAM_USER.password}]"]
            if kind == "millrace":
                node.settings["millrace.http.listener"] = self.address("HTTP", node)

    def start(self) -> None:
        for node in self.nodes:
            node.spawn()
        for node in self.nodes:
            node.wait_until_ready(180)
            until(f"{node.name} knows all brokers", lambda node=node: len(metadata(node)["brokers"]) == len(self.nodes), PATIENCE, node)

    def port_of(self, node_id: int) -> int:
        return self.first_port + len(PORTS) * node_id

    def address(self, listener: str, node: Node) -> str:
        return f"{self.secured_host if listener in SECURED else node.host}:{node.port + PORTS.index(listener)}"

    def addresses(self, listener: str) -> str:
        return ",".join(self.address(listener, node) for node in self.nodes)

    @property
    def pids(self) -> str:
        return ",".join(str(node.pid) for node in self.nodes)

    def client_file(self, name: str, settings: dict[str, object]) -> str:
        """Writes a file for `--command-config`; it trusts the nodes."""
        file = self.directory / f"{name}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in (self.trust | settings).items()))
        return str(file)

    def sasl_file(self, login: Login = SCRAM_USER) -> str:
        settings: dict[str, object] = {"security.protocol": "SASL_SSL", "sasl.mechanism": login.mechanism, "sasl.jaas.config": login.jaas()}
        return self.client_file(f"{login.user}-{login.mechanism}", settings)

    def by_plaintext(self) -> list[str]:
        """The generator's options for this listener; likewise `by_sasl` and `by_certificate`."""
        return ["--bootstrap", self.addresses("PLAINTEXT")]

    def by_sasl(self, login: Login = SCRAM_USER) -> list[str]:
        return ["--bootstrap", self.addresses("SASL"), "--command-config", self.sasl_file(login)]

    def by_certificate(self) -> list[str]:
        store = self.authority.sign("client", "/O=Test/CN=alice", usage="client").with_name("client.p12")
        settings = {"security.protocol": "SSL", "ssl.keystore.type": "PKCS12", "ssl.keystore.location": store,
                    "ssl.keystore.password": PASSWORD}
        return ["--bootstrap", self.addresses("MTLS"), "--command-config", self.client_file("mtls", settings)]

    def topics(self) -> dict[str, list[int]]:
        """The partition numbers of every topic that is not internal, as the first running node knows them."""
        listed = metadata(next(node for node in self.nodes if node.alive()))["topics"]
        return {topic["name"]: [it["partition_index"] for it in topic["partitions"]] for topic in listed if not topic["is_internal"]}

    def delete_topics(self) -> None:
        call(self.nodes[0], "DeleteTopics", 5, {"topic_names": list(self.topics()), "timeout_ms": 60_000})
        until("the topics are deleted", lambda: not self.topics(), PATIENCE)

    def end_offsets(self) -> dict[tuple[str, int], int]:
        """By topic and partition, from the leaders; a partition whose leader is not ready is missing."""
        wanted = [{"name": name, "partitions": [{"partition_index": number, "timestamp": LATEST} for number in numbers]}
                  for name, numbers in self.topics().items()]
        responses = [call(node, "ListOffsets", 1, {"replica_id": -1, "topics": wanted}) for node in self.nodes if node.alive()]
        return {(topic["name"], it["partition_index"]): it["offset"]
                for response in responses for topic in response["topics"] for it in topic["partitions"] if not it["error_code"]}


def call(node: Node, api: str, version: int, request: dict[str, Any]) -> dict[str, Any]:
    caller = Caller(node.port)
    try:
        return caller.call(api, version, request)
    finally:
        caller.close()


def metadata(node: Node) -> dict[str, Any]:
    return call(node, "Metadata", 1, {"topics": None})


def check_account(report: Report) -> int:
    """Every record was acknowledged, and received intact and in order. Returns their number."""
    account = report["account"]
    seen = f"{report['ended']}: {account}, {report['failures']}, {report['complaints']}"
    assert report["ended"] == "whole" and account["is_complete"], seen
    assert 0 < account["acked"] <= account["received"], seen
    assert not any(account[name] for name in ("failed", "lost", "out_of_order", "damaged", "unconfirmed")), seen
    return int(account["acked"])
