"""A request that waits for the controller or for replicas does not hold up the later requests of its connection."""

import pytest

from harness import BROKER, CONTROLLER, error_codes, messages, wait_until

UNKNOWN_TOPIC, LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR = 3, 14, 15, 16
HOUR_MS = 3_600_000
OFFSETS = "__consumer_offsets"


def metadata(topic):
    return {"topics": [{"name": topic}], "allow_auto_topic_creation": True}


@pytest.mark.long
def test_requests_that_need_a_missing_topic_get_responses_without_a_controller(cluster):
    controller, broker = cluster.add(CONTROLLER), cluster.add(BROKER)
    cluster.start(settings={"broker.session.timeout.ms": HOUR_MS})
    cluster.admin.create_topic("t")
    # Forwarding to the controller times out after a minute.
    with broker.connect(timeout=20) as connection:
        with controller.paused():
            for number in range(50):
                assert error_codes(connection.call("Metadata", 9, metadata(f"new-{number % 5}"))) == {UNKNOWN_TOPIC}
                assert error_codes(connection.call("FindCoordinator", 3, {"key": "g"})) == {COORDINATOR_NOT_AVAILABLE}
                assert error_codes(connection.call("InitProducerId", 1, {"transactional_id": None})) == {
                    LOAD_IN_PROGRESS
                }
            connection.checked_call("Produce", 9, messages.produce("t"))
        wait_until(lambda: not error_codes(connection.call("Metadata", 9, metadata("new-4"))), "the topic exists")
    assert cluster.admin.coordinator("g") == broker
    assert broker.log_lines("cannot be created until the controller responds")


def test_a_share_group_heartbeat_does_not_wait_for_unavailable_share_state(cluster):
    [node] = cluster.start(settings={"share.coordinator.state.topic.replication.factor": 3})
    cluster.admin.create_topic("t")
    cluster.admin.coordinator("g")
    request = {"group_id": "g", "member_id": "m", "member_epoch": 0, "subscribed_topic_names": ["t"]}
    with node.connect(timeout=5) as connection:
        wait_until(lambda: not error_codes(connection.call("ShareGroupHeartbeat", 1, request)), "the member has joined")


def test_metadata_creates_an_internal_topic_with_its_own_settings(cluster):
    cluster.start()
    wait_until(lambda: not error_codes(cluster.admin.call("Metadata", 9, metadata(OFFSETS))), "the topic exists")
    assert len(cluster.admin.partitions(OFFSETS)) == 3


@pytest.mark.parametrize("shards", [1, 4])
def test_offset_commits_share_disk_writes_and_keep_their_order(cluster, shards):
    """The coordinator appends a large commit in parts, between which a small one could overtake it."""
    [node] = cluster.start(shards=shards)
    cluster.admin.create_topic("t")
    cluster.admin.coordinator("g")
    with node.connect() as connection:
        for group in ("a", "b", "c"):
            first = messages.commit_offsets(group, "t", {0: 0})
            wait_until(lambda first=first: not error_codes(connection.call("OffsetCommit", 7, first)), "it is loaded")
            first["topics"][0]["partitions"] *= 1200
            commits = [first, *(messages.commit_offsets(group, "t", {0: offset}) for offset in range(1, 201))]
            before = node.metric("millrace_shard_commits_total")
            with node.paused():
                for commit in commits:
                    connection.send("OffsetCommit", 7, commit)
                connection.send("OffsetFetch", 5, {"group_id": group, "topics": None})
            assert not error_codes([connection.receive() for _ in commits])
            assert connection.receive()["topics"][0]["partitions"][0]["committed_offset"] == 200
            assert node.metric("millrace_shard_commits_total") - before < len(commits) / 2


def test_large_commits_for_another_coordinator_do_not_block_the_one_before_them(cluster):
    node, _ = cluster.add(), cluster.add(BROKER)
    cluster.start(shards=1)
    cluster.admin.create_topic("t")
    commits = {}
    for group in "abc":
        commit = commits[cluster.admin.coordinator(group) == node] = messages.commit_offsets(group, "t", {0: 0})
        commit["topics"][0]["partitions"] *= 120
    own, foreign = commits[True], commits[False]
    with node.connect() as connection:
        wait_until(lambda: not error_codes(connection.call("OffsetCommit", 7, own)), "the coordinator is loaded")
        with node.paused():
            for commit in (own, foreign, foreign, foreign):
                connection.send("OffsetCommit", 7, commit)
        assert [error_codes(connection.receive()) for _ in range(4)] == [set(), *3 * [{NOT_COORDINATOR}]]


def test_the_mutation_quota_limits_topics_created_on_first_use_without_throttling_the_connection(cluster):
    [node] = cluster.start()
    cluster.admin.checked_call(
        "AlterClientQuotas", 1, messages.alter_quota("client-id", "app", "controller_mutation_rate", 1)
    )
    request = {"topics": [{"name": f"new-{number}"} for number in range(100)], "allow_auto_topic_creation": True}
    with node.connect(client_id="app") as connection:
        response = connection.call("Metadata", 9, request)
    assert response["throttle_time_ms"] == 0 and error_codes(response) == {UNKNOWN_TOPIC}
