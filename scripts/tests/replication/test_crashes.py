"""One of three brokers is killed every few seconds under a load with acks=all and transactions. TEST_SEED repeats the
choices of a run."""

import contextlib
import os
import random
import time
import types

import pytest

from harness import MIB, wait_until
from harness.lifecycle import start
from harness.topologies import MIN_ISR_2
from tests.replication.three_replicas import ROTATIONS, SETTINGS, add_nodes, stop_and_compare
from traffic import KINDS, Traffic

TOPICS = ("whole", "transactional")
# The run goes on with the logs that the check has compared, after a clean restart of all brokers.
KILLS, KILLS_PER_CHECK = 24, 12
# Two brokers have equally many shards, so that their connections to each other can move to the owning shard.
BROKER_SETTINGS = [
    {"millrace.shards": 4},
    {"millrace.shards": 4, "millrace.disk.writes.per.second": 300},
    {"millrace.shards": 3},
]


def create_topic(cluster, topic):
    assignment = [ROTATIONS[index % len(ROTATIONS)] for index in range(KINDS[topic].partitions)]
    configs = MIN_ISR_2 | {"segment.bytes": MIB, "retention.ms": -1}
    cluster.admin.create_topic(topic, assignment=assignment, configs=configs)


def wait_for_full_isrs(cluster, topic):
    def isr_sizes():
        return {len(partition["isr_nodes"]) for partition in cluster.admin.partitions(topic).values()}

    wait_until(lambda: isr_sizes() == {3}, f"all replicas of {topic} are in the ISR", backoff=0.5)


@pytest.mark.long
def test_no_record_is_lost_duplicated_or_moved_and_the_replicas_are_equal(cluster):
    seed = int(os.environ.get("TEST_SEED", time.time()))
    print(f"TEST_SEED={seed}")
    chance = random.Random(seed)
    controller, *brokers = add_nodes(cluster)
    for node, settings in zip(brokers, BROKER_SETTINGS, strict=True):
        node.settings |= settings
    cluster.start(settings=SETTINGS)
    for topic in TOPICS:
        create_topic(cluster, topic)
    loads = [Traffic(topic, cluster.directory) for topic in TOPICS]
    target = types.SimpleNamespace(bootstrap=cluster.bootstrap, dump=controller.dump)

    for killed in range(0, KILLS, KILLS_PER_CHECK):
        with contextlib.ExitStack() as cleanup:
            for load in loads:
                cleanup.callback(load.kill)
                load.start(target, killed, seed, chance)
            for _ in range(KILLS_PER_CHECK):
                time.sleep(chance.uniform(0.5, 3))
                victim = chance.choice(brokers)
                victim.kill()
                time.sleep(chance.uniform(0, 2))
                start(victim)
            for load in loads:
                load.finish(target)
                load.check(target)
                wait_for_full_isrs(cluster, load.name)
        stop_and_compare(cluster, *TOPICS)
        start(*brokers)
