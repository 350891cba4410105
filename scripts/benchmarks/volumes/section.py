"""Brokers on simulated volumes and links, which are so slow that the cores are not the limit."""

import statistics

import paths
from benchmarks.rivals import Options
from benchmarks.summary import table
from benchmarks.volumes import figures, kafka, report, run, runner
from benchmarks.volumes.rows import (
    ERRATIC,
    PAUSE_INTERVAL_SECONDS,
    PAUSE_SECONDS_MAX,
    PUBLISHED_ROWS,
    ROUND_TRIP_SECONDS,
    ROWS,
    Row,
)
from harness import MIB, Fields


def measure(options: Options) -> list[Fields]:
    return [
        runner.repeat_for_page(name, run.measure, runner.Run(ROWS[name], file_system, paths.MILLRACE), options)
        for name, file_system in PUBLISHED_ROWS
    ]


def label(name: str) -> str:
    return f"`{name}`: {ROWS[name].description}"


def describe_volume(row: Row) -> str:
    assert row.volume and row.volume.bytes_per_second, "the page has only rows whose volumes have limits"
    return f"{row.volume.latency_seconds * 1000:g}; {row.volume.bytes_per_second / 1e6:g}; {row.volume.iops:,}"


def cells(result: Fields) -> list[str]:
    row = ROWS[result["row"]]
    runs = result["runs"]
    # The replica that writes most limits the cluster, and is another one in each run.
    ranked = [sorted(broker[figures.BYTES_PER_BYTE] for broker in each["brokers"]) for each in report.shown(runs)]
    return [
        label(result["row"]),
        describe_volume(row),
        f"{row.replicas}; {'none' if row.is_kafka else row.shards}; {row.producers}",
        result["file_system"],
        report.figures_cell(row.figures, runs),
        "; ".join(f"{statistics.median(replica):.2f}" for replica in zip(*ranked, strict=True)),
        *report.cores_cells(runs),
    ]


def render(results: list[Fields]) -> str:
    setup = ["row", "volume: ms; MB/s; IOPS", "replicas; shards; producers", "file system"]
    head = [*setup, "result", "each replica's bytes per byte", *report.CORES_HEAD]
    delay_ms = ERRATIC.delay_seconds_max * 1000
    dirty_mib = kafka.DIRTY_BYTES_MAX // MIB
    return f"""## Volumes with a latency

Each broker has a simulated volume in memory, whose writes have a latency, a bandwidth and a limit of IOPS. A round trip
between brokers takes {ROUND_TRIP_SECONDS * 1000:g} ms. All runs are in real time, each on a new cluster.

* The share is the part of a volume's bandwidth that carries the load's batches.
* The small producer sends {run.SMALL_RECORDS_PER_SECOND} records of 1 KiB a second to another topic, with `acks=all`.
* With random delays, {ERRATIC.delayed_share:.0%} of the writes take up to {delay_ms:g} ms longer, and
  each broker pauses for up to {PAUSE_SECONDS_MAX * 1000:g} ms about {1 / PAUSE_INTERVAL_SECONDS:g} times a second.
* After a change of the limits, the rate has settled when it stays above {figures.SETTLED_SHARE} of that of the run's
  last {figures.STEADY_SECONDS} s.
* The rows `millrace` and `kafka` compare the brokers, on volumes so slow that the cores suffice for three JVMs.
  Apache Kafka's metadata log is on the machine's disk, and its JVMs use only the quick compiler.
* Apache Kafka does not sync. The kernel delays its writes once a volume has {dirty_mib} MiB of dirty pages, so its
  row shows the sustained rate. Linux's default allows gigabytes, which absorb longer bursts. Its bytes per byte
  can be below 1, because more pages may be dirty at the end of a run than at its beginning.
* The cores are those that were busy on the whole machine, including the simulation. A run does not count if they, or
  one thread, were busy for more than {figures.BUSY_SHARE_MAX:.0%} of the time.

{table(head, map(cells, results))}
"""
