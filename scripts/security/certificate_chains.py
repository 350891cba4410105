"""Certificate chains and host names get Java's verdict: at a listener, in the tools and between nodes."""
import contextlib
import os
import pathlib
import socket
import socketserver
import ssl
import struct
import subprocess
import threading
import time
from collections.abc import Callable
from unittest import mock

import chain_cases
import error_lines
import paths
from caller import PATIENCE, Caller
from chain_builder import Issued, in_pem, issue
from chain_cases import Case
from guarded import Guarded
from servers import Servers, until
from skips import mount_namespace

from broker import Broker

MOCK_PORT = paths.FIRST_PORT + 5
UNSUPPORTED_VERSION, API_VERSIONS = 35, 18
# Java rejects some chains with an unchecked exception, after which its client retries until the timeout.
JAVA_TIMEOUTS = {"request.timeout.ms": 5000, "default.api.timeout.ms": 5000}
EXPIRED_PIN_WARNING, WARNING_INTERVAL_SECONDS = "accepted a pinned TLS certificate that is expired or not yet valid", 10


class Chain:
    """A case's certificates. `file` has the leaf's key and what its owner sends."""

    def __init__(self, case: Case, number: int, directory: pathlib.Path, roots: dict[str, Issued]) -> None:
        """Cases share the `roots` that are alike, which keeps the trust store small."""
        self.case = case
        root = repr((case.chain[0], 0 in case.trusted))
        if root not in roots:
            roots[root] = issue(case.chain[0], f"CN=Root {number}", None)
        issued = [roots[root]]
        for depth, spec in enumerate(case.chain[1:], 1):
            issued.append(issue(spec, f"CN=Case {number} depth {depth}", issued[-1]))
        self.trusted = [issued[position].pem for position in case.trusted]
        self.file = directory / f"chain-{number}.pem"
        sent = case.sent or range(len(issued) - 1, 0, -1)
        self.file.write_bytes(issued[-1].key_pem + b"".join(issued[position].pem for position in sent))

    def context(self, protocol: ssl._SSLMethod) -> ssl.SSLContext:
        """Presents the chain however weak it is, and does not verify the peer."""
        context = ssl.SSLContext(protocol)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
        context.load_cert_chain(self.file)
        return context

    def is_expected(self, kind: str) -> bool:
        return self.case.is_accepted and not (kind == "millrace" and self.case.stricter)


def generate(servers: Servers, cases: list[Case]) -> tuple[list[Chain], pathlib.Path]:
    """The chains, and one trust store for all."""
    roots: dict[str, Issued] = {}
    chains = [Chain(case, number, servers.directory, roots) for number, case in enumerate(cases)]
    trust_store = servers.directory / "trusted.pem"
    trust_store.write_bytes(b"".join(dict.fromkeys(pem for chain in chains for pem in chain.trusted)))
    return chains, trust_store


def summary(chains: list[Chain], kind: str, wrong: list[str]) -> str:
    assert not wrong, f"{len(wrong)} wrong results:\n" + "\n".join(wrong)
    accepted = sum(chain.is_expected(kind) for chain in chains)
    return f"{len(chains)} chains: {accepted} accepted, {len(chains) - accepted} rejected"


def listener_settings(servers: Servers, trust_store: pathlib.Path) -> dict[str, object]:
    """For a broker that requires client certificates on its third port."""
    kind, port = servers.options.kind, paths.FIRST_PORT
    own = issue(chain_cases.named(chain_cases.address("127.0.0.1")), "", None)
    key_store = servers.directory / "broker.pem"
    key_store.write_bytes(own.key_pem + own.pem)
    listeners = f"PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{port + 2}"
    settings: dict[str, object] = {
        "listeners": listeners, "advertised.listeners": listeners, "ssl.client.auth": "required", "ssl.keystore.type": "PEM",
        "ssl.keystore.location": key_store, "ssl.truststore.type": "PEM", "ssl.truststore.location": trust_store}
    if kind == "kafka":
        settings |= {"listeners": f"{listeners},CONTROLLER://127.0.0.1:{port + 1}",
                     "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL"}
    return settings


def client_chains(servers: Servers) -> str:
    chains, trust_store = generate(servers, chain_cases.chains("client"))
    kind, port = servers.options.kind, paths.FIRST_PORT
    broker = servers.broker(settings=listener_settings(servers, trust_store))
    wrong, began = [], time.monotonic()
    for chain in chains:
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = chain.context(ssl.PROTOCOL_TLS_CLIENT)
            context.maximum_version = version
            is_accepted = is_served(port + 2, context)
            if is_accepted != chain.is_expected(kind):
                wrong.append(f"{chain.case.name}, {version.name}: {'accepted' if is_accepted else 'rejected'}")
    seen = summary(chains, kind, wrong)
    if kind == "millrace":
        # The first cases, because the log leaves out lines when many connections fail.
        reasons = [*(chain.case.stricter for chain in chains[:2]), EXPIRED_PIN_WARNING]
        until(f"the log has {reasons}", lambda: all(reason in broker.log.read_text() for reason in reasons), PATIENCE, broker)
        assert broker.log.read_text().count(EXPIRED_PIN_WARNING) <= 1 + (time.monotonic() - began + 1) // WARNING_INTERVAL_SECONDS
    return f"{seen}, by TLS 1.2 and 1.3"


def is_served(port: int, context: ssl.SSLContext) -> bool:
    with contextlib.closing(Caller(port, tls=context)) as caller:
        try:
            return caller.is_served()
        except (TimeoutError, ConnectionRefusedError):
            raise
        except OSError:
            return False


class MockBroker(socketserver.TCPServer):
    """Presents a chain and notes whether a request follows. It supports no API but ApiVersions, so that clients give up at once."""
    allow_reuse_address = True
    context: ssl.SSLContext

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", MOCK_PORT), socketserver.BaseRequestHandler)
        self.was_contacted = self.got_request = False

    def present(self, chain: Chain) -> None:
        self.context = chain.context(ssl.PROTOCOL_TLS_SERVER)
        self.was_contacted = self.got_request = False

    def finish_request(self, request: object, client_address: object) -> None:
        assert isinstance(request, socket.socket), client_address
        self.was_contacted = True
        request.settimeout(PATIENCE)
        request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError), self.context.wrap_socket(request, server_side=True) as secured, secured.makefile("rb") as stream:
            while length := stream.read(4):
                self.got_request = True
                version, correlation = struct.unpack_from(">hi", stream.read(int.from_bytes(length)), 2)
                response = struct.pack(">ihihhh", correlation, UNSUPPORTED_VERSION if version else 0, 1, API_VERSIONS, 0, 0)
                secured.sendall(len(response).to_bytes(4) + response)


def topic_lister(servers: Servers) -> Callable[[str, pathlib.Path], str]:
    """Runs the tool under test with an address and a configuration, and returns its errors. The test's host names resolve to loopback."""
    hosts = servers.directory / "hosts"
    hosts.write_text(f"127.0.0.1 localhost {socket.gethostname()} {' '.join(chain_cases.HOSTS)}\n")
    if servers.options.kind == "kafka":
        with mock.patch.dict(os.environ, JAVA_TOOL_OPTIONS=f"-Djdk.net.hosts.file={hosts}"):
            tools = servers.tools(Broker("kafka", MOCK_PORT, servers.directory / "mock"))
        return lambda address, config: "".join(
            tools.outcome("TopicCommand", "--list", "--bootstrap-server", address, "--command-config", str(config), status=None))
    launcher = [*mount_namespace(), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]

    def list_topics(address: str, config: pathlib.Path) -> str:
        command = [str(paths.MILLRACE), "topic", "list", "-b", address, "--command-config", str(config)]
        is_named = address.partition(":")[0] in chain_cases.HOSTS
        command = launcher + command if is_named else command
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False).stderr

    return list_topics


def server_chains(servers: Servers) -> str:
    chains, trust_store = generate(servers, [*chain_cases.chains("server"), *chain_cases.host_names()])
    kind, list_topics, wrong = servers.options.kind, topic_lister(servers), []
    with MockBroker() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for chain in chains:
            case = chain.case
            config = servers.properties("client.properties", {
                "security.protocol": "SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": trust_store,
                "ssl.endpoint.identification.algorithm": "https" if case.host else "", **(JAVA_TIMEOUTS if kind == "kafka" else {})})
            server.present(chain)
            errors = list_topics(f"{case.host or '127.0.0.1'}:{MOCK_PORT}", config)
            if not server.was_contacted or server.got_request != chain.is_expected(kind):
                wrong.append(f"{case.name}: {'accepted' if server.got_request else 'rejected'}: {errors[:200]!r}")
            elif kind == "millrace" and not server.got_request and (case.stricter or "invalid peer certificate") not in errors:
                wrong.append(f"{case.name}: rejected for another reason: {errors[:200]!r}")
        server.shutdown()
    return summary(chains, kind, wrong)


def malformed_trust_store(servers: Servers) -> str:
    kind, trust_store = servers.options.kind, servers.directory / "trusted.pem"
    trust_store.write_bytes(in_pem(b"CERTIFICATE", issue(chain_cases.AUTHORITY, "CN=Truncated", None).encoded[:-1]))
    broker = Broker(kind, paths.FIRST_PORT, servers.directory / "data", servers.options.shards, listener_settings(servers, trust_store))
    servers.processes.append(broker)
    broker.spawn()
    broker.expect_exit(*error_lines.REFUSED_START)
    until("the broker exits", lambda: not broker.alive(), 2 * PATIENCE)
    reason = "is damaged: an entry is not an X.509 certificate" if kind == "millrace" else "Invalid PEM"
    assert reason in broker.log.read_text(), f"the log lacks {reason!r}"
    return "a trust store without a well-formed certificate stops the start"


def wrong_host_between_nodes(servers: Servers) -> str:
    scene = Guarded(servers.directory, ["millrace", "millrace"], link="SSL")
    servers.processes += scene.nodes
    store = scene.authority.sign("elsewhere", "/O=Test/CN=node", hosts="DNS:elsewhere.example.test").with_name("elsewhere.p12")
    for node in scene.nodes:
        node.settings["ssl.keystore.location"] = store
        node.spawn()
    joining = scene.nodes[1]
    expected = ("rejected the TLS certificate of a server", "is not valid for host 127.0.0.1")
    until("the node logs why it cannot connect", lambda: all(text in joining.log.read_text() for text in expected), PATIENCE, joining)
    return "the log names the certificate and the host"


PARTS: dict[str, Callable[[Servers], str]] = {
    "client-chains": client_chains,
    "server-chains": server_chains,
    "malformed-trust-store": malformed_trust_store,
    "wrong-host": wrong_host_between_nodes,
}
