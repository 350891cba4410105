"""What must hold in a cluster at the end of a procedure of deploy/docs/securing.md."""
import ssl
import uuid

import acls
import usual
from anonymous_reads import FETCH_VERSION, console_shows_record
from caller import Caller, Fields, errors, soon
from logins import ITERATIONS, SCRAM_512, Login, Scram
from procedure_load import GROUP, TOPIC
from procedure_page import CLIENT, CONTROLLER, HTTP, INTERNAL, QUORUM, Node, Site, blocks, local_port

METADATA_TOPIC_ID = uuid.UUID(int=1)
FETCH_WITH_ENDPOINTS = 17
GUEST = Login.of("guest", SCRAM_512)
UNKNOWN_USERS = ("nobody", "somebody")


def tls(node: Node, is_node: bool = False) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=node.etc / "ca.pem")
    if is_node:
        context.load_cert_chain(node.etc / "node.pem")
    return context


def admin(node: Node, port: int = INTERNAL) -> Caller:
    return Caller(node.port(port), tls=tls(node, is_node=True))


def client(node: Node, login: Login | None) -> Caller:
    return Caller(node.port(CLIENT), login, tls(node))


def secured_ports(node: Node) -> set[int]:
    return ({CLIENT, INTERNAL} if node in node.site.brokers else set()) | ({QUORUM} if node in node.site.controllers else set())


def check_leader_addresses(site: Site) -> None:
    """Each controller listener names the leader's port for that listener, whichever one the controllers use among themselves."""
    partition = {"current_leader_epoch": 0, "partition_max_bytes": 1}  # an old epoch, so that the leader names itself too
    request = {"topics": [{"topic_id": METADATA_TOPIC_ID, "partitions": [partition]}]}

    def check(caller: Caller, port: int) -> None:
        def names_leader() -> bool:
            leaders = caller.call("Fetch", FETCH_WITH_ENDPOINTS, request).get("node_endpoints", [])
            assert all(leader["port"] == local_port(leader["node_id"], port) for leader in leaders), f"port {port} refers to {leaders}"
            return bool(leaders)
        soon("the controller names the leader", names_leader)
        caller.close()

    for node in site.controllers:
        check(Caller(node.port(CONTROLLER)), CONTROLLER)
        check(admin(node, QUORUM), QUORUM)


def check_secured(site: Site) -> None:
    admin(site.nodes[0]).must("AlterUserScramCredentials", 0, {"upsertions": [GUEST.credential()]})
    for node in site.nodes:
        check_listening_ports(node)
        check_anonymous(node)
    for node in site.brokers:
        check_user_without_acl(node)
    check_application(site)


def check_listening_ports(node: Node) -> None:
    sockets = [line.split() for line in node.run("ss -Hltnp").splitlines() if f"pid={node.pid}," in line]
    ports = {int(fields[3].rpartition(":")[2]) for fields in sockets}
    assert ports == {node.port(port) for port in (*secured_ports(node), HTTP)}, f"{node.name} listens on {ports}"
    printed = node.run("millrace config /etc/millrace/server.properties")
    assert printed.count(": limited by ACLs") == len(secured_ports(node)) and "User:ANONYMOUS" not in printed, printed
    warnings = [line for line in printed.splitlines() if line.startswith("# ") and f"({node.file}:" in line]
    assert not warnings, warnings


def check_anonymous(node: Node) -> None:
    """No listener responds, whereas the node's certificate gets a response to the same request."""
    request = ("DescribeAcls", 3, acls.EVERY.as_filter())
    for port in secured_ports(node):
        for context in (None, tls(node)):
            response = Caller(node.port(port), tls=context).call(*request)
            assert response == {"": "the connection was closed"}, f"{node.name}, port {port}: {response}"
    for port in secured_ports(node) - {CLIENT}:
        assert admin(node, port).must(*request)["resources"]
    assert not console_shows_record(node.port(HTTP), TOPIC), f"the console of {node.name} shows records"


def check_user_without_acl(node: Node) -> None:
    guest = client(node, GUEST)
    soon(f"{node.name} knows the new user", guest.is_served)
    assert guest.must("Metadata", 1, {"topics": None})["topics"] == []
    own_acl = acls.Acl(f"User:{GUEST.user}", acls.Operation.READ, acls.Kind.TOPIC, TOPIC)
    requests: list[tuple[str, int, Fields, int]] = [
        ("Fetch", FETCH_VERSION, usual.fetch(TOPIC), acls.TOPIC_REFUSED),
        ("Produce", 9, usual.produce(TOPIC), acls.TOPIC_REFUSED),
        ("CreateTopics", 7, usual.new_topics("other"), acls.TOPIC_REFUSED),
        ("JoinGroup", 5, usual.join(GROUP), acls.GROUP_REFUSED),
        ("CreateAcls", 3, acls.creation(own_acl), acls.CLUSTER_REFUSED),
        ("AlterUserScramCredentials", 0, {"upsertions": [GUEST.credential()]}, acls.CLUSTER_REFUSED),
    ]
    for api, version, request, code in requests:
        response = guest.call(api, version, request)
        assert errors(response) == {code}, f"{node.name}: {api}: {response}"


def check_application(site: Site) -> None:
    """The page's properties for Java clients work with the bundled commands."""
    java, _ = blocks("Connect the clients", "properties")
    settings = site.outside.settings(java)
    (site.outside.home / "client.properties").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    record = site.outside.run(f"millrace consume {TOPIC} --partition 0 --count 1 --command-config client.properties")
    assert record == "0\n", record


def scram_parameters(node: Node, user: str) -> tuple[str, int]:
    """The salt and the iteration count of the server's first message."""
    caller = client(node, None)
    caller.must("SaslHandshake", 1, {"mechanism": SCRAM_512})
    challenge = caller.must("SaslAuthenticate", 2, {"auth_bytes": Scram(Login.of(user, SCRAM_512)).first})["auth_bytes"]
    caller.close()
    fields = dict(field.split("=", 1) for field in challenge.decode().split(","))
    return fields["s"], int(fields["i"])


def decoys(site: Site) -> list[tuple[str, int]]:
    """The SCRAM parameters of unknown users, on which all nodes must agree."""
    first, *others = ([scram_parameters(node, user) for user in UNKNOWN_USERS] for node in site.brokers)
    assert all(other == first for other in others), f"the decoys differ between nodes: {first}, {others}"
    assert len(set(first)) == len(UNKNOWN_USERS), f"unknown users share a salt: {first}"
    assert {iterations for _, iterations in first} == {scram_parameters(site.nodes[0], "shop")[1]} == {ITERATIONS}, first
    return first
