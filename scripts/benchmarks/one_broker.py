"""One broker at full speed, beside Apache Kafka."""

from benchmarks import full_speed
from benchmarks.rivals import KAFKA, MILLRACE, Options, Rival, Runs, TunedKafkaNode
from benchmarks.summary import (
    cpu_micros,
    disk_bytes_per_byte,
    limit,
    median,
    number,
    p99_ms,
    rate,
    rss_mib,
    spread,
    table,
    warnings,
)

LOADS = ["default", "tiny", "transactions"]
FIGURES = {
    "records/s": rate,
    "CPU µs per record": cpu_micros,
    "producers' p99, ms": p99_ms,
    "disk bytes per byte": disk_bytes_per_byte,
    "RSS, MiB": rss_mib,
}


def measure(options: Options) -> dict[str, Runs]:
    return full_speed.measure([Rival(MILLRACE), Rival(KAFKA, TunedKafkaNode)], LOADS, options)


def render(results: dict[str, Runs]) -> str:
    rows = []
    for load, runs in results.items():
        ours, kafka = runs[MILLRACE], runs[KAFKA]
        rows.append([f"`{load}`", "limit", limit(ours), limit(kafka), ""])
        for name, figure in FIGURES.items():
            ratio = median(figure, ours) / median(figure, kafka)
            lead = ratio if figure is rate else 1 / ratio
            verdict = number(lead) if lead >= 1 else f"{number(lead)}: **Kafka wins**"
            rows.append(["", name, spread(map(figure, ours)), spread(map(figure, kafka)), verdict])
    return f"""## One broker

The producers run in a closed loop, and a run measures 4 s. Only `transactions` has consumers: four producers commit
every 100 records, and Millrace syncs each step of a commit. It also writes small appends twice, to its
journal and to their segments, but fewer of them the more the disk limits it. So the disk bytes depend on the disk.
It keeps recent records in its own memory; Kafka's are in the page cache, outside RSS.
Kafka's disk bytes are the pages that it has dirtied, most of which reach the disk after the run.

{table(["load", "figure", MILLRACE, KAFKA, "Millrace's lead"], rows)}
{warnings(results)}"""
