"""Java, librdkafka and franz-go authenticate with a keytab."""

import contextlib
import re
import time

import pytest

import paths
from certificates import Authority
from harness import acls, error_codes, run
from harness.acls import PREFIXED, Acl, Operation, ResourceType
from harness.probes import is_served
from harness.secured_tools import metric
from tests.kerberos.gssapi import Initiator, authenticate
from tests.kerberos.kdc import REALM, SERVICE
from tests.kerberos.kerberos_cluster import ADMIN, ALICE, BOB, RULES, SASL_AUTHENTICATION_FAILED, running_kdc, user_of
from tool_runner import ToolRunner

pytestmark = pytest.mark.needs("kerberos")

WITH_HOST, WITHOUT_RULE = f"Billing/app1.test@{REALM}", f"alice/laptop.test@{REALM}"
SESSION_SECONDS = 3
SETTINGS = {
    RULES: rf"RULE:[2:$1@$2](.*@app[0-9]\\.test)s/@.*/-service/L,RULE:[2:$1]({SERVICE}),RULE:[1:$1]",
    "listener.name.brief.connections.max.reauth.ms": SESSION_SECONDS * 1000,
}
TOPIC_PREFIX = "orders-"
ACLS = [
    Acl("User:alice", Operation.ALL, ResourceType.TOPIC, TOPIC_PREFIX, PREFIXED),
    Acl("User:billing-service", Operation.ALL, ResourceType.TOPIC, TOPIC_PREFIX, PREFIXED),
    Acl("User:bob", Operation.DESCRIBE, ResourceType.TOPIC, TOPIC_PREFIX, PREFIXED),
    Acl("User:*", Operation.READ, ResourceType.GROUP, "console-consumer-", PREFIXED),
    # An ACL for the full principal has no effect.
    Acl(f"User:{BOB}", Operation.ALL, ResourceType.TOPIC, TOPIC_PREFIX, PREFIXED),
]
NOT_AUTHORIZED = r"(?i)(topic|cluster).?authorization.?(failed|exception)"
NOT_AUTHENTICATED = r"(?i)authentication.?failed"
# The console consumer has no timeout here, so it prints this only after an error. The error itself goes to its log.
JAVA_CONSUMER_FAILED = "Processed a total of 0 messages"


# The methods of the clients return all that the client prints. `consume` reads the record at an offset.
class Java:
    def __init__(self, cluster, tools):
        self._cluster = cluster
        self._tools = tools

    def produce(self, principal, listener, topic, value):
        return self.run(principal, listener, f"ConsoleProducer --topic {topic} --sync", f"{value}\n")

    def consume(self, principal, listener, topic, offset):
        line = f"consumer.ConsoleConsumer --topic {topic} --partition 0 --offset {offset} --max-messages 1"
        return self.run(principal, listener, line)

    def run(self, principal, listener, line, data=""):
        tool, *arguments = line.split()
        server = ["--bootstrap-server", self._cluster.address(listener)]
        config = ["--command-config", self._cluster.command_config(principal, listener)]
        return "".join(self._tools.outcome(tool, *server, *config, *arguments, data=data, status=None))


class Kcat:
    def __init__(self, cluster):
        self._cluster = cluster

    def produce(self, principal, listener, topic, value):
        return self._run(principal, listener, ["-P", "-t", topic], f"{value}\n")

    def consume(self, principal, listener, topic, offset):
        return self._run(principal, listener, ["-C", "-t", topic, "-p", 0, "-o", offset, "-c", 1])

    def _run(self, principal, listener, arguments, data=""):
        cluster = self._cluster
        settings = {
            "security.protocol": cluster.protocols[listener],
            "sasl.mechanism": "GSSAPI",
            "sasl.kerberos.service.name": SERVICE,
            "sasl.kerberos.principal": principal,
            "sasl.kerberos.keytab": cluster.kdc.keytab(principal),
            "ssl.ca.location": cluster.authority.certificate,
            "broker.address.family": "v4",
        }
        options = [
            "-b",
            cluster.address(listener),
            "-m",
            30,
            *(f"-X{name}={value}" for name, value in settings.items()),
        ]
        ticket_cache = f"KRB5CCNAME={cluster.kdc.ticket_cache(principal)}"
        return output_of("env", ticket_cache, "kcat", *options, *arguments, data=data)


class Franz:
    def __init__(self, cluster):
        self._cluster = cluster

    def produce(self, principal, listener, topic, value):
        return self._run(principal, listener, ["-topic", topic, "-produce", value])

    def consume(self, principal, listener, topic, offset):
        return self._run(principal, listener, ["-topic", topic, "-offset", offset])

    def _run(self, principal, listener, arguments):
        cluster = self._cluster
        kerberos = ["-config", cluster.kdc.config, "-principal", principal, "-keytab", cluster.kdc.keytab(principal)]
        tls = ["-authority", cluster.authority.certificate] if listener == "TLS" else []
        return output_of(
            paths.GO_BIN / "kerberos", "-bootstrap", cluster.address(listener), *kerberos, *tls, *arguments
        )


def output_of(*command, data=""):
    result = run(*command, data=data, status=None)
    return result.stdout + result.stderr


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    with running_kdc(new_module_cluster) as cluster:
        cluster.kdc.add(WITH_HOST, WITHOUT_RULE)
        cluster.authority = Authority(cluster.directory / "certificates")
        cluster.protocols |= {"TLS": "SASL_SSL", "BRIEF": "SASL_PLAINTEXT"}
        cluster.start(settings=SETTINGS)
        acls.grant(cluster.admin, *ACLS)
        yield cluster


@pytest.fixture(scope="module")
def java(cluster):
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv("JAVA_TOOL_OPTIONS", cluster.kdc.java_option)
        tools = ToolRunner()
    with contextlib.closing(tools):
        yield Java(cluster, tools)


@pytest.fixture
def librdkafka(cluster):
    return Kcat(cluster)


@pytest.fixture
def franz_go(cluster):
    return Franz(cluster)


@pytest.mark.parametrize("library", ["java", "librdkafka", "franz_go"])
def test_a_client_is_allowed_and_denied_by_its_short_name(request, cluster, library):
    client, topic = request.getfixturevalue(library), TOPIC_PREFIX + library
    cluster.admin.create_topic(topic)
    allowed = [(ALICE, "CLIENTS"), (WITH_HOST, "TLS")]
    for offset, (principal, listener) in enumerate(allowed):
        value = f"record-{offset}"
        printed = client.produce(principal, listener, topic, value)
        assert cluster.admin.end_offsets(topic) == {0: offset + 1}, f"{principal} did not produce: {printed}"
        assert value in client.consume(principal, listener, topic, offset)
    assert re.search(NOT_AUTHORIZED, client.produce(BOB, "CLIENTS", topic, "denied"))
    assert re.search(f"{NOT_AUTHORIZED}|{JAVA_CONSUMER_FAILED}", client.consume(BOB, "CLIENTS", topic, 0))
    # Kafka closes the connection of a principal without a rule, and the clients retry until their timeouts.
    if not cluster.nodes[0].is_kafka:
        assert re.search(NOT_AUTHENTICATED, client.produce(WITHOUT_RULE, "CLIENTS", topic, "denied"))
    assert cluster.admin.end_offsets(topic) == {0: len(allowed)}, "a record was produced without an ACL"


@pytest.mark.long
def test_javas_producer_reauthenticates(cluster, java):
    cluster.admin.create_topic("lasting")
    count = 40 * SESSION_SECONDS  # a slow JVM needs seconds for its first record
    load = f"--topic lasting --num-records {count} --record-size 10 --throughput 10 --print-metrics"
    printed = java.run(ADMIN, "BRIEF", f"ProducerPerformance {load}")
    assert metric(printed, "successful-reauthentication-total") > 0
    assert metric(printed, "failed-reauthentication-total") == metric(printed, "record-error-total") == 0
    assert cluster.admin.end_offsets("lasting") == {0: count}


def test_an_expired_session_is_closed_unless_the_same_principal_reauthenticates(cluster):
    with (
        cluster.connect(listener="BRIEF") as expiring,
        cluster.connect(ALICE, "BRIEF") as same,
        cluster.connect(ALICE, "BRIEF") as other,
    ):
        assert authenticate(expiring, Initiator(cluster.kdc, ALICE))["session_lifetime_ms"] == SESSION_SECONDS * 1000
        time.sleep(SESSION_SECONDS + 0.5)
        assert not is_served(expiring)
        assert not error_codes(authenticate(same, Initiator(cluster.kdc, ALICE, is_mutual=True)))
        assert user_of(same) == "alice"
        assert error_codes(authenticate(other, Initiator(cluster.kdc, ADMIN))) == {SASL_AUTHENTICATION_FAILED}
