"""The section of bench/RESULTS.md."""

from functools import partial

from benchmarks.events import measurement
from benchmarks.events.measurement import PHASE_SECONDS_MIN, ProbedRival
from benchmarks.rivals import KAFKA, MILLRACE, Options, TunedKafkaNode, running
from benchmarks.summary import number, table
from harness import Fields, Node

PARTITIONS = 1000
CLUSTERS = {
    f"{MILLRACE}, one replica": (MILLRACE, Node, 1),
    f"{KAFKA}, one replica": (KAFKA, TunedKafkaNode, 1),
    f"{MILLRACE}, three replicas": (MILLRACE, Node, 3),
}


def measure(options: Options) -> Fields:
    return {label: options.progress.once(label, partial(measure_cluster, *CLUSTERS[label])) for label in CLUSTERS}


def measure_cluster(name: str, node_type: type[Node], brokers: int) -> Fields:
    rival = ProbedRival(name, node_type, brokers=brokers)
    with running(rival):
        return measurement.measure(rival, PARTITIONS)


def cell(latency: dict[str, float]) -> str:
    return f"{latency['p50']:,.1f} / {latency['p99']:,.1f}"


def render(results: Fields) -> str:
    columns = [result["events"] for result in results.values()]
    rows = [
        [event, *(cell(column[event]["produce"]) if event in column else "" for column in columns)]
        for event in max(columns, key=len)
    ]
    rows.append(["the bulk producer's MB/s", *(number(each["bulk_megabytes_per_second"]) for each in results.values())])
    return f"""## Latency during events

A producer sends one record of 100 bytes every 5 ms with `acks=all`, while the brokers together write 20 MB/s for other
clients. The table has its p50 and p99 in milliseconds, from when a record was due, during each event and for at least
{PHASE_SECONDS_MIN} s. The large topic has {PARTITIONS:,} partitions.
Work that an event leaves behind also counts for the next.

Each cluster runs once, alone. Its brokers share one core and one disk, so three replicas show more delay than three
machines would. Apache Kafka does not sync and is not scraped. It has no column for three replicas, because three
JVMs on one core would not be a fair comparison. Its compiler is idle before the first event, but each event runs new
code.

{table(["event", *results], rows)}
"""
