"""The shards of a broker have equal numbers of leaders and of replicas."""

import random

import pytest

from harness import wait_until
from tests.shards.sharded import SHARDS, SLOW_FETCHERS, TOPIC, create_topic, start_brokers, total, wait_until_served

LEADERS, REPLICAS = "millrace_shard_leaders", "millrace_shard_replicas"
LAYOUTS = [*((3, shards) for shards in SHARDS), pytest.param(7, 4, marks=pytest.mark.long)]


def assert_balanced(cluster, shards):
    partitions = cluster.admin.partitions(TOPIC).values()
    assert partitions

    def counts_once_complete(node):
        """By metric, once the shards report all that the metadata assigns to the node."""
        assigned = {
            LEADERS: sum(partition["leader_id"] == node.id for partition in partitions),
            REPLICAS: sum(node.id in partition["replica_nodes"] for partition in partitions),
        }
        metrics = node.metrics()
        counts = {name: metrics.values(name) for name in assigned}
        return counts if all(sum(counts[name]) == assigned[name] for name in assigned) else None

    for node in cluster.nodes:
        counts = wait_until(lambda node=node: counts_once_complete(node), f"{node.name} has its replicas", backoff=0.2)
        for name, by_shard in counts.items():
            assert len(by_shard) == shards
            assert max(by_shard) - min(by_shard) <= 1, f"{name} of {node.name}: {by_shard}"


def elect_preferred_leaders(cluster):
    cluster.admin.call("ElectLeaders", 2, {"topic_partitions": None})
    return all(it["leader_id"] == it["replica_nodes"][0] for it in cluster.admin.partitions(TOPIC).values())


@pytest.mark.long
@pytest.mark.parametrize(("brokers", "shards"), LAYOUTS)
def test_shards_are_balanced_with_any_assignment_and_after_a_restart(cluster, brokers, shards):
    """The metrics do not name topics, so the cluster has one topic at a time."""
    nodes = start_brokers(cluster, brokers, shards, SLOW_FETCHERS | {"log.segment.delete.delay.ms": 1000})
    partitions = brokers * shards + 5
    create_topic(cluster, partitions=partitions)
    assert_balanced(cluster, shards)

    cluster.admin.delete_topic(TOPIC)
    wait_until(lambda: total(cluster, REPLICAS) == 0, "no replica is left", backoff=0.2)
    chance = random.Random(1)
    create_topic(cluster, assignment=[chance.sample([node.id for node in nodes], 2) for _ in range(partitions)])
    assert_balanced(cluster, shards)

    for node in reversed(nodes):
        assert node.stop()[0] == 0
    cluster.launch(*nodes)
    wait_until_served(cluster)
    wait_until(lambda: elect_preferred_leaders(cluster), "the preferred replicas lead")
    assert_balanced(cluster, shards)
