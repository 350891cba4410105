"""Brokers on simulated volumes and links, which are so slow that the cores are not the limit."""

import dataclasses
import statistics
from functools import partial
from pathlib import Path

import paths
from benchmarks.rivals import OTHER_BUILD, Options
from benchmarks.summary import spread, table
from benchmarks.volumes import figures, report, run
from benchmarks.volumes.rows import (
    ERRATIC,
    FILE_SYSTEMS,
    PAUSE_INTERVAL_SECONDS,
    PAUSE_SECONDS_MAX,
    ROUND_TRIP_SECONDS,
    ROWS,
    Row,
)
from harness import Fields

RUNS_MAX = 3
OWN_FILE_SYSTEM = "the machine's"


def file_systems_of(row: Row, wanted: list[str]) -> list[str]:
    return wanted if row.volume else [OWN_FILE_SYSTEM]


def measure(options: Options) -> list[Fields]:
    runs = min(options.runs, RUNS_MAX)
    results = []
    for name, row in ROWS.items():
        for file_system in file_systems_of(row, FILE_SYSTEMS):
            measure_row = partial(repeat, name, run.Run(row, file_system, paths.MILLRACE), runs, options.other_build)
            # Saved runs would not alternate with those of the other build.
            part = f"{name} on {file_system}"
            measured = measure_row() if options.other_build else options.progress.once(part, measure_row)
            results.append({"row": name, "file_system": file_system, "runs": measured})
    return results


def repeat(name: str, own_run: run.Run, runs: int, other_build: Path | None) -> list[Fields]:
    """Another build takes its turns too. Its figures are printed, and not returned."""
    title = f"{name} ({own_run.file_system})"
    ours, others = [], []
    for _ in range(runs):
        ours.append(run.measure(own_run))
        report.print_run(title, ours[-1])
        if other_build:
            others.append(run.measure(dataclasses.replace(own_run, binary=other_build)))
            report.print_run(f"{title}, {OTHER_BUILD}", others[-1])
    if others:
        report.print_comparison(title, own_run.row.figures, ours, others)
    return ours


def describe_volume(row: Row) -> str:
    if not row.volume or not row.volume.bytes_per_second:
        return "the machine's disk"
    return f"{row.volume.latency_seconds * 1000:g}; {row.volume.bytes_per_second / 1e6:g}; {row.volume.iops:,}"


def cells(result: Fields) -> list[str]:
    row = ROWS[result["row"]]
    all_runs = result["runs"]
    counted = report.counted(all_runs)
    runs = counted or all_runs
    values = [f"{figure}: {spread(each['figures'][figure] for each in runs)}" for figure in row.figures]
    # The replica that writes most limits the cluster, and is another one in each run.
    ranked = [sorted(broker[figures.BYTES_PER_BYTE] for broker in each["brokers"]) for each in runs]
    return [
        f"`{result['row']}`: {row.description}",
        describe_volume(row),
        f"{row.replicas}; {row.shards}; {row.producers}",
        result["file_system"],
        "; ".join(values),
        "; ".join(f"{statistics.median(replica):.2f}" for replica in zip(*ranked, strict=True)),
        f"{statistics.median(each['cores']['machine'] for each in runs):.2f}",
        f"{len(counted)} of {len(all_runs)}" if counted else "**none: the cores were the limit**",
    ]


def render(results: list[Fields]) -> str:
    setup = ["row", "volume: ms; MB/s; IOPS", "replicas; shards; producers", "file system"]
    head = [*setup, "result", "each replica's bytes per byte", "cores", "runs that count"]
    delay_ms = ERRATIC.delay_seconds_max * 1000
    return f"""## Volumes with a latency

Each broker has a simulated volume in memory, whose writes have a latency, a bandwidth and a limit of IOPS. A round trip
between brokers takes {ROUND_TRIP_SECONDS * 1000:g} ms. All runs are in real time, each on a new cluster.

* The share is the part of a volume's bandwidth that carries the load's batches. A commit is a write to a journal.
* The small producer sends {run.SMALL_RECORDS_PER_SECOND} records of 1 KiB a second to another topic, with `acks=all`.
* With random delays, {ERRATIC.delayed_share:.0%} of the writes take up to {delay_ms:g} ms longer, and
  each broker pauses for up to {PAUSE_SECONDS_MAX * 1000:g} ms about {1 / PAUSE_INTERVAL_SECONDS:g} times a second.
* After a change of the limits, the rate has settled when it stays above {figures.SETTLED_SHARE} of that of the run's
  last {figures.STEADY_SECONDS} s.
* The cores are those that were busy on the whole machine, including the simulation. A run does not count if they, or
  one thread, were busy for more than {figures.BUSY_SHARE_MAX:.0%} of the time.

{table(head, map(cells, results))}
"""
