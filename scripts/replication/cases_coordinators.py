"""Coordinators while other brokers hang, the internal topics, and the metadata that clients see."""
import functools
import os
import signal
import time
import typing
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from caller import Caller, Fields
from cluster import ONE_REPLICA, Node
from harness import Lab, case, consume, live_brokers, partition_state, produce, request, wait_for, wait_for_isr
from pausing import pause
from transaction_wire import batch

COORDINATOR_NOT_AVAILABLE = 15
MEMBER_ID_REQUIRED = 79
NOT_LEADER_OR_FOLLOWER = 6
FEW_PARTITIONS: dict[str, typing.Any] = {
    "offsets_topic_num_partitions": 1,
    "transaction_state_log_num_partitions": 1,
    "share_coordinator_state_topic_num_partitions": 1,
}


def until_accepted(what: str, send: Callable[[], Fields]) -> Fields:
    """Repeats a request until its response has no error."""
    response: Fields = {}

    def is_accepted() -> bool:
        response.clear()
        response.update(send())
        return response.get("error_code") == 0
    wait_for(what, is_accepted)
    return response


def wait_for_stalls(lab: Lab, node: Node, activity: str, count: int) -> None:
    series = f'millrace_stalled_partitions{{activity="{activity}"'
    wait_for(f"{count} partitions are stalled in {activity}", lambda: lab.metric(node, series) == count, node)


class Producer:
    """A transactional producer without transaction version 2: all its transactions have one epoch."""

    def __init__(self, coordinator: Node, name: str) -> None:
        self.coordinator, self.name, self.sequence = coordinator, name, 0
        fields = {"transactional_id": name, "transaction_timeout_ms": 600_000}
        given = until_accepted(f"{name} has a producer id", lambda: request(coordinator, "InitProducerId", 1, fields))
        self.id: int = given["producer_id"]
        self.epoch: int = given["producer_epoch"]

    def add(self, topic: str) -> None:
        fields = {"v3_and_below_transactional_id": self.name, "v3_and_below_producer_id": self.id,
                  "v3_and_below_producer_epoch": self.epoch, "v3_and_below_topics": [{"name": topic, "partitions": [0]}]}

        def is_added() -> bool:
            result = request(self.coordinator, "AddPartitionsToTxn", 3, fields)["results_by_topic_v3_and_below"][0]
            return bool(result["results_by_partition"][0]["partition_error_code"] == 0)
        wait_for(f"{topic} is in the transaction of {self.name}", is_added)

    def write(self, leader: Node, topic: str, value: str) -> None:
        self.add(topic)
        records = batch((self.id, self.epoch), self.sequence, [value.encode()], True)
        data = [{"name": topic, "partition_data": [{"index": 0, "records": records}]}]
        fields = {"transactional_id": self.name, "acks": -1, "timeout_ms": 30_000, "topic_data": data}
        until_accepted(f"{value} is written", lambda: request(leader, "Produce", 9, fields)["responses"][0]["partition_responses"][0])
        self.sequence += 1

    def end(self, committed: bool) -> Fields:
        fields = {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch, "committed": committed}
        return request(self.coordinator, "EndTxn", 3, fields)

    def is_open_at(self, leader: Node, topic: str) -> bool:
        described = request(leader, "DescribeProducers", 0, {"topics": [{"name": topic, "partition_indexes": [0]}]})
        producers = described["topics"][0]["partitions"][0]["active_producers"]
        return any(one["producer_id"] == self.id and one["current_txn_start_offset"] >= 0 for one in producers)

    def wait_for_state(self, state: str) -> None:
        def is_reached() -> bool:
            described = request(self.coordinator, "DescribeTransactions", 0, {"transactional_ids": [self.name]})
            return bool(described["transaction_states"][0]["transaction_state"] == state)
        wait_for(f"the transaction of {self.name} is in state {state}", is_reached, self.coordinator)


@case
def stale_marker(lab: Lab) -> None:
    """A broker hangs with an abort marker in flight, and a coordinator write times out. The marker must not end the next transaction."""
    coordinator, hanging, successor = lab.start_cluster(3)
    lab.create_topic(coordinator, "__transaction_state", "1:2", cleanup_policy="compact")
    lab.create_topic(coordinator, "t", "2:3")
    producer, other = Producer(coordinator, "producer"), Producer(coordinator, "other")
    producer.write(hanging, "t", "aborted")
    other.add("t")
    pause(successor.pid)  # keeps the marker's request from completing
    time.sleep(1)  # its last fetch returns without the marker
    until_accepted("the abort is accepted", lambda: producer.end(committed=False))
    wait_for("the leader has appended the marker", lambda: not producer.is_open_at(hanging, "t"))
    pause(hanging.pid)
    os.kill(successor.pid, signal.SIGCONT)
    other.end(committed=False)  # times out, because the coordinator's follower hangs
    wait_for_isr(coordinator, "t", {3})
    producer.write(successor, "t", "committed")
    os.kill(hanging.pid, signal.SIGCONT)
    wait_for_isr(coordinator, "t", {2, 3})
    time.sleep(1)  # time for a stale marker to be retried
    assert producer.is_open_at(successor, "t"), "a stale marker has ended the transaction"
    until_accepted("the commit is accepted", lambda: producer.end(committed=True))
    producer.wait_for_state("CompleteCommit")
    other.wait_for_state("CompleteAbort")
    assert consume(successor, "t") == ["committed"]


@case
def coordinator_stalls(lab: Lab) -> None:
    """A write and a marker that make no progress are reported, and complete without a client once they can."""
    coordinator, follower, stopped = lab.start_cluster(3, broker_session_timeout_ms=600_000, replica_lag_time_max_ms=600_000)
    lab.create_topic(coordinator, "__transaction_state", "1:2", cleanup_policy="compact")
    lab.create_topic(coordinator, "t", "1")
    lab.create_topic(coordinator, "offline", "3")
    late, blocked = Producer(coordinator, "late"), Producer(coordinator, "blocked")
    late.write(coordinator, "t", "committed")
    blocked.add("offline")
    stopped.stop()
    until_accepted("the commit is accepted", lambda: blocked.end(committed=True))
    pause(follower.pid)
    assert late.end(committed=True)["error_code"] == COORDINATOR_NOT_AVAILABLE
    for activity in ("coordinator", "transaction_marker"):
        wait_for_stalls(lab, coordinator, activity, 1)
    wait_for("the log names the follower", lambda: coordinator.said("partition=__transaction_state-0 peer=2"))
    wait_for("the log names the offline partition", lambda: coordinator.said("partition=offline-0"))
    assert consume(coordinator, "t") == [], "markers were written for an uncommitted decision"

    os.kill(follower.pid, signal.SIGCONT)
    wait_for("the late commit is readable", lambda: consume(coordinator, "t") == ["committed"])
    lab.tool("TopicCommand", coordinator, "--delete", "--topic", "offline")
    blocked.wait_for_state("CompleteCommit")
    for activity in ("coordinator", "transaction_marker"):
        wait_for_stalls(lab, coordinator, activity, 0)
    assert not coordinator.said("unloaded coordinator")


@case
def groups_after_write_timeouts(lab: Lab) -> None:
    """A request that times out leaves nothing behind that its group would wait for: a change of share states, a pattern, a member."""
    coordinator, follower = lab.start_cluster(
        2, broker_session_timeout_ms=600_000, replica_lag_time_max_ms=600_000, group_share_initialize_retry_interval_ms=600_000,
        **FEW_PARTITIONS)
    lab.create_topic(coordinator, "__consumer_offsets", "1:2", cleanup_policy="compact")
    lab.create_topic(coordinator, "t", "1")
    lab.create_topic(coordinator, "matched", "1")
    until_accepted("the coordinator is loaded", lambda: request(coordinator, "OffsetFetch", 7, {"group_id": "g", "topics": []}))
    share = {"group_id": "share", "member_id": "m", "member_epoch": 0, "subscribed_topic_names": ["t"]}
    consumer = {"group_id": "consumer", "member_id": "m", "member_epoch": 0, "rebalance_timeout_ms": 60_000,
                "subscribed_topic_regex": "mat.*", "topic_partitions": []}
    classic = {"group_id": "classic", "session_timeout_ms": 60_000, "rebalance_timeout_ms": 60_000, "protocol_type": "consumer",
               "protocols": [{"name": "range", "metadata": b""}]}
    with follower.frozen(), ThreadPoolExecutor() as pool:
        assert request(coordinator, "ShareGroupHeartbeat", 1, share)["error_code"] == COORDINATOR_NOT_AVAILABLE
        joining = pool.submit(request, coordinator, "JoinGroup", 5, classic)
        assert request(coordinator, "ConsumerGroupHeartbeat", 1, consumer)["error_code"] == COORDINATOR_NOT_AVAILABLE
        joined = joining.result()
    assert joined["error_code"] == MEMBER_ID_REQUIRED and joined["member_id"], joined

    def is_resolved() -> bool:
        topics = [{"topic": "__consumer_offsets", "partitions": [{"partition": 0, "partition_max_bytes": 1 << 20}]}]
        return b"matched" in request(coordinator, "Fetch", 11, {"topics": topics})["responses"][0]["partitions"][0]["records"]

    def is_assigned() -> bool:
        assignment = request(coordinator, "ShareGroupHeartbeat", 1, share)["assignment"]
        return bool(assignment and assignment["topic_partitions"])
    wait_for("the pattern is resolved", is_resolved, coordinator)
    wait_for("the share group's partition is assigned", is_assigned, coordinator)


@case
def internal_topics_wait_for_brokers(lab: Lab) -> None:
    """With the default replication factors, no internal topic is created while one of three brokers is up."""
    lab.separate_controller().spawn()
    brokers = [lab.broker("millrace", node_id, **FEW_PARTITIONS) for node_id in (1, 2, 3)]
    for node in brokers:
        node.settings = {name: value for name, value in node.settings.items() if name not in ONE_REPLICA}
    keys = {"__consumer_offsets": (0, "g"), "__transaction_state": (1, "id"), "__share_group_state": (2, f"g:{'A' * 21}Q:0")}

    def find_coordinator(topic: str) -> int:
        key_type, key = keys[topic]
        response = request(brokers[0], "FindCoordinator", 6, {"key_type": key_type, "coordinator_keys": [key]})
        return int(response["coordinators"][0]["error_code"])

    def has_coordinator(topic: str) -> bool:
        return find_coordinator(topic) == 0
    lab.start(brokers[0])
    for topic in keys:
        assert find_coordinator(topic) == COORDINATOR_NOT_AVAILABLE, topic
    remedy = "lower offsets.topic.replication.factor"
    wait_for("the log names the setting", lambda: find_coordinator("__consumer_offsets") and brokers[0].said(remedy))
    lab.start(*brokers[1:])
    for topic in keys:
        wait_for(f"{topic} is created", functools.partial(has_coordinator, topic))
        assert sorted(partition_state(brokers[0], topic).replicas) == [1, 2, 3], topic


@case
def broker_defaults(lab: Lab) -> None:
    """A topic that is created on first use gets the defaults in the broker's file, or else the controller's."""
    lab.separate_controller(num_partitions=2).spawn()
    configured, plain = lab.broker("millrace", 1, num_partitions=5, default_replication_factor=2), lab.broker("millrace", 2)
    lab.start(configured, plain)

    def replica_counts(node: Node) -> list[int]:
        fields = {"topics": [{"name": f"via-{node.node_id}"}], "allow_auto_topic_creation": True}
        topic = until_accepted("the topic is created", lambda: request(node, "Metadata", 8, fields)["topics"][0])
        return [len(partition["replica_nodes"]) for partition in topic["partitions"]]
    assert replica_counts(configured) == [2] * 5
    assert replica_counts(plain) == [1] * 2


@case
def metadata_of_a_fenced_broker(lab: Lab) -> None:
    """Metadata lists a broker even while the only one is fenced; here its heartbeats are too rare."""
    lab.separate_controller(broker_session_timeout_ms=1000, broker_heartbeat_interval_ms=200).spawn()
    node = lab.broker("millrace", 1, broker_heartbeat_interval_ms=3000)
    lab.start(node)

    def is_fenced() -> bool:
        return bool(request(node, "DescribeCluster", 2, {"include_fenced_brokers": True})["brokers"][0]["is_fenced"])

    def is_listed_while_fenced() -> bool:
        was_fenced = is_fenced()
        assert live_brokers(node) == {1}
        return was_fenced and is_fenced()
    wait_for("the broker is fenced", is_listed_while_fenced, node)


def topic_id(node: Node, topic: str) -> object:
    return request(node, "Metadata", 12, {"topics": [{"name": topic}]})["topics"][0]["topic_id"]


def share_fetch(node: Node, topic: object, partition: int) -> Fields:
    """The response for one partition, in a session of its own; empty if there is none."""
    fields = {"group_id": "g", "member_id": "m", "max_wait_ms": 200, "max_records": 100, "batch_size": 100,
              "topics": [{"topic_id": topic, "partitions": [{"partition_index": partition}]}]}
    responses = request(node, "ShareFetch", 1, fields)["responses"]
    return dict(responses[0]["partitions"][0]) if responses else {}


@case
def share_new_partitions(lab: Lab) -> None:
    """A share group gets the records that an added partition had before it was assigned, and not those from before the group."""
    node, = lab.start_cluster(1, **FEW_PARTITIONS)
    lab.create_topic(node, "t", "1")
    produce(node, "t", ["before the group"])
    request(node, "FindCoordinator", 2, {"key": "g"})

    def is_assigned(count: int) -> bool:
        fields = {"group_id": "g", "member_id": "m", "member_epoch": 0, "subscribed_topic_names": ["t"]}
        assignment = request(node, "ShareGroupHeartbeat", 1, fields)["assignment"]
        return bool(assignment) and sum(len(topic["partitions"]) for topic in assignment["topic_partitions"]) == count
    wait_for("the first partition is assigned", lambda: is_assigned(1), node)
    lab.tool("TopicCommand", node, "--alter", "--topic", "t", "--partitions", "2")
    produce(node, "t", range(20), partition=1)
    wait_for("the added partition is assigned", lambda: is_assigned(2), node)
    topic, acquired = topic_id(node, "t"), []

    def has_acquired() -> bool:
        acquired.extend(share_fetch(node, topic, 1).get("acquired_records", []))
        return bool(acquired)
    wait_for("the added partition's records are delivered", has_acquired, node)
    assert (acquired[0]["first_offset"], acquired[-1]["last_offset"]) == (0, 19), acquired
    assert not share_fetch(node, topic, 0).get("acquired_records")


@case
def share_leader_hint(lab: Lab) -> None:
    """`CurrentLeader` has the leader, if any, and its epoch with `NOT_LEADER_OR_FOLLOWER`, and is -1/-1 otherwise."""
    asked, leader = lab.start_cluster(2)
    lab.create_topic(asked, "t", "2")
    topic, no_hint = topic_id(asked, "t"), {"leader_id": -1, "leader_epoch": -1}
    redirected = share_fetch(asked, topic, 0)
    assert redirected["error_code"] == NOT_LEADER_OR_FOLLOWER, redirected
    assert redirected["current_leader"] == {"leader_id": 2, "leader_epoch": 0}, redirected
    unknown = share_fetch(asked, topic, 7)
    assert unknown["error_code"] != 0 and unknown["current_leader"] == no_hint, unknown

    session = Caller(asked.port)
    member = {"group_id": "g", "member_id": "other"}
    session.call("ShareFetch", 1, member | {"max_records": 1, "batch_size": 1})
    batches = [{"first_offset": 0, "last_offset": 0, "acknowledge_types": [1]}]
    topics = [{"topic_id": topic, "partitions": [{"partition_index": 7, "acknowledgement_batches": batches}]}]
    acknowledged = session.call("ShareAcknowledge", 1, member | {"share_session_epoch": 1, "topics": topics})
    session.close()
    assert acknowledged["responses"][0]["partitions"][0]["current_leader"] == no_hint, acknowledged

    leader.stop()
    wait_for("the partition has no leader", lambda: partition_state(asked, "t").leader < 0, asked)
    offline = share_fetch(asked, topic, 0)["current_leader"]
    assert offline["leader_id"] == -1 and offline["leader_epoch"] > 0, offline
