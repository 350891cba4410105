"""Certificate chains and host names are validated as by Java: at a listener, in the tools and between nodes."""

import contextlib
import socket
import socketserver
import ssl
import struct
import threading
import time

import pytest

import paths
from harness import TIMEOUT, Connection, run
from harness.connection import API_KEYS, HOST
from harness.frames import framed
from harness.probes import is_admitted, unverified_tls
from harness.startup import starts
from skips import Skipped, mount_namespace
from tests.security import chain_cases, constraint_cases
from tests.security.chain_builder import in_pem, issue
from tests.security.waits import wait_for_log

UNSUPPORTED_VERSION = 35
# Java rejects some chains with an unchecked exception, after which its client retries until the timeout.
JAVA_TIMEOUTS = "request.timeout.ms=5000\ndefault.api.timeout.ms=5000\n"
EXPIRED_PIN_WARNING = "accepted a pinned TLS certificate that is expired or not yet valid"
WARNING_INTERVAL_SECONDS = 10


class Chain:
    """A case's certificates. `file` has the leaf's key and what its owner sends."""

    def __init__(self, case, number, directory, roots):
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

    def context(self, protocol):
        context = unverified_tls(protocol)
        context.load_cert_chain(self.file)
        return context

    def is_valid_for(self, node_type):
        return self.case.is_accepted and (node_type.is_kafka or not self.case.stricter)


class MockBroker(socketserver.TCPServer):
    """Presents a chain and notes whether a request follows. It supports only ApiVersions, so clients give up."""

    allow_reuse_address = True

    def present(self, chain):
        self.context = chain.context(ssl.PROTOCOL_TLS_SERVER)
        self.was_contacted = self.got_request = False

    def finish_request(self, request, _client_address):
        self.was_contacted = True
        request.settimeout(TIMEOUT)
        request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with (
            contextlib.suppress(OSError),
            self.context.wrap_socket(request, server_side=True) as secured,
            secured.makefile("rb") as stream,
        ):
            while length := stream.read(4):
                self.got_request = True
                version, correlation_id = struct.unpack_from(">hi", stream.read(int.from_bytes(length)), 2)
                error = UNSUPPORTED_VERSION if version else 0
                secured.sendall(framed(struct.pack(">ihihhh", correlation_id, error, 1, API_KEYS["ApiVersions"], 0, 0)))


@pytest.fixture
def mock_broker(cluster):
    with MockBroker((HOST, cluster.reserve_port()), socketserver.BaseRequestHandler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def list_topics(request, monkeypatch, directory, node_type):
    """Runs the tool under test, for which the host names of the cases resolve to loopback. Returns its errors."""
    hosts = directory / "hosts"
    hosts.write_text(f"{HOST} localhost {socket.gethostname()} {' '.join(chain_cases.HOSTS)}\n")
    if node_type.is_kafka:
        monkeypatch.setenv("JAVA_TOOL_OPTIONS", f"-Djdk.net.hosts.file={hosts}")
        tools = request.getfixturevalue("kafka_tools")

        def with_java(host, port, config):
            options = ["--bootstrap-server", f"{host}:{port}", "--command-config", str(config)]
            return "".join(tools.outcome("TopicCommand", "--list", *options, status=None))

        return with_java
    try:
        with_hosts = [*mount_namespace(), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
    except Skipped as reason:
        pytest.skip(str(reason))

    def with_millrace(host, port, config):
        launcher = with_hosts if host in chain_cases.HOSTS else []
        options = ["-b", f"{host}:{port}", "--command-config", config]
        return run(*launcher, paths.MILLRACE, "topic", "list", *options, status=None).stderr

    return with_millrace


def generate(directory, cases):
    """The chains, and one trust store for all."""
    roots = {}
    chains = [Chain(case, number, directory, roots) for number, case in enumerate(cases)]
    trust_store = directory / "trusted.pem"
    trust_store.write_bytes(b"".join(dict.fromkeys(pem for chain in chains for pem in chain.trusted)))
    return chains, trust_store


def add_node_that_requires_certificates(cluster, trust_store):
    """With the listener SSL; not started."""
    own = issue(chain_cases.named(chain_cases.address(HOST)), "", None)
    key_store = cluster.directory / "broker.pem"
    key_store.write_bytes(own.key_pem + own.pem)
    settings = {
        "ssl.client.auth": "required",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": key_store,
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": trust_store,
    }
    node = cluster.add(settings=settings)
    node.add_listener("SSL", "SSL")
    cluster.configure()
    return node


@pytest.mark.long
def test_a_listener_validates_the_chains_of_clients_as_java_does(cluster, directory, node_type):
    chains, trust_store = generate(directory, [*chain_cases.chains("client"), *constraint_cases.chains()])
    node = add_node_that_requires_certificates(cluster, trust_store)
    node.start()
    wrong, began = [], time.monotonic()
    for chain in chains:
        context = chain.context(ssl.PROTOCOL_TLS_CLIENT)
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context.maximum_version = version
            is_accepted = is_admitted(Connection, node.listeners["SSL"].port, context)
            if is_accepted != chain.is_valid_for(node_type):
                wrong.append(f"{chain.case.name}, {version.name}: {'accepted' if is_accepted else 'rejected'}")
    assert not wrong, "\n".join(wrong)
    if not node.is_kafka:
        # The reasons of the first cases, because the log omits lines when many connections fail.
        wait_for_log(node, *(chain.case.stricter for chain in chains[:2]), EXPIRED_PIN_WARNING)
        warnings = len(node.log_lines(EXPIRED_PIN_WARNING))
        assert warnings <= 1 + (time.monotonic() - began + 1) // WARNING_INTERVAL_SECONDS


@pytest.mark.long
def test_the_tools_validate_chains_and_host_names_as_java_does(mock_broker, list_topics, directory, node_type):
    cases = [*chain_cases.chains("server"), *constraint_cases.chains(), *chain_cases.host_names()]
    chains, trust_store = generate(directory, cases)
    common = f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={trust_store}\n"
    common += JAVA_TIMEOUTS if node_type.is_kafka else ""
    config, wrong = directory / "client.properties", []
    for chain in chains:
        case = chain.case
        config.write_text(f"{common}ssl.endpoint.identification.algorithm={'https' if case.host else ''}\n")
        mock_broker.present(chain)
        errors = list_topics(case.host or HOST, mock_broker.server_address[1], config)
        is_accepted = mock_broker.got_request
        if not mock_broker.was_contacted or is_accepted != chain.is_valid_for(node_type):
            wrong.append(f"{case.name}: {'accepted' if is_accepted else 'rejected'}: {errors[:200]!r}")
        elif not (node_type.is_kafka or is_accepted or (case.stricter or "invalid peer certificate") in errors):
            wrong.append(f"{case.name}: rejected for another reason: {errors[:200]!r}")
    assert not wrong, "\n".join(wrong)


def test_a_trust_store_without_a_well_formed_certificate_stops_the_startup(cluster, directory):
    trust_store = directory / "trusted.pem"
    trust_store.write_bytes(in_pem(b"CERTIFICATE", issue(chain_cases.AUTHORITY, "CN=Truncated", None).encoded[:-1]))
    node = add_node_that_requires_certificates(cluster, trust_store)
    assert not starts(node)
    assert node.log_lines("Invalid PEM" if node.is_kafka else "is damaged: an entry is not an X.509 certificate")


@pytest.mark.usefixtures("millrace_only")
def test_a_node_logs_that_the_certificate_of_its_peer_is_for_another_host(secured_cluster):
    secured_cluster.internal_security = "SSL"
    signed = secured_cluster.authority.sign("elsewhere", "/O=Test/CN=node", hosts="DNS:elsewhere.example.test")
    nodes = [
        secured_cluster.add(settings={"ssl.keystore.location": signed.with_name("elsewhere.p12")}) for _ in range(2)
    ]
    for node in secured_cluster.configure():
        node.spawn()
    wait_for_log(nodes[1], "rejected the TLS certificate of a server", f"is not valid for host {HOST}")
