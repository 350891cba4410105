"""No port is open by accident: random configurations, warnings, nodes without the authorizer, and the mode of files with secrets."""
import collections
import dataclasses
import random
import re
import ssl
import stat
import subprocess
import uuid
from collections.abc import Callable

import acls
import anonymous_reads
import error_lines
import paths
from anonymous_reads import Planted
from caller import PATIENCE, Caller, errors
from certificates import Authority
from cluster import CLUSTER_ID, VOTERS, Cluster, Node
from logins import SCRAM_256, Login
from servers import Servers, ask, until

SEED, CONFIGURATIONS = 1, 60
PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
MAP, CLIENT_AUTH, CONTROLLER = "listener.security.protocol.map", "ssl.client.auth", "CONTROLLER"
AUTHORIZER: dict[str, object] = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
ANONYMOUS_SUPER_USER = AUTHORIZER | {"super.users": "User:ANONYMOUS"}
AUTHORIZATIONS: list[dict[str, object]] = [{}, AUTHORIZER, ANONYMOUS_SUPER_USER, AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"}]
HTTP_PORT = paths.FIRST_PORT + 9
READY = "  try  "  # the last line of the banner
CONSOLE_READS = "console reads"
NOT_ENFORCED = "ACLs are not enforced"
NO_AUTHORIZER = "this broker has none"


@dataclasses.dataclass
class Configuration:
    """`protocols` has what the administrator named for each listener; None is a listener without a protocol."""
    protocols: dict[str, str | None]
    settings: dict[str, object]

    def port(self, listener: str) -> int:
        return paths.FIRST_PORT + list(self.protocols).index(listener)

    def is_secured(self) -> bool:
        return any(protocol not in (None, "PLAINTEXT") for protocol in self.protocols.values())

    def is_explicitly_open(self, listener: str) -> bool:
        """Whether the settings say that anonymous clients may read records and change metadata there."""
        protocol = self.protocols[listener]
        client_auth = self.settings.get(f"listener.name.{listener.lower()}.{CLIENT_AUTH}", self.settings.get(CLIENT_AUTH))
        admits = protocol == "PLAINTEXT" or (protocol == "SSL" and client_auth != "required") or not self.is_secured()
        is_allowed = "super.users" in self.settings or "allow.everyone.if.no.acl.found" in self.settings
        return admits and (is_allowed or "authorizer.class.name" not in self.settings)

    def has_open_client_listener(self) -> bool:
        return any(self.is_explicitly_open(name) for name in self.protocols if name != CONTROLLER)


def random_configuration(chance: random.Random) -> Configuration:
    names = chance.sample([*PROTOCOLS, "INTERNAL", "EXTERNAL"], chance.randint(1, 2))
    protocols: dict[str, str | None] = {name: name if name in PROTOCOLS else chance.choice(PROTOCOLS) for name in names}
    protocols[CONTROLLER] = chance.choice([None, None, *PROTOCOLS])
    settings = chance.choice(AUTHORIZATIONS) | {"millrace.console": chance.choice(["off", "read", "write", "write"])}
    if protocols[CONTROLLER] or not set(names) <= set(PROTOCOLS):
        settings[MAP] = ",".join(f"{name}:{protocol}" for name, protocol in protocols.items() if protocol)
    for prefix in ["", *(f"listener.name.{name.lower()}." for name in protocols)]:
        if chance.random() < 0.4:
            settings[prefix + CLIENT_AUTH] = chance.choice(["none", "requested", "required", "required"])
    return Configuration(protocols, settings)


def node_for(servers: Servers, configuration: Configuration, authority: Authority) -> Node:
    """A node with everything that TLS and SASL need on any listener; not started."""
    node = Node(Cluster(servers.directory), "millrace", 1, {
        "process.roles": "broker,controller", "controller.listener.names": CONTROLLER,
        "listeners": ",".join(f"{name}://127.0.0.1:{configuration.port(name)}" for name in configuration.protocols),
        VOTERS: f"1@127.0.0.1:{configuration.port(CONTROLLER)}", "inter.broker.listener.name": next(iter(configuration.protocols)),
        "ssl.keystore.type": "PEM", "ssl.keystore.location": authority.directory / "node.both.pem",
        "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate,
        "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        **{f"listener.name.{name.lower()}.plain.sasl.jaas.config": Login.of("node").jaas(["node"])
           for name, protocol in configuration.protocols.items() if "SASL" in str(protocol)},
        "connection.failed.authentication.delay.ms": 0,
        "millrace.shards": 2, "millrace.http.listener": f"127.0.0.1:{HTTP_PORT}", **configuration.settings})
    servers.processes.append(node)
    return node


def new_authority(servers: Servers) -> Authority:
    authority = Authority(servers.directory / "certificates")
    authority.sign("node", "/O=Test/CN=node")
    return authority


def starts(node: Node) -> bool:
    """False if the node exits instead."""
    node.expect_exit(*error_lines.REFUSED_START)
    node.log.unlink(missing_ok=True)
    node.spawn()
    until(f"{node.name} starts or exits", lambda: node.said(READY) or not node.alive(), PATIENCE, pause=0.01)
    return bool(node.said(READY))


def printed_configuration(node: Node) -> str:
    node.write_settings()
    done = subprocess.run([paths.MILLRACE, "config", node.file], capture_output=True, text=True, check=False, env={})
    return done.stdout + done.stderr


def anonymous_creates_user(port: int, tls: ssl.SSLContext | None) -> bool:
    caller = Caller(port, tls=tls)
    response = caller.call("AlterUserScramCredentials", 0, {"upsertions": [Login.of("guest", SCRAM_256).credential()]})
    caller.close()
    return not errors(response)


def console_creates_topic() -> bool:
    topic = f"by-console-{uuid.uuid4()}"
    try:
        ask("POST", f"http://127.0.0.1:{HTTP_PORT}/api", {"call": {"change": {"create-topic": {"topic": topic}}}})
    except OSError:
        return False
    return True


def check_reads(configuration: Configuration, planted: Planted, tls: ssl.SSLContext) -> list[str]:
    """Tries every kind of read on every port without credentials. An open port must serve its own kinds. Returns what was read."""
    found: list[str] = []
    for name in configuration.protocols:
        read = {kind for context in (None, tls) for kind in planted.read_by(Caller(configuration.port(name), tls=context))}
        served = anonymous_reads.OF_CONTROLLERS if name == CONTROLLER else anonymous_reads.OF_BROKERS
        assert read == (served if configuration.is_explicitly_open(name) else set()), f"{name} serves {read or 'nothing'}: {configuration}"
        found += read
    if anonymous_reads.console_shows_record(HTTP_PORT):
        assert configuration.has_open_client_listener() and configuration.settings["millrace.console"] != "off", \
            f"the console shows records: {configuration}"
        found.append(CONSOLE_READS)
    return found


def check_ports(node: Node, configuration: Configuration, tls: ssl.SSLContext) -> list[str]:
    """Calls each port without credentials, and compares the result with the settings and the banner. Returns what it found."""
    banner = re.findall(r"(?m)^  port +(.*)$", node.log.read_text())
    found = []
    for name in configuration.protocols:
        is_open = any(anonymous_creates_user(configuration.port(name), context) for context in (None, tls))
        assert is_open == configuration.is_explicitly_open(name), f"{name} is {'open' if is_open else 'closed'}: {configuration}"
        start = f"{name}://127.0.0.1:{configuration.port(name)} [{configuration.protocols[name] or 'PLAINTEXT'}"
        lines = [line for line in banner if line.startswith(start)]
        assert [bool(re.search(r"\] anyone.*: full access", line)) for line in lines] == [is_open], f"{name}: {banner}: {configuration}"
        found.append("open listeners" if is_open else "closed listeners")
    if console_creates_topic():
        assert configuration.has_open_client_listener() and configuration.settings["millrace.console"] == "write", \
            f"the console is open: {configuration}"
        found.append("open consoles")
    assert banner[-1].startswith(f"http://127.0.0.1:{HTTP_PORT} [HTTP] "), banner
    assert re.findall(r"(?m)^# port (.*)$", printed_configuration(node)) == banner, f"`millrace config` differs from {banner}"
    return found


def plant_records(servers: Servers, authority: Authority) -> Planted:
    """Fills the log directory that the nodes of all configurations share."""
    configuration = Configuration({"PLAINTEXT": "PLAINTEXT", CONTROLLER: None}, {})
    node, admin = node_for(servers, configuration, authority), Caller(configuration.port("PLAINTEXT"))
    planted = anonymous_reads.plant(node, admin, starts)
    servers.processes.remove(node)
    return planted


def random_configurations(servers: Servers) -> str:
    chance, authority = random.Random(SEED), new_authority(servers)
    tls = ssl.create_default_context(cafile=authority.certificate)
    counts: collections.Counter[str] = collections.Counter()
    planted = plant_records(servers, authority)
    for _ in range(CONFIGURATIONS):
        configuration = random_configuration(chance)
        node = node_for(servers, configuration, authority)
        must_refuse = configuration.protocols[CONTROLLER] is None and configuration.is_secured()
        assert starts(node) != must_refuse, f"{'started' if must_refuse else 'did not start'}: {configuration}"
        if must_refuse:
            suggested = re.search(rf"for example {MAP}=(\S+)", node.log.read_text())
            assert suggested and f"{CONTROLLER}:PLAINTEXT" not in suggested[1], f"no secure line is suggested: {configuration}"
            node.settings[MAP] = suggested[1]
            assert f"# port {CONTROLLER}://" in printed_configuration(node), f"{suggested[1]} is refused: {configuration}"
        counts.update(["refusals"] if must_refuse else check_reads(configuration, planted, tls) + check_ports(node, configuration, tls))
        node.kill()
        servers.processes.remove(node)
    reads = {*anonymous_reads.OF_BROKERS, *anonymous_reads.OF_CONTROLLERS, CONSOLE_READS}
    assert counts.keys() == {"refusals", "open listeners", "closed listeners", "open consoles", *reads}, counts
    return f"{CONFIGURATIONS} configurations of seed {SEED}: " + ", ".join(f"{count} {what}" for what, count in sorted(counts.items()))


def weak_settings(servers: Servers) -> str:
    authority = new_authority(servers)
    secure: dict[str, object] = {MAP: "CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL,SPARE:SSL"}
    cases: list[tuple[str, dict[str, object]]] = [
        ("controller listener CONTROLLER is PLAINTEXT", {MAP: "CLIENTS:SASL_SSL,CONTROLLER:PLAINTEXT"}),
        ("set listener.name.controller.ssl.client.auth=required", {MAP: "CLIENTS:SASL_SSL,CONTROLLER:SSL"}),
        ("listener SPARE gives anonymous clients access", {"listeners": "CLIENTS://:9092,CONTROLLER://:9093,SPARE://:9094"}),
        ("set listener.name.clients.ssl.client.auth=required", {CLIENT_AUTH: "required"}),
        ("this listener is not in listeners", {f"listener.name.spare.{CLIENT_AUTH}": "required"}),
        ("this listener does not use TLS",
         {MAP: "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_SSL", f"listener.name.clients.{CLIENT_AUTH}": "required"}),
        ("OAUTHBEARER with unsigned tokens", {"listener.name.clients.sasl.enabled.mechanisms": "OAUTHBEARER"}),
        ("CONTROLLER has two security protocols", {MAP: "CLIENTS:SASL_SSL,CONTROLLER:PLAINTEXT,CONTROLLER:SASL_SSL"}),
        ("no security protocol for CONTROLLER",
         {MAP: "CLIENTS:SASL_SSL", "process.roles": "controller", "listeners": f"CONTROLLER://127.0.0.1:{paths.FIRST_PORT}"}),
        ("no security protocol for CONTROLLER",
         {MAP: "CLIENTS:SASL_SSL", "process.roles": "broker", "node.id": 2, "listeners": f"CLIENTS://127.0.0.1:{paths.FIRST_PORT}"}),
    ]

    def node_with(settings: dict[str, object]) -> Node:
        return node_for(servers, Configuration({"CLIENTS": "SASL_SSL", CONTROLLER: "SASL_SSL"}, secure | settings), authority)

    without_fault = printed_configuration(node_with({}))
    for expected, change in cases:
        printed = printed_configuration(node_with(change))
        assert expected in printed and expected not in without_fault, f"{expected!r} for {change}: {printed}"
    expected, change = cases[0]
    node = node_with(change)
    assert starts(node) and re.search(f"WARN.*{expected}", node.log.read_text()), "the log has no warning"
    return f"{len(cases)} weak settings are reported"


def restart(node: Node, authorization: dict[str, object]) -> bool:
    if node.alive():
        node.stop(PATIENCE)
    node.settings = {name: value for name, value in node.settings.items() if name not in ANONYMOUS_SUPER_USER} | authorization
    return starts(node)


def authorizer_by_restarts(servers: Servers) -> str:
    cluster = Cluster(servers.directory)
    (controller,) = cluster.quorum({1: "millrace"})
    broker = cluster.broker("millrace", 2)
    controller.settings |= {"process.roles": "controller", "listeners": f"CONTROLLER://127.0.0.1:{controller.port + 1}"}
    for node in cluster.nodes:
        node.settings |= {"millrace.shards": 1, "millrace.http.listener": "off"}
    servers.processes += cluster.nodes
    assert restart(controller, ANONYMOUS_SUPER_USER)
    assert restart(broker, {}), "without ACLs, a broker must start before it has the authorizer"
    assert broker.said(NO_AUTHORIZER), "the broker does not warn"
    assert restart(broker, ANONYMOUS_SUPER_USER) and not broker.said(NO_AUTHORIZER)
    assert restart(broker, {}) and not broker.said(NOT_ENFORCED)
    acl = acls.Acl("User:alice", acls.Operation.READ, acls.Kind.TOPIC, "salaries")
    Caller(controller.port + 1).must("CreateAcls", 3, acls.creation(acl))
    broker.expect_errors(NOT_ENFORCED)
    until("the running broker logs that it does not enforce the new ACL", lambda: broker.said(NOT_ENFORCED), PATIENCE)
    assert not controller.said(NOT_ENFORCED)
    for node in (broker, controller):
        assert not restart(node, {}) and node.said("it has ACLs"), f"{node.name} starts without the authorizer although there are ACLs"
    return "without the authorizer a node starts only while there is no ACL; a running one logs the first ACL"


def changed_voters(servers: Servers) -> str:
    """Securing a static quorum changes its ports, and so the cluster id that a node with an empty directory derives."""
    cluster = Cluster(servers.directory)
    nodes = cluster.quorum({1: "millrace", 2: "millrace"})
    servers.processes += nodes
    del nodes[1].settings["cluster.id"]
    for node in nodes:
        node.settings |= {"millrace.shards": 1, "millrace.http.listener": "off"}
        node.spawn()
    until("the new node names the remedy", lambda: nodes[1].said("set cluster.id to"), PATIENCE)
    return "a controller with another cluster id than its peers logs the setting to add"


def private_bootstrap_file(servers: Servers) -> str:
    node = Cluster(servers.directory).controller("millrace", 1)
    node.write_settings()
    user = f"{SCRAM_256}=[name=admin,password={Login.of('admin').password}]"
    command = [str(paths.MILLRACE), "storage", "format", "-t", CLUSTER_ID, "-c", str(node.file), "--standalone", "--add-scram", user]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, umask=0o022)
    mode = stat.S_IMODE((node.data / "bootstrap.checkpoint").stat().st_mode)
    assert mode == 0o600, f"bootstrap.checkpoint has mode {mode:o}"
    return "bootstrap.checkpoint has mode 600 before the first start"


PARTS: dict[str, Callable[[Servers], str]] = {
    "open-ports": random_configurations,
    "weak-settings": weak_settings,
    "authorizer-restarts": authorizer_by_restarts,
    "changed-voters": changed_voters,
    "bootstrap-mode": private_bootstrap_file,
}
