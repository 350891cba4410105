"""In each round consumers and then a broker are killed with `kill -9`; Millrace comes back with 1, 2 or 4 shards. Every record must be
accepted in the end, never come again after a confirmed accept, never be with two consumers at once, and have the right delivery count."""
import argparse
import random
import subprocess
import sys
import time

from caller import Caller, Fields, soon
from cluster import Cluster, Node
from queues import QUICK, Queue
from workers import PROGRAM, Workers

from broker import fresh_directory

PARTITIONS = 4
LOCK_MS, TIMER_GRAIN_MS = 1000, 20
SHARDS = [1, 2, 4]
# Snapshots are written and old state is deleted between the kills.
RESTLESS = {**QUICK, "share.coordinator.snapshot.update.records.per.snapshot": 20, "share.coordinator.state.topic.prune.interval.ms": 500,
            "share.coordinator.cold.partition.snapshot.interval.ms": 500}
# The checker expects a leader to keep its locks until it is killed.
REPLICATED = {"offsets.topic.replication.factor": 3, "share.coordinator.state.topic.replication.factor": 3, "min.insync.replicas": 2,
              "share.coordinator.state.topic.min.isr": 2, "auto.leader.rebalance.enable": "false"}


def start(cluster: Cluster, kind: str, count: int) -> None:
    for node in cluster.quorum(dict.fromkeys(range(1, count + 1), kind)):
        node.settings |= RESTLESS | (REPLICATED if count > 1 else {})
        node.spawn()
    for node in cluster.nodes:
        node.wait_until_ready()
    soon("all brokers are in", lambda: len(Caller(cluster.nodes[0].port).must("Metadata", 1, {"topics": []})["brokers"]) == count)


def partitions(node: Node) -> list[Fields]:
    return [part for topic in Caller(node.port).call("Metadata", 1, {"topics": None})["topics"] for part in topic["partitions"]]


def restart_a_leader(nodes: list[Node], workers: Workers, source: random.Random) -> None:
    soon("all replicas are in the ISR", lambda: all(len(part["isr_nodes"]) == len(nodes) for node in nodes for part in partitions(node)))
    leaders = {part["leader_id"] for part in partitions(nodes[0])}
    victim = source.choice([node for node in nodes if node.node_id in leaders])
    assert victim.alive(), f"{victim.name} has ended by itself"
    with workers.killing(Node=victim.node_id):
        victim.kill()
    soon("others lead", lambda: all(part["leader_id"] != victim.node_id for node in nodes if node != victim for part in partitions(node)))
    if victim.kind == "millrace":
        victim.settings["millrace.shards"] = source.choice(SHARDS)
    victim.start()


def play(nodes: list[Node], workers: Workers, source: random.Random) -> None:
    workers.wait_for_progress()
    time.sleep(1.5 * LOCK_MS / 1000 if source.random() < 0.15 else 0)  # some rounds outlast a lock
    for _ in range(2):
        workers.replace(source.randrange(len(workers.consumers)))
        time.sleep(source.uniform(0, 0.3))
    restart_a_leader(nodes, workers, source)


def main() -> None:
    parser = argparse.ArgumentParser("scripts/test-share-crash", description=__doc__)
    parser.add_argument("kind", nargs="?", default="millrace", choices=["kafka", "millrace"])
    parser.add_argument("--rounds", type=int, default=100)
    parser.add_argument("--consumers", type=int, default=20)
    parser.add_argument("--cluster", action="store_true", help="three nodes, whose leaders change with each kill")
    parser.add_argument("--seed", type=int, default=1, help="of the kills")
    options = parser.parse_args()
    count, source, began = 3 if options.cluster else 1, random.Random(options.seed), time.monotonic()
    with Cluster(fresh_directory(f"share-crash-{options.kind}-{count}")) as cluster:
        start(cluster, options.kind, count)
        queue, history = Queue(cluster.nodes[0].port, "jobs", PARTITIONS, count), cluster.directory / "history"
        queue.set("share.record.lock.duration.ms", LOCK_MS)
        queue.set("share.delivery.count.limit", 25)
        with Workers(queue, ",".join(node.bootstrap for node in cluster.nodes), options.consumers, history) as workers:
            for _ in range(options.rounds):
                play(cluster.nodes, workers, source)
            workers.stop_producer()
            queue.wait_until_done()
            workers.check_alive()
    with history.open() as events:
        failed = subprocess.run([PROGRAM, "check", "-lock", f"{LOCK_MS - TIMER_GRAIN_MS}ms"], stdin=events).returncode
    print(f"FAIL: see {history}" if failed else f"passed: {options.rounds} rounds ({time.monotonic() - began:.0f} s)")
    sys.exit(failed)


if __name__ == "__main__":
    main()
