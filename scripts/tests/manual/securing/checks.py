"""What must hold in a cluster during and after a procedure of deploy/docs/securing.md."""

import ssl
import uuid

import pytest

from harness import BROKER, CONTROLLER, Connection, acls, error_codes, messages, wait_until
from harness.connection import FETCH_VERSION
from harness.http_port import console_shows_record
from harness.probes import REFUSALS, is_admitted
from logins import ITERATIONS, SCRAM_512, Login, Scram
from tests.manual.securing.application import GROUP, TOPIC
from tests.manual.securing.page import blocks

METADATA_TOPIC_ID = uuid.UUID(int=1)
FETCH_WITH_ENDPOINTS = 17
GUEST = Login.of("guest", SCRAM_512)
UNKNOWN_USERS = ("nobody", "somebody")


def tls(server):
    return ssl.create_default_context(cafile=server.etc / "ca.pem")


def connect(server, listener, context=None, login=None):
    return Connection(server.port(listener), context, host="localhost", login=login)


def connect_as_node(server, listener="INTERNAL"):
    context = tls(server)
    context.load_cert_chain(server.etc / "node.pem")
    return connect(server, listener, context)


def connect_as_client(server, login=None):
    return connect(server, "CLIENT", tls(server), login)


def secured_listeners(server):
    by_role = {BROKER: {"CLIENT", "INTERNAL"}, CONTROLLER: {"QUORUM"}}
    return set().union(*(listeners for role, listeners in by_role.items() if role in server.node.roles))


def check_leader_addresses(site):
    """Each controller listener names the leader's port for that listener, whichever one the controllers use."""
    # The epoch is old, so that the leader names itself too.
    partition = {"current_leader_epoch": 0, "partition_max_bytes": 1}
    request = {"topics": [{"topic_id": METADATA_TOPIC_ID, "partitions": [partition]}]}

    def check(connection, listener):
        leaders = wait_until(
            lambda: connection.call("Fetch", FETCH_WITH_ENDPOINTS, request).get("node_endpoints"),
            "the controller names the leader",
        )
        for leader in leaders:
            assert leader["port"] == site.cluster.node(leader["node_id"]).listeners[listener].port, listener

    for server in site.controllers:
        with connect(server, "CONTROLLER") as plaintext, connect_as_node(server, "QUORUM") as secured:
            check(plaintext, "CONTROLLER")
            check(secured, "QUORUM")


def check_secured(site):
    with connect_as_node(site.brokers[0]) as admin:
        admin.checked_call("AlterUserScramCredentials", 0, {"upsertions": [GUEST.credential()]})
    for server in site.servers:
        check_listening_ports(server)
        check_anonymous(server)
    for server in site.brokers:
        check_user_without_acl(server)
    check_java_settings(site)


def check_listening_ports(server):
    node, listeners = server.node, secured_listeners(server)
    sockets = [line.split() for line in server.run("ss -Hltnp").splitlines() if f"pid={node.pid}," in line]
    ports = {int(fields[3].rpartition(":")[2]) for fields in sockets}
    assert ports == {*map(server.port, listeners), node.http_port}
    printed = server.run("millrace config /etc/millrace/server.properties")
    assert printed.count(": limited by ACLs") == len(listeners), printed
    assert "User:ANONYMOUS" not in printed
    warnings = [line for line in printed.splitlines() if line.startswith("# ") and f"({server.file}:" in line]
    assert not warnings


def check_anonymous(server):
    """No listener responds, whereas the node's certificate gets a response to the same request."""
    for listener in secured_listeners(server):
        for context in (None, tls(server)):
            with pytest.raises(REFUSALS) as refusal, connect(server, listener, context) as connection:
                connection.call("DescribeAcls", 3, acls.EVERY.as_filter())
            assert not isinstance(refusal.value, ssl.SSLCertVerificationError | ConnectionRefusedError)
    for listener in secured_listeners(server) - {"CLIENT"}:
        with connect_as_node(server, listener) as connection:
            assert acls.listed(connection)
    assert not console_shows_record(server.node.http_address, TOPIC)


def check_user_without_acl(server):
    own_acl = acls.Acl(f"User:{GUEST.user}", acls.Operation.READ, acls.ResourceType.TOPIC, TOPIC)
    requests = [
        ("Fetch", FETCH_VERSION, messages.fetch(TOPIC), acls.TOPIC_AUTHORIZATION_FAILED),
        ("Produce", 9, messages.produce(TOPIC), acls.TOPIC_AUTHORIZATION_FAILED),
        ("CreateTopics", 7, messages.create_topics("other"), acls.TOPIC_AUTHORIZATION_FAILED),
        ("JoinGroup", 5, messages.join_group(GROUP), acls.GROUP_AUTHORIZATION_FAILED),
        ("CreateAcls", 3, acls.creation(own_acl), acls.CLUSTER_AUTHORIZATION_FAILED),
        ("AlterUserScramCredentials", 0, {"upsertions": [GUEST.credential()]}, acls.CLUSTER_AUTHORIZATION_FAILED),
    ]
    wait_until(lambda: is_admitted(connect_as_client, server, GUEST), f"{server.node.name} knows the new user")
    with connect_as_client(server, GUEST) as guest:
        assert guest.checked_call("Metadata", 1, {"topics": None})["topics"] == []
        for api, version, request, error in requests:
            assert error_codes(guest.call(api, version, request)) == {error}, f"{server.node.name}: {api}"


def check_java_settings(site):
    """The page's properties for Java clients work with the bundled commands."""
    java, _ = blocks("Connect the clients", "properties")
    lines = [f"{name}={value}\n" for name, value in site.outside.settings(java).items()]
    (site.outside.home / "client.properties").write_text("".join(lines))
    command = f"millrace consume {TOPIC} --partition 0 --count 1 --command-config client.properties"
    assert site.outside.run(command) == "0\n"


def scram_parameters(server, user):
    """The salt and the iteration count of the server's first message."""
    with connect_as_client(server) as connection:
        connection.checked_call("SaslHandshake", 1, {"mechanism": SCRAM_512})
        response = connection.checked_call(
            "SaslAuthenticate", 2, {"auth_bytes": Scram(Login.of(user, SCRAM_512)).first}
        )
    fields = dict(field.split("=", 1) for field in response["auth_bytes"].decode().split(","))
    return fields["s"], int(fields["i"])


def decoys(site):
    """The SCRAM parameters of unknown users, on which all brokers must agree."""
    first, *others = ([scram_parameters(server, user) for user in UNKNOWN_USERS] for server in site.brokers)
    assert others == [first] * len(others), "the decoys differ between brokers"
    assert len(set(first)) == len(UNKNOWN_USERS), "unknown users share a salt"
    _, real_iterations = scram_parameters(site.brokers[0], "shop")
    assert {iterations for _, iterations in first} == {real_iterations} == {ITERATIONS}
    return first
