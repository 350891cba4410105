"""The HTTP port grants no more than the listeners do, and unauthenticated connections block no probe or client."""

import contextlib
import http.client
import json
import select
import socket
import ssl

import pytest

import error_lines
from certificates import Authority
from harness import TIMEOUT, Connection, acls, error_codes, run, wait_until
from harness.acls import ALLOW, DENY, Acl, Operation, ResourceType
from harness.connection import HOST, INT32
from harness.frames import framed
from harness.http_port import FORBIDDEN, OK, UNAUTHORIZED, expect, request, topics
from harness.probes import is_admitted
from harness.secured_cluster import ADMIN, ALICE, BOB
from harness.startup import add_standalone, minimal_settings, starts
from logins import PLAIN, Login
from tests.security.frames import read_response, request_frame
from tests.security.waits import wait_for_log

pytestmark = pytest.mark.usefixtures("millrace_only")

# Both exist only in the network namespace of an isolated test.
THIS_HOST, OTHER_HOST = "10.77.0.1", "10.77.0.2"
BROWSER, OTHER_BROWSER = "127.0.0.77", "127.0.0.78"
NOT_FOUND, UNAVAILABLE = 404, 503
# Below the broker's timeouts for stalled connections (10 s for HTTP, 25 s for SASL), which would end a blockage too.
HTTP_SECONDS, SASL_SECONDS = 8, 20
TCP_SEGMENT_BYTES = 1448
WITHOUT_BODY = b"POST /api HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n"


@pytest.fixture
def node(cluster):
    return add_standalone(cluster)


@pytest.fixture
def authority(directory):
    return Authority(directory / "certificates")


def start(node, settings):
    """Also restarts it, without its earlier settings."""
    if node.alive():
        node.stop()
    node.settings = minimal_settings(node) | settings
    assert starts(node)


def key_store(authority):
    own = authority.sign("node", "/CN=node", f"DNS:localhost,IP:{HOST},IP:{THIS_HOST}")
    return {"ssl.keystore.type": "PEM", "ssl.keystore.location": own}


def trust_store(authority):
    return {"ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}


def trusting(authority):
    return ssl.create_default_context(cafile=authority.certificate)


def sasl(node, protocol, host=HOST):
    return {
        "listeners": f"{protocol}://{host}:{node.port}",
        "advertised.listeners": f"{protocol}://{node.address}",
        "sasl.enabled.mechanisms": PLAIN,
        f"listener.name.{protocol.lower()}.plain.sasl.jaas.config": ALICE.jaas([ALICE.user]),
    }


def stall(cleanup, port, count, sent):
    for _ in range(count):
        stream = cleanup.enter_context(socket.create_connection((HOST, port), TIMEOUT))
        stream.setblocking(False)
        with contextlib.suppress(ConnectionError):  # the broker may have evicted it already
            stream.send(sent)


def padded(frame, size):
    """Replaces the empty tagged fields at the end of a request with one unknown field of `size` bytes."""
    length, rest = bytearray(), size
    while rest >= 0x80:
        length.append(rest & 0x7F | 0x80)
        rest >>= 7
    field_count, tag = 1, 99
    return framed(frame[INT32.size : -1] + bytes([field_count, tag, *length, rest]) + bytes(size))


def test_the_http_port_does_not_bypass_client_certificates(cluster, node, authority, directory):
    address = node.http_address
    settings = {
        **key_store(authority),
        **trust_store(authority),
        "listeners": f"LOCAL://{node.address},CLIENTS://{HOST}:{cluster.reserve_port()}",
        "listener.security.protocol.map": "LOCAL:SSL,CLIENTS:SSL",
        "inter.broker.listener.name": "CLIENTS",
        "listener.name.clients.ssl.client.auth": "required",
    }
    start(node, settings)
    expect(topics(address), FORBIDDEN, "millrace.console.listener=LOCAL")
    start(node, settings | {"millrace.console.listener": "LOCAL"})
    expect(topics(address), OK)

    anonymous, trusted, foreign = (trusting(authority) for _ in range(3))
    trusted.load_cert_chain(authority.sign("client", "/CN=client", usage="client"))
    foreign.load_cert_chain(Authority(directory / "foreign").sign("client", "/CN=client", usage="client"))
    start(node, settings | {"millrace.console.listener": "CLIENTS", "millrace.http.tls": True})
    for probe in ("/healthz", "/readyz"):
        expect(request(address, probe, tls=anonymous), OK)
        expect(request(address, probe), OK)
    expect(request(address, "/unformatted"), NOT_FOUND)  # by which a pod with an empty volume finds a running node
    proxied = {"X-Forwarded-For": OTHER_HOST}
    hidden = request(address, "/safe-to-stop", headers=proxied, tls=anonymous)
    assert hidden == (UNAVAILABLE, "503 Service Unavailable\n")
    expect(request(address, "/safe-to-stop", headers=proxied, tls=trusted), UNAVAILABLE, "majority")
    expect(request(address, "/safe-to-stop"), UNAVAILABLE, "majority")
    for tls in (anonymous, None):
        expect(request(address, "/metrics", tls=tls), FORBIDDEN, "certificate")
    expect(request(address, "/metrics", tls=trusted), OK)
    expect(topics(address, tls=trusted), FORBIDDEN)
    with pytest.raises((ssl.SSLError, ConnectionError)):
        request(address, "/metrics", tls=foreign)


def test_users_authenticate_at_the_console_of_a_broker_without_a_trust_store(node, authority):
    start(node, key_store(authority) | sasl(node, "SASL_SSL"))
    expect(topics(node.http_address, ALICE), OK)


def test_the_console_reads_the_key_store_only_when_the_listener_does(node, authority, directory):
    start(node, key_store(authority) | sasl(node, "SASL_SSL") | {"millrace.tls.files.check.interval.ms": 100})
    file, renewed = node.settings["ssl.keystore.location"], Authority(directory / "renewed", "Other CA")
    node.expect_errors(*error_lines.FAILED_TLS_RELOAD)
    expect(topics(node.http_address, ALICE), OK)
    file.write_text("not a key store")
    expect(topics(node.http_address, ALICE), OK)
    key_store(renewed)["ssl.keystore.location"].replace(file)
    tls = trusting(renewed)
    wait_until(lambda: is_admitted(Connection, node.port, tls, login=ALICE), "the listener has the new certificate")
    expect(topics(node.http_address, ALICE), OK)


def test_the_json_banner_has_each_port_with_its_protocol_and_users(node):
    start(node, sasl(node, "SASL_PLAINTEXT") | {"millrace.log.format": "json"})
    banner = wait_until(lambda: node.log_lines('"ready".*}$'), "the banner is logged")[0]
    assert json.loads(banner)["ports"].split(" | ") == [
        f"SASL_PLAINTEXT://{node.address} [SASL_PLAINTEXT] SASL users (PLAIN): full access (no authorizer)",
        f"http://{node.http_address} [HTTP] anyone on this machine: metrics and health checks; "
        "read-only console, with the authentication and ACLs of a client listener",
    ]


@pytest.mark.long
@pytest.mark.isolated
def test_other_hosts_get_no_console_that_is_weaker_than_the_listener(node, authority):
    for host in (THIS_HOST, OTHER_HOST):
        run("ip", "address", "add", host, "dev", "lo")
    local, public = node.http_address, f"{THIS_HOST}:{node.http_port}"
    exposed = {"millrace.http.listener": f":{node.http_port}"}
    secured = exposed | key_store(authority) | trust_store(authority) | sasl(node, "SASL_SSL", host="")

    start(node, secured)
    expect(topics(local, ALICE), OK)
    expect(topics(public, ALICE, source=OTHER_HOST), FORBIDDEN, "millrace.http.tls")
    expect(request(public, "/api", {"call": "about"}, source=OTHER_HOST), FORBIDDEN)  # so no password field is shown
    expect(request(public, "/metrics", source=OTHER_HOST), OK)
    start(node, secured | {"millrace.console.allow.plaintext": True})
    expect(topics(public, ALICE, source=OTHER_HOST), OK)
    start(node, secured | {"millrace.http.tls": True})
    expect(topics(public, ALICE, source=OTHER_HOST, tls=trusting(authority)), OK)
    expect(topics(public, ALICE, source=OTHER_HOST), FORBIDDEN, "HTTPS")

    start(node, exposed | sasl(node, "SASL_PLAINTEXT", host=""))
    expect(topics(local, ALICE), OK)
    expect(topics(public, ALICE, source=OTHER_HOST), FORBIDDEN, "HTTPS")
    expect(request(public, "/api", {"call": "about"}, source=OTHER_HOST), FORBIDDEN)

    anonymous = exposed | {"listeners": f"PLAINTEXT://{THIS_HOST}:{node.port}", "super.users": "User:ANONYMOUS"}
    anonymous["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    start(node, anonymous)
    expect(topics(local), OK)
    expect(topics(public, source=OTHER_HOST), FORBIDDEN, "enforces ACLs")
    start(node, anonymous | {"millrace.console.listener": "PLAINTEXT"})
    expect(topics(public, source=OTHER_HOST), OK)

    start(node, exposed)
    expect(topics(local), OK)
    expect(topics(public, source=OTHER_HOST), FORBIDDEN, "not open on this address")
    start(node, exposed | {"listeners": f"PLAINTEXT://{THIS_HOST}:{node.port}"})
    expect(topics(public, source=OTHER_HOST), OK)


def test_the_console_does_not_bypass_acls_that_name_hosts_or_address_ranges(secured_cluster):
    (node,) = secured_cluster.start()
    admin, address = secured_cluster.admin, node.http_address

    def acl(login, host, permission):
        return Acl(
            f"User:{login.user}", Operation.ALL, ResourceType.TOPIC, "payroll", permission_type=permission, host=host
        )

    def check_only_the_browser_is_denied():
        for login in (ALICE, BOB):
            expect(topics(address, login, source=BROWSER), FORBIDDEN, "ACL")
        expect(topics(address, BOB, source=OTHER_BROWSER), OK, "payroll")

    admin.create_topic("payroll")
    expect(topics(address, ALICE, source=BROWSER), OK)
    by_host = acls.creation(acl(BOB, "*", ALLOW), acl(BOB, BROWSER, DENY), acl(ALICE, HOST, ALLOW))
    admin.checked_call("CreateAcls", 1, by_host)
    wait_until(lambda: "payroll" in topics(address, ALICE).body, "the ACLs apply")
    check_only_the_browser_is_denied()
    expect(topics(address, ADMIN, source=BROWSER), OK, "payroll")

    acls.revoke(admin)
    acls.grant(
        admin,
        acl(BOB, "127.0.0.0/8", ALLOW),
        acl(BOB, "10.255.255.0/30", ALLOW),
        acl(BOB, "127.0.0.76/31", DENY),
        acl(ALICE, "127.0.0.0/30", ALLOW),
    )
    check_only_the_browser_is_denied()


def test_the_console_refuses_an_address_that_may_not_connect_to_the_listeners(cluster, node):
    address, overrides = node.http_address, "max.connections.per.ip.overrides"
    start(node, {"max.connections.per.ip": 0, overrides: f"{HOST}:100,{BROWSER}:100"})
    expect(topics(address, source=BROWSER), OK)
    expect(topics(address, source=OTHER_BROWSER), FORBIDDEN, overrides)
    for path in ("/healthz", "/metrics"):
        expect(request(address, path, source=OTHER_BROWSER), OK)
    cluster.admin.alter_brokers({overrides: f"{HOST}:100,{BROWSER}:0"})
    wait_until(lambda: topics(address, source=BROWSER).status == FORBIDDEN, "the console follows the dynamic config")


def test_a_user_does_not_wait_behind_failing_authentications_from_another_address(node, cleanup):
    """Each failed authentication holds a thread of the console for the broker's delay."""
    start(node, sasl(node, "SASL_PLAINTEXT") | {"connection.failed.authentication.delay.ms": 500})
    wrong = json.dumps({"call": "topics", "login": {"mechanism": PLAIN, "user": ALICE.user, "secret": "wrong"}})
    flood = [http.client.HTTPConnection(HOST, node.http_port, TIMEOUT, (BROWSER, 0)) for _ in range(120)]
    responses = select.poll()
    for connection in flood:
        cleanup.callback(connection.close)
        connection.request("POST", "/api", wrong.encode(), {"Content-Type": "application/json"})
        responses.register(connection.sock, select.POLLIN)
    expect(topics(node.http_address, ALICE), OK)
    served_before_the_user = len(responses.poll(0))
    assert served_before_the_user < len(flood) / 2
    assert flood[0].getresponse().status == UNAUTHORIZED


def test_browsers_get_metrics_only_by_known_host_names(node):
    """Against DNS rebinding. Scrapers may use any name."""
    start(node, {"millrace.console.hosts": "known.example"})

    def status(path, host, headers):
        return request(node.http_address, path, headers={"Host": host, **headers}).status

    for browser in ({"User-Agent": "Mozilla/5.0"}, {"User-Agent": "disguised", "Accept-Language": "*"}):
        assert status("/metrics", "foreign.example", browser) == FORBIDDEN
        assert status("/metrics", "known.example", browser) == OK
        assert status("/healthz", "foreign.example", browser) == OK
    assert status("/metrics", "foreign.example", {"User-Agent": "Prometheus/3.5.0"}) == OK


def test_a_failed_authentication_at_the_console_is_logged_with_the_address_of_the_browser(node):
    start(node, sasl(node, "SASL_PLAINTEXT"))
    expect(topics(node.http_address, Login(PLAIN, ALICE.user, "wrong"), source=BROWSER), UNAUTHORIZED)
    wait_for_log(node, f"peer={BROWSER}:")


def test_probes_and_scrapes_are_served_beside_stalled_connections(node):
    start(node, {})
    for sent in (b"", b"GET /hea", WITHOUT_BODY):
        with contextlib.ExitStack() as stalled:
            stall(stalled, node.http_port, 200, sent)
            for path in ("/healthz", "/readyz", "/metrics"):
                expect(request(node.http_address, path, timeout=HTTP_SECONDS), OK)


def test_a_large_authentication_succeeds_beside_stalled_ones_that_would_fill_the_memory(node, cleanup):
    start(node, sasl(node, "SASL_PLAINTEXT"))
    for size in (10_000, 100_000):
        stall(cleanup, node.port, 40, INT32.pack(524_000) + bytes(300_000))
        # A tagged field that the broker skips makes the request as long as a large token.
        frame = padded(request_frame("SaslAuthenticate", 2, {"auth_bytes": ALICE.only_message()}), size)
        with node.connect() as connection:
            connection.checked_call("SaslHandshake", 1, {"mechanism": PLAIN})
            connection.socket.settimeout(SASL_SECONDS)
            connection.socket.sendall(frame[:TCP_SEGMENT_BYTES])
            assert is_admitted(Connection, node.port, login=ALICE), "a short authentication fails"
            connection.socket.sendall(frame[TCP_SEGMENT_BYTES:])
            assert not error_codes(read_response(connection.socket, "SaslAuthenticate", 2)), f"with {size} bytes"
    wait_for_log(node, "newer ones need the memory")
