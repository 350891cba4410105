"""Controllers join and leave a dynamic quorum, lose their disks, and lose their majority. Apache Kafka's own tools
operate it."""

import base64
import re
import shutil
import subprocess
import time
import uuid

import pytest

import paths
from harness import KafkaNode, Node, VerifiedLoad, kcat, millrace, wait_until
from harness.admin import PREFERRED
from harness.cluster import NO_INITIAL_CONTROLLERS
from harness.kcat import numbers
from harness.lifecycle import start, stop
from harness.node import CLUSTER_ID
from harness.quorum import METADATA_LOG, describe_quorum, voter_ids
from harness.segments import log_of
from pausing import pause
from tests.quorum.cluster_status import POLL_SECONDS, broker_rows, running_brokers, wait_for_full_isrs

# Kafka's tools would take a random id that begins with a hyphen for an option.
DIRECTORY_IDS = {1: "JEXY6aqzQY-32P5TStzaFg", 2: "MvDxzVmcRsaTz33bUuRU6A", 3: "07R5amHmR32VDA6jHkGbTA"}
AUTO_JOIN = {"controller.quorum.auto.join.enable": True}
TOPIC, PARTITIONS, RECORDS = "kept", range(3), numbers(1000)


def configure_voters(cluster, *node_types):
    nodes = [cluster.add(node_type=node_type) for node_type in node_types]
    cluster.configure(dynamic_quorum=True)
    voters = ",".join(f"{node.id}@{node.controller_address}:{DIRECTORY_IDS[node.id]}" for node in nodes)
    for node in nodes:
        node.format_options = ["--initial-controllers", voters]
    return nodes


def start_with_records(cluster):
    nodes = configure_voters(cluster, Node, Node, Node)
    cluster.launch(*nodes)
    cluster.admin.create_topic(TOPIC, len(PARTITIONS))
    for partition in PARTITIONS:
        kcat.produce(nodes[0], TOPIC, RECORDS, partition=partition)
    return nodes


def assert_has_records(node):
    for partition in PARTITIONS:
        assert kcat.consume(node, TOPIC, partition=partition) == RECORDS


def lose_disk(node):
    """Its next start formats an empty one."""
    node.kill()
    shutil.rmtree(node.data)
    node.format_options = [NO_INITIAL_CONTROLLERS]


def quorum_tool(cluster, kafka_tools, *arguments):
    kafka_tools.bootstrap = running_brokers(cluster)
    return kafka_tools.run("MetadataQuorumCommand", *arguments)


def add_controller(cluster, kafka_tools, node):
    quorum_tool(cluster, kafka_tools, "--command-config", node.write_settings(), "add-controller")


def remove_initial_controller(cluster, kafka_tools, node):
    options = ["--controller-id", str(node.id), "--controller-directory-id", DIRECTORY_IDS[node.id]]
    quorum_tool(cluster, kafka_tools, "remove-controller", *options)


def described(cluster, kafka_tools, roles="Leader|Follower"):
    """The directory id of each controller that Kafka's tool shows in one of these roles."""
    shown = quorum_tool(cluster, kafka_tools, "describe", "--replication")
    rows = re.findall(rf"^(\d+)\s+(\S+)\s.*?(?:{roles})\s*$", shown, re.MULTILINE)
    return {int(node_id): directory_id for node_id, directory_id in rows}


def wait_for_voters(cluster, kafka_tools, node, expected):
    wait_until(lambda: voter_ids(node) == expected, f"the voters are {expected}")
    assert set(described(cluster, kafka_tools)) == expected


def format_with_the_tool_of_the_other_broker(cluster, kafka_tools):
    first, kafka, _ = nodes = configure_voters(cluster, Node, KafkaNode, Node)

    def arguments(node):
        return ["format", "-t", CLUSTER_ID, "-c", node.write_settings(), *node.format_options]

    kafka_tools.outcome("kafka.tools.StorageTool", *arguments(first))
    millrace("storage", *arguments(kafka))
    assert first.is_formatted() and kafka.is_formatted()
    cluster.launch(*nodes)
    assert described(cluster, kafka_tools) == DIRECTORY_IDS
    kafka_tools.run("TopicCommand", "--create", "--topic", TOPIC, "--partitions", "3", "--replication-factor", "3")


def replace_first_voter(cluster, kafka_tools):
    removed = cluster.node(1)
    (added,) = cluster.start(1)
    assert added.id in described(cluster, kafka_tools, "Observer")
    add_controller(cluster, kafka_tools, added)
    assert set(described(cluster, kafka_tools)) == {1, 2, 3, 4}
    remove_initial_controller(cluster, kafka_tools, removed)
    wait_for_voters(cluster, kafka_tools, added, {2, 3, 4})
    for node in (removed, added):
        stop(node)
        start(node)
    assert set(described(cluster, kafka_tools)) == {2, 3, 4}


def decommission_kafka_node(cluster, kafka_tools):
    """Under load, and the first attempt is interrupted."""
    arguments = ["cluster", "decommission", "2", "--bootstrap-server", cluster.node(3).address]
    with VerifiedLoad(cluster, TOPIC, record_bytes=10) as load:
        load.wait_for_progress()
        with subprocess.Popen([paths.MILLRACE, *arguments], stdout=subprocess.DEVNULL) as interrupted:
            time.sleep(0.5)
            interrupted.kill()
        assert "out of the cluster" in millrace(*arguments).stdout
        assert set(described(cluster, kafka_tools)) == {3, 4}
        replicas = re.findall(r"Replicas: ([\d,]+)", kafka_tools.run("TopicCommand", "--describe"))
        assert set(",".join(replicas).split(",")) == {"1", "3", "4"}
        cluster.node(2).kill()  # Kafka cannot shut down cleanly now: no controller would allow it
        assert [row["id"] for row in broker_rows(cluster, status=0)] == [1, 3, 4]


@pytest.mark.long
def test_the_voters_of_a_quorum_with_kafka_are_formatted_added_and_removed(cluster, kafka_tools):
    """The steps share a Kafka node, which is slow to start."""
    format_with_the_tool_of_the_other_broker(cluster, kafka_tools)
    replace_first_voter(cluster, kafka_tools)
    decommission_kafka_node(cluster, kafka_tools)
    add_controller(cluster, kafka_tools, cluster.node(1))
    assert set(described(cluster, kafka_tools)) == {1, 3, 4}


def wait_until_restored(cluster, kafka_tools, node):
    """It votes with its new directory, is in every ISR, and leads again."""
    (directory_id,) = re.findall(r"directory\.id=(\S+)", (node.data / "meta.properties").read_text())
    new_uuid = uuid.UUID(bytes=base64.urlsafe_b64decode(f"{directory_id}=="))

    def votes():
        return new_uuid in [voter["replica_directory_id"] for voter in describe_quorum(node)["current_voters"]]

    def leads():
        cluster.admin.call("ElectLeaders", 2, {"election_type": PREFERRED, "topic_partitions": None})
        return any(row["leads"] for row in broker_rows(cluster) if row["id"] == node.id)

    wait_until(votes, f"{node.name} votes again")
    voters = described(cluster, kafka_tools)
    assert set(voters) == {1, 2, 3} and voters[node.id] == directory_id
    wait_for_full_isrs(cluster)
    wait_until(leads, f"{node.name} leads again", backoff=POLL_SECONDS)


@pytest.mark.long
def test_controllers_that_lost_their_disks_return_under_their_ids(cluster, kafka_tools):
    """One joins by itself, and one by Kafka's tool."""
    by_tool, _, by_itself = start_with_records(cluster)
    lose_disk(by_itself)
    by_itself.settings |= AUTO_JOIN
    start(by_itself)
    wait_until_restored(cluster, kafka_tools, by_itself)

    lose_disk(by_tool)
    start(by_tool)
    remove_initial_controller(cluster, kafka_tools, by_tool)
    add_controller(cluster, kafka_tools, by_tool)
    wait_until_restored(cluster, kafka_tools, by_tool)
    assert_has_records(by_tool)


@pytest.mark.long
def test_the_survivor_of_a_lost_majority_leads_alone_and_others_join_it(cluster, kafka_tools):
    survivor, *lost = start_with_records(cluster)
    for node in cluster.nodes:  # so that no majority notices the first kill
        pause(node.pid)
    for node in lost:
        lose_disk(node)
    survivor.kill()
    metadata_log = survivor.data / METADATA_LOG
    before = log_of(metadata_log)
    recovery = ["cluster", "recover-quorum", "--config", survivor.write_settings()]
    assert "Nothing was changed" in millrace(*recovery).stdout
    assert before and log_of(metadata_log) == before
    assert "will lead alone" in millrace(*recovery, "--execute").stdout
    segment = max(metadata_log.glob("*.log"))
    dump, _ = kafka_tools.outcome("DumpLogSegments", "--cluster-metadata-decoder", "--files", str(segment))
    *_, voters, first_change, second_change = re.findall(r".*(?:KRaftVoters|BROKER_REGISTRATION_CHANGE).*", dump)
    assert "KRaftVoters" in voters and '"brokerId":2' in first_change and '"brokerId":3' in second_change

    start(survivor)
    assert set(described(cluster, kafka_tools)) == {1}
    assert_has_records(survivor)
    for node in lost:
        node.settings |= AUTO_JOIN
        start(node)
    wait_for_voters(cluster, kafka_tools, survivor, {1, 2, 3})
    wait_for_full_isrs(cluster)
    assert_has_records(survivor)
