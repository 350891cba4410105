"""Consumers lock 100 records each and let the locks run out, twice, on a Millrace of one shard: first for the memory and the CPU time,
then beside a steady producer. Each time all records must come again with the next delivery count."""
import argparse
import itertools
import math
import pathlib
import resource
import time

import paths
from caller import Caller
from queues import QUICK, Queue
from steady_producer import SteadyProducer
from values import batch

from broker import Broker, fresh_directory

EACH = 100  # records
PER_PARTITION = 20  # consumers: they fill the 2,000 offsets that a partition may have in flight
GRACE = 1  # seconds for the last expiry and its write


class Holder:
    """A consumer with a connection and a session of its own, which never acknowledges."""

    def __init__(self, queue: Queue, number: int) -> None:
        self.caller, self.epochs = Caller(queue.admin.port), itertools.count()
        self.request = {"group_id": queue.name, "member_id": f"member-{number}", "max_wait_ms": 5000, "min_bytes": 1, "batch_size": EACH,
                        "topics": [{"topic_id": queue.topic_id, "partitions": [{"partition_index": number // PER_PARTITION}]}]}
        self.fetch(0)

    def fetch(self, most: int) -> list[int]:
        """The delivery count of each record."""
        answer = self.caller.must("ShareFetch", 2, self.request | {"share_session_epoch": next(self.epochs), "max_records": most})
        return [run["delivery_count"] for topic in answer["responses"] for part in topic["partitions"] for run in part["acquired_records"]
                for _ in range(run["first_offset"], run["last_offset"] + 1)]


def lock_all(holders: list[Holder], count: int, seconds: int) -> None:
    began = time.monotonic()
    for holder in holders:
        counts = holder.fetch(EACH)
        assert time.monotonic() - began < seconds, "the first locks ended before the last were taken: raise --seconds"
        assert counts == [count] * EACH, f"delivery {count} has the counts {counts}"


def cpu_ms_within(broker: Broker, seconds: float) -> float:
    def so_far() -> float:
        return sum(int(file.read_text().split()[0]) for file in pathlib.Path(f"/proc/{broker.pid}/task").glob("*/schedstat")) / 1e6
    before = so_far()
    time.sleep(seconds)
    return so_far() - before


def measure(broker: Broker, consumers: int, seconds: int) -> None:
    queue = Queue(broker.port, "jobs", math.ceil(consumers / PER_PARTITION))
    queue.set("share.record.lock.duration.ms", seconds * 1000)
    queue.set("share.delivery.count.limit", 10)
    for _ in range(PER_PARTITION):
        queue.append(batch([bytes(100)] * EACH))
    queue.begin()
    empty = broker.rss_mib()
    holders = [Holder(queue, number) for number in range(consumers)]
    idle, connected = cpu_ms_within(broker, seconds + GRACE), broker.rss_mib()
    lock_all(holders, 1, seconds)
    print(f"memory: {empty:.1f} MiB, {connected:.1f} with {consumers:,} sessions, {broker.rss_mib():.1f} with {consumers * EACH:,} locks")
    print(f"CPU in {seconds + GRACE} s: {cpu_ms_within(broker, seconds + GRACE):.1f} ms with their expiry, {idle:.1f} ms without")
    producer = SteadyProducer(broker, Queue(broker.port, "steady").name)
    producer.longest()
    phases = {"alone": lambda: time.sleep(seconds), "while locks are taken": lambda: lock_all(holders, 2, seconds),
              "while they expire": lambda: time.sleep(seconds + GRACE)}
    for name, phase in phases.items():
        phase()
        work, wait = producer.longest()
        print(f"a steady producer {name}: longest wait {wait:.1f} ms, most work of the shard in one wait {work:.1f} ms")
    producer.stop()
    lock_all(holders, 3, seconds)


def main() -> None:
    parser = argparse.ArgumentParser("scripts/many-locks", description=__doc__)
    parser.add_argument("--consumers", type=int, default=1000)
    parser.add_argument("--seconds", type=int, default=8, help="that a lock lasts")
    options = parser.parse_args()
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    broker = Broker("millrace", paths.FIRST_PORT, fresh_directory("many-locks") / "data", 1, QUICK)
    try:
        measure(broker.start(), options.consumers, options.seconds)
    finally:
        broker.kill()


if __name__ == "__main__":
    main()
