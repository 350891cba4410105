"""Prints the records that a share group is delivered and accepts per CPU second of the broker, beside Apache Kafka as
it is shipped, and the time from the start of a franz-go consumer of a new group to its first record.
Run it on a release build: `scripts/benchmark share-groups`.

20 consumers read 4 partitions of 100-byte records in batches of 100. Every record has an acknowledgement of its own,
which goes with the next fetch."""

import functools
import sys
import time

import pytest

from benchmarks.rivals import KAFKA, MILLRACE, Rival, Runs, in_turn, running
from benchmarks.summary import median, number, spread
from broker import JAVA_AS_SHIPPED
from harness import Cluster, Fields, KafkaNode, record_batch, run
from harness.share_clients import QUEUE_PROGRAM, Client, Consumer
from harness.share_queue import Queue
from tool_runner import fresh

RUNS = 5
WARM_UP_RUNS = {MILLRACE: 1, KAFKA: 6}
PARTITIONS, CONSUMERS_PER_PARTITION = 4, 5
BATCH_RECORDS, RECORD_BYTES = 100, 100
# The batches of each partition, by the records of one fetch.
BATCHES = {1: 50, 100: 1000}


class ShippedKafkaNode(KafkaNode):
    java = tuple(JAVA_AS_SHIPPED)
    log_level = "warn"


class UnconfinedRival(Rival):
    """One broker that may use all cores, with its default shards and journal."""

    def start(self, cluster: Cluster) -> None:
        self.cluster = cluster
        cluster.start(settings=dict.fromkeys(["millrace.shards", "millrace.journal.bytes"]))


def records_per_cpu_second(rival: Rival, records_per_fetch: int) -> Fields:
    [node] = rival.cluster.nodes
    queue, batch = Queue(rival.cluster, fresh("jobs"), PARTITIONS), record_batch([bytes(RECORD_BYTES)] * BATCH_RECORDS)
    for _ in range(BATCHES[records_per_fetch]):
        queue.append(batch)
    queue.begin()
    records = BATCHES[records_per_fetch] * BATCH_RECORDS
    source = [f"-bootstrap={node.address}", f"-name={queue.name}", f"-partitions={PARTITIONS}"]
    load = [f"-consumers={CONSUMERS_PER_PARTITION}", f"-records={records}", f"-at-once={records_per_fetch}"]
    before = node.cpu_seconds()
    run(QUEUE_PROGRAM, "drain", *source, *load, timeout=300)
    rate = PARTITIONS * records / (node.cpu_seconds() - before)
    queue.wait_until_done()
    print(f"{rival.name}, {records_per_fetch} per fetch: {rate:,.0f}", file=sys.stderr, flush=True)
    return {"figure": rate}


def first_record_ms(rival: Rival) -> Fields:
    queue = Queue(rival.cluster, fresh("first"))
    queue.write(range(1))
    with Client("franz-go", rival.cluster.bootstrap) as client:
        began = time.monotonic()
        Consumer(client, queue).expect([0])
        return {"figure": (time.monotonic() - began) * 1000}


def figure(report: Fields) -> float:
    return report["figure"]


def print_runs(what: str, runs: Runs) -> None:
    spreads = [f"{name} {spread(map(figure, reports))}" for name, reports in runs.items()]
    ratio = median(figure, runs[MILLRACE]) / median(figure, runs[KAFKA])
    print(f"{what}: {', '.join(spreads)}: {number(ratio)} times", flush=True)


@pytest.mark.timeout(3600)
def test_share_groups() -> None:
    rivals: list[Rival] = [UnconfinedRival(MILLRACE), UnconfinedRival(KAFKA, ShippedKafkaNode)]
    with running(*rivals):
        for rival in rivals:
            for records_per_fetch in list(BATCHES) * WARM_UP_RUNS[rival.name]:
                records_per_cpu_second(rival, records_per_fetch)
        for records_per_fetch in BATCHES:
            measure = functools.partial(records_per_cpu_second, records_per_fetch=records_per_fetch)
            print_runs(f"records per CPU second, {records_per_fetch} per fetch", in_turn(rivals, RUNS, measure))
        print_runs("ms to the first record", in_turn(rivals, RUNS, first_record_ms))
