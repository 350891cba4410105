"""The effects of those settings of share groups and dead letters that need a running broker."""

import itertools
import time

import pytest

from error_lines import DROPPED_DEAD_LETTERS
from harness import BROKER, MIB, batches, error_codes, record_batch, wait_until

COORDINATOR_NOT_AVAILABLE, INVALID_CONFIG, SHARE_SESSION_LIMIT_REACHED = 15, 40, 133
GROUP_RESOURCE, SHARE_COORDINATOR = 32, 2
REJECT = 3
INITIAL_EPOCH, FINAL_EPOCH = 0, -1
HOUR_MS = 3_600_000
STATE_TOPIC = "__share_group_state"


def alter_group(connection, group, configs):
    """Returns the errors, or waits until the connection's shard has the configs."""
    resource = {"resource_type": GROUP_RESOURCE, "resource_name": group}
    entries = [{"name": name, "value": value} for name, value in configs.items()]

    def is_applied():
        [result] = connection.call("DescribeConfigs", 4, {"resources": [resource | {"configuration_keys": None}]})[
            "results"
        ]
        return configs.items() <= {config["name"]: config["value"] for config in result["configs"]}.items()

    errors = error_codes(
        connection.call("IncrementalAlterConfigs", 1, {"resources": [resource | {"configs": entries}]})
    )
    if not errors:
        wait_until(is_applied, f"{group} has {configs}")
    return errors


def produce(connection, topic, batch, **fields):
    wait_until(lambda: not error_codes(connection.produce(topic, 0, batch, **fields)), f"{topic} accepts a batch")


class Member:
    """A member of a share group that consumes a topic with one partition."""

    def __init__(self, connection, group, topic):
        self._connection, self._epochs = connection, itertools.count()
        self._ids = {"group_id": group, "member_id": topic}
        connection.call("FindCoordinator", 3, {"key": group})
        self._topic_id = connection.call("Metadata", 12, {"topics": [{"name": topic}]})["topics"][0]["topic_id"]

        def is_assigned():
            response = connection.call("ShareGroupHeartbeat", 1, self._ids | {"subscribed_topic_names": [topic]})
            return (response["assignment"] or {}).get("topic_partitions")

        wait_until(is_assigned, f"{topic} is assigned")

    def fetch(self):
        request = self._request() | {"max_wait_ms": 100, "max_records": 100, "batch_size": 100}
        response = self._connection.call("ShareFetch", 1, request)
        parts = [part for topic in response["responses"] for part in topic["partitions"]]
        ranges = [acquired for part in parts for acquired in part["acquired_records"]]
        return [offset for one in ranges for offset in range(one["first_offset"], one["last_offset"] + 1)]

    def take_through(self, last):
        offsets = []
        wait_until(lambda: offsets.extend(self.fetch()) or last in offsets, f"offset {last} is delivered")
        return offsets

    def acknowledge(self, offset, acknowledge_type):
        batch = {"first_offset": offset, "last_offset": offset, "acknowledge_types": [acknowledge_type]}
        assert not error_codes(self._connection.call("ShareAcknowledge", 1, self._request([batch])))

    def start_offset(self):
        request = self._ids | {"topics": [{"topic_id": self._topic_id, "partitions": [{"partition": 0}]}]}
        [result] = self._connection.call("ReadShareGroupStateSummary", 0, request)["results"]
        return result["partitions"][0]["start_offset"]

    def _request(self, acknowledgements=()):
        partition = {"partition_index": 0, "acknowledgement_batches": list(acknowledgements)}
        topics = [{"topic_id": self._topic_id, "partitions": [partition]}]
        return self._ids | {"share_session_epoch": next(self._epochs), "topics": topics}


def test_a_group_starts_where_its_reset_strategy_says(cluster):
    [node] = cluster.start(settings={"group.share.assignment.interval.ms": 0, "log.retention.ms": -1})
    now_ms = time.time_ns() // 1_000_000
    with node.connect() as connection:
        for strategy, first in {"": 3, "earliest": 0, "by_duration:PT2H": 1, "latest": 3}.items():
            if strategy:
                assert not alter_group(connection, "g", {"share.auto.offset.reset": strategy})
            topic = f"jobs-{len(strategy)}"
            cluster.admin.create_topic(topic)
            for hours in (3, 1, 0):
                produce(connection, topic, record_batch([b"old"], timestamp=now_ms - hours * HOUR_MS))
            member = Member(connection, "g", topic)
            offsets = member.fetch()
            wait_until(lambda member=member: member.start_offset() >= 0, "the start offset is stored")
            produce(connection, topic, record_batch([b"new"]))
            assert offsets + member.take_through(3) == list(range(first, 4)), strategy


def test_the_isolation_level_decides_whether_aborted_records_are_delivered(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("jobs")
    transaction = {"transactional_id": "t"}
    with node.connect() as connection:

        def init_producer():
            response = connection.call("InitProducerId", 4, transaction | {"transaction_timeout_ms": 600_000})
            return None if error_codes(response) else response

        assert not alter_group(connection, "g", {"share.auto.offset.reset": "earliest"})
        member = Member(connection, "g", "jobs")
        connection.call("FindCoordinator", 3, {"key": "t", "key_type": 1})
        producer = wait_until(init_producer, "the producer has an id")
        for level, aborted, expected in [("read_committed", 0, [2]), ("read_uncommitted", 3, [3, 5])]:
            assert not alter_group(connection, "g", {"share.isolation.level": level})
            ids = {"producer_id": producer["producer_id"], "epoch": producer["producer_epoch"]}
            produce(connection, "jobs", record_batch([b"aborted"], transactional=True, **ids), **transaction)
            producer = wait_until(init_producer, "the transaction is aborted")
            produce(connection, "jobs", record_batch([b"plain"]))
            assert member.take_through(aborted + 2) == expected, level


def test_the_broker_limits_share_sessions_and_group_configs(cluster):
    bounds = {
        "session.timeout.ms": (40_000, 50_000),
        "heartbeat.interval.ms": (4000, 6000),
        "assignment.interval.ms": (500, 2000),
        "record.lock.duration.ms": (20_000, 40_000),
        "delivery.count.limit": (4, 6),
        "partition.max.record.locks": (1000, 3000),
    }
    settings = {"group.share.max.share.sessions": 2, "group.share.max.size": 2}
    for name, (low, high) in bounds.items():
        settings |= {f"group.share.min.{name}": low, f"group.share.max.{name}": high}
    [node] = cluster.start(settings=settings)

    def session_errors(connection, member, epoch=INITIAL_EPOCH):
        request = {"group_id": member, "member_id": member, "share_session_epoch": epoch}
        return error_codes(connection.call("ShareFetch", 1, request))

    with node.connect() as first, node.connect() as third:
        with node.connect() as second:
            assert not session_errors(first, "a") | session_errors(second, "b")
            assert session_errors(third, "c") == {SHARE_SESSION_LIMIT_REACHED}
            assert not session_errors(first, "a"), "a member may replace its session"
            assert not session_errors(first, "a", FINAL_EPOCH)
            assert not session_errors(third, "c")
        wait_until(lambda: not session_errors(first, "a"), "the session of a closed connection is gone")
        for name, (low, high) in bounds.items():
            errors = [
                alter_group(first, "g", {f"share.{name}": str(value)}) for value in (low - 1, low, high, high + 1)
            ]
            assert errors == [{INVALID_CONFIG}, set(), set(), {INVALID_CONFIG}], name


def test_dead_letters_follow_the_configs_of_group_topic_and_cluster(cluster):
    [node] = cluster.start(settings={"group.share.assignment.interval.ms": 0})
    node.expect_errors(*DROPPED_DEAD_LETTERS)
    admin, sources = cluster.admin, (f"jobs-{number}" for number in itertools.count())
    admin.create_topic("dlq.jobs")
    with node.connect() as connection:

        def values_after_rejection(topic):
            """The values in the topic, or None if it does not exist. A new source makes its shard apply the configs."""
            assert not alter_group(connection, "g", {"errors.deadletterqueue.topic.name": topic})
            admin.create_topic(source := next(sources))
            produce(connection, source, record_batch([b"poison"]))
            member = Member(connection, "g", source)
            member.acknowledge(*member.take_through(0), REJECT)
            wait_until(lambda: member.start_offset() == 1, "the record is archived")
            if not admin.partitions(topic):
                return None
            fetched = connection.fetch(topic, {0: 0}, max_wait_ms=0)[0]["records"]
            return [record.value for batch in batches(fetched or b"") for record in batch.records()]

        assert not alter_group(connection, "g", {"share.auto.offset.reset": "earliest"})
        assert values_after_rejection("dlq.jobs") == []
        admin.alter_topic("dlq.jobs", {"errors.deadletterqueue.group.enable": True})
        assert values_after_rejection("dlq.jobs") == [None]
        assert not alter_group(connection, "g", {"errors.deadletterqueue.copy.record.enable": "true"})
        assert values_after_rejection("dlq.jobs") == [None, b"poison"]
        assert values_after_rejection("dlq.missing") is None
        admin.alter_brokers({"errors.deadletterqueue.auto.create.topics.enable": True})
        assert values_after_rejection("dlq.missing") == [b"poison"]
        assert values_after_rejection("failed.jobs") is None
        admin.alter_brokers({"errors.deadletterqueue.topic.name.prefix": "failed."})
        assert values_after_rejection("failed.jobs") == [b"poison"]
        assert values_after_rejection("dlq.jobs") == [None, b"poison"]


@pytest.mark.long
def test_the_state_topic_has_its_configured_layout(cluster):
    nodes = [cluster.add(), cluster.add(BROKER)]
    settings = {
        "share.coordinator.state.topic.num.partitions": 5,
        "share.coordinator.state.topic.replication.factor": 2,
        "share.coordinator.state.topic.min.isr": 2,
        "share.coordinator.state.topic.segment.bytes": MIB,
    }
    cluster.start(settings=settings)
    admin = cluster.admin
    admin.create_topic("jobs", assignment=[[1]])
    topic_id = admin.call("Metadata", 12, {"topics": [{"name": "jobs"}]})["topics"][0]["topic_id"]
    admin.call("FindCoordinator", 6, {"key_type": SHARE_COORDINATOR, "coordinator_keys": [f"g:{'A' * 21}Q:0"]})
    admin.end_offsets(STATE_TOPIC)
    assert [len(partition["replica_nodes"]) for partition in admin.partitions(STATE_TOPIC).values()] == [2] * 5

    def initialization_errors(group):
        request = {"group_id": group, "topics": [{"topic_id": topic_id, "partitions": [{"partition": 0}]}]}
        return error_codes(admin.call("InitializeShareGroupState", 0, request))

    # Each record has the group id in its key.
    groups = (f"{'g' * 30_000}{number}" for number in itertools.count())
    group = wait_until(lambda: not initialization_errors(name := next(groups)) and name, "node 1 coordinates a group")
    for _ in range(3 * MIB // 2 // len(group)):
        assert not initialization_errors(group)
    wait_until(lambda: len(list(nodes[0].data.glob(f"{STATE_TOPIC}-*/*[1-9]*.log"))) == 1, "one segment has rolled")
    nodes[1].stop()
    wait_until(lambda: initialization_errors(group) == {COORDINATOR_NOT_AVAILABLE}, "one replica is not enough")
