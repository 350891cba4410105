"""Broker epochs, clean shutdowns, registrations, and the detection of dead brokers."""

import shutil

import pytest

import error_lines
from harness import Admin, kcat, wait_until
from harness.connection import HOST
from harness.kcat import numbers
from harness.lifecycle import assert_exits, start, stop
from harness.partition_state import NO_LEADER, leader_id
from harness.tcp_proxy import proxy
from harness.topologies import (
    CONTROLLER_ID,
    MIN_ISR_2,
    VOTERS,
    add_broker,
    spawn_controller,
    start_brokers,
    start_combined_nodes,
)

HEARTBEATS = {"broker.heartbeat.interval.ms": 200}
SHORT_SESSION = HEARTBEATS | {"broker.session.timeout.ms": 3000}
LONG_SESSION = HEARTBEATS | {"broker.session.timeout.ms": 600_000}


@pytest.mark.long
def test_a_hung_broker_that_was_replaced_exits_and_its_successor_stays_in_the_isr(cluster):
    leader, former = start_brokers(cluster, 2, SHORT_SESSION)
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs=MIN_ISR_2)
    kcat.produce(leader, "t", range(10))
    successor = add_broker(cluster, former.id, SHORT_SESSION)
    former.expect_errors(*error_lines.REPLACED_PROCESS)
    with former.paused():
        cluster.admin.wait_for_isr("t", {1})
        start(successor)
        cluster.admin.wait_for_isr("t", {1, 2})
    assert_exits(former, "another process has registered with this node.id")
    kcat.produce(leader, "t", range(10, 20))
    leader.kill()
    Admin([successor]).wait_for_isr("t", {2})
    start(leader)
    Admin([successor]).wait_for_isr("t", {1, 2})
    assert kcat.consume(successor, "t") == numbers(20)


@pytest.mark.long
def test_a_restored_broker_does_not_lead(cluster):
    """Neither a snapshot of a running broker nor an old copy of a stopped one counts as a clean shutdown."""
    complete, restored = start_brokers(cluster, 2)
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs=MIN_ISR_2)
    kcat.produce(complete, "t", range(10))
    stop(restored)
    old_copy = shutil.copytree(restored.data, cluster.directory / "old-copy")
    start(restored)
    cluster.admin.wait_for_isr("t", {1, 2})
    with restored.paused():
        snapshot = shutil.copytree(restored.data, cluster.directory / "snapshot")
    for backup, count in (snapshot, 20), (old_copy, 30):
        kcat.produce(complete, "t", range(count - 10, count))
        stop(restored, complete)
        shutil.rmtree(restored.data)
        backup.rename(restored.data)
        start(restored)
        assert leader_id(restored, "t") == NO_LEADER, f"the broker leads with its {backup.name}"
        start(complete)
        cluster.admin.wait_for_isr("t", {1, 2})
        assert kcat.consume(complete, "t") == numbers(count)


@pytest.mark.long
def test_a_cluster_that_crashed_as_a_whole_recovers_without_an_operator(cluster):
    nodes = first, second, third = start_combined_nodes(cluster, SHORT_SESSION)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs=MIN_ISR_2)
    cluster.admin.create_topic("single", assignment=[[1], [2], [3]])
    kcat.produce(first, "t", range(10))
    with first.paused(), second.paused(), third.paused():
        images = [shutil.copytree(node.data, node.data.with_name("crashed")) for node in nodes]
    for node, image in zip(nodes, images, strict=True):
        node.kill()
        shutil.rmtree(node.data)
        image.rename(node.data)
    start(*nodes)
    cluster.admin.wait_for_isr("t", {1, 2, 3})
    for partition, node in enumerate(nodes):
        Admin([node]).wait_for_isr("single", {node.id}, partition=partition)
    kcat.produce(first, "t", range(10, 20))
    assert kcat.consume(first, "t") == numbers(20)


def test_metadata_lists_the_only_broker_while_it_is_fenced(cluster):
    """Its heartbeats are too rare."""
    spawn_controller(cluster, HEARTBEATS | {"broker.session.timeout.ms": 1000})
    start(add_broker(cluster, 1, {"broker.heartbeat.interval.ms": 3000}))

    def is_fenced():
        return cluster.admin.call("DescribeCluster", 2, {"include_fenced_brokers": True})["brokers"][0]["is_fenced"]

    def is_listed_while_fenced():
        was_fenced = is_fenced()
        assert cluster.admin.broker_ids() == {1}
        return was_fenced and is_fenced()

    wait_until(is_listed_while_fenced, "the broker is fenced")


@pytest.mark.long
def test_two_rolling_restarts_change_the_inter_broker_listener(cluster):
    """The first adds a listener and the second uses it. Startup must not validate the old registrations."""
    protocols = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,NEW:PLAINTEXT,CONTROLLER:PLAINTEXT"}
    nodes = start_combined_nodes(cluster, HEARTBEATS | protocols)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]])
    for value in range(20):  # much metadata between the old registrations and the new ones
        cluster.admin.alter_brokers({"log.retention.ms": 10**9 + value})
    for node in nodes:
        stop(node)
        node.settings["listeners"] += f",NEW://{node.host}:{cluster.reserve_port()}"
        start(node)
    for node in nodes:
        stop(node)
        node.settings["inter.broker.listener.name"] = "NEW"
        start(node)
    cluster.admin.wait_for_isr("t", {1, 2, 3})


def test_fast_failure_detection_fences_only_a_dead_broker_that_can_be_spared(cluster):
    """Broker 1 loses its proxy, 2 has the detection off, and 3 has an only replica. Only broker 4 is fenced."""
    controller = spawn_controller(cluster, LONG_SESSION)
    inbound, outbound = cluster.reserve_port(), cluster.reserve_port()
    behind_proxy = {
        "advertised.listeners": f"PLAINTEXT://{HOST}:{inbound}",
        VOTERS: f"{CONTROLLER_ID}@{HOST}:{outbound}",
    }
    proxied = add_broker(cluster, 1, LONG_SESSION | behind_proxy)
    unprobed = add_broker(cluster, 2, LONG_SESSION | {"millrace.fast.failure.detection.enable": False})
    last_replica, plain, witness = (add_broker(cluster, node_id, LONG_SESSION) for node_id in (3, 4, 5))
    with proxy(inbound, proxied.port), proxy(outbound, controller.controller_port):
        start(*cluster.brokers)
        cluster.admin.create_topic("only", assignment=[[3]])
        cluster.admin.create_topic("shared", assignment=[[3, 5]])
    admin = Admin([witness])
    unprobed.kill()
    last_replica.kill()
    admin.wait_for_isr("shared", {5})
    plain.kill()
    wait_until(lambda: plain.id not in admin.broker_ids(), "the dead broker is fenced")
    assert admin.broker_ids() == {1, 2, 3, 5}
    assert leader_id(witness, "only") == last_replica.id
