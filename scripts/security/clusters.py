"""Three nodes with an authorizer, which reach each other only over secured listeners."""
import acls
import confluent_kafka
import usual
from acls import CLUSTER_REFUSED, PREFIXED, TOPIC_REFUSED, Acl, Kind, Operation
from caller import PATIENCE, Caller, Fields, errors, soon
from cluster import Node
from guarded import ADMIN, BOB, Guarded
from logins import SCRAM_256, Login
from replicas import REPLICATED
from servers import Servers, until
from with_tools import read

SAM = Login.of("sam", SCRAM_256)
TOPIC, PARTITIONS, EACH = "shop", 3, 30
RIGHTS = [*(Acl("User:sam", Operation.ALL, kind, TOPIC, PREFIXED) for kind in (Kind.TOPIC, Kind.GROUP, Kind.TRANSACTIONAL_ID)),
          Acl("User:bob", Operation.CREATE, Kind.TOPIC, "bob", PREFIXED, host="127.0.0.2")]
NOT_BY_TOKEN = 64
# A node with long ones leaves the election to others.
ELECTION_TIMES = ["controller.quorum.election.timeout.ms", "controller.quorum.fetch.timeout.ms"]
QUORUM = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{}]}]}


def of_one_kind(link: str, servers: Servers) -> str:
    scene = Guarded(servers.directory, [servers.options.kind] * 3, link)
    start(servers, scene)
    keeps_strangers_out(scene)
    values = use_everything(scene, "first")
    victim = active_controller(scene)
    victim.kill()
    values += transact(scene, "second")
    comes_back(scene, victim)
    judges_forwarded(scene, "second")
    assert sorted(read(scene.librdkafka(SAM), TOPIC, len(values))) == sorted(values)
    return f"forwarded requests are authorized as their client's; {len(values)} transactional records survive a controller failover"


def mixed(servers: Servers) -> str:
    """Each kind is the active controller once, and writes what the other one reads, also at a start."""
    scene = Guarded(servers.directory, ["kafka", servers.options.kind, servers.options.kind], "SASL_SSL/PLAIN")
    kafka, *others = scene.nodes
    for node in others:
        node.settings |= dict.fromkeys(ELECTION_TIMES, 300_000)
    start(servers, scene)
    assert active_controller(scene) is kafka
    values = use_everything(scene, "first")
    for node in reversed(scene.nodes):
        node.kill()
    for node in others:
        node.settings |= dict.fromkeys(ELECTION_TIMES, 5000)
        node.spawn()
    active_controller(scene)
    comes_back(scene, kafka)
    assert active_controller(scene) in others
    values += use_everything(scene, "second")
    kafka.stop(60)
    comes_back(scene, kafka)
    assert sorted(read(scene.librdkafka(SAM), TOPIC, len(values))) == sorted(values)
    assert not kafka.said("Encountered metadata"), "Apache Kafka has found fault with the metadata"
    return "ACLs, users, tokens and quotas of either kind's controller hold on all nodes; both kinds start from that log"


def use_everything(scene: Guarded, label: str) -> list[bytes]:
    judges_forwarded(scene, label)
    changes_reach_all(scene, label)
    return transact(scene, label)


def start(servers: Servers, scene: Guarded) -> None:
    servers.processes += scene.nodes
    scene.start(dict(REPLICATED))
    admin = scene.caller(ADMIN)
    soon("all brokers are in", lambda: len(admin.must("Metadata", 1, {"topics": []})["brokers"]) == len(scene.nodes))
    acls.grant(admin, *RIGHTS)
    scene.add_scram(SAM)
    scene.caller(SAM).must("CreateTopics", 7, usual.new_topics(TOPIC, partitions=PARTITIONS, replicas=3))


def keeps_strangers_out(scene: Guarded) -> None:
    for listener in ("CONTROLLER", "NODES"):
        for caller in (Caller(scene.port(listener)), scene.caller(listener=listener)):
            assert "" in caller.call("DescribeQuorum", 0, QUORUM, 5), f"{listener} answers somebody without a name"


def judges_forwarded(scene: Guarded, label: str) -> None:
    """By name, by address and by authentication method, at whichever node."""
    for node in scene.nodes:
        bob, topic = scene.caller(BOB, node=node), usual.new_topics(f"bob-{label}-{node.node_id}")
        assert errors(answer := bob.call("CreateTopics", 7, topic)) == {TOPIC_REFUSED}, f"{node.name}: {answer}"
        assert errors(answer := bob.call("DeleteAcls", 3, acls.deletion(acls.EVERY))) == {CLUSTER_REFUSED}, f"{node.name}: {answer}"
        scene.caller(BOB, node=node, source="127.0.0.2").must("CreateTopics", 7, topic)
        token = bob.must("CreateDelegationToken", 3, usual.new_token())
        assert token["principal_name"] == token["token_requester_principal_name"] == "bob", f"{node.name}: {token}"
        scene.wait_for_login(Login.by_delegation(token))
        delegate = scene.caller(Login.by_delegation(token), node=node)
        assert errors(delegate.call("CreateDelegationToken", 3, usual.new_token())) == {NOT_BY_TOKEN}


def changes_reach_all(scene: Guarded, name: str) -> None:
    """Every sort of record about security is written, and its removal too; an ACL twice in one request, both times."""
    admins = [scene.caller(ADMIN, node=node) for node in scene.nodes]
    admin, user, acl = admins[0], Login.of(name, SCRAM_256), Acl(f"User:{name}", Operation.READ, Kind.TOPIC, TOPIC)
    acls.grant(admin, acl, acl)
    admin.must("AlterClientQuotas", 1, usual.quota("user", name, "producer_byte_rate", 1000))
    token = admin.must("CreateDelegationToken", 3, usual.new_token())
    scene.add_scram(user)

    def known() -> set[bool]:
        return {*(acl in acls.listed(at) for at in admins), *(name in str(at.must("DescribeClientQuotas", 1, {})) for at in admins),
                *(scene.caller(login, node=node).is_served() for node in scene.nodes for login in (user, Login.by_delegation(token)))}
    soon("all nodes know all of it", lambda: known() == {True})
    admin.must("DeleteAcls", 3, acls.deletion(acl, acl))
    admin.must("AlterClientQuotas", 1, usual.quota("user", name, "producer_byte_rate", None))
    admin.must("ExpireDelegationToken", 2, {"hmac": token["hmac"], "expiry_time_period_ms": -1})
    admin.must("AlterUserScramCredentials", 0, {"deletions": [user.credential()]})
    soon("no node knows any of it", lambda: known() == {False})


def transact(scene: Guarded, label: str) -> list[bytes]:
    """One transaction is aborted and one committed; returns the values of the second."""
    producer = confluent_kafka.Producer({**scene.librdkafka(SAM), "transactional.id": TOPIC, "metadata.recovery.strategy": "none"})
    producer.init_transactions(2 * PATIENCE)
    for end in (producer.abort_transaction, producer.commit_transaction):
        values = [f"{label} {end.__name__} {number}".encode() for number in range(EACH)]
        producer.begin_transaction()
        for number, value in enumerate(values):
            producer.produce(TOPIC, value, partition=number % PARTITIONS)
        assert producer.flush(PATIENCE) == 0
        end(PATIENCE)
    return values


def active_controller(scene: Guarded) -> Node:
    living = {node.node_id: node for node in scene.nodes if node.alive()}
    admin = scene.caller(ADMIN, node=next(iter(living.values())))
    soon("a node authenticates clients", admin.is_served)

    def named(answer: Fields) -> Node | None:
        return None if errors(answer) else living.get(answer["topics"][0]["partitions"][0]["leader_id"])
    return until("an active controller", lambda: named(admin.call("DescribeQuorum", 0, QUORUM, 5)), PATIENCE)


def comes_back(scene: Guarded, node: Node) -> None:
    node.start(180)
    scene.wait_for_login(SAM)
    admin = scene.caller(ADMIN, node=node)
    assert acls.listed(admin) == set(RIGHTS)

    def in_sync() -> list[int]:
        return [len(found["isr_nodes"]) for found in admin.call("Metadata", 9, {"topics": [{"name": TOPIC}]})["topics"][0]["partitions"]]
    until(f"{node.name} is in the ISR", lambda: in_sync() == [3] * PARTITIONS, PATIENCE, *scene.nodes)
