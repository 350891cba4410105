"""Clusters whose brokers 1, 2 and so on may all fail."""

from collections.abc import Mapping

from harness.cluster import INTERNAL_TOPICS, Cluster
from harness.lifecycle import start
from harness.node import BROKER, CONTROLLER, Node

CONTROLLER_ID = 9
MIN_SHARDS = 4
VOTERS, BOOTSTRAP_SERVERS = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
ONE_REPLICA = {f"{topic}.replication.factor": 1 for topic in INTERNAL_TOPICS}
# A paused follower is not fenced, and stays in the ISR.
KEEP_IN_ISR = {
    "broker.session.timeout.ms": 600_000,
    "replica.lag.time.max.ms": 600_000,
    "millrace.sick.replica.standby.enable": False,
}
MIN_ISR_2 = {"min.insync.replicas": 2}


def configure(
    cluster: Cluster, settings: Mapping[str, object] | None = None, dynamic_quorum: bool = False
) -> list[Node]:
    shards = max(cluster.shards, MIN_SHARDS)
    return cluster.configure(shards=shards, settings={**ONE_REPLICA, **(settings or {})}, dynamic_quorum=dynamic_quorum)


def spawn_controller(cluster: Cluster, settings: Mapping[str, object] | None = None) -> Node:
    """The only controller, which is no broker."""
    cluster.add(CONTROLLER, node_id=CONTROLLER_ID, settings={"millrace.shards": 1})
    (controller,) = configure(cluster, settings)
    controller.spawn()
    return controller


def add_broker(cluster: Cluster, node_id: int, settings: Mapping[str, object] | None = None) -> Node:
    cluster.add(BROKER, node_id=node_id)
    (broker,) = configure(cluster, settings)
    return broker


def add_standalone_node(cluster: Cluster, settings: Mapping[str, object] | None = None) -> Node:
    """A combined node that is formatted as the only voter of a dynamic quorum."""
    node = cluster.add(settings=settings)
    configure(cluster, {VOTERS: None, BOOTSTRAP_SERVERS: node.controller_address})
    return node


def start_brokers(cluster: Cluster, count: int, settings: Mapping[str, object] | None = None) -> list[Node]:
    """Starts a separate controller and the brokers, all with these settings. Returns the brokers."""
    spawn_controller(cluster, settings)
    return start(*(add_broker(cluster, node_id, settings) for node_id in range(1, count + 1)))


def start_combined_nodes(
    cluster: Cluster, settings: Mapping[str, object] | None = None, dynamic_quorum: bool = False
) -> list[Node]:
    for _ in range(3):
        cluster.add()
    return start(*configure(cluster, settings, dynamic_quorum))
