"""No fixed limit fails a request that Kafka serves."""

import pytest

from harness import BROKER, CONTROLLER, MIB, error_codes, messages, wait_until

RECORD_LIST_TOO_LARGE, INVALID_REQUEST, MEMBER_ID_REQUIRED = 18, 42, 79
HOUR_MS = 3_600_000
ANY, TOPIC, LITERAL, READ, ALLOW = 1, 2, 3, 3, 3

with_shards = pytest.mark.parametrize("shards", [1, 4])


def numbered(prefix, count):
    return [f"{prefix}{number}" for number in range(count)]


def request_creation(node, topics):
    request = {"topics": [{"name": name} for name in topics], "allow_auto_topic_creation": True}
    with node.connect() as connection:
        connection.call("Metadata", 4, request)


def wait_for_topics(cluster, topics):
    def exist():
        return set(topics) <= {topic["name"] for topic in cluster.admin.call("Metadata", 4, {"topics": None})["topics"]}

    wait_until(exist, "the topics exist", backoff=0.5)


@with_shards
def test_one_metadata_request_creates_all_its_topics(cluster, shards):
    [node] = cluster.start(shards=shards)
    topics = numbered("tenant-", 1200)
    request_creation(node, topics)
    wait_for_topics(cluster, topics)


@with_shards
def test_topics_that_cannot_be_created_do_not_hold_up_the_others(cluster, shards):
    [node] = cluster.start(shards=shards)
    existing = messages.create_topics(*numbered("a.", 150))
    cluster.admin.checked_call("CreateTopics", 7, existing | {"timeout_ms": HOUR_MS})
    colliding = numbered("a_", 150)
    request_creation(node, [*colliding, "last"])
    wait_for_topics(cluster, ["last"])


@pytest.mark.long
def test_topics_that_wait_for_the_controller_are_bounded_and_created_by_a_retry(cluster):
    controller = cluster.add(CONTROLLER)
    broker = cluster.add(BROKER)
    cluster.start(shards=1, settings={"broker.session.timeout.ms": HOUR_MS})
    # Each of these names collides with the existing one, so none of them is created.
    cluster.admin.create_topic("." * 14 + "x" * 230)
    colliding = [f"{number:014b}".replace("0", ".").replace("1", "_") + "x" * 230 for number in range(1, 10_000)]
    with controller.paused():
        request_creation(broker, [*colliding, "last"])
        wait_until(lambda: broker.log_lines("too many topics are being created"), "the limit is logged")
    request = {"topics": [{"name": "last"}], "allow_auto_topic_creation": True}
    wait_until(lambda: not error_codes(cluster.admin.call("Metadata", 4, request)), "the retry creates the topic")


@pytest.mark.long
@with_shards
def test_a_group_has_any_number_of_pending_members(cluster, shards):
    [node] = cluster.start(shards=shards)
    cluster.admin.coordinator("g")
    join = messages.join_group("g")
    with node.connect() as connection:
        wait_until(lambda: error_codes(connection.call("JoinGroup", 5, join)) == {MEMBER_ID_REQUIRED}, "it is loaded")
        for _ in range(101):
            for _ in range(100):
                connection.send("JoinGroup", 5, join)
            assert error_codes([connection.receive() for _ in range(100)]) == {MEMBER_ID_REQUIRED}


@with_shards
def test_an_acl_that_several_filters_match_counts_once(cluster, shards):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster.start(shards=shards, settings={"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"})
    acl = {"resource_type": TOPIC, "resource_pattern_type": LITERAL, "operation": READ, "permission_type": ALLOW}
    acls = [acl | {"resource_name": name, "principal": "User:a", "host": "*"} for name in numbered("t", 3000)]
    cluster.admin.checked_call("CreateAcls", 2, {"creations": acls})
    any_acl = dict.fromkeys(["resource_type_filter", "pattern_type_filter", "operation", "permission_type"], ANY)
    any_acl |= dict.fromkeys(["resource_name_filter", "principal_filter", "host_filter"])
    assert error_codes(cluster.admin.call("DeleteAcls", 2, {"filters": 1000 * [any_acl]})) == {INVALID_REQUEST}
    response = cluster.admin.checked_call("DeleteAcls", 2, {"filters": 4 * [any_acl]})
    assert [len(result["matching_acls"]) for result in response["filter_results"]] == 4 * [len(acls)]


@with_shards
def test_a_streams_topology_has_any_depth(cluster, shards):
    """Each subtopology comes before the one that writes its input."""
    depth = 250
    [node] = cluster.start(shards=shards)
    cluster.admin.create_topic("input")
    cluster.admin.coordinator("g")
    links = numbered("link-", depth)
    chain = [{"subtopology_id": "first", "source_topics": ["input"]}]
    for link in links:
        chain[-1]["repartition_sink_topics"] = [link]
        chain.append({"subtopology_id": link, "repartition_source_topics": [{"name": link}]})
    join = {"group_id": "g", "member_id": "m", "member_epoch": 0, "rebalance_timeout_ms": HOUR_MS, "process_id": "p"}
    join |= {"active_tasks": [], "standby_tasks": [], "warmup_tasks": [], "topology": {"subtopologies": chain[::-1]}}
    with node.connect() as connection:
        wait_until(lambda: not error_codes(connection.call("StreamsGroupHeartbeat", 0, join)), "the member has joined")
    wait_for_topics(cluster, links)


def large_quotas(numbers):
    """Each entry is a metadata record of 30 kB."""
    users = [f"{number:030000}" for number in numbers]
    return {"entries": [messages.alter_quota("user", user, "producer_byte_rate", 1e6)["entries"][0] for user in users]}


@with_shards
def test_a_change_that_exceeds_a_metadata_batch_is_applied(cluster, shards):
    [node] = cluster.start(shards=shards)
    cluster.admin.checked_call("AlterClientQuotas", 1, large_quotas(range(600)))
    node.restart()
    assert len(cluster.admin.checked_call("DescribeClientQuotas", 1, {"components": []})["entries"]) == 600
    cluster.admin.create_topic("t")


@pytest.mark.long
def test_a_broker_joins_from_a_snapshot_with_large_records(cluster):
    [controller] = cluster.start(settings={"metadata.log.max.record.bytes.between.snapshots": MIB})
    for first in range(0, 1000, 50):
        cluster.admin.checked_call("AlterClientQuotas", 1, large_quotas(range(first, first + 50)))
    broker = cluster.add(BROKER)
    cluster.start()
    assert cluster.admin.broker_ids() == {controller.id, broker.id}


def test_a_metadata_record_that_no_batch_holds_is_rejected(cluster):
    controller = cluster.add(CONTROLLER)
    cluster.add(BROKER)
    cluster.start()
    credential = {
        "name": "u",
        "mechanism": 1,
        "iterations": 4096,
        "salt": bytes(9 * MIB),
        "salted_password": bytes(32),
    }
    response = cluster.admin.call("AlterUserScramCredentials", 0, {"upsertions": [credential]})
    assert error_codes(response) == {RECORD_LIST_TOO_LARGE}
    wait_until(lambda: controller.log_lines("too large for a metadata record"), "the log names the limit")
    cluster.admin.create_topic("t")
