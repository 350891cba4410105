"""Millrace's own use of Kerberos: JAAS files, the console, invalid settings, the replay cache, and commands."""

import json
import re
import socket

import pytest

from harness import TIMEOUT, http_port, millrace, wait_until
from harness.http_port import FORBIDDEN, OK, UNAUTHORIZED, expect
from logins import PLAIN, Login
from tests.kerberos.gssapi import LIBRARY, Initiator
from tests.kerberos.kdc import BROKER_PRINCIPAL, LOGIN_MODULE, REALM
from tests.kerberos.kerberos_cluster import ADMIN, ALICE, RULES, accepted_user, jaas_setting

pytestmark = [pytest.mark.needs("kerberos"), pytest.mark.usefixtures("millrace_only")]

PLAIN_ADMIN, GSSAPI_ADMIN = Login(PLAIN, "admin", "only-for-tests"), Login("GSSAPI", "admin", "")
PLAIN_MODULE = f'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="{PLAIN_ADMIN.password}";'


def test_kafka_opts_name_a_jaas_file_and_the_console_offers_only_plain(cluster):
    file = cluster.directory / "jaas.conf"
    file.write_text(f"KafkaServer {{\n{PLAIN_MODULE}\n{cluster.kdc.jaas(BROKER_PRINCIPAL)}\n}};\n")
    node = cluster.add()
    java_options = f"{cluster.kdc.java_option} -Djava.security.auth.login.config={file}"
    node.prefix = ["env", "KRB5_CONFIG=/dev/null", f"KAFKA_OPTS={java_options}"]
    cluster.start()
    console = node.http_address
    expect(http_port.topics(console), FORBIDDEN, "GSSAPI")
    expect(http_port.topics(console, GSSAPI_ADMIN), FORBIDDEN, "GSSAPI")

    for listener in cluster.protocols:
        del node.settings[jaas_setting(listener)]
    node.settings["sasl.enabled.mechanisms"] = "GSSAPI,PLAIN"
    node.restart()
    assert accepted_user(cluster, Initiator(cluster.kdc, ALICE)) == "alice"
    assert json.loads(http_port.request(console, "/api", {"call": "about"}).body)["mechanisms"] == [PLAIN]
    expect(http_port.topics(console), UNAUTHORIZED)
    expect(http_port.topics(console, GSSAPI_ADMIN), UNAUTHORIZED)
    expect(http_port.topics(console, PLAIN_ADMIN), OK)


def assert_startup_fails(node, cause):
    node.log.unlink()
    node.spawn()
    assert node.status_at_end(TIMEOUT) > 0, cause
    assert node.log_lines(re.escape(cause)), f"no {cause!r} in\n{node.log_tail()}"


def test_invalid_settings_and_an_unusable_library_stop_the_startup_and_are_named(cluster):
    [node] = cluster.start()
    node.stop()
    valid, entry = node.settings, cluster.kdc.jaas(BROKER_PRINCIPAL)
    clients_jaas, other_host = jaas_setting("CLIENTS"), f"kafka/other.test@{REALM}"
    two_voters = {
        "controller.quorum.voters": f"{valid['controller.quorum.voters']},2@localhost:{cluster.reserve_port()}"
    }
    changes_by_cause = {
        "the default SASL mechanism": {clients_jaas: None},
        "useKeyTab=true": {clients_jaas: entry.replace("useKeyTab=true", "")},
        "no option principal": {clients_jaas: entry.replace("principal=", "name=")},
        "absent.keytab": {clients_jaas: entry.replace(".keytab", "absent.keytab")},
        other_host: {clients_jaas: entry.replace(BROKER_PRINCIPAL, other_host)},
        RULES: {RULES: "RULE:[1:$1]s/a/b"},
        "needs sasl.kerberos.service.name": two_voters | {"sasl.kerberos.service.name": None},
        "serviceName": two_voters | {jaas_setting("NODES"): entry.replace(";", " serviceName=other;")},
    }
    for cause, changes in changes_by_cause.items():
        node.settings = valid | changes
        assert_startup_fails(node, cause)
    (cluster.directory / LIBRARY).touch()
    node.settings, node.prefix = valid, ["env", f"LD_LIBRARY_PATH={cluster.directory}"]
    assert_startup_fails(node, "install MIT Kerberos")


def test_an_unwritable_replay_cache_is_reported_at_startup(cluster):
    warning = "replay cache is not writable"
    [node] = cluster.start()
    assert not node.log_lines(warning)
    node.stop()
    node.prefix = ["env", f"KRB5RCACHEDIR={cluster.directory}/absent"]
    node.spawn()
    wait_until(lambda: node.log_lines(warning), "the node warns")


def test_a_command_authenticates_with_a_ticket_cache_or_a_keytab(cluster):
    [node] = cluster.start()
    kdc = cluster.kdc

    def status(jaas, server=None, **variables):
        config = cluster.write_command_config(jaas, {"security.protocol": "SASL_PLAINTEXT"})
        options = ["--bootstrap-server", server or cluster.address(), "--command-config", config]
        return millrace("cluster", "status", *options, status=None, environment=variables)

    def assert_fails(result, cause):
        assert result.returncode != 0 and cause in result.stderr

    def assert_succeeds(result):
        assert result.returncode == 0, result.stderr

    from_cache = f"{LOGIN_MODULE} useTicketCache=true;"
    assert_fails(status(from_cache), "No Kerberos credentials available")
    kdc.kinit(ADMIN)
    assert_succeeds(status(from_cache, KRB5CCNAME=str(kdc.ticket_cache(ADMIN))))
    assert_succeeds(status(f'{LOGIN_MODULE} useTicketCache=true ticketCache="{kdc.ticket_cache(ADMIN)}";'))
    assert_succeeds(status(kdc.jaas(ADMIN), KRB5_CONFIG="/dev/null", KAFKA_OPTS=kdc.java_option))
    by_address = status(kdc.jaas(ADMIN), node.address)
    assert (by_address.returncode == 0) == (socket.gethostbyaddr(node.host)[0] == "localhost"), by_address.stderr

    kdc.stop()
    assert_fails(status(kdc.jaas(ADMIN)), "Cannot contact any KDC")
    assert accepted_user(cluster, Initiator(kdc, ADMIN)) == "admin", "a client with a ticket needs no KDC"
