"""Operates a cluster, and checks that the log of each node reports what happened."""
import argparse
import contextlib
import shutil
import threading
import time
import traceback
from collections.abc import Callable, Iterator

import confluent_kafka
import paths
from caller import Caller, Fields, errors
from cluster import CLUSTER_ID, Node
from harness import TIMEOUT, Lab, live_brokers, request, stop_cleanly, wait_for, wait_for_isr
from node_log import NodeLog
from servers import FAILURES, until
from skips import exit_with_counts

from broker import fresh_directory

OTHER_CLUSTER_ID = "b3RoZXItY2x1c3Rlci1pZA"
SECRET = "not-for-the-log"
ORDERS = 60  # partitions: enough to be summarized
MANY, KILL_LINES_MAX, MANY_TIMEOUT = 10_000, 100, 900
MEMBER = "bWVtYmVyLW9mLWEtZ3JvdQ"


def expect(logs: list[NodeLog], message: str, **fields: object) -> None:
    for log in logs:
        wait_for(f"node {log.node.node_id} logs {message!r} with {fields}", lambda: log.find(message, **fields), log.node)  # noqa: B023


def expect_partitions(logs: list[NodeLog], partitions: set[str], message: str, **fields: object) -> None:
    assert partitions, f"no partition is affected by {message!r}"
    for log in logs:
        what = f"node {log.node.node_id} logs {message!r} with {fields} for {len(partitions)} partitions"
        until(what, lambda: partitions <= log.partitions(message, **fields), TIMEOUT, log.node)  # noqa: B023


def must(node: Node, api: str, version: int, fields: Fields) -> Fields:
    """Repeats a request until it has no error."""
    responses = []

    def succeeds() -> bool:
        responses.append(request(node, api, version, fields))
        return not errors(responses[-1])
    try:
        wait_for(f"{api} succeeds", succeeds, node)
    except AssertionError as failure:
        raise AssertionError(f"{failure}: {responses[-1]}") from None
    return responses[-1]


def create(node: Node, topic: str, partitions: int) -> None:
    configs = [{"name": "min.insync.replicas", "value": "2"}]
    topics = [{"name": topic, "num_partitions": partitions, "replication_factor": 3, "configs": configs}]
    must(node, "CreateTopics", 4, {"topics": topics, "timeout_ms": TIMEOUT * 1000})


def described(node: Node) -> dict[str, Fields]:
    """The partitions with three replicas, by their names."""
    topics = request(node, "Metadata", 8, {"topics": None}).get("topics", [])
    return {f"{topic['name']}-{partition['partition_index']}": partition
            for topic in topics for partition in topic["partitions"] if len(partition["replica_nodes"]) == 3}


def led_by(node: Node) -> set[str]:
    return {name for name, partition in described(node).items() if partition["leader_id"] == node.node_id}


def wait_for_full_isrs(nodes: list[Node], seconds: int = TIMEOUT) -> None:
    def is_full(node: Node) -> bool:
        return {len(partition["isr_nodes"]) for partition in described(node).values()} == {3}
    until("every ISR is complete", lambda: all(map(is_full, nodes)), seconds, *nodes, pause=seconds / 200)


def start_quorum(lab: Lab, **settings: object) -> list[Node]:
    """Three combined nodes, of which the last two add themselves to the voters."""
    common: dict[str, object] = {"offsets.topic.replication.factor": 3, "offsets.topic.num.partitions": 6,
                                 "share.coordinator.state.topic.replication.factor": 3, "share.coordinator.state.topic.num.partitions": 1}
    common |= settings
    first = lab.controller("millrace", 1, **common).start()
    joining = {"controller.quorum.bootstrap.servers": f"{first.host}:{first.port + 1}", "controller.quorum.auto.join.enable": "true"}
    nodes = [first, *(lab.controller("millrace", node_id, **common, **joining) for node_id in (2, 3))]
    lab.start(*nodes[1:])
    log = NodeLog(first, whole=True)
    for node in nodes[1:]:
        expect([log], "broker registered", broker=node.node_id, listeners=f"PLAINTEXT://{node.bootstrap}")
        expect([log], "broker unfenced", broker=node.node_id)
        expect([log], "controller registered", controller=node.node_id)
        expect([log], "voter added", controller=node.node_id)
    wait_for("all nodes know each other", lambda: all(live_brokers(node) == {1, 2, 3} for node in nodes), *nodes)
    return nodes


@contextlib.contextmanager
def load(nodes: list[Node], topics: list[str]) -> Iterator[Callable[[], None]]:
    """Produces with `acks=all`, consumes and commits offsets. Yields a function that waits for further acknowledgements."""
    client = {"bootstrap.servers": ",".join(node.bootstrap for node in nodes), "log_level": 0, "reconnect.backoff.max.ms": 200}
    producer = confluent_kafka.Producer({**client, "acks": "all", "queue.buffering.max.messages": 2000})
    consumer = confluent_kafka.Consumer({**client, "group.id": "load", "auto.commit.interval.ms": 20, "auto.offset.reset": "earliest"})
    consumer.subscribe(topics)
    stopped, acknowledged = threading.Event(), 0

    def count(error: object, _message: object) -> None:
        nonlocal acknowledged
        acknowledged += error is None

    def run() -> None:
        while not stopped.wait(0.01):
            for topic in topics:
                # The queue is full, or the topic was deleted.
                with contextlib.suppress(BufferError, confluent_kafka.KafkaException):
                    producer.produce(topic, b"x" * 100, key=str(time.monotonic()), on_delivery=count)
            producer.poll(0)
            consumer.consume(100, 0)

    def wait_for_progress() -> None:
        goal = acknowledged + 50
        wait_for("records are acknowledged", lambda: acknowledged >= goal)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield wait_for_progress
    finally:
        stopped.set()
        thread.join()
        producer.purge()
        consumer.close()


def kill_and_return(nodes: list[Node]) -> None:
    """The first node is the active controller."""
    victim, logs = nodes[0], [NodeLog(node) for node in nodes[1:]]
    led, everything = led_by(victim), set(described(victim))
    victim.kill()
    expect(logs, "broker fenced", broker=1)
    expect_partitions(logs, everything, "ISR shrank", removed=1)
    expect_partitions(logs, led, "leader elected", previous_leader=1)
    for log in logs:
        actual = {name: partition["leader_id"] for name, partition in described(log.node).items() if name in led}
        assert log.elected_leaders().items() >= actual.items(), f"node {log.node.node_id} logs other leaders than it reports to clients"
        assert log.partitions("became leader") >= led & led_by(log.node)
        assert log.partitions("became follower") >= led - led_by(log.node)
    assert any(log.find("Raft role changed", role="leader") for log in logs), "no node logs that it leads the quorum"
    assert any(log.find("broker 1 is dead") or log.find("fenced broker 1") for log in logs), "no node logs why the broker was fenced"

    returned = NodeLog(victim)
    victim.start()
    expect(logs, "broker registered", broker=1)
    expect([*logs, returned], "broker unfenced", broker=1)
    expect_partitions([*logs, returned], everything, "ISR expanded", added=1)
    expect([returned], "loaded cluster metadata")
    for old in ("topic created", "voter added", "config changed", "feature level changed", "broker fenced"):
        assert not returned.find(old), f"the restarted node logs the old event {old!r}"


def reassign(lab: Lab, nodes: list[Node]) -> None:
    first, logs = nodes[0], [NodeLog(node) for node in nodes]
    lab.reassign(first, "moving", [2, 3])
    expect(logs, "reassignment started", partition="moving-0", to="2,3", added=3, removed=1)
    expect(logs, "reassignment completed", partition="moving-0", to="2,3")
    expect(logs[:1], "stopped being a replica", partition="moving-0")
    expect(logs[2:], "became follower", partition="moving-0")
    assert any(log.find("accepted admin request", api="AlterPartitionReassignments", principal="User:ANONYMOUS") for log in logs)


def rolling_restart(nodes: list[Node], wait_for_progress: Callable[[], None]) -> None:
    whole = [NodeLog(node) for node in nodes]
    for node in nodes:
        others = [NodeLog(other) for other in nodes if other is not node]
        led, everything = led_by(node), set(described(node))
        wait_for_progress()
        stop_cleanly(node)
        assert any(log.find("broker asks to shut down", broker=node.node_id) for log in whole), "no node logs the cause"
        expect(others, "broker fenced", broker=node.node_id)
        expect_partitions(others, everything, "ISR shrank", removed=node.node_id)
        if led:
            expect(others, "broker began a controlled shutdown", broker=node.node_id)
            expect_partitions(others, led, "leader elected", previous_leader=node.node_id)
        node.start()
        wait_for_full_isrs(nodes)
        wait_for_isr(node, "moving", {2, 3})
    for log in whole:
        assert not [line for line in log.lines() if "is dead" in line], f"node {log.node.node_id} takes a clean shutdown for a crash"
        assert not [event for event in log.find("truncated") if event.fields["from"] == event.fields["to"]]


def administer(nodes: list[Node]) -> None:
    first, logs = nodes[0], [NodeLog(node) for node in nodes]
    must(first, "CreatePartitions", 1, {"topics": [{"name": "doomed", "count": 5, "assignments": None}], "timeout_ms": 60_000})
    expect(logs, "partitions added", topic="doomed", to=5)
    changes = [(2, "topic:doomed", "retention.ms", "1000"), (4, "broker:1", "listener.name.plaintext.ssl.key.password", SECRET)]
    for resource_type, resource, name, value in changes:
        configs = [{"name": name, "config_operation": 0, "value": value}]
        must(first, "IncrementalAlterConfigs", 1,
             {"resources": [{"resource_type": resource_type, "resource_name": resource.partition(":")[2], "configs": configs}]})
        expect(logs, "config changed", resource=resource, set=name)
    assert not any(node.said(SECRET) for node in nodes), "a password is logged"
    must(first, "DeleteTopics", 3, {"topic_names": ["doomed"], "timeout_ms": 60_000})
    expect(logs, "topic deleted", topic="doomed", partition_count=5)


def rebalance_groups(nodes: list[Node]) -> None:
    logs = [NodeLog(node, whole=True) for node in nodes]

    def expect_rebalance(group: str, **fields: object) -> None:
        wait_for(f"a rebalance with {fields}", lambda: any(log.find("group is rebalancing", group=group, **fields) for log in logs), *nodes)

    expect_rebalance("load", group_type="classic", reason="member joined")
    assert any(log.find("group is stable", group="load", members=1) for log in logs)
    subscription: Fields = {"subscribed_topic_names": ["orders"]}
    topology = {"epoch": 0, "subtopologies": [{"subtopology_id": "0", "source_topics": ["orders"]}]}
    joins: dict[str, Fields] = {
        "consumer": {**subscription, "rebalance_timeout_ms": 60_000, "topic_partitions": []},
        "share": subscription,
        "streams": {"topology": topology, "rebalance_timeout_ms": 60_000, "process_id": "process", "active_tasks": [], "standby_tasks": [],
                    "warmup_tasks": []},
    }
    for group_type, join in joins.items():
        coordinator = nodes[must(nodes[0], "FindCoordinator", 2, {"key": group_type, "key_type": 0})["node_id"] - 1]
        api, member = f"{group_type.title()}GroupHeartbeat", {"group_id": group_type, "member_id": MEMBER}
        must(coordinator, api, 1, {**member, "member_epoch": 0, **join})
        must(coordinator, api, 1, {**member, "member_epoch": -1})
        for reason in ("member joined", "member left"):
            expect_rebalance(group_type, group_type=group_type, reason=reason, member=MEMBER)


def miss_rebalance(nodes: list[Node]) -> None:
    """The first member of a classic group does not rejoin when a second one joins, which then leaves."""
    coordinator = nodes[must(nodes[0], "FindCoordinator", 2, {"key": "slow", "key_type": 0})["node_id"] - 1]
    log = NodeLog(coordinator)
    join = {"group_id": "slow", "session_timeout_ms": 60_000, "rebalance_timeout_ms": 5000, "protocol_type": "test",
            "protocols": [{"name": "test", "metadata": b""}]}
    first = must(coordinator, "JoinGroup", 3, join)
    must(coordinator, "SyncGroup", 2, {"group_id": "slow", "generation_id": first["generation_id"], "member_id": first["member_id"]})
    second = must(coordinator, "JoinGroup", 3, join)
    expect([log], "removed group member", group="slow", member=first["member_id"])
    must(coordinator, "SyncGroup", 2, {"group_id": "slow", "generation_id": second["generation_id"], "member_id": second["member_id"]})
    must(coordinator, "LeaveGroup", 2, {"group_id": "slow", "member_id": second["member_id"]})
    expect([log], "group is rebalancing", group="slow", group_type="classic", reason="member left")


def retire(lab: Lab, nodes: list[Node]) -> None:
    """The last node stops for good, with the only replica of a partition."""
    first, logs = nodes[0], [NodeLog(node) for node in nodes[:2]]
    lab.create_topic(first, "single", "3")
    lab.create_topic(first, "staying", "1")
    stop_cleanly(nodes[2])
    expect_partitions(logs, {"single-0"}, "partition has no leader", previous_leader=3)
    for replicas, message in (([3], "reassignment started"), (None, "reassignment cancelled")):
        topics = [{"name": "staying", "partitions": [{"partition_index": 0, "replicas": replicas}]}]
        must(first, "AlterPartitionReassignments", 0, {"topics": topics})
        expect_partitions(logs, {"staying-0"}, message)
    quorum = must(first, "DescribeQuorum", 2, {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]})
    (voter,) = (voter for voter in quorum["topics"][0]["partitions"][0]["current_voters"] if voter["replica_id"] == 3)
    must(first, "RemoveRaftVoter", 0, {"cluster_id": CLUSTER_ID, "voter_id": 3, "voter_directory_id": voter["replica_directory_id"]})
    expect(logs, "voter removed", controller=3, voters="1,2")
    must(first, "UnregisterBroker", 0, {"broker_id": 3})
    expect(logs, "broker unregistered", broker=3)
    must(first, "UpdateFeatures", 1, {"feature_updates": [{"feature": "group.version", "max_version_level": 0, "upgrade_type": 2}]})
    expect(logs, "feature level changed", feature="group.version", to=0)


def operations(lab: Lab) -> str:
    nodes = start_quorum(lab)
    create(nodes[0], "orders", ORDERS)
    create(nodes[0], "doomed", 3)
    lab.create_topic(nodes[0], "moving", "1:2")
    logs = [NodeLog(node, whole=True) for node in nodes]
    expect(logs, "topic created", topic="orders", partition_count=ORDERS, replication_factor=3)
    with load(nodes, ["orders", "doomed", "moving"]) as wait_for_progress:
        wait_for("the consumer has joined", lambda: any(log.find("group is stable") for log in logs), *nodes)
        wait_for_progress()
        wait_for_full_isrs(nodes)
        kill_and_return(nodes)
        reassign(lab, nodes)
        rolling_restart(nodes, wait_for_progress)
        administer(nodes)
        wait_for_progress()
    rebalance_groups(nodes)
    miss_rebalance(nodes)
    retire(lab, nodes)
    stop_cleanly(*nodes[:2])
    for log in logs:
        assert not log.errors(), f"node {log.node.node_id} logs errors: {log.errors()[:5]}"
    return f"{[len(log.lines()) for log in logs]} lines"


def misconfigured(lab: Lab) -> str:
    """Node 2 has another cluster id, so neither voter finds a majority."""
    first, other = lab.quorum({1: "millrace", 2: "millrace"})
    other.settings["cluster.id"] = OTHER_CLUSTER_ID
    for node in (first, other):
        node.settings |= {"initial.broker.registration.timeout.ms": 8000, "millrace.shards": 1}
        node.spawn()
    for node, own, foreign in ((first, CLUSTER_ID, OTHER_CLUSTER_ID), (other, OTHER_CLUSTER_ID, CLUSTER_ID)):
        assert node.status_at_end(TIMEOUT) == 1
        log = NodeLog(node, whole=True)
        rejections = log.find("rejected a node of another cluster", error="INCONSISTENT_CLUSTER_ID", peer="127.0.0.1",
                              node=3 - node.node_id, cluster_id=own, peer_cluster_id=foreign)
        assert rejections, f"node {node.node_id} does not name the other node"
        assert node.said("has not joined its cluster within 8 s: the controller at"), f"node {node.node_id} gives no reason"
        assert len(log.lines()) < 30, f"node {node.node_id} logs {len(log.lines())} lines"
    lonely = lab.broker("millrace", 3, initial_broker_registration_timeout_ms=1000)
    lonely.spawn()
    assert lonely.status_at_end(TIMEOUT) == 1
    assert lonely.said("within 1 s: no response from any controller yet"), "a broker without a controller gives no reason"
    return f"{len(NodeLog(first, whole=True).lines())} lines until the node gives up"


def standalone(lab: Lab) -> str:
    """A single node restarts, and then a node of another cluster fetches from it without pause."""
    controller = lab.controller("millrace", 1).start()
    lab.create_topic(controller, "t", "1,1")
    stop_cleanly(controller)
    log = NodeLog(controller)
    controller.start()
    expect([log], "loaded cluster metadata", topics=1, local_replicas=2)
    wait_for("the startup is logged", lambda: controller.said("Kafka Server started") == 2, controller)
    assert sum("millrace::cluster" in line and "controller registered" not in line for line in log.lines()) == 1, log.lines()
    for number in range(25):  # more than the usual limit of a message, with five identical lines each
        must(controller, "CreateTopics", 4, {"topics": [{"name": f"t{number}", "num_partitions": 1 + number % 5, "replication_factor": 1}]})
    wait_for("every admin request is logged", lambda: len(log.find("accepted admin request", api="CreateTopics")) == 25, controller)
    listener = Caller(controller.port + 1)
    for _ in range(200):
        assert errors(listener.call("Fetch", 12, {"cluster_id": OTHER_CLUSTER_ID, "replica_id": 7})), "the request is accepted"
    listener.call("ListOffsets", 1, {})
    expect([log], "connection closed: ListOffsets v1 is not served here", client_id="differential")
    stop_cleanly(controller)
    logged = len(log.find("rejected a node of another cluster", node=7, peer="127.0.0.1", peer_cluster_id=OTHER_CLUSTER_ID))
    (report,) = (event for event in log.find("suppressed repeated log lines") if event.level == "WARN")
    assert 0 < logged <= 5 and logged + int(report.fields["count"]) == 200, f"{logged} lines and {report}"
    return f"200 rejected requests are {logged} lines and a count"


def many_partitions(lab: Lab) -> str:
    """Every node has a replica of each of 10,000 partitions. The active controller is killed under load."""
    # On a busy machine a debug build needs longer than the default timeouts to apply a change of all partitions.
    nodes = start_quorum(lab, controller_quorum_fetch_timeout_ms=60_000, broker_session_timeout_ms=60_000,
                         controller_quorum_request_timeout_ms=30_000)
    topics = [f"many{number}" for number in range(10)]
    for topic in topics:
        create(nodes[0], topic, MANY // len(topics))
    until("every node has the topics", lambda: all(len(described(node)) >= MANY for node in nodes), MANY_TIMEOUT, *nodes)
    with load(nodes, topics[:1]) as wait_for_progress:
        wait_for("the consumer has joined", lambda: any(node.said("group is stable") for node in nodes), *nodes)
        wait_for_progress()
        wait_for_full_isrs(nodes, MANY_TIMEOUT)
        victim, logs = nodes[0], [NodeLog(node) for node in nodes[1:]]
        led, everything = led_by(victim), set(described(victim))
        victim.kill()
        expect_partitions(logs, everything, "ISR shrank", removed=1)
        expect_partitions(logs, led, "leader elected", previous_leader=1)
        wait_for_progress()
        killed = [len(log.lines()) for log in logs]
        assert max(killed) < KILL_LINES_MAX, f"the kill takes {killed} lines"
        print(f"the kill takes {killed} lines", flush=True)
    logs = [NodeLog(node) for node in nodes]
    victim.start(MANY_TIMEOUT)
    wait_for_full_isrs(nodes, MANY_TIMEOUT)
    expect_partitions(logs, everything, "ISR expanded", added=1)
    for node in nodes:
        assert not NodeLog(node, whole=True).errors(), f"node {node.node_id} logs errors"
    return f"{len(everything)} partitions: the kill takes {killed} lines, the return {[len(log.lines()) for log in logs]}"


DEFAULT_PARTS = {"operations": operations, "misconfigured": misconfigured, "standalone": standalone}
PARTS = DEFAULT_PARTS | {"many-partitions": many_partitions}


def run(name: str, shards: int) -> bool:
    """A part that fails leaves its data and logs."""
    directory, began = fresh_directory(f"log-{name}"), time.monotonic()
    try:
        with Lab(directory, paths.FIRST_PORT, shards) as lab:
            seen = PARTS[name](lab)
    except FAILURES:
        print(f"{traceback.format_exc()}FAILED {name}; see {directory}", flush=True)
        return False
    shutil.rmtree(directory)
    print(f"ok {name}, {shards} shards: {seen} ({time.monotonic() - began:.1f} s)", flush=True)
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)}; by default all but the last")
    parser.add_argument("--shards", type=int, default=4, help="of each node")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    results = [run(name, options.shards) for name in options.parts or DEFAULT_PARTS]
    exit_with_counts(results.count(True), results.count(False), 0)


if __name__ == "__main__":
    main()
