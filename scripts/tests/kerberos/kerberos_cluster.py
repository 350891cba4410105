"""A KDC, and nodes with an authorizer whose listeners all use GSSAPI."""

import contextlib
import functools
import re

import pytest

from harness import (
    BROKER,
    CONTROLLER,
    TIMEOUT,
    AuthenticationError,
    Cluster,
    Connection,
    error_codes,
    messages,
    wait_until,
)
from tests.kerberos.gssapi import NO_SECURITY_LAYER, Initiator, authenticate
from tests.kerberos.kdc import BROKER_PRINCIPAL, DEFAULT_CLOCK_SKEW_SECONDS, REALM, SERVICE, Kdc

ADMIN, ALICE, BOB = (f"{name}@{REALM}" for name in ("admin", "alice", "bob"))
SASL_AUTHENTICATION_FAILED = 58
RULES = "sasl.kerberos.principal.to.local.rules"
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": f"User:admin;User:{SERVICE}",
    "inter.broker.listener.name": "NODES",
    "sasl.enabled.mechanisms": "GSSAPI",
    "sasl.mechanism.inter.broker.protocol": "GSSAPI",
    "sasl.mechanism.controller.protocol": "GSSAPI",
    "sasl.kerberos.service.name": SERVICE,
    "delegation.token.secret.key": "only-for-tests",
}


class KerberosCluster(Cluster):
    """`running_kdc` gives it its `kdc`. Node 1 is the default of every method, and `admin` authenticates as ADMIN.

    Before the start, a test may add listeners to `protocols`. One with TLS needs an `authority`."""

    kdc: Kdc

    def __init__(self, directory, node_type):
        super().__init__(directory, node_type)
        self.protocols = dict.fromkeys(("CLIENTS", "CONTROLLER", "NODES"), "SASL_PLAINTEXT")

    def port(self, listener="CLIENTS", node=None):
        return (node or self.nodes[0]).listeners[listener].port

    def address(self, listener="CLIENTS", node=None):
        """With the host of the brokers' principal."""
        return f"localhost:{self.port(listener, node)}"

    def connect(self, principal=None, listener="CLIENTS", node=None):
        """Without a principal it does not authenticate."""
        with contextlib.ExitStack() as on_failure:
            connection = on_failure.enter_context(Connection(self.port(listener, node)))
            if principal and error_codes(response := authenticate(connection, Initiator(self.kdc, principal))):
                raise AuthenticationError(f"{principal}: {response}")
            on_failure.pop_all()
        return connection

    def command_config(self, principal, listener="CLIENTS"):
        """The path of a file for `--command-config`."""
        settings = {"security.protocol": self.protocols[listener], "sasl.mechanism": "GSSAPI"}
        if self.protocols[listener] == "SASL_SSL":
            settings |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.certificate}
        return self.write_command_config(self.kdc.jaas(principal), settings)

    def write_command_config(self, jaas, settings):
        lines = settings | {"sasl.jaas.config": jaas, "sasl.kerberos.service.name": SERVICE}
        file = self.directory / "client.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in lines.items()))
        return str(file)

    def _set_up_security(self, node):
        node.connect = functools.partial(self.connect, ADMIN, node=node)
        node.jvm_options.append(self.kdc.java_option)
        node.set_protocols(("CLIENTS", self.protocols["CLIENTS"]), self.protocols["CONTROLLER"])
        for listener, protocol in self.protocols.items():
            if listener not in node.listeners:
                node.add_listener(listener, protocol)
        bound = [name for name in node.listeners if (CONTROLLER if name == "CONTROLLER" else BROKER) in node.roles]
        voters = [f"{voter.id}@{self.address('CONTROLLER', voter)}" for voter in self.controllers]
        settings = {
            **SETTINGS,
            "advertised.listeners": ",".join(f"{name}://{self.address(name, node)}" for name in bound),
            "controller.quorum.voters": ",".join(voters),
            **{jaas_setting(listener): self.kdc.jaas(BROKER_PRINCIPAL) for listener in self.protocols},
        }
        if self.authority:
            key_store = self.authority.sign(node.name, "/O=Test/CN=node")
            settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": key_store}
        return settings


@contextlib.contextmanager
def running_kdc(new_cluster, clock_skew_seconds=DEFAULT_CLOCK_SKEW_SECONDS):
    """Yields a cluster without nodes. Inside the block, this process and its children use the cluster's KDC."""
    cluster = new_cluster(KerberosCluster)
    cluster.kdc = kdc = Kdc(cluster.directory / "kdc", cluster.reserve_port(), clock_skew_seconds)
    with pytest.MonkeyPatch.context() as monkeypatch:
        for name, value in kdc.environment.items():
            monkeypatch.setenv(name, value)
        try:
            kdc.start()
            kdc.add(BROKER_PRINCIPAL, ADMIN, ALICE, BOB)
            yield cluster
        finally:
            kdc.kill()


def jaas_setting(listener):
    return f"listener.name.{listener.lower()}.gssapi.sasl.jaas.config"


def user_of(connection):
    """The user that the broker sees on a connection: it names that user as the owner of a new delegation token."""
    return connection.checked_call("CreateDelegationToken", 3, messages.create_token())["principal_name"]


def accepted_user(cluster, initiator, choice=NO_SECURITY_LAYER, node=None):
    with cluster.connect(node=node) as connection:
        response = authenticate(connection, initiator, choice)
        assert not error_codes(response) and response["auth_bytes"] == b"", response
        return user_of(connection)


def authentication_errors(cluster, initiator, listener="CLIENTS"):
    with cluster.connect(listener=listener) as connection:
        return error_codes(authenticate(connection, initiator))


@contextlib.contextmanager
def logging_cause(cluster, pattern):
    """Millrace must log the cause of an authentication that fails inside the block."""
    node = cluster.nodes[0]
    start = node.log.stat().st_size
    yield

    def is_logged():
        return re.search(pattern, node.log.read_bytes()[start:].decode(errors="replace"))

    if not node.is_kafka:
        wait_until(is_logged, f"the log has /{pattern}/", TIMEOUT / 4)
