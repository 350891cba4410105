"""GSSAPI beyond the usual setup: the unframed exchange, JAAS files, invalid settings, the console, and commands."""
import json
import os
import socket
import subprocess

import http_port
import paths
from caller import PATIENCE
from http_port import FORBIDDEN, OK, UNAUTHORIZED, expect
from kerberos_kdc import BROKER, REALM, SERVICE
from kerberos_nodes import ADMIN, ALICE, LISTENERS, START_SECONDS, Kerberized, user_of
from kerberos_wire import NO_SECURITY_LAYER, Initiator, kinit
from logins import PLAIN, Login
from servers import Servers
from side import framed

MODULE = "com.sun.security.auth.module.Krb5LoginModule required"
PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="only-for-tests";'
PLAIN_ADMIN = Login(PLAIN, "admin", "only-for-tests")
JAAS = "listener.name.clients.gssapi.sasl.jaas.config"
LIBRARY = "libgssapi_krb5.so.2"
RULES = "sasl.kerberos.principal.to.local.rules"


def unframed(servers: Servers) -> str:
    cluster = Kerberized(servers).start_alone()
    for is_mutual in (False, True):
        caller, initiator = cluster.unauthenticated(), Initiator(cluster.kdc, ALICE, is_mutual=is_mutual)
        caller.must("SaslHandshake", 0, {"mechanism": "GSSAPI"})
        caller.connection.sendall(framed(initiator.token))
        if is_mutual:
            caller.connection.sendall(framed(initiator.step(caller.next_frame())))
        assert initiator.unwrap(caller.next_frame())[0] == NO_SECURITY_LAYER[0]
        # The last message gets no response.
        caller.connection.sendall(framed(initiator.wrap(NO_SECURITY_LAYER)))
        assert user_of(caller) == "alice"
    return "after SaslHandshake version 0, with and without mutual authentication"


def jaas_file(servers: Servers) -> str:
    """Millrace only."""
    cluster = Kerberized(servers)
    file = servers.directory / "jaas.conf"
    file.write_text(f"KafkaServer {{\n{PLAIN_MODULE}\n{cluster.kdc.jaas(BROKER)}\n}};\n")
    node, = cluster.quorum({1: "millrace"})
    java_options = f"KAFKA_OPTS={cluster.kdc.java_option} -Djava.security.auth.login.config={file}"
    node.launcher = ["env", "KRB5_CONFIG=/dev/null", java_options]
    cluster.start([node], {**http_port.HTTP})
    expect(http_port.topics(), FORBIDDEN, "GSSAPI")
    expect(http_port.topics(Login("GSSAPI", "admin", "")), FORBIDDEN, "GSSAPI")
    node.stop(PATIENCE)

    for listener in LISTENERS:
        del node.settings[f"listener.name.{listener.lower()}.gssapi.sasl.jaas.config"]
    node.settings["sasl.enabled.mechanisms"] = "GSSAPI,PLAIN"
    node.spawn()
    cluster.wait_for(node)
    assert user_of(cluster.caller(ALICE)) == "alice"
    assert json.loads(http_port.request("/api", {"call": "about"})[1])["mechanisms"] == [PLAIN]
    expect(http_port.topics(), UNAUTHORIZED)
    expect(http_port.topics(Login("GSSAPI", "admin", "")), UNAUTHORIZED)
    expect(http_port.topics(PLAIN_ADMIN), OK)
    return "KAFKA_OPTS names krb5.conf and a JAAS file with two mechanisms; the console offers only PLAIN, and nothing without it"


def invalid_settings(servers: Servers) -> str:
    """Millrace only."""
    cluster = Kerberized(servers).start_alone()
    node, entry = cluster.nodes[0], cluster.kdc.jaas(BROKER)
    node.stop(PATIENCE)
    valid = node.settings
    other_voter = {"controller.quorum.voters": f"{valid['controller.quorum.voters']},2@localhost:{cluster.port_of(2) + 1}"}
    cases: list[tuple[str, dict[str, object]]] = [
        ("the default SASL mechanism", {JAAS: None}),
        ("useKeyTab=true", {JAAS: entry.replace("useKeyTab=true", "")}),
        ("no option principal", {JAAS: entry.replace("principal=", "name=")}),
        ("absent.keytab", {JAAS: entry.replace(".keytab", "absent.keytab")}),
        (f"kafka/other.test@{REALM}", {JAAS: entry.replace(BROKER, f"kafka/other.test@{REALM}")}),
        (RULES, {RULES: "RULE:[1:$1]s/a/b"}),
        ("needs sasl.kerberos.service.name", {**other_voter, "sasl.kerberos.service.name": None}),
        ("serviceName", {**other_voter, "listener.name.nodes.gssapi.sasl.jaas.config": entry.replace(";", " serviceName=other;")}),
    ]
    for cause, change in cases:
        node.settings = {name: value for name, value in (valid | change).items() if value is not None}
        node.log.unlink()
        node.spawn()
        assert node.status_at_end(START_SECONDS) > 0 and node.said(cause), f"{change}: expected {cause!r}\n{node.log_tail()}"
    (servers.directory / LIBRARY).touch()
    node.settings, node.launcher = valid, ["env", f"LD_LIBRARY_PATH={servers.directory}"]
    node.spawn()
    assert node.status_at_end(START_SECONDS) > 0 and node.said("install MIT Kerberos"), node.log_tail()
    return f"an unusable library and {len(cases)} invalid settings stop the startup and are named"


def commands(servers: Servers) -> str:
    """Millrace only."""
    cluster = Kerberized(servers).start_alone()
    kdc = cluster.kdc

    def status(entry: str, server: str = cluster.address(), **variables: str) -> str:
        settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.jaas.config": entry, "sasl.kerberos.service.name": SERVICE}
        options = ["--bootstrap-server", server, "--command-config", str(servers.properties("command.properties", settings))]
        done = subprocess.run([paths.MILLRACE, "cluster", "status", *options], capture_output=True, text=True, timeout=PATIENCE,
                              env=os.environ | variables)
        return done.stderr if done.returncode else ""

    from_cache = f"{MODULE} useTicketCache=true;"
    assert "No Kerberos credentials available" in (failure := status(from_cache)), failure
    kinit(kdc, ADMIN)
    assert not (failure := status(from_cache, KRB5CCNAME=str(kdc.ticket_cache(ADMIN)))), failure
    assert not (failure := status(f'{MODULE} useTicketCache=true ticketCache="{kdc.ticket_cache(ADMIN)}";')), failure
    assert not (failure := status(kdc.jaas(ADMIN), KRB5_CONFIG="/dev/null", KAFKA_OPTS=kdc.java_option)), failure
    by_address = status(kdc.jaas(ADMIN), f"127.0.0.1:{cluster.port()}")
    assert (not by_address) == (socket.gethostbyaddr("127.0.0.1")[0] == "localhost"), by_address
    kdc.stop(PATIENCE)
    assert "Cannot contact any KDC" in (failure := status(kdc.jaas(ADMIN))), failure
    assert user_of(cluster.caller(ADMIN)) == "admin"
    return "a command authenticates with a ticket cache or a keytab; clients with a ticket are accepted while the KDC is down"


PARTS = {"unframed": unframed, "jaas-file": jaas_file, "invalid-settings": invalid_settings, "commands": commands}
