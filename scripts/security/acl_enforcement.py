"""ACL enforcement: revocation, restarts, the audit log, and hiding whether a resource exists."""
import acls
import usual
from acls import DENY, GROUP_REFUSED, PREFIXED, TOPIC_REFUSED, Acl, Kind, Operation
from authorization_cases import subscription
from caller import Caller, Fields, errors, soon
from guarded import ADMIN, ALICE, BOB, alone
from logins import SCRAM_256, Login
from servers import Servers


def wait_for_group(caller: Caller, group: str) -> None:
    soon("a coordinator", lambda: not errors([caller.call("FindCoordinator", 3, {"key": group}),
                                              caller.call("OffsetFetch", 7, {"group_id": group})]))


def taken_away(servers: Servers) -> str:
    scene = alone(servers).start()
    admin, alice = scene.caller(ADMIN), scene.caller(ALICE, "SECURED")
    topic = usual.create_topic(admin, "lent")
    acls.grant(admin, *(Acl("User:alice", Operation.ALL, kind, "lent") for kind in (Kind.TOPIC, Kind.GROUP)))
    wait_for_group(alice, "lent")
    member = {"group_id": "lent", "generation_id": 1, "member_id": alice.must("JoinGroup", 3, usual.join("lent"))["member_id"]}
    alice.must("SyncGroup", 3, member)
    alice.must("Heartbeat", 4, member)
    alice.must("Produce", 9, usual.produce("lent"))
    first: Fields = usual.fetch("lent", 1) | {"session_epoch": 0}
    first["topics"][0]["topic_id"] = topic["topic_id"]
    sessions = {version: alice.must("Fetch", version, first)["session_id"] for version in (12, 17)}
    for version, session in sessions.items():
        alice.must("Fetch", version, {"session_id": session, "session_epoch": 1})
    acls.revoke(admin)
    admin.must("Produce", 9, usual.produce("lent", b"not for alice"))
    for version, session in sessions.items():
        answer = alice.call("Fetch", version, {"session_id": session, "session_epoch": 2})
        assert errors(answer) == {TOPIC_REFUSED} and "not for alice" not in str(answer), f"Fetch v{version} in a session: {answer}"
    assert errors(alice.call("Heartbeat", 4, member)) == {GROUP_REFUSED}
    assert errors(alice.call("Produce", 9, usual.produce("lent"))) == {TOPIC_REFUSED}
    alice.call("Produce", 9, usual.produce("lent") | {"acks": 0})
    assert not alice.is_served(), "a refused produce without acknowledgement leaves the connection open"
    assert usual.end_of(admin, "lent") == 2
    return "the next fetch of a session, heartbeat and produce are refused"


def answers_about(caller: Caller, name: str) -> dict[str, Fields]:
    topic = {"name": name, "topic": name, "partitions": [{}], "partition_indexes": [0], "count": 2, "assignments": None}
    request = {"topics": [topic], "topic_names": [name], "group_id": "seen", "replica_id": -1, "timeout_ms": 30_000,
               "resources": [{"resource_type": 2, "resource_name": name}]}
    versions = {"Metadata": 12, "Fetch": 12, "ListOffsets": 7, "OffsetCommit": 8, "OffsetFetch": 7, "DeleteTopics": 6, "DeleteRecords": 2,
                "CreatePartitions": 3, "DescribeConfigs": 4, "IncrementalAlterConfigs": 1, "DescribeProducers": 0,
                "DescribeTopicPartitions": 0, "OffsetForLeaderEpoch": 4}
    asked = [*((api, version, request) for api, version in versions.items()), ("Produce", 9, usual.produce(name)),
             ("CreateTopics", 7, usual.new_topics(name)), ("ConsumerGroupHeartbeat", 1, subscription("seen", [name]))]
    return {api: caller.call(api, version, fields) for api, version, fields in asked}


def hidden(servers: Servers) -> str:
    scene = alone(servers).start()
    admin, bob = scene.caller(ADMIN), scene.caller(BOB)
    seen = usual.create_topic(admin, "seen")["topic_id"]
    acls.grant(admin, *(Acl("User:bob", Operation.READ, kind, "seen") for kind in (Kind.TOPIC, Kind.GROUP)))
    wait_for_group(bob, "seen")
    before = answers_about(bob, "secret")
    usual.create_topic(admin, "secret")
    for api, answer in answers_about(bob, "secret").items():
        assert answer == before[api] and errors(answer) == {TOPIC_REFUSED}, f"{api}: {before[api]} without the topic, {answer} with it"
    beat = subscription("seen", []) | {"subscribed_topic_regex": "se.*"}
    assigned: set[object] = set()

    def has_topics() -> bool:
        answer = bob.must("ConsumerGroupHeartbeat", 1, beat)
        beat["member_epoch"] = answer["member_epoch"]
        assigned.update(topic["topic_id"] for topic in (answer["assignment"] or {}).get("topic_partitions", []))
        return bool(assigned)
    soon("the pattern is resolved", has_topics)
    assert assigned == {seen}, "a regular expression has found a topic that its user may not describe"
    return f"{len(before)} APIs respond alike whether a forbidden topic exists or not, and a regular expression does not find it"


def audited(servers: Servers) -> str:
    scene = alone(servers).start()
    admin, bob = scene.caller(ADMIN), scene.caller(BOB, source="127.0.0.2")
    for topic in ("audited", "filtered"):
        usual.create_topic(admin, topic)
    acls.grant(admin, Acl("User:bob", Operation.WRITE, Kind.TOPIC, "aud", PREFIXED, DENY))
    bob.must("Metadata", 12, {"topics": None})
    rule = ("MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=aud, patternType=PREFIXED, principal=User:bob, host=*, "
            "operation=WRITE, permissionType=DENY])")
    denials: list[tuple[str, Fields, str, str, str]] = [
        ("Metadata", {"topics": [{"name": "audited"}]}, "DESCRIBE", "Topic:LITERAL:audited", "DefaultDeny"),
        ("Produce", usual.produce("audited"), "WRITE", "Topic:LITERAL:audited", rule),
        ("Heartbeat", {"group_id": "club"}, "READ", "Group:LITERAL:club", "DefaultDeny"),
        ("EndTxn", {"transactional_id": "deal"}, "WRITE", "TransactionalId:LITERAL:deal", "DefaultDeny"),
        ("DeleteAcls", acls.deletion(acls.EVERY), "ALTER", "Cluster:LITERAL:kafka-cluster", "DefaultDeny")]
    for api, request, operation, resource, reason in denials:
        bob.call(api, 3, request)
        line = (f"Principal = User:bob is Denied operation = {operation} from host = 127.0.0.2 on resource = {resource} "
                f"for request = {api} with resourceRefCount = 1 based on rule {reason}")
        soon(f"the log has once: {line}", lambda: scene.node.said(line) == 1)  # noqa: B023
    assert not scene.node.said("LITERAL:filtered") and not scene.node.said("is Allowed"), "more than denials in the audit log"
    bob.call("Heartbeat", 3, {"group_id": "club\nforged line"})
    soon("the odd name is logged", lambda: scene.node.said("forged line"))
    assert not scene.node.said("\nforged line"), "a client has begun a line of the log"
    return f"{len(denials)} denials are logged in Apache Kafka's words; what is only filtered is not; a name cannot begin a line"


def restarted(servers: Servers) -> str:
    scene = alone(servers).start({"allow.everyone.if.no.acl.found": "true", "metadata.log.max.record.bytes.between.snapshots": 4096})
    admin, sam = scene.caller(ADMIN), Login.of("sam", SCRAM_256)
    usual.create_topic(admin, "kept")
    scene.add_scram(sam)
    token = Login.by_delegation(scene.caller(sam).must("CreateDelegationToken", 3, usual.new_token()))
    kept = [Acl(f"User:{name}", Operation.WRITE, Kind.TOPIC, "kept") for name in ("sam", *range(200))]
    gone = Acl("User:ANONYMOUS", Operation.WRITE, Kind.TOPIC, "kept")
    acls.grant(admin, gone, *kept)
    acls.revoke(admin, gone)
    nobody = scene.caller(listener="PLAINTEXT")

    def is_refused() -> bool:
        answer = nobody.call("Produce", 9, usual.produce("kept"))
        assert "" in answer or errors(answer) == {TOPIC_REFUSED}, f"the first response after a restart: {answer}"
        return "" not in answer
    for end in (scene.node.kill, scene.node.stop):
        end()
        scene.node.spawn()
        soon("the broker responds", is_refused)
        for login in (sam, token):
            scene.wait_for_login(login)
            soon("sam writes", lambda: not errors(scene.caller(login).call("Produce", 9, usual.produce("kept"))))  # noqa: B023
        assert acls.listed(scene.caller(ADMIN)) == set(kept)
    return "ACLs apply from the first response after a kill and after a stop; a SCRAM user and a token authenticate"
