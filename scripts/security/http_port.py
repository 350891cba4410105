"""The HTTP port grants no more than the listeners do, and unauthenticated connections block neither probes nor authentication."""
import contextlib
import ctypes
import http.client
import json
import os
import pathlib
import re
import select
import socket
import ssl
import struct
import subprocess
from collections.abc import Callable, Iterator

import error_lines
import network
import paths
import usual
from acls import ALLOW, DENY, Acl, Kind, Operation, creation, grant, revoke
from caller import KEYS, PATIENCE, Caller, soon
from certificates import Authority
from guarded import ADMIN, ALICE, BOB, alone
from logins import PLAIN, Login
from servers import Servers, until
from skips import Skipped

from broker import Broker

PORT = paths.FIRST_PORT
HTTP_PORT = PORT + 19
LOOPBACK = "127.0.0.1"
# Both exist only in the test's own network namespace.
THIS_HOST, OTHER_HOST = network.address_of(1), network.address_of(2)
CLONE_NEWNET = 0x40000000
BROKER_RESOURCE = 4
OK, UNAUTHORIZED, FORBIDDEN = 200, 401, 403
HTTP = {"millrace.http.listener": f"{LOOPBACK}:{HTTP_PORT}"}
# Below the broker's timeouts for stalled connections (10 s for HTTP, 25 s for SASL), which would end a blockage too.
HTTP_SECONDS, SASL_SECONDS = 8, 20


def request(path: str, body: object = None, headers: dict[str, str] | None = None, tls: ssl.SSLContext | None = None,
            source: str = LOOPBACK, seconds: float = PATIENCE) -> tuple[int, str]:
    host = THIS_HOST if source == OTHER_HOST else LOOPBACK
    connection = (http.client.HTTPSConnection(host, HTTP_PORT, timeout=seconds, source_address=(source, 0), context=tls) if tls
                  else http.client.HTTPConnection(host, HTTP_PORT, seconds, (source, 0)))
    with contextlib.closing(connection):
        method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
        connection.request(method, path, data, {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        return response.status, response.read().decode()


def topics(login: Login | None = None, source: str = LOOPBACK, tls: ssl.SSLContext | None = None) -> tuple[int, str]:
    credentials = login and {"mechanism": login.mechanism, "user": login.user, "secret": login.password}
    return request("/api", {"call": "topics", "login": credentials}, tls=tls, source=source)


def expect(response: tuple[int, str], status: int, text: str = "") -> None:
    assert response[0] == status, f"expected {status}: {response[0]} {response[1][:300]}"
    assert text in response[1], f"expected {text!r}: {response[1][:300]}"


@contextlib.contextmanager
def running(servers: Servers, settings: dict[str, object]) -> Iterator[Broker]:
    """A standalone node with a directory of its own."""
    node = Broker("millrace", PORT, servers.directory / f"node-{len(servers.processes)}", 1, HTTP | settings)
    servers.processes.append(node)
    node.spawn()
    until("the node is ready", lambda: "Kafka Server started" in node.log.read_text(), PATIENCE, node, pause=0.05)
    yield node
    node.kill()


@contextlib.contextmanager
def own_network() -> Iterator[None]:
    """Moves this thread, and the processes that it starts, into a network namespace with two addresses beside loopback."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net") as original:
        if libc.unshare(CLONE_NEWNET) != 0:
            raise Skipped(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
        try:
            commands = f"link set lo up\naddress add {THIS_HOST} dev lo\naddress add {OTHER_HOST} dev lo\n"
            subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())


def key_store(authority: Authority) -> dict[str, object]:
    own = authority.sign("node", "/CN=node", f"DNS:localhost,IP:{LOOPBACK},IP:{THIS_HOST}")
    return {"ssl.keystore.type": "PEM", "ssl.keystore.location": own}


def sasl(protocol: str, host: str = LOOPBACK) -> dict[str, object]:
    return {"listeners": f"{protocol}://{host}:{PORT}", "advertised.listeners": f"{protocol}://{LOOPBACK}:{PORT}",
            "sasl.enabled.mechanisms": PLAIN, f"listener.name.{protocol.lower()}.plain.sasl.jaas.config": ALICE.jaas([ALICE.user])}


def certificates(servers: Servers) -> str:
    authority = Authority(servers.directory / "certificates")
    settings = key_store(authority) | {
        "listeners": f"LOCAL://{LOOPBACK}:{PORT},CLIENTS://{LOOPBACK}:{PORT + 1}",
        "listener.security.protocol.map": "LOCAL:SSL,CLIENTS:SSL",
        "inter.broker.listener.name": "CLIENTS", "listener.name.clients.ssl.client.auth": "required",
        "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}
    with running(servers, settings):
        expect(topics(), FORBIDDEN, "millrace.console.listener=LOCAL")
    with running(servers, settings | {"millrace.console.listener": "LOCAL"}):
        expect(topics(), OK)
    anonymous, trusted, foreign = (ssl.create_default_context(cafile=authority.certificate) for _ in range(3))
    trusted.load_cert_chain(authority.sign("client", "/CN=client", usage="client"))
    foreign.load_cert_chain(Authority(servers.directory / "foreign").sign("client", "/CN=client", usage="client"))
    with running(servers, settings | {"millrace.console.listener": "CLIENTS", "millrace.http.tls": "true"}):
        for probe in ("/healthz", "/readyz"):
            expect(request(probe, tls=anonymous), OK)
        assert request("/safe-to-stop", tls=anonymous) == (503, "503 Service Unavailable\n")
        expect(request("/safe-to-stop", tls=trusted), 503, "majority")
        expect(request("/metrics", tls=anonymous), FORBIDDEN, "certificate")
        expect(request("/metrics", tls=trusted), OK)
        expect(topics(tls=trusted), FORBIDDEN)
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            raise AssertionError(f"a certificate of another CA is accepted: {request('/metrics', tls=foreign)[0]}")
    return "the console does not bypass client certificates; over HTTPS only the probes need none"


def private_ca(servers: Servers) -> str:
    with running(servers, key_store(Authority(servers.directory / "certificates")) | sasl("SASL_SSL")):
        expect(topics(ALICE), OK)
    return "users authenticate at the console of a SASL_SSL broker that has no trust store"


def replaced_key_store(servers: Servers) -> str:
    settings = key_store(Authority(servers.directory / "certificates")) | sasl("SASL_SSL")
    store = pathlib.Path(str(settings["ssl.keystore.location"]))
    renewed = Authority(servers.directory / "renewed", "Other CA")
    tls = ssl.create_default_context(cafile=renewed.certificate)
    with running(servers, settings | {"millrace.tls.files.check.interval.ms": 100}) as node:
        node.expect_errors(*error_lines.FAILED_TLS_RELOAD)
        expect(topics(ALICE), OK)
        store.write_text("not a key store")
        expect(topics(ALICE), OK)
        pathlib.Path(str(key_store(renewed)["ssl.keystore.location"])).replace(store)
        soon("the listener has the new certificate", lambda: Caller(PORT, ALICE, tls).is_served())
        expect(topics(ALICE), OK)
    return "the console reads the key store when the listener does, not for each call"


def json_banner(servers: Servers) -> str:
    with running(servers, sasl("SASL_PLAINTEXT") | {"millrace.log.format": "json"}) as node:
        ready = until("the banner is logged", lambda: re.search(r'.*"ready".*\n', node.log.read_text()), PATIENCE, node)
    ports = json.loads(ready[0])["ports"].split(" | ")
    assert ports == [
        f"SASL_PLAINTEXT://{LOOPBACK}:{PORT} [SASL_PLAINTEXT] SASL users (PLAIN): full access (no authorizer)",
        f"http://{LOOPBACK}:{HTTP_PORT} [HTTP] anyone on this machine: metrics and health checks; "
        "read-only console, with the authentication and ACLs of a client listener"], ports
    return "the JSON banner has each port with its protocol and who may use it"


def other_hosts(servers: Servers) -> str:
    authority = Authority(servers.directory / "certificates")
    exposed: dict[str, object] = {"millrace.http.listener": f":{HTTP_PORT}"}
    secured = exposed | key_store(authority) | sasl("SASL_SSL", "")
    secured |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}
    with own_network():
        with running(servers, secured):
            expect(topics(ALICE), OK)
            expect(topics(ALICE, OTHER_HOST), FORBIDDEN, "millrace.http.tls")
            expect(request("/api", {"call": "about"}, source=OTHER_HOST), FORBIDDEN)  # so the page shows no password field
            expect(request("/metrics", source=OTHER_HOST), OK)
        with running(servers, secured | {"millrace.console.allow.plaintext": "true"}):
            expect(topics(ALICE, OTHER_HOST), OK)
        with running(servers, secured | {"millrace.http.tls": "true"}):
            expect(topics(ALICE, OTHER_HOST, ssl.create_default_context(cafile=authority.certificate)), OK)
        with running(servers, exposed):
            expect(topics(), OK)
            expect(topics(source=OTHER_HOST), FORBIDDEN, "not open on this address")
        with running(servers, exposed | {"listeners": f"PLAINTEXT://{THIS_HOST}:{PORT}"}):
            expect(topics(source=OTHER_HOST), OK)
    return "other hosts get no console over plain HTTP beside TLS, and none for a listener on loopback"


def host_acls(servers: Servers) -> str:
    scene, browser = alone(servers).start(dict(HTTP)), "127.0.0.77"
    admin = scene.caller(ADMIN)
    usual.create_topic(admin, "payroll")
    expect(topics(ALICE, browser), OK)
    admin.must("CreateAcls", 1, creation(*(
        Acl(f"User:{login.user}", Operation.ALL, Kind.TOPIC, "payroll", permission_type=permission, host=host)
        for login, host, permission in ((BOB, "*", ALLOW), (BOB, browser, DENY), (ALICE, LOOPBACK, ALLOW)))))
    soon("the ACLs apply", lambda: "payroll" in topics(ALICE)[1])
    for login in (ALICE, BOB):
        expect(topics(login, browser), FORBIDDEN, "ACL")
    expect(topics(BOB, "127.0.0.78"), OK, "payroll")
    expect(topics(ADMIN, browser), OK, "payroll")
    revoke(admin)
    grant(admin, *(Acl(f"User:{login.user}", Operation.ALL, Kind.TOPIC, "payroll", permission_type=permission, host=host)
                   for login, host, permission in ((BOB, "127.0.0.0/8", ALLOW), (BOB, "10.255.255.0/30", ALLOW),
                                                   (BOB, "127.0.0.76/31", DENY), (ALICE, "127.0.0.0/30", ALLOW))))
    for login in (ALICE, BOB):
        expect(topics(login, browser), FORBIDDEN, "ACL")
    expect(topics(BOB, "127.0.0.78"), OK, "payroll")
    return "the console does not bypass ACLs that name hosts or address ranges"


def blocked_addresses(servers: Servers) -> str:
    listed, unlisted = "127.0.0.77", "127.0.0.78"
    overrides = "max.connections.per.ip.overrides"
    with running(servers, {"max.connections.per.ip": 0, overrides: f"{LOOPBACK}:100,{listed}:100"}):
        expect(topics(source=listed), OK)
        expect(topics(source=unlisted), FORBIDDEN, overrides)
        for path in ("/healthz", "/metrics"):
            expect(request(path, source=unlisted), OK)
        change = {"name": overrides, "config_operation": 0, "value": f"{LOOPBACK}:100,{listed}:0"}
        resource = {"resource_type": BROKER_RESOURCE, "resource_name": "", "configs": [change]}
        Caller(PORT).must("IncrementalAlterConfigs", 1, {"resources": [resource]})
        soon("the console follows the dynamic setting", lambda: topics(source=listed)[0] == FORBIDDEN)
    return "the console refuses addresses that may have no connection to the listeners"


def turns(servers: Servers) -> str:
    """Each failed authentication holds a thread of the console for the broker's delay."""
    wrong = {"call": "topics", "login": {"mechanism": PLAIN, "user": ALICE.user, "secret": "wrong"}}
    with running(servers, sasl("SASL_PLAINTEXT") | {"connection.failed.authentication.delay.ms": 500}), contextlib.ExitStack() as stack:
        flood = [http.client.HTTPConnection(LOOPBACK, HTTP_PORT, PATIENCE, ("127.0.0.77", 0)) for _ in range(120)]
        for connection in flood:
            stack.callback(connection.close)
            connection.request("POST", "/api", json.dumps(wrong).encode(), {"Content-Type": "application/json"})
        expect(topics(ALICE), OK)
        answered, _, _ = select.select([connection.sock for connection in flood], [], [], 0)
        assert len(answered) < len(flood) / 2, f"the user waited behind {len(answered)} calls"
        assert flood[0].getresponse().status == UNAUTHORIZED
    return f"a user waited behind {len(answered)} of {len(flood)} failing authentications from another address"


def rebinding(servers: Servers) -> str:
    with running(servers, {"millrace.console.hosts": "known.example"}):
        for mark in ({"User-Agent": "Mozilla/5.0"}, {"User-Agent": "disguised", "Accept-Language": "*"}):
            expect(request("/metrics", headers={"Host": "foreign.example", **mark}), FORBIDDEN)
            expect(request("/metrics", headers={"Host": "known.example", **mark}), OK)
            expect(request("/healthz", headers={"Host": "foreign.example", **mark}), OK)
        expect(request("/metrics", headers={"Host": "foreign.example", "User-Agent": "Prometheus/3.5.0"}), OK)
    return "browsers get /metrics by known names only, scrapers by any"


def failed_authentication(servers: Servers) -> str:
    with running(servers, sasl("SASL_PLAINTEXT")) as node:
        expect(topics(Login(PLAIN, ALICE.user, "wrong"), "127.0.0.77"), UNAUTHORIZED)
        until("the log names the HTTP peer", lambda: "peer=127.0.0.77:" in node.log.read_text(), SASL_SECONDS, node)
    return "a failed authentication at the console is logged with the browser's address"


def stall(stack: contextlib.ExitStack, port: int, count: int, sent: bytes) -> None:
    for _ in range(count):
        connection = stack.enter_context(socket.create_connection((LOOPBACK, port), PATIENCE))
        connection.setblocking(False)
        with contextlib.suppress(ConnectionError):  # the broker may have evicted it already
            connection.send(sent)


def probes(servers: Servers) -> str:
    without_body = b"POST /api HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n"
    with running(servers, {}):
        for sent in (b"", b"GET /hea", without_body):
            with contextlib.ExitStack() as stack:
                stall(stack, HTTP_PORT, 200, sent)
                for path in ("/healthz", "/readyz", "/metrics"):
                    expect(request(path, seconds=HTTP_SECONDS), OK)
    return "probes and scrapes are served beside 200 idle or stalled connections"


def stalled_authentications(servers: Servers) -> str:
    with running(servers, sasl("SASL_PLAINTEXT")) as node, contextlib.ExitStack() as stack:
        for size in (10_000, 100_000):
            stall(stack, PORT, 40, struct.pack(">i", 524_000) + bytes(300_000))
            caller = Caller(PORT)
            caller.must("SaslHandshake", 1, {"mechanism": PLAIN})
            # a tagged field that the broker skips makes the request as long as a large token
            frame = padded(caller.frame(KEYS["SaslAuthenticate"], 2, {"auth_bytes": ALICE.only_message()}), size)
            caller.connection.settimeout(SASL_SECONDS)
            caller.connection.sendall(frame[:1448])
            assert Caller(PORT, ALICE).is_served(), "a short authentication fails"
            caller.connection.sendall(frame[1448:])
            _length, _correlation_id, _tags, error = struct.unpack(">iibh", caller.connection.recv(11, socket.MSG_WAITALL))
            assert error == 0, f"error {error} for a request of {size} bytes"
        soon("an eviction is logged", lambda: "newer ones need the memory" in node.log.read_text())
    return "requests of 10 and 100 KB authenticate beside stalled connections that would fill the memory"


def padded(frame: bytes, size: int) -> bytes:
    """Replaces the empty tagged fields at the end of a request with one unknown field of `size` bytes, less than 2 MiB."""
    varint = bytes([size & 0x7F | 0x80, size >> 7 & 0x7F | 0x80, size >> 14]) if size >> 14 else bytes([size & 0x7F | 0x80, size >> 7])
    body = frame[4:-1] + b"\x01\x63" + varint + bytes(size)
    return struct.pack(">i", len(body)) + body


PARTS: dict[str, Callable[[Servers], str]] = {
    "http-certificates": certificates,
    "http-private-ca": private_ca,
    "http-replaced-key-store": replaced_key_store,
    "json-banner": json_banner,
    "http-other-hosts": other_hosts,
    "http-host-acls": host_acls,
    "http-blocked-addresses": blocked_addresses,
    "http-turns": turns,
    "http-rebinding": rebinding,
    "http-failed-authentication": failed_authentication,
    "http-probes": probes,
    "stalled-authentications": stalled_authentications,
}
