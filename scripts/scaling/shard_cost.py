"""What the same low-rate load costs with different numbers of shards, and a sizing model that is derived from it.

The rates are low so that requests have the same shape on all sides: a ratio counts only when the batches per request agree."""
import argparse
import dataclasses
import functools
import shlex
import statistics

import tables
from figures import Figures, Row, Runs, shards_text
from sharded import BATCHES, CALLS, COMMITS, PRODUCE_REQUESTS, RECORDS, WAKEUPS, Sharded


@dataclasses.dataclass(frozen=True)
class Load:
    brokers: int
    arguments: str
    bar: float | None  # for the CPU time with BAR_SHARDS over that with one


KEYED = "--keys 'uniform 1000000' --record-size 200"
LOADS = {
    "keyed": Load(1, f"{KEYED} --producers 8 --rate 5k/s -P linger.ms=40", 2.4),
    "sticky": Load(1, "--record-size 1024 --producers 8 --rate 5k/s -P linger.ms=100", None),
    "tail": Load(1, f"{KEYED} --producers 2 --rate 50/s -P linger.ms=0 --consumers 1", 1.5),
    "replicated": Load(3, f"{KEYED} --producers 2 --rate 2k/s -P linger.ms=80", 2.3),
}
BAR_SHARDS, PARTITIONS = 16, 256
WARM_UP_SECONDS, SECONDS = 2, 5
CPU = "CPU µs per record"
PER_REQUEST = {RECORDS: "records per request", BATCHES: "batches per request", CALLS: "mailbox calls per request",
               WAKEUPS: "wake-ups per request", COMMITS: "commits per request"}

MODELLED = ("keyed", "replicated")
MODEL_CORES = (8, 16, 32, 64)
UTILIZATION = 0.7
MODEL = f"""\
**A model, not a measurement.** N is the number of cores of each broker, with a shard on each. A request has B batches and R records.

* A request reaches V(N) = N (1 - (1 - 1/N)^B) shards.
* Its mailbox calls are C(N) = c V(N) (N - 1) / N, and its commits w V(N). c and w are those of the largest measured shard count.
* Its CPU time on all brokers together is T(N) = a + b C(N), the least-squares line through the measured shard counts.
* A broker at {UTILIZATION:.0%} CPU utilization accepts {UTILIZATION} N R / T(N) records a second.

The costs are those of a low rate, at which requests share few wake-ups and commits; under load they share more. The model assumes equally
busy shards. It has no consumers, TLS or compression, and no limit of the disk, the network or memory that cores share."""


def measure(load: Load, shards: int, seconds: int) -> Figures:
    """Each run has new brokers."""
    with Sharded("compare-scaling", shards, load.brokers) as cluster:
        cluster.start().create("t", PARTITIONS)
        arguments = ["--topic", "t", "--warm-up", "0s", *shlex.split(load.arguments), "--duration"]
        cluster.bench(*arguments, f"{WARM_UP_SECONDS}s")
        before, cpu_before = cluster.totals(), cluster.cpu_seconds()
        cluster.bench(*arguments, f"{seconds}s")
        cpu_seconds = cluster.cpu_seconds() - cpu_before
        counted = cluster.totals().since(before)
    per_request = {name: counted[series] / counted[PRODUCE_REQUESTS] for series, name in PER_REQUEST.items()}
    return {CPU: cpu_seconds / counted[RECORDS] * 1e6, **per_request}


def compare(name: str, options: argparse.Namespace) -> Runs:
    sides = {shards_text(shards): functools.partial(measure, LOADS[name], shards, options.seconds or SECONDS) for shards in options.shards}
    return Runs(name, sides, options.runs)


def rows(runs: Runs, shard_counts: list[int]) -> list[Row]:
    base, *others = shard_counts
    found = []
    for shards in others:
        sides = shards_text(shards), shards_text(base)
        found.append(runs.row(CPU, *sides, at_most=LOADS[runs.work].bar if (base, shards) == (1, BAR_SHARDS) else None))
        found += [runs.row(figure, *sides) for series, figure in PER_REQUEST.items() if series != RECORDS]
    return found


def model(measured: list[Runs], shard_counts: list[int]) -> str:
    cells = [["load", "cores", "shards reached", "mailbox calls", "commits", "CPU µs per request", "records/s per broker"]]
    fits = []
    for runs in measured:
        modelled, fit = model_of(runs, shard_counts)
        cells += modelled
        fits.append(fit)
    return "\n\n".join([MODEL, tables.markdown_table(cells), "\n".join(fits)])


def model_of(runs: Runs, shard_counts: list[int]) -> tuple[list[Row], str]:
    """The rows of one load, and its parameters in words."""
    def medians(figure: str) -> list[float]:
        return [runs.median(shards_text(shards), figure) for shards in shard_counts]

    records, batches, calls, commits = (medians(PER_REQUEST[series]) for series in (RECORDS, BATCHES, CALLS, COMMITS))
    cpu_per_request = [cpu * count for cpu, count in zip(medians(CPU), records, strict=True)]
    per_call, fixed = statistics.linear_regression(calls, cpu_per_request)

    def reached(shards: int) -> float:
        return shards * (1 - (1 - 1 / shards) ** batches[-1])

    def others_reached(shards: int) -> float:
        return reached(shards) * (shards - 1) / shards

    calls_per_shard = calls[-1] / others_reached(shard_counts[-1])
    commits_per_shard = commits[-1] / reached(shard_counts[-1])
    modelled = []
    for cores in MODEL_CORES:
        calls_then = calls_per_shard * others_reached(cores)
        cpu = fixed + per_call * calls_then
        rate = UTILIZATION * cores * records[-1] / cpu * 1e6
        figures = [reached(cores), calls_then, commits_per_shard * reached(cores), cpu]
        modelled.append([runs.work, str(cores), *(f"{value:.1f}" for value in figures), f"{float(f'{rate:.2g}'):,.0f}"])
    fit = (f"* `{runs.work}`: B = {batches[-1]:.1f}, R = {records[-1]:.1f}, c = {calls_per_shard:.2f}, w = {commits_per_shard:.2f}, "
           f"a = {fixed:.0f} µs, b = {per_call:.1f} µs, from {', '.join(map(str, shard_counts))} shards.")
    return modelled, fit
