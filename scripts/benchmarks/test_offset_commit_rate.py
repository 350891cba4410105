"""Prints the latency of 1,000 asynchronous offset commits a second on one connection, with three replicas on disks of
200 writes a second. Run it on a release build: `scripts/benchmark offset-commits`."""

import statistics
import time

from confluent_kafka import Consumer, KafkaError, TopicPartition

from harness import Cluster, Disk, Limits, wait_until

# The run is longer than the member's session.
RATE, SECONDS, IOPS = 1000, 60, 200


def test_asynchronous_commits_on_slow_disks(cluster: Cluster) -> None:
    cluster.start(3, limits=Limits(disk=Disk(iops=IOPS)))
    cluster.admin.create_topic("t")
    sent: list[float] = []
    latencies: list[float] = []
    assignments = []

    def on_commit(error: KafkaError | None, partitions: list[TopicPartition]) -> None:
        assert not error, error
        latencies.append(time.monotonic() - sent[partitions[0].offset])

    consumer = Consumer(
        cluster.client_config() | {"group.id": "g", "enable.auto.commit": False, "on_commit": on_commit}
    )
    consumer.subscribe(["t"], on_assign=lambda _, assigned: assignments.append(assigned))
    wait_until(lambda: consumer.poll(0.1) or assignments, "the consumer has joined")
    began = time.monotonic()
    for offset in range(RATE * SECONDS):
        time.sleep(max(0, began + offset / RATE - time.monotonic()))
        sent.append(time.monotonic())
        consumer.commit(offsets=[TopicPartition("t", 0, offset)], asynchronous=True)
        consumer.poll(0)
    wait_until(lambda: consumer.poll(0.01) or len(latencies) == len(sent), "every commit has its response", backoff=0)
    assert len(assignments) == 1 and consumer.committed(consumer.assignment())[0].offset == len(sent) - 1
    consumer.close()
    median, longest = statistics.median(latencies) * 1000, max(latencies) * 1000
    print(f"\n{len(sent)} commits in {sent[-1] - began:.0f} s; median {median:.0f} ms, longest {longest:.0f} ms")
