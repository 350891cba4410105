"""A KDC and nodes with an authorizer whose listeners all use GSSAPI: Millrace's or Apache Kafka's, with the same settings."""
import re
import typing
from collections.abc import Iterable

import paths
import usual
from caller import PATIENCE, Caller
from certificates import Authority
from cluster import VOTERS, Cluster, Node
from kerberos_kdc import BROKER, DEFAULT_CLOCK_SKEW_SECONDS, REALM, SERVICE, Kdc
from kerberos_wire import KerberosCaller
from servers import Servers, until

ADMIN, ALICE, BOB = (f"{name}@{REALM}" for name in ("admin", "alice", "bob"))
AUTHENTICATION_FAILED = 58
# In the order of their ports.
LISTENERS = ("CLIENTS", "CONTROLLER", "NODES")
TLS_LISTENER = "TLS"
PORTS_PER_NODE = 20
START_SECONDS = 180
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": f"User:admin;User:{SERVICE}",
    "inter.broker.listener.name": "NODES",
    "sasl.enabled.mechanisms": "GSSAPI",
    "sasl.mechanism.inter.broker.protocol": "GSSAPI",
    "sasl.mechanism.controller.protocol": "GSSAPI",
    "sasl.kerberos.service.name": SERVICE,
    "delegation.token.secret.key": "only-for-tests",
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 1,
}


class Kerberized(Cluster):
    """The KDC runs at once and the nodes after `start`; all end with the part. Node 1 is the default of every method."""

    def __init__(self, servers: Servers, more_listeners: Iterable[str] = (), clock_skew_seconds: int = DEFAULT_CLOCK_SKEW_SECONDS) -> None:
        super().__init__(servers.directory)
        self.servers = servers
        self.protocols = {name: "SASL_SSL" if name == TLS_LISTENER else "SASL_PLAINTEXT" for name in (*LISTENERS, *more_listeners)}
        self.authority = Authority(self.directory / "certificates")
        self.kdc = Kdc(self.directory / "kdc", paths.FIRST_PORT, clock_skew_seconds)
        self.java = [*self.java, self.kdc.java_option]
        servers.processes.append(self.kdc)
        self.kdc.start()
        self.kdc.add(BROKER, ADMIN, ALICE, BOB)

    def start_alone(self, settings: dict[str, object] | None = None) -> typing.Self:
        """One node of the kind under test."""
        self.start(self.quorum({1: self.servers.options.kind}), settings)
        return self

    def start(self, nodes: list[Node], settings: dict[str, object] | None = None) -> None:
        self.spawn(nodes, settings)
        for node in nodes:
            self.wait_for(node)

    def spawn(self, nodes: list[Node], settings: dict[str, object] | None = None) -> None:
        for node in nodes:
            node.settings |= self._settings(node) | (settings or {})
            self.servers.processes.append(node)
            node.spawn()

    def wait_for(self, node: Node) -> None:
        admin = self.caller(ADMIN, node=node)

        def is_registered() -> bool:
            brokers = admin.must("Metadata", 1, {"topics": []})["brokers"] if admin.is_served() else []
            return any(broker["node_id"] == node.node_id for broker in brokers)
        until(f"{node.name} serves {ADMIN}", is_registered, START_SECONDS, node)

    def port_of(self, node_id: int) -> int:
        return self.first_port + PORTS_PER_NODE * node_id

    def port(self, listener: str = "CLIENTS", node: Node | None = None) -> int:
        return (node or self.nodes[0]).port + list(self.protocols).index(listener)

    def address(self, listener: str = "CLIENTS", node: Node | None = None) -> str:
        """With the host of the brokers' principal."""
        return f"localhost:{self.port(listener, node)}"

    def caller(self, principal: str, listener: str = "CLIENTS", node: Node | None = None) -> Caller:
        return KerberosCaller(self.port(listener, node), self.kdc, principal)

    def unauthenticated(self, listener: str = "CLIENTS") -> Caller:
        return Caller(self.port(listener))

    def client_file(self, principal: str, listener: str = "CLIENTS") -> str:
        """For `--command-config`."""
        settings = {"security.protocol": self.protocols[listener], "sasl.mechanism": "GSSAPI", "sasl.kerberos.service.name": SERVICE,
                    "sasl.jaas.config": self.kdc.jaas(principal)}
        if listener == TLS_LISTENER:
            settings |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": str(self.authority.certificate)}
        return str(self.servers.properties("client.properties", settings))

    def log_size(self) -> int:
        return self.nodes[0].log.stat().st_size

    def expect_log(self, pattern: str, after: int) -> None:
        """Millrace has to log the cause of a failed authentication, somewhere after that size of its log."""
        node = self.nodes[0]
        if node.kind == "millrace":
            until(f"the log has /{pattern}/", lambda: re.search(pattern, node.log.read_bytes()[after:].decode(errors="replace")),
                  PATIENCE / 4, node, pause=0.02)

    def _settings(self, node: Node) -> dict[str, object]:
        own = [name for name in self.protocols if name != "CONTROLLER" or "controller" in str(node.settings["process.roles"])]
        settings: dict[str, object] = {
            **SETTINGS,
            "listeners": ",".join(f"{name}://127.0.0.1:{self.port(name, node)}" for name in own),
            "advertised.listeners": ",".join(f"{name}://{self.address(name, node)}" for name in own),
            "listener.security.protocol.map": ",".join(map(":".join, self.protocols.items())),
            VOTERS: str(node.settings[VOTERS]).replace("127.0.0.1", "localhost"),
            **{f"listener.name.{name.lower()}.gssapi.sasl.jaas.config": self.kdc.jaas(BROKER) for name in self.protocols},
        }
        if TLS_LISTENER in self.protocols:
            settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": self.authority.sign(node.name, "/O=Test/CN=node")}
        if node.kind == "millrace":
            settings |= {"millrace.shards": self.servers.options.shards, "millrace.http.listener": "off"}
        return settings


def user_of(connection: Caller) -> str:
    """The user that the broker sees on an authenticated connection: it names that user as the owner of a new delegation token."""
    return connection.must("CreateDelegationToken", 3, usual.new_token())["principal_name"]
