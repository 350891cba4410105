"""The log of each node reports what happens to brokers and partitions, in few lines, and without an ERROR line."""

import contextlib
import time

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

from harness import TIMEOUT, Admin, Background, messages, wait_until
from harness.admin import call_until_accepted
from harness.lifecycle import start, stop, wait_until_unfenced
from harness.node import CLUSTER_ID
from harness.quorum import describe_quorum
from harness.topologies import BOOTSTRAP_SERVERS, MIN_ISR_2, VOTERS, add_standalone_node, configure
from tests.logging.node_log import NodeLog, expect, expect_in_any, expect_partitions

SECRET = "not-for-the-log"
SUMMARIZED_PARTITIONS = 60
SAFE_DOWNGRADE = 2
MANY_PARTITIONS, MANY_TIMEOUT, MAX_KILL_LINES = 10_000, 900, 100
# On a busy machine a debug build needs longer than the default timeouts to apply a change of all partitions.
RAISED_TIMEOUTS = {
    "controller.quorum.fetch.timeout.ms": 60_000,
    "controller.quorum.request.timeout.ms": 30_000,
    "broker.session.timeout.ms": 60_000,
}


def start_quorum(cluster, settings=None):
    """Three combined nodes. The first is the active controller, and the others add themselves to the voters."""
    settings = {"offsets.topic.replication.factor": 3, "offsets.topic.num.partitions": 6} | (settings or {})
    (first,) = start(add_standalone_node(cluster, settings))
    joining = {VOTERS: None, BOOTSTRAP_SERVERS: first.controller_address, "controller.quorum.auto.join.enable": True}
    others = [cluster.add(), cluster.add()]
    start(*configure(cluster, settings | joining))
    logs = [NodeLog(first, whole=True)]
    for node in others:
        expect(logs, "broker registered", broker=node.id, listeners=f"PLAINTEXT://{node.address}")
        expect(logs, "broker unfenced", broker=node.id)
        expect(logs, "controller registered", controller=node.id)
        expect(logs, "voter added", controller=node.id)
    wait_until_unfenced(first, *others)
    return [first, *others]


def replicated_partitions(node):
    """The partitions with three replicas, by their names."""
    return {
        f"{topic['name']}-{partition['partition_index']}": partition
        for topic in Admin([node]).call("Metadata", 8, {"topics": None})["topics"]
        for partition in topic["partitions"]
        if len(partition["replica_nodes"]) == 3
    }


def led_by(node):
    return {name for name, partition in replicated_partitions(node).items() if partition["leader_id"] == node.id}


def wait_for_full_isrs(nodes, timeout=TIMEOUT):
    def is_full(node):
        return {len(partition["isr_nodes"]) for partition in replicated_partitions(node).values()} == {3}

    wait_until(lambda: all(map(is_full, nodes)), "every ISR is complete", timeout, backoff=timeout / 300)


@contextlib.contextmanager
def group_load(cluster, topics):
    """Produces with acks=all, consumes in a group and commits offsets; a topic may be deleted meanwhile. Yields a
    function that waits for further acknowledgements."""
    client = cluster.client_config() | {"reconnect.backoff.max.ms": 200}
    group = {"group.id": "load", "auto.commit.interval.ms": 20, "auto.offset.reset": "earliest"}
    acknowledged = 0

    def count(error, _message):
        nonlocal acknowledged
        acknowledged += error is None

    def step():
        for topic in topics:
            with contextlib.suppress(BufferError, KafkaException):  # the queue is full, or the topic was deleted
                producer.produce(topic, b"x" * 100, key=str(time.monotonic()), on_delivery=count)
        producer.poll(0)
        consumer.consume(100, 0)

    def wait_for_progress():
        goal = acknowledged + 50
        wait_until(lambda: acknowledged >= goal, "records are acknowledged")

    with contextlib.ExitStack() as cleanup:
        producer = Producer(client | {"acks": "all", "queue.buffering.max.messages": 2000})
        cleanup.callback(producer.close)
        cleanup.callback(producer.purge)
        consumer = cleanup.enter_context(contextlib.closing(Consumer(client | group)))
        consumer.subscribe(topics)
        cleanup.enter_context(Background(step, 0.02))
        logs = [NodeLog(node, whole=True) for node in cluster.nodes]
        expect_in_any(logs, "group is rebalancing", group="load", group_type="classic", reason="member joined")
        expect_in_any(logs, "group is stable", group="load", members=1)
        wait_for_progress()
        yield wait_for_progress


@contextlib.contextmanager
def loaded_quorum(cluster):
    """Yields the function that waits for the load."""
    nodes = start_quorum(cluster)
    cluster.admin.create_topic("orders", SUMMARIZED_PARTITIONS, configs=MIN_ISR_2)
    cluster.admin.create_topic("doomed", 3, configs=MIN_ISR_2)
    cluster.admin.create_topic("moving", assignment=[[1, 2]])
    logs = [NodeLog(node, whole=True) for node in nodes]
    expect(logs, "topic created", topic="orders", partition_count=SUMMARIZED_PARTITIONS, replication_factor=3)
    with group_load(cluster, ["orders", "doomed", "moving"]) as wait_for_progress:
        wait_for_full_isrs(nodes)
        yield wait_for_progress
        wait_for_progress()


@pytest.mark.long
def test_the_kill_and_the_return_of_the_active_controller_are_logged(cluster):
    with loaded_quorum(cluster):
        victim, *others = cluster.nodes
        logs = [NodeLog(node) for node in others]
        led, everything = led_by(victim), set(replicated_partitions(victim))
        victim.kill()
        expect(logs, "broker fenced", broker=1)
        expect_partitions(logs, everything, "ISR shrank", removed=1)
        expect_partitions(logs, led, "leader elected", previous_leader=1)
        for log in logs:
            partitions = replicated_partitions(log.node)
            leaders = {name: partitions[name]["leader_id"] for name in led}
            assert log.elected_leaders().items() >= leaders.items(), "the log has other leaders than the metadata"
            taken_over = led & led_by(log.node)
            assert log.partitions("became leader") >= taken_over
            assert log.partitions("became follower") >= led - taken_over
        assert any(log.find("Raft role changed", role="leader") for log in logs)
        assert any(log.find("broker 1 is dead") or log.find("fenced broker 1") for log in logs), "no cause is logged"

        returned = NodeLog(victim)
        start(victim)
        expect(logs, "broker registered", broker=1)
        expect([*logs, returned], "broker unfenced", broker=1)
        expect_partitions([*logs, returned], everything, "ISR expanded", added=1)
        expect([returned], "loaded cluster metadata")
        for old in ("topic created", "voter added", "config changed", "feature level changed", "broker fenced"):
            assert not returned.find(old), "the restarted node logs an old event"


@pytest.mark.long
def test_a_rolling_restart_is_logged_as_clean_shutdowns(cluster):
    with loaded_quorum(cluster) as wait_for_progress:
        nodes = cluster.nodes
        logs = [NodeLog(node) for node in nodes]
        for node in nodes:
            others = [NodeLog(other) for other in nodes if other is not node]
            led, everything = led_by(node), set(replicated_partitions(node))
            wait_for_progress()
            stop(node)
            assert any(log.find("broker asks to shut down", broker=node.id) for log in logs), "no cause is logged"
            expect(others, "broker fenced", broker=node.id)
            expect_partitions(others, everything, "ISR shrank", removed=node.id)
            expect(others, "broker began a controlled shutdown", broker=node.id)
            expect_partitions(others, led, "leader elected", previous_leader=node.id)
            start(node)
            wait_for_full_isrs(nodes)
            Admin([node]).wait_for_isr("moving", {1, 2})
        for log in logs:
            assert not [line for line in log.lines() if "is dead" in line], "a clean shutdown is logged as a crash"
            assert not [event for event in log.find("truncated") if event.fields["from"] == event.fields["to"]]


@pytest.mark.long
def test_changes_of_topics_and_configs_are_logged_without_secrets(cluster):
    with loaded_quorum(cluster):
        admin, logs = cluster.admin, [NodeLog(node) for node in cluster.nodes]
        admin.reassign("moving", [2, 3])
        expect(logs, "reassignment started", partition="moving-0", to="2,3", added=3, removed=1)
        expect(logs, "reassignment completed", partition="moving-0", to="2,3")
        expect(logs[:1], "stopped being a replica", partition="moving-0")
        expect(logs[2:], "became follower", partition="moving-0")
        expect_in_any(logs, "accepted admin request", api="AlterPartitionReassignments", principal="User:ANONYMOUS")

        addition = {"topics": [{"name": "doomed", "count": 5, "assignments": None}], "timeout_ms": 60_000}
        admin.checked_call("CreatePartitions", 1, addition)
        expect(logs, "partitions added", topic="doomed", to=5)

        admin.alter_topic("doomed", {"retention.ms": 1000})
        expect(logs, "config changed", resource="topic:doomed", set="retention.ms")
        password = "listener.name.plaintext.ssl.key.password"
        admin.alter_broker(password, SECRET)
        expect(logs, "config changed", resource="broker:1", set=password)
        assert not any(node.log_lines(SECRET) for node in cluster.nodes)

        admin.delete_topic("doomed")
        expect(logs, "topic deleted", topic="doomed", partition_count=5)


@pytest.mark.long
def test_the_retirement_of_a_node_is_logged(cluster):
    """It stops for good, with the only replica of a partition."""
    first, second, retired = start_quorum(cluster)
    logs = [NodeLog(first), NodeLog(second)]
    cluster.admin.create_topic("single", assignment=[[3]])
    cluster.admin.create_topic("staying", assignment=[[1]])
    stop(retired)
    expect_partitions(logs, {"single-0"}, "partition has no leader", previous_leader=3)
    for replicas, message in ([3], "reassignment started"), (None, "reassignment cancelled"):
        cluster.admin.reassign("staying", replicas)
        expect_partitions(logs, {"staying-0"}, message)
    (voter,) = (voter for voter in describe_quorum(first)["current_voters"] if voter["replica_id"] == 3)
    removal = {"cluster_id": CLUSTER_ID, "voter_id": 3, "voter_directory_id": voter["replica_directory_id"]}
    call_until_accepted(first, "RemoveRaftVoter", 0, removal)
    expect(logs, "voter removed", controller=3, voters="1,2")
    call_until_accepted(first, "UnregisterBroker", 0, {"broker_id": 3})
    expect(logs, "broker unregistered", broker=3)
    downgrade = {"feature": "group.version", "max_version_level": 0, "upgrade_type": SAFE_DOWNGRADE}
    call_until_accepted(first, "UpdateFeatures", 1, {"feature_updates": [downgrade]})
    expect(logs, "feature level changed", feature="group.version", to=0)
    stop(first, second)


@pytest.mark.long
@pytest.mark.alone
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("timeouts", [RAISED_TIMEOUTS, {}], ids=["raised-timeouts", "default-timeouts"])
def test_a_kill_with_many_partitions_takes_few_lines(cluster, timeouts):
    """Every node has a replica of each partition, and the active controller is killed under load. The default timeouts
    need a release build."""
    nodes = victim, *others = start_quorum(cluster, timeouts | {"millrace.shards": 8})
    topics = [f"many{number}" for number in range(10)]
    for topic in topics:
        request = messages.create_topics(topic, partitions=MANY_PARTITIONS // len(topics), replicas=3)
        request["topics"][0]["configs"] = [{"name": "min.insync.replicas", "value": "2"}]
        call_until_accepted(victim, "CreateTopics", 4, request | {"timeout_ms": int(TIMEOUT * 1000)})
    wait_until(
        lambda: all(len(replicated_partitions(node)) >= MANY_PARTITIONS for node in nodes),
        "every node has the topics",
        MANY_TIMEOUT,
        backoff=2,
    )
    with group_load(cluster, topics[:1]) as wait_for_progress:
        wait_for_full_isrs(nodes, MANY_TIMEOUT)
        logs = [NodeLog(node) for node in others]
        led, everything = led_by(victim), set(replicated_partitions(victim))
        victim.kill()
        expect_partitions(logs, everything, "ISR shrank", removed=1)
        expect_partitions(logs, led, "leader elected", previous_leader=1)
        wait_for_progress()
        assert max(len(log.lines()) for log in logs) < MAX_KILL_LINES
    logs = [NodeLog(node) for node in nodes]
    victim.spawn()
    wait_until_unfenced(victim, timeout=MANY_TIMEOUT)
    wait_for_full_isrs(nodes, MANY_TIMEOUT)
    expect_partitions(logs, everything, "ISR expanded", added=1)
