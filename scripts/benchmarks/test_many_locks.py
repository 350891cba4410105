"""Prints what many locked records of a share group cost a broker with one shard, and what their expiry costs.
Run it on a release build: `scripts/benchmark many-locks`.

Consumers lock 100 records each and let the locks expire, twice: first for the memory and the CPU time, then beside a
steady producer. Each time all records must be delivered again with the next delivery count."""

import contextlib
import itertools
import math
import time
from pathlib import Path

from harness import Cluster, Connection, Node, record_batch
from harness.share_queue import DELIVERY_LIMIT, LOCK_DURATION, QUICK, Queue
from harness.steady_producer import SteadyProducer

CONSUMERS, RECORDS_PER_CONSUMER, RECORD_BYTES = 1000, 100, 100
# They fill the 2,000 offsets that a partition may have in flight.
CONSUMERS_PER_PARTITION = 20
LOCK_SECONDS = 8
# With time for the last expiry and its write.
EXPIRY_SECONDS = LOCK_SECONDS + 1


class Holder:
    """A consumer with a connection and a session of its own, which never acknowledges."""

    def __init__(self, connection: Connection, queue: Queue, number: int) -> None:
        self._connection = connection
        self._epochs = itertools.count()
        partition = {"partition_index": number // CONSUMERS_PER_PARTITION}
        self._request = {
            "group_id": queue.name,
            "member_id": f"member-{number}",
            "max_wait_ms": 5000,
            "min_bytes": 1,
            "batch_size": RECORDS_PER_CONSUMER,
            "topics": [{"topic_id": queue.topic_id, "partitions": [partition]}],
        }
        self.fetch(0)

    def fetch(self, max_records: int) -> list[int]:
        """The delivery count of each record."""
        request = self._request | {"share_session_epoch": next(self._epochs), "max_records": max_records}
        topics = self._connection.checked_call("ShareFetch", 2, request)["responses"]
        ranges = [one for topic in topics for part in topic["partitions"] for one in part["acquired_records"]]
        return [one["delivery_count"] for one in ranges for _ in range(one["first_offset"], one["last_offset"] + 1)]


def lock_all(holders: list[Holder], delivery_count: int) -> None:
    began = time.monotonic()
    for holder in holders:
        counts = holder.fetch(RECORDS_PER_CONSUMER)
        assert time.monotonic() - began < LOCK_SECONDS, "locks expired before the last were taken: raise LOCK_SECONDS"
        assert counts == [delivery_count] * RECORDS_PER_CONSUMER, f"delivery {delivery_count} has the counts {counts}"


def cpu_ms_until_expiry(node: Node) -> float:
    def cpu_ms() -> float:
        threads = Path(f"/proc/{node.pid}/task").glob("*/schedstat")
        return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e6

    before = cpu_ms()
    time.sleep(EXPIRY_SECONDS)
    return cpu_ms() - before


def print_delay(producer: SteadyProducer, phase: str) -> None:
    cpu_ms, latency_ms = producer.longest()
    print(f"a steady producer {phase}: highest latency {latency_ms:.1f} ms, most CPU in one request {cpu_ms:.1f} ms")


def test_many_locks(cluster: Cluster) -> None:
    [node] = cluster.start(shards=1, settings=QUICK | {"millrace.journal.bytes": None})
    queue = Queue(cluster, "jobs", math.ceil(CONSUMERS / CONSUMERS_PER_PARTITION))
    queue.set(LOCK_DURATION, LOCK_SECONDS * 1000)
    queue.set(DELIVERY_LIMIT, 10)
    for _ in range(CONSUMERS_PER_PARTITION):
        queue.append(record_batch([bytes(RECORD_BYTES)] * RECORDS_PER_CONSUMER))
    queue.begin()
    empty_mib = node.rss_mib()
    with contextlib.ExitStack() as cleanup:
        holders = [Holder(cleanup.enter_context(node.connect()), queue, number) for number in range(CONSUMERS)]
        idle_ms = cpu_ms_until_expiry(node)
        connected_mib = node.rss_mib()
        lock_all(holders, 1)
        print(
            f"memory: {empty_mib:.1f} MiB, {connected_mib:.1f} with {CONSUMERS:,} sessions, "
            f"{node.rss_mib():.1f} with {CONSUMERS * RECORDS_PER_CONSUMER:,} locks"
        )
        expiry_ms = cpu_ms_until_expiry(node)
        print(f"CPU in {EXPIRY_SECONDS} s: {expiry_ms:.1f} ms with their expiry, {idle_ms:.1f} ms without")

        cluster.admin.create_topic("steady")
        with SteadyProducer(node, "steady") as producer:
            producer.longest()
            time.sleep(LOCK_SECONDS)
            print_delay(producer, "alone")
            lock_all(holders, 2)
            print_delay(producer, "while locks are taken")
            time.sleep(EXPIRY_SECONDS)
            print_delay(producer, "while they expire")
        lock_all(holders, 3)
