"""Java, librdkafka and franz-go authenticate with a keytab."""
import os
import re
import subprocess
import time
from unittest import mock

import acls
import paths
import usual
from acls import PREFIXED, Acl, Kind, Operation
from caller import PATIENCE, errors
from kerberos_kdc import REALM, SERVICE
from kerberos_nodes import ADMIN, ALICE, AUTHENTICATION_FAILED, BOB, TLS_LISTENER, Kerberized, user_of
from kerberos_wire import Initiator, authenticate
from servers import Servers
from side import CLOSED
from with_tools import metric

WITH_HOST, WITHOUT_RULE = f"Billing/app1.test@{REALM}", f"alice/laptop.test@{REALM}"
RULES = rf"RULE:[2:$1@$2](.*@app[0-9]\\.test)s/@.*/-service/L,RULE:[2:$1]({SERVICE}),RULE:[1:$1]"
TOPIC_PREFIX = "orders-"
ACLS = [*(Acl(f"User:{user}", Operation.ALL, Kind.TOPIC, TOPIC_PREFIX, PREFIXED) for user in ("alice", "billing-service")),
        Acl("User:bob", Operation.DESCRIBE, Kind.TOPIC, TOPIC_PREFIX, PREFIXED),
        Acl("User:*", Operation.READ, Kind.GROUP, "console-consumer-", PREFIXED),
        # An ACL for the full principal has no effect.
        Acl(f"User:{BOB}", Operation.ALL, Kind.TOPIC, TOPIC_PREFIX, PREFIXED)]
NOT_AUTHORIZED = r"(?i)(topic|cluster).?authorization.?(failed|exception)"
NOT_AUTHENTICATED = r"(?i)authentication.?failed"
# The console consumer has no timeout here, so it prints this only after an error. The error itself goes to its log.
JAVA_CONSUMER_FAILED = "Processed a total of 0 messages"
SESSION_SECONDS = 3


class Client:
    """Its methods return all that the client prints. `consume` reads the record at an offset."""
    name: str

    def __init__(self, cluster: Kerberized) -> None:
        self.cluster = cluster

    def produce(self, principal: str, listener: str, topic: str, value: str) -> str:
        raise NotImplementedError

    def consume(self, principal: str, listener: str, topic: str, offset: int) -> str:
        raise NotImplementedError


class Java(Client):
    name = "java"

    def __init__(self, cluster: Kerberized) -> None:
        super().__init__(cluster)
        with mock.patch.dict(os.environ, JAVA_TOOL_OPTIONS=cluster.kdc.java_option):
            self.tools = cluster.servers.tools(cluster.nodes[0])

    def produce(self, principal: str, listener: str, topic: str, value: str) -> str:
        return self.run(principal, listener, f"ConsoleProducer --topic {topic} --sync", f"{value}\n")

    def consume(self, principal: str, listener: str, topic: str, offset: int) -> str:
        return self.run(principal, listener, f"consumer.ConsoleConsumer --topic {topic} --partition 0 --offset {offset} --max-messages 1")

    def run(self, principal: str, listener: str, line: str, data: str = "") -> str:
        tool, *arguments = line.split()
        common = ["--bootstrap-server", self.cluster.address(listener), "--command-config", self.cluster.client_file(principal, listener)]
        return "".join(self.tools.outcome(tool, *common, *arguments, data=data, status=None))


class Kcat(Client):
    name = "librdkafka"

    def produce(self, principal: str, listener: str, topic: str, value: str) -> str:
        return self.run(principal, listener, ["-P", "-t", topic], f"{value}\n")

    def consume(self, principal: str, listener: str, topic: str, offset: int) -> str:
        return self.run(principal, listener, ["-C", "-t", topic, "-p", "0", "-o", str(offset), "-c", "1"])

    def run(self, principal: str, listener: str, arguments: list[str], data: str = "") -> str:
        cluster = self.cluster
        settings = {"security.protocol": cluster.protocols[listener], "sasl.mechanism": "GSSAPI", "sasl.kerberos.service.name": SERVICE,
                    "sasl.kerberos.principal": principal, "sasl.kerberos.keytab": cluster.kdc.keytab(principal),
                    "ssl.ca.location": cluster.authority.certificate, "broker.address.family": "v4"}
        options = [f"-X{name}={value}" for name, value in settings.items()]
        return output_of(["env", f"KRB5CCNAME={cluster.kdc.ticket_cache(principal)}", "kcat", "-b", cluster.address(listener), "-m", "30",
                          *options, *arguments], data)


class Franz(Client):
    name = "franz-go"

    def produce(self, principal: str, listener: str, topic: str, value: str) -> str:
        return self.run(principal, listener, ["-topic", topic, "-produce", value])

    def consume(self, principal: str, listener: str, topic: str, offset: int) -> str:
        return self.run(principal, listener, ["-topic", topic, "-offset", str(offset)])

    def run(self, principal: str, listener: str, arguments: list[str]) -> str:
        cluster = self.cluster
        tls = ["-authority", str(cluster.authority.certificate)] if listener == TLS_LISTENER else []
        return output_of([str(paths.GO_BIN / "kerberos"), "-bootstrap", cluster.address(listener), "-config", str(cluster.kdc.config),
                          "-principal", principal, "-keytab", str(cluster.kdc.keytab(principal)), *tls, *arguments])


def output_of(command: list[str], data: str = "") -> str:
    return subprocess.run(command, input=data, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE).stdout


def clients(servers: Servers) -> str:
    cluster = Kerberized(servers, [TLS_LISTENER])
    cluster.kdc.add(WITH_HOST, WITHOUT_RULE)
    cluster.start_alone({"sasl.kerberos.principal.to.local.rules": RULES})
    acls.grant(cluster.caller(ADMIN), *ACLS)
    for kind in (Java, Kcat, Franz):
        check_client(cluster, kind(cluster))
    return "Java, librdkafka and franz-go are allowed and denied by short name, with and without TLS"


def check_client(cluster: Kerberized, client: Client) -> None:
    admin, topic = cluster.caller(ADMIN), TOPIC_PREFIX + client.name
    usual.create_topic(admin, topic)
    allowed = [(ALICE, "CLIENTS"), (WITH_HOST, TLS_LISTENER)]
    for offset, (principal, listener) in enumerate(allowed):
        value = f"record-{offset}"
        printed = client.produce(principal, listener, topic, value)
        assert usual.end_of(admin, topic) == offset + 1, f"{client.name} did not produce as {principal}: {printed}"
        printed = client.consume(principal, listener, topic, offset)
        assert value in printed, f"{client.name} did not consume as {principal}: {printed}"
    printed = client.produce(BOB, "CLIENTS", topic, "denied")
    assert re.search(NOT_AUTHORIZED, printed), f"{client.name} produces as {BOB}: {printed}"
    printed = client.consume(BOB, "CLIENTS", topic, 0)
    assert re.search(f"{NOT_AUTHORIZED}|{JAVA_CONSUMER_FAILED}", printed), f"{client.name} consumes as {BOB}: {printed}"
    # Apache Kafka closes the connection of a principal without a rule, and the clients retry until their timeouts.
    if cluster.nodes[0].kind == "millrace":
        printed = client.produce(WITHOUT_RULE, "CLIENTS", topic, "denied")
        assert re.search(NOT_AUTHENTICATED, printed), f"{client.name} produces as {WITHOUT_RULE}: {printed}"
    assert usual.end_of(admin, topic) == len(allowed), f"{client.name} produced without an ACL"


def reauthentication(servers: Servers) -> str:
    cluster = Kerberized(servers, ["BRIEF"]).start_alone({"listener.name.brief.connections.max.reauth.ms": SESSION_SECONDS * 1000})
    expiring = cluster.unauthenticated("BRIEF")
    lifetime = authenticate(expiring, Initiator(cluster.kdc, ALICE)).get("session_lifetime_ms")
    assert lifetime == SESSION_SECONDS * 1000, f"session_lifetime_ms is {lifetime}"
    expiry = time.monotonic() + SESSION_SECONDS
    same, other = cluster.caller(ALICE, "BRIEF"), cluster.caller(ALICE, "BRIEF")
    same.connected(PATIENCE)
    other.connected(PATIENCE)

    usual.create_topic(cluster.caller(ADMIN), "lasting")
    count = 40 * SESSION_SECONDS  # a slow JVM needs seconds for its first record
    load = f"ProducerPerformance --topic lasting --num-records {count} --record-size 10 --throughput 10 --print-metrics"
    printed = Java(cluster).run(ADMIN, "BRIEF", load)
    renewals = metric(printed, "successful-reauthentication-total")
    assert renewals > 0 and metric(printed, "failed-reauthentication-total") == metric(printed, "record-error-total") == 0, printed
    assert usual.end_of(cluster.caller(ADMIN), "lasting") == count

    time.sleep(max(0, expiry - time.monotonic()))
    assert expiring.call("Metadata", 1, {"topics": []}) == CLOSED, "an expired session is served"
    assert not errors(response := authenticate(same, Initiator(cluster.kdc, ALICE, is_mutual=True))), response
    assert user_of(same) == "alice"
    assert errors(response := authenticate(other, Initiator(cluster.kdc, ADMIN))) == {AUTHENTICATION_FAILED}, response
    return f"Java's producer re-authenticated {renewals:.0f} times; an expired session is closed, and the principal cannot change"
