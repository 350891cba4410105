"""No port is open by accident: random configurations, warnings, nodes without the authorizer, and file modes."""

import dataclasses
import functools
import random
import re
import ssl
import stat
import uuid

import pytest

import paths
from certificates import Authority
from harness import BROKER, CONTROLLER, Connection, acls, error_codes, http_client, run
from harness.acls import Acl, Operation, ResourceType
from harness.http_port import console_shows_record
from harness.node import CLUSTER_ID
from harness.probes import REFUSALS
from harness.startup import minimal_settings, starts
from logins import SCRAM_256, Login
from tests.security import anonymous_reads
from tests.security.waits import wait_for_log

pytestmark = pytest.mark.usefixtures("millrace_only")

SEED, CONFIGURATIONS = 1, 60
PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
MAP, CLIENT_AUTH, QUORUM_LISTENER = "listener.security.protocol.map", "ssl.client.auth", "CONTROLLER"
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
ANONYMOUS_SUPER_USER = AUTHORIZER | {"super.users": "User:ANONYMOUS"}
AUTHORIZATIONS = [{}, AUTHORIZER, ANONYMOUS_SUPER_USER, AUTHORIZER | {"allow.everyone.if.no.acl.found": True}]
END_OF_BANNER = "  try  "
ENFORCING, NO_AUTHORIZER = "enforcing ACLs without an authorizer", "this broker has none"
# What the random configurations must cover, beside each kind of anonymous read.
REFUSAL, OPEN_LISTENER, CLOSED_LISTENER = "a refused startup", "an open listener", "a closed listener"
CONSOLE_READS, CONSOLE_WRITES = "console reads", "console writes"


@dataclasses.dataclass
class Configuration:
    """`protocols` has what the administrator named for each listener; None is a listener without a protocol."""

    protocols: dict[str, str | None]
    settings: dict[str, object]

    def is_secured(self):
        return any(protocol not in (None, "PLAINTEXT") for protocol in self.protocols.values())

    def is_explicitly_open(self, listener):
        """Whether the settings state that anonymous clients may read records and change metadata there."""
        protocol, settings = self.protocols[listener], self.settings
        client_auth = settings.get(f"listener.name.{listener.lower()}.{CLIENT_AUTH}", settings.get(CLIENT_AUTH))
        admits = protocol == "PLAINTEXT" or (protocol == "SSL" and client_auth != "required") or not self.is_secured()
        is_allowed = "super.users" in settings or "allow.everyone.if.no.acl.found" in settings
        return admits and (is_allowed or "authorizer.class.name" not in settings)

    def has_open_client_listener(self):
        return any(self.is_explicitly_open(name) for name in self.protocols if name != QUORUM_LISTENER)


def random_configuration(chance):
    names = chance.sample([*PROTOCOLS, "INTERNAL", "EXTERNAL"], chance.randint(1, 2))
    protocols = {name: name if name in PROTOCOLS else chance.choice(PROTOCOLS) for name in names}
    protocols[QUORUM_LISTENER] = chance.choice([None, None, *PROTOCOLS])
    settings = chance.choice(AUTHORIZATIONS) | {"millrace.console": chance.choice(["off", "read", "write", "write"])}
    if protocols[QUORUM_LISTENER] or not set(names) <= set(PROTOCOLS):
        settings[MAP] = ",".join(f"{name}:{protocol}" for name, protocol in protocols.items() if protocol)
    for prefix in ["", *(f"listener.name.{name.lower()}." for name in protocols)]:
        if chance.random() < 0.4:
            settings[prefix + CLIENT_AUTH] = chance.choice(["none", "requested", "required", "required"])
    return Configuration(protocols, settings)


@pytest.fixture
def authority(directory):
    return Authority(directory / "certificates")


@pytest.fixture
def node(cluster):
    return cluster.add()


@pytest.fixture
def configure(cluster, node, authority):
    """Gives the node a configuration, with all that TLS and SASL need. Returns the ports by listener."""
    client_ports = node.port, cluster.reserve_port()
    common = minimal_settings(node) | {
        "node.id": node.id,
        "process.roles": node.roles,
        "controller.listener.names": QUORUM_LISTENER,
        "controller.quorum.voters": f"{node.id}@{node.controller_address}",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": authority.sign("node", "/O=Test/CN=node"),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": authority.certificate,
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "connection.failed.authentication.delay.ms": 0,
        "millrace.shards": cluster.shards,
    }

    def apply(configuration):
        client_listeners = [name for name in configuration.protocols if name != QUORUM_LISTENER]
        ports = dict(zip(client_listeners, client_ports, strict=False)) | {QUORUM_LISTENER: node.controller_port}
        with_sasl = [name.lower() for name, protocol in configuration.protocols.items() if "SASL" in str(protocol)]
        node.settings = {
            **common,
            "listeners": ",".join(f"{name}://{node.host}:{port}" for name, port in ports.items()),
            "inter.broker.listener.name": client_listeners[0],
            **{f"listener.name.{name}.plain.sasl.jaas.config": Login.of("node").jaas(["node"]) for name in with_sasl},
            **configuration.settings,
        }
        return ports

    return apply


def start(node):
    assert starts(node, END_OF_BANNER)


def printed_configuration(node):
    result = run("env", "-i", paths.MILLRACE, "config", node.write_settings(), status=None)
    return result.stdout + result.stderr


def creates_user(connect):
    request = {"upsertions": [Login.of("guest", SCRAM_256).credential()]}
    try:
        with connect() as connection:
            return not error_codes(connection.call("AlterUserScramCredentials", 0, request))
    except REFUSALS:
        return False


def console_creates_topic(node):
    change = {"create-topic": {"topic": f"by-console-{uuid.uuid4()}"}}
    return http_client.request(node.http_address, "/api", {"call": {"change": change}}).status == 200


def check_suggested_map(node, configuration):
    suggested = re.search(rf"for example {MAP}=(\S+)", node.log.read_text())
    assert suggested, configuration
    assert f"{QUORUM_LISTENER}:PLAINTEXT" not in suggested[1], configuration
    node.settings[MAP] = suggested[1]
    assert f"# port {QUORUM_LISTENER}://" in printed_configuration(node), configuration


def check_listeners(node, configuration, ports, planted, tls):
    """Reads and writes at each port without credentials, and compares with the settings and the banner.

    Returns what was covered."""
    banner = re.findall(r"(?m)^  port +(.*)$", node.log.read_text())
    covered = set()
    for name, port in ports.items():
        is_open = configuration.is_explicitly_open(name)
        clients = [functools.partial(Connection, port, context) for context in (None, tls)]
        reads = {kind for connect in clients for kind in planted.read_by(connect)}
        own_reads = anonymous_reads.OF_CONTROLLERS if name == QUORUM_LISTENER else anonymous_reads.OF_BROKERS
        assert reads == (own_reads if is_open else set()), f"{name} of {configuration}"
        assert any(map(creates_user, clients)) == is_open, f"{name} of {configuration}"
        prefix = f"{name}://{node.host}:{port} [{configuration.protocols[name] or 'PLAINTEXT'}"
        shown_as_open = [
            bool(re.search(r"\] anyone.*: full access", line)) for line in banner if line.startswith(prefix)
        ]
        assert shown_as_open == [is_open], f"{name} in {banner} of {configuration}"
        covered |= reads | {OPEN_LISTENER if is_open else CLOSED_LISTENER}
    assert banner[-1].startswith(f"http://{node.http_address} [HTTP] ")
    assert re.findall(r"(?m)^# port (.*)$", printed_configuration(node)) == banner
    return covered


def check_console(node, configuration):
    """Returns what was covered."""
    covered, mode = set(), configuration.settings["millrace.console"]
    if console_shows_record(node.http_address, anonymous_reads.TOPIC):
        assert configuration.has_open_client_listener() and mode != "off", configuration
        covered.add(CONSOLE_READS)
    if console_creates_topic(node):
        assert configuration.has_open_client_listener() and mode == "write", configuration
        covered.add(CONSOLE_WRITES)
    return covered


def restarts_with(node, authorization):
    if node.alive():
        node.stop()
    node.settings |= dict.fromkeys(ANONYMOUS_SUPER_USER) | authorization
    return starts(node, END_OF_BANNER)


@pytest.mark.long
def test_anonymous_clients_get_only_what_the_settings_and_the_banner_state(node, configure, authority):
    chance, tls = random.Random(SEED), ssl.create_default_context(cafile=authority.certificate)
    configure(Configuration({"PLAINTEXT": "PLAINTEXT", QUORUM_LISTENER: None}, {}))
    planted = anonymous_reads.plant(node, node.connect, lambda: start(node))
    covered = set()
    for _ in range(CONFIGURATIONS):
        configuration = random_configuration(chance)
        ports = configure(configuration)
        must_refuse = configuration.protocols[QUORUM_LISTENER] is None and configuration.is_secured()
        assert starts(node, END_OF_BANNER) != must_refuse, configuration
        if must_refuse:
            check_suggested_map(node, configuration)
            covered.add(REFUSAL)
        else:
            covered |= check_listeners(node, configuration, ports, planted, tls) | check_console(node, configuration)
            node.kill()
    reads = anonymous_reads.OF_BROKERS | anonymous_reads.OF_CONTROLLERS
    assert covered == {REFUSAL, OPEN_LISTENER, CLOSED_LISTENER, CONSOLE_READS, CONSOLE_WRITES, *reads}


def test_weak_settings_are_reported(node, configure):
    plaintext_quorum = "controller listener CONTROLLER is PLAINTEXT", {MAP: "CLIENTS:SASL_SSL,CONTROLLER:PLAINTEXT"}
    controller_only = {"process.roles": "controller", "listeners": f"CONTROLLER://{node.controller_address}"}
    broker_only = {"process.roles": "broker", "node.id": 2, "listeners": f"CLIENTS://{node.address}"}
    cases = [
        plaintext_quorum,
        ("set listener.name.controller.ssl.client.auth=required", {MAP: "CLIENTS:SASL_SSL,CONTROLLER:SSL"}),
        (
            "listener SPARE gives anonymous clients access",
            {"listeners": "CLIENTS://:9092,CONTROLLER://:9093,SPARE://:9094"},
        ),
        ("set listener.name.clients.ssl.client.auth=required", {CLIENT_AUTH: "required"}),
        ("this listener is not in listeners", {f"listener.name.spare.{CLIENT_AUTH}": "required"}),
        (
            "this listener does not use TLS",
            {MAP: "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_SSL", f"listener.name.clients.{CLIENT_AUTH}": "required"},
        ),
        ("OAUTHBEARER with unsigned tokens", {"listener.name.clients.sasl.enabled.mechanisms": "OAUTHBEARER"}),
        ("CONTROLLER has two security protocols", {MAP: "CLIENTS:SASL_SSL,CONTROLLER:PLAINTEXT,CONTROLLER:SASL_SSL"}),
        ("no security protocol for CONTROLLER", {MAP: "CLIENTS:SASL_SSL", **controller_only}),
        ("no security protocol for CONTROLLER", {MAP: "CLIENTS:SASL_SSL", **broker_only}),
    ]

    def configure_with(change):
        secure = {MAP: "CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL,SPARE:SSL"}
        configure(Configuration({"CLIENTS": "SASL_SSL", QUORUM_LISTENER: "SASL_SSL"}, secure | change))

    configure_with({})
    without_weakness = printed_configuration(node)
    assert "# port CLIENTS://" in without_weakness
    for report, change in cases:
        configure_with(change)
        assert report in printed_configuration(node), change
        assert report not in without_weakness

    report, change = plaintext_quorum
    configure_with(change)
    start(node)
    assert node.log_lines(f"WARN.*{report}")


def test_a_node_starts_without_the_authorizer_only_while_there_is_no_acl(cluster):
    controller, broker = cluster.add(CONTROLLER), cluster.add(BROKER, settings={"cluster.id": None})
    cluster.configure(shards=1, settings={"millrace.http.listener": "off"})
    assert restarts_with(controller, ANONYMOUS_SUPER_USER)
    assert restarts_with(broker, {}), "without ACLs, a broker must start before it has the authorizer"
    assert broker.log_lines(NO_AUTHORIZER)
    assert restarts_with(broker, ANONYMOUS_SUPER_USER)
    assert not broker.log_lines(NO_AUTHORIZER)
    assert restarts_with(broker, {})
    assert not broker.log_lines(ENFORCING)

    broker.expect_errors(ENFORCING)
    acl = Acl("User:alice", Operation.READ, ResourceType.TOPIC, "salaries")
    with Connection(controller.controller_port) as connection:
        connection.checked_call("CreateAcls", 3, acls.creation(acl))
    wait_for_log(broker, ENFORCING)
    assert not controller.log_lines(ENFORCING)
    for node in (broker, controller):
        assert not restarts_with(node, {}), f"{node.name} starts without the authorizer although there are ACLs"
        assert node.log_lines("it has ACLs")


def test_a_controller_with_another_cluster_id_than_its_peers_logs_the_remedy(cluster):
    cluster.add()
    new = cluster.add(settings={"cluster.id": "b3RoZXItY2x1c3Rlci1pZA"})
    for node in cluster.configure(shards=1, settings={"millrace.http.listener": "off"}):
        node.spawn()
    wait_for_log(new, "format them with the id")


def test_the_bootstrap_checkpoint_is_private_before_the_first_startup(cluster, node):
    cluster.configure(dynamic_quorum=True)
    user = f"{SCRAM_256}=[name=admin,password={Login.of('admin').password}]"
    options = ["-t", CLUSTER_ID, "-c", node.write_settings(), "--standalone", "--add-scram", user]
    run("sh", "-c", 'umask 022 && exec "$@"', "-", paths.MILLRACE, "storage", "format", *options)
    assert stat.S_IMODE((node.data / "bootstrap.checkpoint").stat().st_mode) == 0o600
