"""Coordinators while other brokers hang or are missing."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import Admin, kcat, produce_request, record_batch, wait_until
from harness.admin import GROUP, TRANSACTION, call_until_accepted
from harness.cluster import INTERNAL_TOPICS
from harness.lifecycle import start, stop
from harness.partition_state import wait_for_stalls
from harness.topologies import KEEP_IN_ISR, ONE_REPLICA, add_broker, spawn_controller, start_brokers

COORDINATOR_NOT_AVAILABLE, MEMBER_ID_REQUIRED = 15, 79
SHARE = 2
COMPACTED = {"cleanup.policy": "compact"}
ONE_PARTITION = {f"{topic}.num.partitions": 1 for topic in INTERNAL_TOPICS}


class TransactionalProducer:
    """Without transaction version 2: all its transactions have one epoch."""

    def __init__(self, coordinator, name):
        self._coordinator, self._name, self._sequence = coordinator, name, 0
        request = {"transactional_id": name, "transaction_timeout_ms": 600_000}
        response = call_until_accepted(coordinator, "InitProducerId", 1, request)
        self._id, self._epoch = response["producer_id"], response["producer_epoch"]

    def add(self, topic):
        request = {
            "v3_and_below_transactional_id": self._name,
            "v3_and_below_producer_id": self._id,
            "v3_and_below_producer_epoch": self._epoch,
            "v3_and_below_topics": [{"name": topic, "partitions": [0]}],
        }
        call_until_accepted(self._coordinator, "AddPartitionsToTxn", 3, request)

    def write(self, leader, topic, value):
        self.add(topic)
        batch = record_batch(
            [value], producer_id=self._id, epoch=self._epoch, sequence=self._sequence, transactional=True
        )
        request = produce_request(topic, {0: batch}) | {"transactional_id": self._name, "timeout_ms": 30_000}
        call_until_accepted(leader, "Produce", 9, request)
        self._sequence += 1

    def end(self, committed):
        call_until_accepted(self._coordinator, "EndTxn", 3, self._end_request(committed))

    def try_to_end(self, committed):
        """Returns the error code."""
        return Admin([self._coordinator]).call("EndTxn", 3, self._end_request(committed))["error_code"]

    def is_open_at(self, leader, topic):
        request = {"topics": [{"name": topic, "partition_indexes": [0]}]}
        (partition,) = call_until_accepted(leader, "DescribeProducers", 0, request)["topics"][0]["partitions"]
        (state,) = (each for each in partition["active_producers"] if each["producer_id"] == self._id)
        return state["current_txn_start_offset"] >= 0

    def wait_for_state(self, state):
        def is_reached():
            response = Admin([self._coordinator]).call("DescribeTransactions", 0, {"transactional_ids": [self._name]})
            return response["transaction_states"][0]["transaction_state"] == state

        wait_until(is_reached, f"the transaction of {self._name} is in state {state}")

    def _end_request(self, committed):
        producer = {"transactional_id": self._name, "producer_id": self._id, "producer_epoch": self._epoch}
        return producer | {"committed": committed}


@pytest.mark.long
def test_a_stale_marker_does_not_end_the_next_transaction(cluster):
    """A broker hangs with an abort marker in flight, and a write of the coordinator times out."""
    coordinator, hanging, successor = start_brokers(cluster, 3)
    cluster.admin.create_topic("__transaction_state", assignment=[[1, 2]], configs=COMPACTED)
    cluster.admin.create_topic("t", assignment=[[2, 3]])
    producer, other = TransactionalProducer(coordinator, "producer"), TransactionalProducer(coordinator, "other")
    producer.write(hanging, "t", b"aborted")
    other.add("t")
    with contextlib.ExitStack() as hang:
        with successor.paused():  # keeps the marker's request from completing
            time.sleep(1)  # its last fetch returns without the marker
            producer.end(committed=False)
            wait_until(lambda: not producer.is_open_at(hanging, "t"), "the leader has appended the marker")
            hang.enter_context(hanging.paused())
        other.try_to_end(committed=False)  # times out, because the coordinator's follower hangs
        cluster.admin.wait_for_isr("t", {3})
        producer.write(successor, "t", b"committed")
    cluster.admin.wait_for_isr("t", {2, 3})
    time.sleep(1)  # time for a stale marker to be retried
    assert producer.is_open_at(successor, "t"), "a stale marker has ended the transaction"
    producer.end(committed=True)
    producer.wait_for_state("CompleteCommit")
    other.wait_for_state("CompleteAbort")
    assert kcat.consume(successor, "t") == ["committed"]


@pytest.mark.long
def test_a_stalled_write_and_marker_are_reported_and_complete_without_a_client(cluster):
    coordinator, follower, stopped = start_brokers(cluster, 3, KEEP_IN_ISR)
    cluster.admin.create_topic("__transaction_state", assignment=[[1, 2]], configs=COMPACTED)
    cluster.admin.create_topic("t", assignment=[[1]])
    cluster.admin.create_topic("offline", assignment=[[3]])
    late, blocked = TransactionalProducer(coordinator, "late"), TransactionalProducer(coordinator, "blocked")
    late.write(coordinator, "t", b"committed")
    blocked.add("offline")
    stop(stopped)
    blocked.end(committed=True)
    activities = ("coordinator", "transaction_marker")
    with follower.paused():
        assert late.try_to_end(committed=True) == COORDINATOR_NOT_AVAILABLE
        for activity in activities:
            wait_for_stalls(coordinator, activity, 1)
        coordinator.wait_for_log("partition=__transaction_state-0 peer=2")
        coordinator.wait_for_log("partition=offline-0")
        assert kcat.consume(coordinator, "t") == [], "markers were written for an uncommitted decision"

    wait_until(lambda: kcat.consume(coordinator, "t") == ["committed"], "the late commit is readable")
    cluster.admin.delete_topic("offline")
    blocked.wait_for_state("CompleteCommit")
    for activity in activities:
        wait_for_stalls(coordinator, activity, 0)
    assert not coordinator.log_lines("unloaded coordinator")


@pytest.mark.long
def test_a_write_that_times_out_leaves_nothing_that_its_group_waits_for(cluster):
    """Such as a change of share states, a pattern, or a member."""
    settings = KEEP_IN_ISR | ONE_PARTITION | {"group.share.initialize.retry.interval.ms": 600_000}
    coordinator, follower = start_brokers(cluster, 2, settings)
    admin = cluster.admin
    admin.create_topic("__consumer_offsets", assignment=[[1, 2]], configs=COMPACTED)
    admin.create_topic("t", assignment=[[1]])
    admin.create_topic("matched", assignment=[[1]])
    call_until_accepted(coordinator, "OffsetFetch", 7, {"group_id": "g", "topics": []})
    share = {"group_id": "share", "member_id": "m", "member_epoch": 0, "subscribed_topic_names": ["t"]}
    consumer = {
        "group_id": "consumer",
        "member_id": "m",
        "member_epoch": 0,
        "rebalance_timeout_ms": 60_000,
        "subscribed_topic_regex": "mat.*",
        "topic_partitions": [],
    }
    classic = {
        "group_id": "classic",
        "session_timeout_ms": 60_000,
        "rebalance_timeout_ms": 60_000,
        "protocol_type": "consumer",
        "protocols": [{"name": "range", "metadata": b""}],
    }
    with follower.paused(), ThreadPoolExecutor() as pool:
        assert admin.call("ShareGroupHeartbeat", 1, share)["error_code"] == COORDINATOR_NOT_AVAILABLE
        joining = pool.submit(admin.call, "JoinGroup", 5, classic)
        assert admin.call("ConsumerGroupHeartbeat", 1, consumer)["error_code"] == COORDINATOR_NOT_AVAILABLE
        joined = joining.result()
    assert joined["error_code"] == MEMBER_ID_REQUIRED and joined["member_id"]

    def is_resolved():
        with coordinator.connect() as connection:
            return b"matched" in connection.fetch("__consumer_offsets", {0: 0})[0]["records"]

    def is_assigned():
        assignment = admin.call("ShareGroupHeartbeat", 1, share)["assignment"]
        return assignment and assignment["topic_partitions"]

    wait_until(is_resolved, "the pattern is resolved")
    wait_until(is_assigned, "the share group's partition is assigned")


@pytest.mark.long
def test_no_internal_topic_is_created_while_one_of_three_brokers_is_up(cluster):
    spawn_controller(cluster)
    min_isrs = ["transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr"]
    product_defaults = dict.fromkeys([*ONE_REPLICA, *min_isrs])
    first, *others = (add_broker(cluster, node_id, ONE_PARTITION | product_defaults) for node_id in (1, 2, 3))
    requests = {
        "__consumer_offsets": {"key_type": GROUP, "coordinator_keys": ["g"]},
        "__transaction_state": {"key_type": TRANSACTION, "coordinator_keys": ["id"]},
        "__share_group_state": {"key_type": SHARE, "coordinator_keys": [f"g:{'A' * 21}Q:0"]},
    }

    def lookup_error(topic):
        return cluster.admin.call("FindCoordinator", 6, requests[topic])["coordinators"][0]["error_code"]

    start(first)
    for topic in requests:
        assert lookup_error(topic) == COORDINATOR_NOT_AVAILABLE, topic
    remedy = "lower offsets.topic.replication.factor"
    wait_until(lambda: lookup_error("__consumer_offsets") and first.log_lines(remedy), "the log names the setting")
    start(*others)
    for topic, request in requests.items():
        call_until_accepted(first, "FindCoordinator", 6, request)
        assert sorted(cluster.admin.partitions(topic)[0]["replica_nodes"]) == [1, 2, 3], topic
