"""An unavailable coordinator partition fails only the requests that need it."""

import itertools

import pytest

from harness import BROKER, Connection, Fields, Node, error_codes, record_batch, wait_until

pytestmark = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])

COORDINATOR_NOT_AVAILABLE, GROUP_ID_NOT_FOUND = 15, 69
PARTITIONS = range(8)
FOREVER_MS = 600_000


class ShareSession:
    def __init__(self, connection: Connection, group: str, topic_id: object) -> None:
        self.delivered: set[int] = set()
        self._connection, self._epochs = connection, itertools.count()
        topics = [{"topic_id": topic_id, "partitions": [{"partition_index": index} for index in PARTITIONS]}]
        self._request = {"group_id": group, "member_id": "m", "max_records": 100, "batch_size": 100, "topics": topics}

    def fetch(self, max_wait_ms: int) -> Fields:
        request = self._request | {"share_session_epoch": next(self._epochs), "max_wait_ms": max_wait_ms}
        response = self._connection.call("ShareFetch", 1, request)
        for topic in response["responses"]:
            self.delivered |= {part["partition_index"] for part in topic["partitions"] if part["acquired_records"]}
        return response

    def wait_for(self, partitions: set[int]) -> None:
        def is_delivered() -> bool:
            if self.delivered != partitions:
                self.fetch(FOREVER_MS)
            return self.delivered == partitions

        wait_until(is_delivered, f"the records of partitions {partitions} are delivered")


def initialize_share_state(nodes: list[Node], topic_id: object, partition: int) -> Node:
    """Returns the partition's share coordinator."""
    request = {"group_id": "g", "topics": [{"topic_id": topic_id, "partitions": [{"partition": partition}]}]}

    def accepts(node: Node) -> bool:
        with node.connect() as connection:
            return not error_codes(connection.call("InitializeShareGroupState", 0, request))

    return wait_until(lambda: next(filter(accepts, nodes), None), "the state is initialized")


def test_a_share_fetch_skips_partitions_whose_state_is_offline(cluster, shards):
    leader, other = cluster.add(), cluster.add(BROKER)
    cluster.start(shards=shards)
    cluster.admin.create_topic("__share_group_state", assignment=[[1], [2]])
    cluster.admin.create_topic("events", assignment=[[1] for _ in PARTITIONS])
    topic_id = cluster.admin.call("Metadata", 12, {"topics": [{"name": "events"}]})["topics"][0]["topic_id"]
    available = {index for index in PARTITIONS if initialize_share_state(cluster.nodes, topic_id, index) is leader}
    assert 0 < len(available) < len(PARTITIONS)
    with leader.connect() as connection:
        for index in PARTITIONS:
            assert not error_codes(connection.produce("events", index, record_batch([b"value"])))
        uninitialized = ShareSession(connection, "unknown", topic_id)
        assert error_codes(uninitialized.fetch(FOREVER_MS)), "a failed load ends the wait"
        other.stop()
        session = ShareSession(connection, "g", topic_id)
        assert not error_codes(session.fetch(0)), "the fetch has waited until a load failed"
        session.wait_for(available)
        other.start()
        session.wait_for(set(PARTITIONS))


@pytest.mark.long
def test_groups_and_transactions_are_described_below_min_isr(cluster, shards):
    coordinator, follower = cluster.add(), cluster.add(BROKER)
    cluster.start(shards=shards)
    admin, topics = cluster.admin, ("__consumer_offsets", "__transaction_state")
    for topic in topics:
        admin.create_topic(topic, assignment=[[1, 2]], configs={"cleanup.policy": "compact", "min.insync.replicas": 2})
    admin.create_topic("events", assignment=[[1]])
    commit = {"group_id": "g", "topics": [{"name": "events", "partitions": [{"committed_offset": 7}]}]}
    init = {"transactional_id": "t", "transaction_timeout_ms": FOREVER_MS}
    wait_until(lambda: not error_codes(admin.call("OffsetCommit", 8, commit)), "the group exists")
    wait_until(lambda: not error_codes(admin.call("InitProducerId", 4, init)), "the transactional id exists")
    follower.stop()
    wait_until(lambda: all(admin.isr(topic) == {1} for topic in topics), "the ISRs have shrunk")
    with coordinator.connect() as connection:
        connection.send("InitProducerId", 4, init)
        assert error_codes(admin.call("OffsetCommit", 8, commit)) == {COORDINATOR_NOT_AVAILABLE}
        assert error_codes(connection.receive()) == {COORDINATOR_NOT_AVAILABLE}

    assert [group["group_id"] for group in admin.checked_call("ListGroups", 4, {})["groups"]] == ["g"]
    assert admin.checked_call("DescribeGroups", 5, {"groups": ["g"]})["groups"][0]["group_state"] == "Empty"
    for api, version in [("ConsumerGroupDescribe", 0), ("ShareGroupDescribe", 1), ("StreamsGroupDescribe", 0)]:
        assert error_codes(admin.call(api, version, {"group_ids": ["g"]})) == {GROUP_ID_NOT_FOUND}
    for api, request in [("ListTransactions", {}), ("DescribeTransactions", {"transactional_ids": ["t"]})]:
        [transaction] = admin.checked_call(api, 0, request)["transaction_states"]
        assert transaction["transaction_state"] == "Empty"
    assert error_codes(admin.call("OffsetFetch", 7, {"group_id": "g", "topics": None})) == {COORDINATOR_NOT_AVAILABLE}
