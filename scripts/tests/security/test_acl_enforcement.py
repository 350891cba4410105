"""ACL enforcement: revocation, restarts, the audit log, and hiding whether a resource exists."""

import functools

from harness import acls, error_codes, messages, wait_until
from harness.acls import (
    DENY,
    GROUP_AUTHORIZATION_FAILED,
    PREFIXED,
    TOPIC_AUTHORIZATION_FAILED,
    Acl,
    Operation,
    ResourceType,
)
from harness.admin import TOPIC_RESOURCE
from harness.probes import is_served
from harness.secured_cluster import ADMIN, ALICE, BOB
from logins import SCRAM_256, Login
from tests.security.waits import wait_for_group, wait_for_log

TOPIC_AND_GROUP = (ResourceType.TOPIC, ResourceType.GROUP)
# The APIs that one generic request fits, with their versions.
APIS_WITH_TOPICS = {
    "Metadata": 12,
    "Fetch": 12,
    "ListOffsets": 7,
    "OffsetCommit": 8,
    "OffsetFetch": 7,
    "DeleteTopics": 6,
    "DeleteRecords": 2,
    "CreatePartitions": 3,
    "DescribeConfigs": 4,
    "IncrementalAlterConfigs": 1,
    "DescribeProducers": 0,
    "DescribeTopicPartitions": 0,
    "OffsetForLeaderEpoch": 4,
}


def create_topic(cluster, name):
    """Returns its id."""
    cluster.admin.create_topic(name)
    return cluster.admin.checked_call("Metadata", 12, {"topics": [{"name": name}]})["topics"][0]["topic_id"]


def subscription(group, topics):
    return {
        "group_id": group,
        "member_id": "m" * 21 + "g",
        "rebalance_timeout_ms": 600_000,
        "subscribed_topic_names": topics,
        "topic_partitions": [],
    }


def responses_about(connection, name):
    topic = {"name": name, "topic": name, "partitions": [{}], "partition_indexes": [0], "count": 2, "assignments": None}
    generic = {
        "topics": [topic],
        "topic_names": [name],
        "group_id": "seen",
        "replica_id": -1,
        "timeout_ms": 30_000,
        "resources": [{"resource_type": TOPIC_RESOURCE, "resource_name": name}],
    }
    requests = [
        *((api, version, generic) for api, version in APIS_WITH_TOPICS.items()),
        ("Produce", 9, messages.produce(name)),
        ("CreateTopics", 7, messages.create_topics(name)),
        ("ConsumerGroupHeartbeat", 1, subscription("seen", [name])),
    ]
    return {api: connection.call(api, version, request) for api, version, request in requests}


def test_a_revoked_acl_applies_to_the_next_request(secured_cluster, connect):
    secured_cluster.start()
    admin, alice = connect(ADMIN), connect(ALICE, "SECURED")
    topic_id = create_topic(secured_cluster, "lent")
    acls.grant(admin, *(Acl("User:alice", Operation.ALL, kind, "lent") for kind in TOPIC_AND_GROUP))
    wait_for_group(alice, "lent")
    member_id = alice.checked_call("JoinGroup", 3, messages.join_group("lent"))["member_id"]
    member = {"group_id": "lent", "generation_id": 1, "member_id": member_id}
    alice.checked_call("SyncGroup", 3, member)
    alice.checked_call("Heartbeat", 4, member)
    alice.checked_call("Produce", 9, messages.produce("lent"))
    first_fetch = messages.fetch("lent", 1) | {"session_epoch": 0}
    first_fetch["topics"][0]["topic_id"] = topic_id
    sessions = {version: alice.checked_call("Fetch", version, first_fetch)["session_id"] for version in (12, 17)}
    for version, session in sessions.items():
        alice.checked_call("Fetch", version, {"session_id": session, "session_epoch": 1})

    acls.revoke(admin)
    admin.checked_call("Produce", 9, messages.produce("lent", b"not for alice"))
    for version, session in sessions.items():
        response = alice.call("Fetch", version, {"session_id": session, "session_epoch": 2})
        assert error_codes(response) == {TOPIC_AUTHORIZATION_FAILED}, f"Fetch v{version}"
        assert "not for alice" not in str(response)
    assert error_codes(alice.call("Heartbeat", 4, member)) == {GROUP_AUTHORIZATION_FAILED}
    assert error_codes(alice.call("Produce", 9, messages.produce("lent"))) == {TOPIC_AUTHORIZATION_FAILED}
    alice.send("Produce", 9, messages.produce("lent") | {"acks": 0})
    assert not is_served(alice), "a denied produce with acks=0 leaves the connection open"
    assert secured_cluster.admin.end_offsets("lent") == {0: 2}


def test_no_api_reveals_whether_a_forbidden_topic_exists(secured_cluster, connect):
    secured_cluster.start()
    bob = connect(BOB)
    visible_id = create_topic(secured_cluster, "seen")
    acls.grant(secured_cluster.admin, *(Acl("User:bob", Operation.READ, kind, "seen") for kind in TOPIC_AND_GROUP))
    wait_for_group(bob, "seen")
    without_topic = responses_about(bob, "secret")
    create_topic(secured_cluster, "secret")
    for api, response in responses_about(bob, "secret").items():
        assert response == without_topic[api], api
        assert error_codes(response) == {TOPIC_AUTHORIZATION_FAILED}, api

    heartbeat = subscription("seen", []) | {"subscribed_topic_regex": "se.*"}

    def assigned_topics():
        response = bob.checked_call("ConsumerGroupHeartbeat", 1, heartbeat)
        heartbeat["member_epoch"] = response["member_epoch"]
        return {topic["topic_id"] for topic in (response["assignment"] or {}).get("topic_partitions", [])}

    assert wait_until(assigned_topics, "the regular expression is resolved") == {visible_id}


def test_denials_are_logged_in_the_words_of_kafka(secured_cluster, connect):
    (node,) = secured_cluster.start()
    bob = connect(BOB, source="127.0.0.2")
    for topic in ("audited", "filtered"):
        secured_cluster.admin.create_topic(topic)
    acls.grant(secured_cluster.admin, Acl("User:bob", Operation.WRITE, ResourceType.TOPIC, "aud", PREFIXED, DENY))
    bob.checked_call("Metadata", 12, {"topics": None})
    matching_acl = (
        "MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=aud, patternType=PREFIXED, principal=User:bob, "
        "host=*, operation=WRITE, permissionType=DENY])"
    )
    denials = [
        ("Metadata", {"topics": [{"name": "audited"}]}, "DESCRIBE", "Topic:LITERAL:audited", "DefaultDeny"),
        ("Produce", messages.produce("audited"), "WRITE", "Topic:LITERAL:audited", matching_acl),
        ("Heartbeat", {"group_id": "club"}, "READ", "Group:LITERAL:club", "DefaultDeny"),
        ("EndTxn", {"transactional_id": "deal"}, "WRITE", "TransactionalId:LITERAL:deal", "DefaultDeny"),
        ("DeleteAcls", acls.deletion(acls.EVERY), "ALTER", "Cluster:LITERAL:kafka-cluster", "DefaultDeny"),
    ]
    for api, request, operation, resource, rule in denials:
        bob.call(api, 3, request)
        line = (
            f"Principal = User:bob is Denied operation = {operation} from host = 127.0.0.2 on resource = {resource} "
            f"for request = {api} with resourceRefCount = 1 based on rule {rule}"
        )
        wait_for_log(node, line)
        assert node.log.read_text().count(line) == 1
    assert not node.log_lines("LITERAL:filtered|is Allowed"), "the audit log has more than denials"

    bob.call("Heartbeat", 3, {"group_id": "club\nforged line"})
    wait_for_log(node, "forged line")
    assert not node.log_lines("^forged line"), "a client has begun a line of the log"


def test_acls_apply_from_the_first_response_after_a_restart(secured_cluster):
    settings = {"allow.everyone.if.no.acl.found": True, "metadata.log.max.record.bytes.between.snapshots": 4096}
    (node,) = secured_cluster.start(settings=settings)
    admin, sam = secured_cluster.admin, Login.of("sam", SCRAM_256)
    admin.create_topic("kept")
    secured_cluster.add_scram_user(sam)
    with secured_cluster.connect(sam) as connection:
        token = Login.by_delegation(connection.checked_call("CreateDelegationToken", 3, messages.create_token()))
    kept = [Acl(f"User:{name}", Operation.WRITE, ResourceType.TOPIC, "kept") for name in ("sam", *range(200))]
    revoked = Acl("User:ANONYMOUS", Operation.WRITE, ResourceType.TOPIC, "kept")
    acls.grant(admin, revoked, *kept)
    acls.revoke(admin, revoked)

    def produce(login=None, listener="PLAINTEXT"):
        with secured_cluster.connect(login, listener) as connection:
            return connection.call("Produce", 9, messages.produce("kept"))

    def can_produce(login):
        return not error_codes(produce(login, "SASL"))

    for end in (node.kill, node.stop):
        end()
        node.spawn()
        first_response = wait_until(produce, "the broker responds", backoff=0.02, retry_on=(ConnectionError,))
        assert error_codes(first_response) == {TOPIC_AUTHORIZATION_FAILED}
        for login in (sam, token):
            secured_cluster.wait_for_user(login)
            wait_until(functools.partial(can_produce, login), f"{login.user} produces")
        assert acls.listed(admin) == set(kept)
