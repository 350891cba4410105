"""The section of bench/RESULTS.md."""

from functools import partial

from benchmarks.events import measurement
from benchmarks.events.measurement import PHASE_SECONDS_MIN, ProbedRival
from benchmarks.rivals import KAFKA, MILLRACE, Options, TunedKafkaNode, running
from benchmarks.summary import number, table
from harness import Fields, Node

PARTITIONS = 1000
CLUSTERS = {
    f"{MILLRACE}, one replica": (MILLRACE, Node),
    f"{KAFKA}, one replica": (KAFKA, TunedKafkaNode),
}


def measure(options: Options) -> Fields:
    return {label: options.progress.once(label, partial(measure_cluster, *CLUSTERS[label])) for label in CLUSTERS}


def measure_cluster(name: str, node_type: type[Node]) -> Fields:
    rival = ProbedRival(name, node_type)
    with running(rival):
        return measurement.measure(rival, PARTITIONS)


def cell(latency: dict[str, float]) -> str:
    return f"{latency['p50']:,.1f} / {latency['p99']:,.1f}"


def render(results: Fields) -> str:
    columns = [result["events"] for result in results.values()]
    rows = [[event, *(cell(column[event]["produce"]) for column in columns)] for event in columns[0]]
    rows.append(["the bulk producer's MB/s", *(number(each["bulk_megabytes_per_second"]) for each in results.values())])
    return f"""## Latency during events

A producer sends one record of 100 bytes every 5 ms with `acks=all`, while the broker writes 20 MB/s for other
clients. The table has its p50 and p99 in milliseconds, from when a record was due, during each event and for at least
{PHASE_SECONDS_MIN} s. The large topic has {PARTITIONS:,} partitions.
Work that an event leaves behind also counts for the next.

Each broker runs once, alone, on one core. Apache Kafka does not sync and is not scraped. Its compiler is idle before
the first event, but each event runs new code. `scripts/benchmark stalls` also measures Millrace with three replicas.

{table(["event", *results], rows)}
"""
