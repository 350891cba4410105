"""A Millrace broker in a cluster with Apache Kafka's controllers."""

import json
import time

import pytest

from harness import BROKER, TIMEOUT, Admin, KafkaNode, Node, error_codes, wait_until
from harness.admin import TIMEOUT_MS
from harness.cluster_tools import POLL_SECONDS, Tools
from harness.mixed_cluster import (
    SNAPSHOT_INTERVAL,
    TOPIC_ALREADY_EXISTS,
    MixedCluster,
    creation,
    internal_replicas,
    snapshot_offsets,
)

pytestmark = pytest.mark.long

RECORDS = 500
SMALL_METADATA_LOG = {SNAPSHOT_INTERVAL: 1000, "metadata.max.retention.bytes": 2000}
# Kafka deletes old metadata at this interval.
CLEANING_SECONDS = 60
PAUSE_AFTER_FENCING_SECONDS = 6


def test_a_request_without_an_active_controller_is_handled_by_the_next_one(new_cluster):
    cluster = new_cluster(MixedCluster, KafkaNode)
    cluster.start(3)
    millrace = cluster.add(BROKER, node_type=Node)
    cluster.start()
    first = cluster.quorum(millrace)["leader_id"]
    cluster.node(first).kill()
    Admin([millrace]).checked_call("CreateTopics", 7, creation("in-between", [[millrace.id]]))
    assert cluster.quorum(millrace)["leader_id"] != first
    assert "in-between" in cluster.topics(millrace)


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    cluster = new_module_cluster(MixedCluster)
    cluster.add(node_type=KafkaNode, settings=SMALL_METADATA_LOG)
    cluster.add(BROKER)
    for node in cluster.configure(settings=internal_replicas(1), dynamic_quorum=True):
        cluster.launch(node)
    return cluster


@pytest.fixture
def tools(cluster, kafka_tools):
    """They bootstrap from Kafka's node."""
    return Tools(kafka_tools, cluster.nodes[0])


def wait_until_joined(tools, node):
    def has_joined():
        member = tools.quorum_members().get(node.id)
        return member and (member.status, member.lag, tools.broker_state(node)) == ("Observer", 0, "unfenced")

    wait_until(has_joined, f"{node.name} is unfenced, and an observer without lag", backoff=POLL_SECONDS)


def wait_until_fenced(cluster, node):
    """Without Kafka's tools, which might send their request to that node."""
    wait_until(lambda: node.id not in cluster.admin.broker_ids(), f"{node.name} is fenced")


def fill(cluster, tools, topic, leader):
    cluster.admin.create_topic(topic, assignment=[[leader.id]])
    output = tools.run("VerifiableProducer", "--topic", topic, "--max-messages", RECORDS)
    assert output.count("producer_send_success") == RECORDS


def test_it_joins_and_forwards_requests_whose_effect_is_visible_at_once(cluster, tools, kafka_tools):
    kafka, millrace = cluster.nodes
    wait_until_joined(tools, millrace)
    admin, request = Admin([millrace]), creation("forwarded", [[kafka.id]])
    admin.checked_call("CreateTopics", 7, request)
    assert "forwarded" in cluster.topics(millrace)
    grown = {"name": "forwarded", "count": 3, "assignments": None}
    admin.checked_call("CreatePartitions", 3, {"topics": [grown], "timeout_ms": TIMEOUT_MS})
    wait_until(lambda: len(Admin([kafka]).partitions("forwarded")) == 3, "Kafka has the partitions")
    assert error_codes(admin.call("CreateTopics", 7, request)) == {TOPIC_ALREADY_EXISTS}
    assert Tools(kafka_tools, millrace).active_controller() == kafka.id
    admin.delete_topic("forwarded")
    assert "forwarded" not in cluster.topics(millrace)


def test_its_clients_produce_and_consume_at_either_leader(cluster, kafka_tools):
    tools = Tools(kafka_tools, cluster.nodes[1])
    for leader in cluster.nodes:
        topic = f"led-by-{leader.id}"
        fill(cluster, tools, topic, leader)
        group = ["--group-id", topic, "--reset-policy", "earliest"]
        lines = tools.run("VerifiableConsumer", "--topic", topic, "--max-messages", RECORDS, *group).splitlines()
        assert sum(json.loads(line)["count"] for line in lines if "records_consumed" in line) == RECORDS


def test_it_rejoins_after_a_controlled_shutdown_and_after_a_kill(cluster, tools):
    kafka, millrace = cluster.nodes
    fill(cluster, tools, "kept", millrace)
    millrace.stop()
    assert kafka.log_lines(f"broker {millrace.id} to shut down has been granted"), "no controlled shutdown"
    wait_until_fenced(cluster, millrace)
    assert tools.broker_state(millrace) == "fenced"
    millrace.start()
    wait_until_joined(tools, millrace)
    millrace.restart(clean=False)
    wait_until_joined(tools, millrace)
    assert cluster.admin.end_offsets("kept") == {0: RECORDS}


def test_it_is_fenced_during_a_pause_and_rejoins(cluster, tools):
    _, millrace = cluster.nodes
    with millrace.paused():
        wait_until_fenced(cluster, millrace)
        assert tools.broker_state(millrace) == "fenced"
        time.sleep(PAUSE_AFTER_FENCING_SECONDS)
    wait_until_joined(tools, millrace)


def test_it_follows_a_controller_that_was_killed(cluster, tools):
    kafka, millrace = cluster.nodes
    kafka.restart(clean=False)
    wait_until_joined(tools, millrace)
    Admin([millrace]).checked_call("CreateTopics", 7, creation("after-the-restart", [[kafka.id]]))


def test_it_keeps_the_records_of_a_topic_that_a_snapshot_lacks(cluster, tools):
    kafka, millrace = cluster.nodes

    def segments():
        return [file for file in millrace.data.glob("deleted*/*.log") if file.stat().st_size]

    fill(cluster, tools, "deleted", millrace)
    millrace.stop()
    assert segments()
    cluster.admin.delete_topic("deleted")
    committed = cluster.quorum(kafka)["high_watermark"]
    wait_until(lambda: max(snapshot_offsets(kafka)) > committed, "Kafka has a snapshot without the topic")
    cluster.launch(millrace)
    assert "deleted" not in cluster.topics(millrace)
    assert segments()


def test_it_loads_a_snapshot_when_its_fetch_offset_is_deleted(cluster, tools):
    kafka, millrace = cluster.nodes
    unseen = {f"unseen-{number}" for number in range(6)}
    expected = cluster.topics(millrace) | unseen
    with millrace.paused():
        wait_until_fenced(cluster, millrace)
        committed = cluster.quorum(kafka)["high_watermark"]
        for topic in unseen:
            cluster.admin.create_topic(topic, assignment=[[kafka.id]])
        timeout = CLEANING_SECONDS + TIMEOUT
        wait_until(lambda: min(snapshot_offsets(kafka)) > committed, "Kafka deletes its old metadata", timeout)
    wait_until_joined(tools, millrace)
    assert cluster.topics(millrace) == expected
    millrace.restart()
    assert cluster.topics(millrace) == expected
