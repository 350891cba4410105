"""A metadata log that is lost, corrupt, failed or blocked, and startups that are refused."""

import json
import os
import socket

import pytest

import error_lines
from harness import CONTROLLER, Admin, kcat, messages, millrace, wait_until
from harness.kcat import numbers
from harness.lifecycle import assert_exits, start, stop
from harness.partition_state import leader_id
from harness.quorum import METADATA_LOG
from harness.startup import add_standalone
from harness.topologies import (
    MIN_ISR_2,
    VOTERS,
    add_broker,
    add_standalone_node,
    configure,
    start_combined_nodes,
)
from pausing import pause

HEARTBEATS = {"broker.heartbeat.interval.ms": 200}
FREQUENT_SNAPSHOTS = HEARTBEATS | {"metadata.log.max.record.bytes.between.snapshots": 16384}
# Its records cause a snapshot.
LARGE_TOPIC = messages.create_topics("large", partitions=300)


def recover_quorum(node):
    millrace("cluster", "recover-quorum", "--config", node.write_settings(), "--execute")


@pytest.mark.long
def test_a_recovered_quorum_reuses_no_producer_id_and_no_epoch(cluster):
    """The survivor of the quorum has missed a block of producer ids and several leader epochs."""
    controllers = [cluster.add(CONTROLLER, node_id=node_id) for node_id in (7, 8, 9)]
    configure(cluster, {"millrace.shards": 1})
    for node in controllers:
        node.spawn()
    survivor = controllers[-1]
    (broker,) = start(add_broker(cluster, 1))
    cluster.admin.create_topic("survives")
    survivor_log = survivor.data / METADATA_LOG

    def leader_epoch():
        return cluster.admin.partitions("survives")[0]["leader_epoch"]

    def broker_epoch():
        return int((broker.data / "clean-shutdown").read_text())

    wait_until(
        lambda: any(b"survives" in segment.read_bytes() for segment in survivor_log.glob("*.log")),
        "the survivor has the topic",
    )
    survivor.kill()
    for _ in range(2):
        stop(broker)
        start(broker)
    kcat.produce(broker, "survives", ["before"], *kcat.IDEMPOTENT)
    lost_leader_epoch = leader_epoch()
    stop(broker)
    lost_broker_epoch = broker_epoch()
    for node in controllers:
        node.kill()
    recover_quorum(survivor)
    survivor.spawn()
    start(broker)
    kcat.produce(broker, "survives", ["after"], *kcat.IDEMPOTENT)
    assert kcat.consume(broker, "survives") == ["before", "after"], "a producer id was used twice"
    assert leader_epoch() > lost_leader_epoch
    stop(broker)
    assert broker_epoch() > lost_broker_epoch
    assert not (survivor_log / "records-lost").exists()


@pytest.mark.long
def test_a_crashed_survivor_does_not_wait_for_lost_eligible_leaders(cluster):
    """All nodes crash, and two are lost."""
    survivor, *lost = start_combined_nodes(cluster, HEARTBEATS)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3], [2, 3, 1]], configs=MIN_ISR_2)
    kcat.produce(survivor, "t", range(10))
    for node in lost:
        pause(node.pid)
    for node in (survivor, *lost):
        node.kill()
    recover_quorum(survivor)
    start(survivor)
    assert [leader_id(survivor, "t", partition) for partition in (0, 1)] == [1, 1]
    start(add_broker(cluster, 4, {VOTERS: f"1@{survivor.controller_address}"}))
    cluster.admin.reassign("t", [1, 4])
    cluster.admin.wait_for_isr("t", {1, 4})
    kcat.produce(survivor, "t", range(10, 20))
    assert kcat.consume(survivor, "t") == numbers(20)


def test_a_corrupt_last_batch_is_dropped_only_with_the_consent_of_the_operator(cluster):
    """It is a block of producer ids, and the shutdown was clean."""
    (node,) = start(add_standalone_node(cluster))
    cluster.admin.create_topic("t")
    kcat.produce(node, "t", ["before"], *kcat.IDEMPOTENT)
    stop(node)
    segment = max(node.data.glob(f"{METADATA_LOG}/*.log"))
    content = bytearray(segment.read_bytes())
    content[-2] ^= 1
    segment.write_bytes(content)
    node.spawn()
    assert_exits(node, f"create the empty file {METADATA_LOG}/records-lost")
    assert segment.read_bytes() == content
    (node.data / METADATA_LOG / "records-lost").touch()
    start(node)
    kcat.produce(node, "t", ["after"], *kcat.IDEMPOTENT)
    assert kcat.consume(node, "t") == ["before", "after"]


def test_a_combined_node_that_cannot_store_a_snapshot_exits_and_others_lead(cluster):
    *_, failing = start_combined_nodes(cluster, FREQUENT_SNAPSHOTS)
    cluster.admin.create_topic("t", assignment=[[3, 1, 2]])
    failing.expect_errors(*error_lines.FAILED_METADATA_LOG)
    (failing.data / METADATA_LOG).rename(failing.data / "unmounted")
    cluster.admin.call("CreateTopics", 7, LARGE_TOPIC)  # may fail, if that node is the active controller
    assert_exits(failing, "the metadata log of this node has failed")
    cluster.admin.wait_for_isr("t", {1, 2})


@pytest.mark.long
def test_a_combined_node_that_hangs_in_the_write_of_a_snapshot_is_fenced(cluster):
    """It is not the active controller."""
    nodes = start_combined_nodes(cluster, FREQUENT_SNAPSHOTS)
    epoch = json.loads((nodes[0].data / METADATA_LOG / "quorum-state").read_text())["leaderEpoch"]
    is_active = "kafka_controller_kafkacontroller_activecontrollercount"
    blocked, other = (node for node in nodes if not node.metric(is_active))
    cluster.admin.create_topic("t", assignment=[[blocked.id, other.id]])
    for offset in range(400):  # opening a named pipe blocks, whichever offset the snapshot has
        os.mkfifo(blocked.data / METADATA_LOG / f"{offset:020}-{epoch:010}.checkpoint.part")
    Admin([other]).checked_call("CreateTopics", 7, LARGE_TOPIC)
    Admin([other]).wait_for_isr("t", {other.id})
    assert blocked.log_lines("the metadata log of this node is blocked")


def test_a_refused_startup_writes_nothing(cluster):
    """That includes a node that formats itself."""
    node = add_standalone(cluster)
    for port in node.port, node.http_port:
        with socket.create_server((node.host, port)):
            node.spawn()
            assert_exits(node, str(port))
    assert not node.data.exists(), sorted(node.data.iterdir())
