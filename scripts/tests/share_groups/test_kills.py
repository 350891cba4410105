"""In each round, consumers of a share group and then a broker get SIGKILL. Millrace restarts with 1, 2 or 4 shards.

Every record must be accepted in the end, never be delivered after a confirmed accept, never be with two consumers at
once, and have the right delivery count. TEST_SEED chooses the kills."""

import os
import random
import time

import pytest

from harness import run, wait_until
from harness.share_clients import QUEUE_PROGRAM
from harness.share_queue import DELIVERY_LIMIT, LOCK_DURATION, QUICK, Queue
from tests.share_groups.cluster_state import MIN_ISR_2, all_partitions, wait_for_full_isrs
from tests.share_groups.workers import Workers

SEED = int(os.environ.get("TEST_SEED", "1"))
PARTITIONS, CONSUMERS = 4, 20
LOCK_MS, TIMER_RESOLUTION_MS = 1000, 20
SHARDS = [1, 2, 4]
SETTINGS = QUICK | {
    # Snapshots are written and old state is deleted between the kills.
    "share.coordinator.snapshot.update.records.per.snapshot": 20,
    "share.coordinator.state.topic.prune.interval.ms": 500,
    "share.coordinator.cold.partition.snapshot.interval.ms": 500,
    # The checker expects a leader to keep its locks until it is killed.
    "auto.leader.rebalance.enable": False,
}


def replace_consumers(workers, chance):
    if chance.random() < 0.15:  # some rounds outlast a lock
        time.sleep(1.5 * LOCK_MS / 1000)
    for _ in range(2):
        workers.replace_consumer(chance.randrange(CONSUMERS))
        time.sleep(chance.uniform(0, 0.3))


def restart_a_leader(nodes, workers, chance):
    def leader_ids(node):
        return {partition["leader_id"] for partition in all_partitions(node)}

    wait_for_full_isrs(nodes)
    leaders = leader_ids(nodes[0])
    victim = chance.choice([node for node in nodes if node.id in leaders])
    assert victim.alive(), f"{victim.name} has exited"
    with workers.killing(Node=victim.id):
        victim.kill()
    survivors = [node for node in nodes if node is not victim]
    wait_until(lambda: not any(victim.id in leader_ids(node) for node in survivors), "other brokers lead")
    victim.settings["millrace.shards"] = chance.choice(SHARDS)
    victim.start()


@pytest.mark.long
@pytest.mark.parametrize(
    ("brokers", "rounds"),
    [
        pytest.param(1, 12, id="one-broker"),
        pytest.param(3, 5, id="three-brokers"),
        pytest.param(1, 100, id="one-broker-100-rounds"),
        pytest.param(3, 50, id="three-brokers-50-rounds"),
    ],
)
def test_deliveries_stay_correct_through_kills(cluster, brokers, rounds):
    chance, history = random.Random(SEED), cluster.directory / "history"
    nodes = cluster.start(brokers, settings=SETTINGS | (MIN_ISR_2 if brokers > 1 else {}))
    queue = Queue(cluster, "jobs", PARTITIONS, brokers)
    queue.set(LOCK_DURATION, LOCK_MS)
    queue.set(DELIVERY_LIMIT, 25)
    with Workers(queue, CONSUMERS, history) as workers:
        for _ in range(rounds):
            workers.wait_for_progress()
            replace_consumers(workers, chance)
            restart_a_leader(nodes, workers, chance)
        workers.stop_producer()
        queue.wait_until_done()
        workers.check_alive()
    run(QUEUE_PROGRAM, "check", "-lock", f"{LOCK_MS - TIMER_RESOLUTION_MS}ms", data=history.read_text())
