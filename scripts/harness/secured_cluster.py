"""A cluster with an authorizer and a listener for each security protocol."""

import ssl
from collections.abc import Iterable
from pathlib import Path

import web_tokens
from certificates import PASSWORD, Authority
from harness.cluster import Cluster
from harness.connection import Connection, Fields
from harness.node import Node
from harness.waiting import TIMEOUT, wait_until
from logins import HASHES, MECHANISMS, PLAIN, SECRET_MARK, Login

ADMIN, NODE, ALICE, BOB = (Login.of(name) for name in ("admin", "node", "alice", "bob"))
# With their protocols. A SASL session lasts forever on SASL, an hour on SECURED, and seconds on BRIEF.
CLIENT_LISTENERS = {
    "SASL": "SASL_PLAINTEXT",
    "PLAINTEXT": "PLAINTEXT",
    "SECURED": "SASL_SSL",
    "BRIEF": "SASL_PLAINTEXT",
    "CERTIFIED": "SSL",
}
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
}


class SecuredCluster(Cluster):
    """A node's own address is that of its listener SASL, where `admin` and `node.connect` authenticate as ADMIN.

    Before the start, a test may add to the `users` of PLAIN, and set `internal_security` for the listeners NODES and
    CONTROLLER: `SSL`, or a protocol and a mechanism."""

    def __init__(self, directory: Path, node_type: type[Node] = Node) -> None:
        super().__init__(directory, node_type)
        self.users = [login.user for login in (ADMIN, NODE, ALICE, BOB)]
        self.internal_security = "SASL_PLAINTEXT/PLAIN"
        self.authority: Authority = Authority(directory / "certificates")
        self.issuer = web_tokens.Issuer(directory)
        self._key_store = self.authority.sign("node", "/O=Test/CN=node").with_name("node.p12")

    @property
    def protocols(self) -> dict[str, str]:
        """By listener."""
        internal = self.internal_security.partition("/")[0]
        return {**CLIENT_LISTENERS, "NODES": internal, "CONTROLLER": internal}

    def address(self, listener: str, node: Node | None = None) -> str:
        """By default of the first broker, as in the methods below."""
        node = node or self.brokers[0]
        return f"{node.host}:{node.listeners[listener].port}"

    def connect(
        self,
        login: Login | None = None,
        listener: str = "SASL",
        node: Node | None = None,
        *,
        tls: ssl.SSLContext | None = None,
        source: str | None = None,
        timeout: float = TIMEOUT,
    ) -> Connection:
        """Without `login` it does not authenticate."""
        node = node or self.brokers[0]
        if "SSL" in self.protocols[listener]:
            tls = tls or self.tls()
        port = node.listeners[listener].port
        return Connection(port, tls, host=node.host, login=login, source=source, timeout=timeout)

    def tls(self, subject: str | None = None) -> ssl.SSLContext:
        """For a client that trusts the nodes. With a subject it has a certificate."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.authority.certificate)
        if subject:
            context.load_cert_chain(self.authority.sign("client", subject, usage="client"))
        return context

    def client_config(self, login: Login = ADMIN, listener: str = "SECURED") -> Fields:
        return super().client_config() | {
            "bootstrap.servers": ",".join(self.address(listener, node) for node in self.brokers),
            "security.protocol": self.protocols[listener],
            "sasl.mechanism": login.mechanism,
            "sasl.username": login.user,
            "sasl.password": login.password,
        }

    def command_config(self, login: Login = ADMIN, listener: str = "SECURED") -> str:
        """The path of a file for `--command-config`."""
        settings = {
            "security.protocol": self.protocols[listener],
            "sasl.mechanism": login.mechanism,
            "sasl.jaas.config": login.jaas(),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.authority.certificate,
        }
        file = self.directory / "client.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        return str(file)

    def add_scram_user(self, login: Login) -> None:
        self.admin.checked_call("AlterUserScramCredentials", 0, {"upsertions": [login.credential()]})
        self.wait_for_user(login)

    def wait_for_user(self, login: Login) -> None:
        def all_accept() -> bool:
            for node in self.brokers:
                self.connect(login, node=node).close()
            return True

        wait_until(all_accept, f"every broker authenticates {login.user[:40]}", retry_on=(ConnectionError,))

    def _set_up_security(self, node: Node) -> dict[str, object]:
        mechanism = self.internal_security.partition("/")[2]
        node.login = ADMIN
        node.jvm_options.append(web_tokens.java_option(self.issuer.key_set.as_uri()))
        if mechanism in HASHES:
            user = f"{mechanism}=[name={NODE.user},password={NODE.password}]"
            node.format_options = [*(node.format_options or []), "--add-scram", user]
        node.set_protocols(("SASL", self.protocols["SASL"]), self.protocols["CONTROLLER"])
        for listener, protocol in self.protocols.items():
            if listener not in ("SASL", "CONTROLLER"):
                node.add_listener(listener, protocol)
        return SETTINGS | self._stores() | self._for_clients() | self._between_nodes(mechanism)

    def _stores(self) -> dict[str, object]:
        return {
            "ssl.keystore.type": "PKCS12",
            "ssl.keystore.location": self._key_store,
            "ssl.keystore.password": PASSWORD,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.authority.certificate,
        }

    def _for_clients(self) -> dict[str, object]:
        settings = self._mechanisms("brief", [PLAIN])
        for listener in ("sasl", "secured"):
            settings |= self._mechanisms(listener, MECHANISMS)
            settings |= web_tokens.broker_settings(listener, self.issuer.key_set.as_uri())
        return settings

    def _between_nodes(self, mechanism: str) -> dict[str, object]:
        if not mechanism:
            return {f"listener.name.{listener}.ssl.client.auth": "required" for listener in ("controller", "nodes")}
        return {
            **self._mechanisms("controller", [mechanism]),
            **self._mechanisms("nodes", [mechanism]),
            "sasl.mechanism.inter.broker.protocol": mechanism,
            "sasl.mechanism.controller.protocol": mechanism,
        }

    def _mechanisms(self, listener: str, mechanisms: Iterable[str]) -> dict[str, object]:
        prefix = f"listener.name.{listener}"
        entries = {name: Login.of(NODE.user, name).jaas(self.users) for name in mechanisms}
        return {
            f"{prefix}.sasl.enabled.mechanisms": ",".join(entries),
            **{f"{prefix}.{name.lower()}.sasl.jaas.config": entry for name, entry in entries.items()},
        }
