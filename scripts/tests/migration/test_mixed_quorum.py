"""Controllers of Apache Kafka and of Millrace form one quorum, while topics are created."""

import contextlib
import struct

import pytest

from harness import KafkaNode, Node, batches, wait_until
from harness.cluster_tools import POLL_SECONDS, Tools, format_with_kafka
from harness.mixed_cluster import JVM_TIMEOUT, METADATA_LOG
from harness.records import FRAME
from harness.segments import log_of
from tests.migration.loads import TopicLoad

pytestmark = pytest.mark.long

NO_DIRECTORY_ID = "AAAAAAAAAAAAAAAAAAAAAA"
LEADER_CHANGE_KEY = struct.pack(">hh", 0, 2)


@pytest.mark.parametrize(("old_type", "new_type"), [(KafkaNode, Node), (Node, KafkaNode)], ids=["to-millrace", "back"])
def test_kafkas_tool_replaces_the_controllers_one_by_one(cluster, kafka_tools, old_type, new_type):
    old, new = ([cluster.add(node_type=node_type) for _ in range(3)] for node_type in (old_type, new_type))
    for node in cluster.configure(dynamic_quorum=True):
        format_with_kafka(kafka_tools, node, *node.format_options)
    cluster.launch(old[0])
    cluster.launch(*old[1:], *new)
    tools = Tools(kafka_tools, *new)

    def add(node):
        wait_until(lambda: node.id in tools.quorum_members(), f"{node.name} is an observer", backoff=POLL_SECONDS)
        tools.run("MetadataQuorumCommand", "--command-config", node.write_settings(), "add-controller")

    def remove(node):
        directory = f"--controller-directory-id={tools.quorum_members()[node.id].directory_id}"
        tools.run("MetadataQuorumCommand", "remove-controller", "--controller-id", node.id, directory)

    for node in old[1:]:
        add(node)
    with TopicLoad(cluster, new) as load:
        for joining, leaving in zip(new, old, strict=True):
            add(joining)
            remove(leaving)
            leaving.stop()
            load.wait_for_progress()
    voters = {node_id for node_id, member in tools.quorum_members().items() if member.status != "Observer"}
    assert voters == {node.id for node in new}


@contextlib.contextmanager
def killed(node):
    node.kill()
    yield
    node.start()


@contextlib.contextmanager
def stopped(node):
    node.stop()
    yield
    node.start()


def test_a_static_quorum_survives_the_loss_of_its_leader_and_becomes_dynamic(cluster, kafka_tools):
    for node_type in (KafkaNode, Node, Node):
        cluster.add(node_type=node_type)
    nodes = cluster.start(settings={"initial.broker.registration.timeout.ms": int(JVM_TIMEOUT * 1000)})
    tools = Tools(kafka_tools, *nodes)

    def fail_over(fault):
        leader = cluster.node(tools.active_controller())
        others = load.brokers = [node for node in nodes if node is not leader]
        with fault(leader):
            wait_until(lambda: cluster.quorum(others[0])["leader_id"] != leader.id, "another controller is active")
            load.wait_for_progress()
        load.brokers = nodes

    with TopicLoad(cluster, nodes) as load:
        for fault in [killed, stopped, Node.paused] * 2:
            fail_over(fault)

    # It is rejected until every voter has reported its supported versions to the new leader.
    upgrade = ["FeatureCommand", "upgrade", "--feature", "kraft.version=1"]
    wait_until(lambda: "was upgraded" in tools.run(*upgrade, status=None), "the upgrade", backoff=POLL_SECONDS)
    directory_ids = {member.directory_id for member in tools.quorum_members().values()}
    assert len(directory_ids - {NO_DIRECTORY_ID}) == len(nodes)

    for node in nodes:
        cluster.wait_for_voter(node)
    committed = cluster.quorum()["high_watermark"]
    for node in nodes:
        node.stop()
    compare_metadata_logs([log_of(node.data / METADATA_LOG) for node in nodes], committed)


def compare_metadata_logs(logs, committed):
    """The committed batches are equal, and each epoch has one leader."""
    assert set.intersection(*map(set, logs)), "the logs have no offset in common"
    for offset in range(committed):
        assert len({log[offset] for log in logs if offset in log}) <= 1, f"the logs differ at offset {offset}"
    for log in logs:
        control = [batch for batch in batches(b"".join(log.values())) if batch.is_control]
        epochs = [FRAME.unpack_from(batch.data)[2] for batch in control if batch.records()[0].key == LEADER_CHANGE_KEY]
        assert epochs and len(epochs) == len(set(epochs))
