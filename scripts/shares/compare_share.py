"""Records delivered and accepted per CPU second of the broker, Millrace and Apache Kafka as shipped in turn. 20 consumers read 4
partitions of 100-byte records in batches of 100; every record has an acknowledgement of its own, which goes with the next fetch.
Then the time from the start of a franz-go consumer of a new group to its first record. The first runs are discarded."""
import argparse
import contextlib
import statistics
import subprocess
import sys
import time

import paths
from queues import SMALL, Queue
from share_clients import Client, Consumer
from tables import spread
from tool_runner import fresh
from values import batch
from workers import PROGRAM

from broker import Broker, fresh_directory

KINDS = ["millrace", "kafka"]
PARTITIONS, CONSUMERS_EACH, BATCH_RECORDS = 4, 5, 100
BATCH = batch([bytes(100)] * BATCH_RECORDS)
# By the records of one fetch: the batches of each partition.
WORKS = {1: 50, 100: 1000}


def rate(broker: Broker, at_once: int, scale: float) -> float:
    queue, batches = Queue(broker.port, fresh("jobs"), PARTITIONS), max(1, int(WORKS[at_once] * scale))
    for _ in range(batches):
        queue.append(BATCH)
    queue.begin()
    before = broker.cpu_seconds()
    subprocess.run([PROGRAM, "drain", f"-bootstrap={broker.bootstrap}", f"-name={queue.name}", f"-partitions={PARTITIONS}",
                    f"-consumers={CONSUMERS_EACH}", f"-records={batches * BATCH_RECORDS}", f"-at-once={at_once}"], check=True, timeout=300)
    found = PARTITIONS * batches * BATCH_RECORDS / (broker.cpu_seconds() - before)
    queue.wait_until_done()
    print(f"{broker.kind}, {at_once} a fetch: {found:,.0f}", file=sys.stderr, flush=True)
    return found


def first_record_ms(broker: Broker) -> float:
    queue = Queue(broker.port, fresh("first"))
    queue.write(range(1))
    with Client("franz-go", broker.bootstrap) as client:
        began = time.monotonic()
        Consumer(client, queue).expect([0])
        return (time.monotonic() - began) * 1000


def show(what: str, runs: list[list[float]]) -> None:
    ours, theirs = zip(*runs, strict=True)
    ratio = statistics.median(ours) / statistics.median(theirs)
    print(f"{what}: Millrace {spread(ours)}, Apache Kafka {spread(theirs)}: {ratio:.3g} times", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser("scripts/benchmark share-groups", description=__doc__)
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--warm-up", type=int, default=6, help="discarded runs of Apache Kafka; Millrace has one")
    parser.add_argument("--scale", type=float, default=1, help="times the records of a run, which are 20,000 and 400,000")
    options = parser.parse_args()
    directory = fresh_directory("compare-share")
    brokers = [Broker(kind, paths.FIRST_PORT + 20 * place, directory / kind, settings=SMALL) for place, kind in enumerate(KINDS)]
    with contextlib.ExitStack() as stack:
        for broker in brokers:
            stack.callback(broker.kill)
            broker.start()
            for at_once in [*WORKS] * (options.warm_up if broker.kind == "kafka" else 1):
                rate(broker, at_once, options.scale)
        for at_once in WORKS:
            runs = [[rate(broker, at_once, options.scale) for broker in brokers] for _ in range(options.runs)]
            show(f"records per CPU second, {at_once} a fetch", runs)
        show("ms to the first record", [[first_record_ms(broker) for broker in brokers] for _ in range(options.runs)])


if __name__ == "__main__":
    main()
