"""A connection's principal from its certificate or from SASL, the lifetime of its session, and trust stores."""

import ssl
import time

import pytest

import clock
import error_lines
from certificates import Authority
from harness import Connection, acls, error_codes, messages, wait_until
from harness.acls import Acl, Operation, ResourceType
from harness.connection import HOST
from harness.probes import SASL_AUTHENTICATION_FAILED, is_admitted, is_served
from harness.secured_cluster import ADMIN, BOB
from logins import OAUTHBEARER, PLAIN, SCRAM_256, Login
from tests.security.frames import read_response, request_frame

# The subject of a certificate, and its principal.
SUBJECTS = {
    "/O=b/CN=a": "CN=a,O=b",
    "/CN=a,O=b": r"CN=a\,O\=b",
    "/CN=node,O=Test": r"CN=node\,O\=Test",
    "/CN=admin": "CN=admin",
    "/CN=x/CN=admin": "CN=admin,CN=x",
    "/CN=admin\nx": "CN=admin\nx",
    "/CN=admin ": "CN=admin\\ ",
}
SUPER_USER_SUBJECT = "/O=Test/CN=node"
SCRAM_NAMES = ["a,b", "a=b", "a:b", "User:*", "User:admin", "Admin", "admin ", "lower"]
UNKNOWN_TOPIC = 3
DELAY_SECONDS = 0.5
HOUR = 3600
# Enough to reach every shard.
ATTEMPTS = 4


@pytest.mark.long
def test_an_unusual_name_gets_only_its_own_acls(secured_cluster, connect):
    cluster = secured_cluster
    cluster.users.append("spaced")
    cluster.start(settings={"super.users": "User:admin;User:node; User:spaced ;user:lower;User:CN=node,O=Test"})

    def with_certificate(subject):
        return {"listener": "CERTIFIED", "tls": cluster.tls(subject)}

    def with_token(name):
        return {"login": Login(OAUTHBEARER, name, cluster.issuer.token(name))}

    # The arguments of `connect`, by principal.
    clients = {name: with_certificate(subject) for subject, name in SUBJECTS.items()}
    for name in SCRAM_NAMES:
        clients[name] = {"login": Login.of(name, SCRAM_256)}
        cluster.add_scram_user(clients[name]["login"])
    clients |= {name: with_token(name) for name in ("\N{OTTER}", "n" * 30_000)}
    clients["ANONYMOUS"] = {"listener": "CERTIFIED"}
    clients["bob"] = {"login": BOB, "listener": "SECURED", "tls": cluster.tls(SUPER_USER_SUBJECT)}
    topics = {name: f"own-{number}" for number, name in enumerate(clients)}
    own_acls = [Acl(f"User:{name}", Operation.DESCRIBE, ResourceType.TOPIC, topic) for name, topic in topics.items()]
    acls.grant(cluster.admin, *own_acls)
    clients["*"] = with_token("*")

    for super_user in (connect(Login.of("spaced")), connect(**with_certificate(SUPER_USER_SUBJECT))):
        assert acls.listed(super_user) == set(own_acls)
    request = {"topics": [{"name": topic} for topic in topics.values()], "allow_auto_topic_creation": False}
    for name, client in clients.items():
        response = connect(**client).call("Metadata", 9, request)
        allowed = [topic["name"] for topic in response["topics"] if topic["error_code"] == UNKNOWN_TOPIC]
        assert allowed == ([topics[name]] if name in topics else []), repr(name[:40])
    assert error_codes(connect().authenticate(Login.of("n" * 100_000, SCRAM_256))) == {SASL_AUTHENTICATION_FAILED}


def test_a_client_can_read_why_its_authentication_failed(secured_cluster, connect):
    """The client's next request lies unread at the broker, where a plain close would reset the connection."""
    secured_cluster.start(settings={"connection.failed.authentication.delay.ms": int(DELAY_SECONDS * 1000)})
    next_request = messages.produce("any", bytes(30_000))
    wrong_password = request_frame("SaslAuthenticate", 2, {"auth_bytes": b"\0admin\0wrong"})
    for listener in ("SASL", "SECURED"):
        connection = connect(listener=listener)
        connection.checked_call("SaslHandshake", 1, {"mechanism": PLAIN})
        began = time.monotonic()
        connection.socket.sendall(wrong_password + request_frame("Produce", 9, next_request))
        assert error_codes(read_response(connection.socket, "SaslAuthenticate", 2)) == {SASL_AUTHENTICATION_FAILED}
        assert time.monotonic() - began > 0.9 * DELAY_SECONDS, "a wrong password was rejected without the delay"
        assert connection.socket.recv(1) == b""

    foreign = secured_cluster.tls()
    foreign.load_cert_chain(
        Authority(secured_cluster.directory / "foreign", "Foreign CA").sign("node", "/O=Test/CN=node")
    )
    with pytest.raises(ssl.SSLError) as failure:
        connect(listener="CERTIFIED", tls=foreign).call("Produce", 9, next_request)
    assert "ALERT" in failure.value.reason


def test_replaced_stores_apply_to_new_connections_and_to_resumed_sessions(secured_cluster, connect):
    (node,) = secured_cluster.start()
    context = secured_cluster.tls("/CN=carl")
    earlier, anonymous = connect(listener="CERTIFIED", tls=context), connect(listener="CERTIFIED")

    def replace(setting, store):
        secured_cluster.admin.alter_broker(f"listener.name.certified.{setting}", store)

    def is_served_with_earlier_session():
        with Connection(node.listeners["CERTIFIED"].port) as connection:
            session = earlier.socket.session
            connection.socket = context.wrap_socket(connection.socket, server_hostname=HOST, session=session)
            return is_served(connection)

    def is_rejected():
        return not any(is_admitted(secured_cluster.connect, listener="CERTIFIED", tls=context) for _ in range(ATTEMPTS))

    def served_certificate():
        with secured_cluster.connect(listener="CERTIFIED") as connection:
            return connection.socket.getpeercert(binary_form=True)

    assert is_served(earlier)
    assert is_served_with_earlier_session()
    replace("ssl.truststore.location", Authority(secured_cluster.directory / "other", "Other CA").certificate)
    wait_until(is_rejected, "the former CA is no longer trusted")
    for _ in range(ATTEMPTS):
        assert not is_served_with_earlier_session(), "a session outlives the trust in its certificate"

    key_store = secured_cluster.authority.sign("renewed", "/O=Test/CN=node").with_name("renewed.p12")
    replace("ssl.keystore.location", key_store)
    renewed = ssl.PEM_cert_to_DER_cert(key_store.with_suffix(".pem").read_text())
    wait_until(lambda: served_certificate() == renewed, "the new certificate is served")
    assert is_served(anonymous), "an open connection has ended with the change"


@pytest.mark.long
def test_tokens_expire_by_the_wall_clock_and_sessions_do_not(secured_cluster, connect, directory):
    node, seconds_ahead = secured_cluster.add(), directory / "clock"
    node.prefix = clock.command(clock.build(directory), seconds_ahead)
    secured_cluster.start()
    lasting = connect(ADMIN, "SECURED")
    created = lasting.checked_call("CreateDelegationToken", 3, messages.create_token(lifetime_ms=HOUR * 1000))
    tokens = [Login.by_delegation(created), Login(OAUTHBEARER, "olga", secured_cluster.issuer.token("olga"))]
    for token in tokens:
        secured_cluster.wait_for_user(token)

    node.expect_errors(*error_lines.CLOCK_JUMP)
    seconds_ahead.write_text(str(2 * HOUR))
    wait_until(lambda: not any(is_admitted(secured_cluster.connect, token) for token in tokens), "the tokens expire")
    assert is_served(lasting), "a SASL session has ended with a jump of the clock"

    brief = connect(ADMIN, "BRIEF")
    assert is_served(brief)
    seconds_ahead.write_text(str(-HOUR))
    wait_until(lambda: not is_served(brief), "a short SASL session ends although the clock went back")


@pytest.mark.long
def test_a_certificate_without_extensions_needs_a_trusted_ca_and_a_valid_date(secured_cluster, directory):
    """OpenSSL before 3.2 makes such certificates in X.509 version 1."""
    secured_cluster.start()
    trusted, namesake = secured_cluster.authority, Authority(directory / "namesake")
    for authority, days, is_valid in ((namesake, 9, False), (trusted, -1, False), (trusted, 9, True)):
        context = secured_cluster.tls()
        context.load_cert_chain(authority.sign("old", "/CN=old", key="rsa:2048", days=days, has_extensions=False))
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context.maximum_version = version
            is_accepted = is_admitted(secured_cluster.connect, listener="CERTIFIED", tls=context)
            assert is_accepted == is_valid, (version, authority.directory, days)
