"""Millrace or Apache Kafka nodes with an authorizer and a listener for each security protocol, and connections to them."""
import pathlib
import ssl
import typing
from collections.abc import Iterable

import paths
import web_tokens
from caller import PATIENCE, Caller
from certificates import PASSWORD, Authority
from cluster import QUICK_JAVA, Cluster, Node
from logins import HASHES, MECHANISMS, PLAIN, SECRET_MARK, Login
from servers import Servers, until

ADMIN, NODE, ALICE, BOB = (Login.of(name) for name in ("admin", "node", "alice", "bob"))
# In the order of their ports. SASL sessions last forever on LOGINS, for an hour on SECURED and for seconds on BRIEF.
LISTENERS = ["PLAINTEXT", "CONTROLLER", "NODES", "LOGINS", "SECURED", "BRIEF", "CERTIFIED"]
FOR_CLIENTS = {"PLAINTEXT": "PLAINTEXT", "LOGINS": "SASL_PLAINTEXT", "SECURED": "SASL_SSL", "BRIEF": "SASL_PLAINTEXT", "CERTIFIED": "SSL"}
BRIEF_SECONDS = 4
TOKEN_KEY = f"{SECRET_MARK}-key-of-tokens"
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin;User:node;User:CN=node,O=Test",
    "inter.broker.listener.name": "NODES",
    "delegation.token.secret.key": TOKEN_KEY,
    "listener.name.certified.ssl.client.auth": "requested",
    "listener.name.secured.connections.max.reauth.ms": 3_600_000,
    "listener.name.brief.connections.max.reauth.ms": BRIEF_SECONDS * 1000,
    "group.initial.rebalance.delay.ms": 0,
    "share.coordinator.state.topic.num.partitions": 2,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
}


class Guarded(Cluster):
    """`kinds` are those of the nodes 1, 2 and so on, each controller and broker; `link` is how they reach each other: `SSL`, or a protocol
    and a mechanism. `users` may log in by PLAIN, beside the four above."""

    def __init__(self, directory: pathlib.Path, kinds: list[str], link: str = "SASL_PLAINTEXT/PLAIN", users: Iterable[str] = (),
                 first_port: int = paths.FIRST_PORT) -> None:
        self.authority = Authority(directory / "certificates")
        self.issuer = web_tokens.Issuer(directory)
        super().__init__(directory, first_port, [*QUICK_JAVA, web_tokens.java_option(self.issuer.key_set.as_uri())])
        protocol, _, mechanism = link.partition("/")
        self.protocols = {**FOR_CLIENTS, "CONTROLLER": protocol, "NODES": protocol}
        self.users = [*(login.user for login in (ADMIN, NODE, ALICE, BOB)), *users]
        self.trusting = self.tls()
        shared = SETTINGS | self._stores() | self._for_clients() | self._between_nodes(mechanism)
        for node in self.quorum(dict(enumerate(kinds, 1))):
            listeners = ",".join(f"{name}://{self.address(name, node)}" for name in LISTENERS)
            node.settings |= shared | {"listeners": listeners, "advertised.listeners": listeners}
            if node.kind == "millrace":
                node.settings["millrace.shards"] = 2
            if mechanism in HASHES:
                node.first_users = [f"{mechanism}=[name={NODE.user},password={NODE.password}]"]
        self.node = self.nodes[0]

    def start(self, settings: dict[str, object] | None = None) -> typing.Self:
        for node in self.nodes:
            node.settings |= settings or {}
            node.spawn()
        for node in self.nodes:
            node.wait_until_ready(300)
            until(f"{node.name} authenticates clients", self.caller(ADMIN, node=node).is_served, PATIENCE, node)
        return self

    def port_of(self, node_id: int) -> int:
        return self.first_port + len(LISTENERS) * node_id

    def port(self, listener: str, node: Node | None = None) -> int:
        return (node or self.node).port + LISTENERS.index(listener)

    def address(self, listener: str, node: Node | None = None) -> str:
        return f"127.0.0.1:{self.port(listener, node)}"

    def caller(self, login: Login | None = None, listener: str = "LOGINS", node: Node | None = None, source: str = "127.0.0.1") -> Caller:
        return Caller(self.port(listener, node), login, self.trusting if "SSL" in self.protocols[listener] else None, source)

    def tls(self, subject: str | None = None) -> ssl.SSLContext:
        """For a client that trusts the nodes, and has a certificate if it has a subject."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.authority.certificate)
        if subject:
            context.load_cert_chain(self.authority.sign("client", subject, usage="client"))
        return context

    def java_file(self, login: Login, listener: str = "SECURED") -> str:
        """For `--command-config` of Apache Kafka's tools."""
        settings = {"security.protocol": self.protocols[listener], "sasl.mechanism": login.mechanism, "sasl.jaas.config": login.jaas(),
                    "ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.certificate}
        file = self.directory / "client.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        return str(file)

    def librdkafka(self, login: Login, listener: str = "SECURED") -> dict[str, object]:
        return {"bootstrap.servers": ",".join(self.address(listener, node) for node in self.nodes), "log_level": 0,
                "security.protocol": self.protocols[listener], "ssl.ca.location": str(self.authority.certificate),
                "sasl.mechanism": login.mechanism, "sasl.username": login.user, "sasl.password": login.password}

    def add_scram(self, login: Login) -> None:
        self.caller(ADMIN).must("AlterUserScramCredentials", 0, {"upsertions": [login.credential()]})
        self.wait_for_login(login)

    def wait_for_login(self, login: Login) -> None:
        for node in self.nodes:
            until(f"{node.name} knows {login.user[:40]}", self.caller(login, node=node).is_served, PATIENCE, node)

    def _stores(self) -> dict[str, object]:
        store = self.authority.sign("node", "/O=Test/CN=node").with_name("node.p12")
        return {"ssl.keystore.type": "PKCS12", "ssl.keystore.location": store, "ssl.keystore.password": PASSWORD,
                "ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.certificate}

    def _for_clients(self) -> dict[str, object]:
        settings: dict[str, object] = {"listener.security.protocol.map": ",".join(map(":".join, self.protocols.items()))}
        for listener in ("logins", "secured"):
            settings |= self._logins(listener, *MECHANISMS) | web_tokens.broker_settings(listener, self.issuer.key_set.as_uri())
        return settings | self._logins("brief", PLAIN)

    def _between_nodes(self, mechanism: str) -> dict[str, object]:
        if not mechanism:
            return {f"listener.name.{listener}.ssl.client.auth": "required" for listener in ("controller", "nodes")}
        chosen = {"sasl.mechanism.inter.broker.protocol": mechanism, "sasl.mechanism.controller.protocol": mechanism}
        return self._logins("controller", mechanism) | self._logins("nodes", mechanism) | chosen

    def _logins(self, listener: str, *mechanisms: str) -> dict[str, object]:
        prefix = f"listener.name.{listener}"
        lines = {f"{prefix}.{name.lower()}.sasl.jaas.config": Login.of(NODE.user, name).jaas(self.users) for name in mechanisms}
        return {f"{prefix}.sasl.enabled.mechanisms": ",".join(mechanisms), **lines}


def alone(servers: Servers, users: Iterable[str] = (), place: int = 0) -> Guarded:
    """One node of the kind under test, which ends with the part; not started. Several at a time need a place each."""
    scene = Guarded(servers.directory / str(place), [servers.options.kind], users=users, first_port=paths.FIRST_PORT + 20 * place)
    if scene.node.kind == "millrace":
        scene.node.settings["millrace.shards"] = servers.options.shards
    servers.processes.append(scene.node)
    return scene
