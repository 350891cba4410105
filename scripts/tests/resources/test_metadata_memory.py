"""Metadata changes and their replay copy only what changed, and a node restarts with all that it has accepted."""

import contextlib
from collections.abc import Iterable

import pytest

from harness import BROKER, COMBINED, CONTROLLER, MIB, Cluster, Connection, Limits, Node, error_codes, wait_until

POLICY_VIOLATION = 44
SCRAM_SHA_256 = 1
USERS = 3000
CHANGES = 100
GROWTH_MAX = 64 * MIB
TOPIC_PARTITIONS = 5000


def set_quotas(connection: Connection, users: Iterable[int]) -> None:
    ops = [{"key": "producer_byte_rate", "value": 1e6}]
    entries = [{"entity": [{"entity_type": "user", "entity_name": f"user-{user}"}], "ops": ops} for user in users]
    assert not error_codes(connection.call("AlterClientQuotas", 1, {"entries": entries}))


def set_credentials(connection: Connection, users: Iterable[int]) -> None:
    credential = {"mechanism": SCRAM_SHA_256, "iterations": 4096, "salt": b"salt", "salted_password": bytes(32)}
    upsertions = [{"name": f"user-{user}", **credential} for user in users]
    assert not error_codes(connection.call("AlterUserScramCredentials", 0, {"upsertions": upsertions}))


def create_unopened_topic(cluster: Cluster, name: str) -> set[int]:
    topic = {"name": name, "num_partitions": TOPIC_PARTITIONS, "replication_factor": 1}
    return error_codes(cluster.admin.call("CreateTopics", 7, {"topics": [topic]}))


def start_broker(cluster: Cluster, roles: str) -> Node:
    if roles == BROKER:
        cluster.add(CONTROLLER)
    node = cluster.start(1, roles=roles)[-1]
    node.reset_peak()
    return node


def test_idle_connections_keep_no_copy_of_the_quotas(cluster: Cluster) -> None:
    [node] = cluster.start()
    with node.connect() as admin, contextlib.ExitStack() as idle:
        set_quotas(admin, range(USERS))
        before = node.anonymous_rss()
        for user in range(USERS, USERS + CHANGES):
            set_quotas(admin, [user])
            idle.enter_context(node.connect()).call("Metadata", 12, {"topics": []})
        assert node.anonymous_rss() - before < GROWTH_MAX


@pytest.mark.long
@pytest.mark.parametrize("roles", [COMBINED, BROKER])
def test_replay_does_not_copy_all_users_for_each_change(cluster: Cluster, roles: str) -> None:
    node = start_broker(cluster, roles)
    with node.connect() as admin:
        set_quotas(admin, range(USERS))
        set_credentials(admin, range(USERS))
        before = node.anonymous_rss()
        for user in range(USERS, USERS + CHANGES):
            set_quotas(admin, [user])
            set_credentials(admin, [user])
    node.restart()
    assert node.peak_anonymous_rss() - before < GROWTH_MAX
    assert len(cluster.admin.checked_call("DescribeClientQuotas", 1, {})["entries"]) == USERS + CHANGES
    users = [result["user"] for result in cluster.admin.checked_call("DescribeUserScramCredentials", 0, {})["results"]]
    assert users == sorted(f"user-{user}" for user in range(USERS + CHANGES))


@pytest.mark.long
def test_replay_does_not_copy_a_topic_for_each_change(cluster: Cluster) -> None:
    node = start_broker(cluster, BROKER)
    assert not create_unopened_topic(cluster, "wide")
    before = node.anonymous_rss()
    counts = range(TOPIC_PARTITIONS + 1, TOPIC_PARTITIONS + 3 * CHANGES)
    for count in counts:
        topic = {"name": "wide", "count": count, "assignments": None}
        cluster.admin.checked_call("CreatePartitions", 3, {"topics": [topic], "timeout_ms": 60_000})
    node.restart()
    assert node.peak_anonymous_rss() - before < GROWTH_MAX
    assert len(cluster.admin.leaders("wide")[node]) == counts[-1]


@pytest.mark.long
@pytest.mark.parametrize(("roles", "partitions_min"), [(COMBINED, 5000), (CONTROLLER, 40_000)])
def test_a_node_accepts_only_partitions_with_which_it_can_restart(
    cluster: Cluster, roles: str, partitions_min: int
) -> None:
    node = cluster.add(roles, limits=Limits(memory=256 * MIB))
    broker = node if roles == COMBINED else cluster.add(BROKER)
    cluster.start(settings={"metadata.log.max.record.bytes.between.snapshots": MIB})
    topics = 0
    while not (errors := create_unopened_topic(cluster, f"topic-{topics}")):
        topics += 1
        assert topics * TOPIC_PARTITIONS < 2 * partitions_min
    assert errors == {POLICY_VIOLATION}
    assert topics * TOPIC_PARTITIONS >= partitions_min
    wait_until(lambda: node.log_lines("rejected new partitions.*millrace.partitions.max"), "the limit is logged")
    broker.restart()
    node.restart(clean=False)
    assert len(cluster.admin.leaders(f"topic-{topics - 1}")[broker]) == TOPIC_PARTITIONS


def test_new_replicas_fill_the_log_directory_that_deletions_have_emptied(cluster: Cluster) -> None:
    directories = [cluster.directory / name for name in ("first", "second")]
    [node] = cluster.start(shards=1, settings={"log.dirs": ",".join(map(str, directories))})

    def create(prefix: str, count: int) -> list[str]:
        """Returns the topics that are placed in the first directory."""
        topics = [f"{prefix}{index}" for index in range(count)]
        for topic in topics:
            cluster.admin.create_topic(topic)
            cluster.fill(topic, 1)
        node.restart()  # writes the segments
        return [topic for topic in topics if (directories[0] / f"{topic}-0").exists()]

    in_first = create("old", 6)
    assert len(in_first) == 3
    for topic in in_first:
        cluster.admin.delete_topic(topic)
    assert len(create("new", 3)) == 3


def test_groups_work_at_the_topic_and_partition_limits(cluster):
    [node] = cluster.start(settings={"millrace.topics.max": 1, "millrace.partitions.max": 10})
    cluster.admin.create_topic("events", 10)
    assert cluster.admin.coordinator("group") is node
