"""The figures of a run, from its samples."""

import itertools
import os
import statistics

from benchmarks.volumes.rows import COMMIT, RATE, SETTLING, SHARE, Row
from benchmarks.volumes.samples import PURPOSES, BrokerSample, CoreSample, Samples
from harness import Fields
from harness.slow_volume import Written

# The cores were the limit if all of them together, or one thread, were busy for this share of the time.
BUSY_SHARE_MAX = 0.85
SETTLED_SHARE, STEADY_SECONDS, WINDOW_SECONDS = 0.9, 8, 2
BYTES_PER_BYTE = "bytes per byte"


def produced_bytes_per_second(before: Samples, after: Samples) -> float:
    pairs = zip(before, after, strict=True)
    return sum((last.produced_bytes - first.produced_bytes) / (last.time - first.time) for first, last in pairs)


def of_load(row: Row, series: list[Samples]) -> Fields:
    """The series has an entry for each second. After a change of the limits, the figures are those of its end."""
    before, after = series[-1 - STEADY_SECONDS if row.changed_volume else 0], series[-1]
    rate = produced_bytes_per_second(before, after)
    brokers = of_brokers(before, after)
    figures = {**of_rate(row, rate), COMMIT: statistics.mean(broker[COMMIT] for broker in brokers)}
    if row.changed_volume:
        figures[SETTLING] = settling_seconds(series, rate)
    return {"figures": figures, "brokers": brokers, **of_each_second(series)}


def of_rate(row: Row, bytes_per_second: float) -> dict[str, float]:
    figures = {RATE: bytes_per_second / 1e6}
    volume = row.changed_volume or row.volume
    if volume and volume.bytes_per_second:
        figures[SHARE] = 100 * bytes_per_second / volume.bytes_per_second
    return figures


def of_volume(before: Written, after: Written, seconds: float, rate: float) -> dict[str, float]:
    """The volume's broker stores `rate` bytes of batches a second."""
    written_bytes = after.bytes - before.bytes
    return {
        BYTES_PER_BYTE: written_bytes / (rate * seconds),
        "disk MB/s": written_bytes / seconds / 1e6,
        "IOPS": (after.operations - before.operations) / seconds,
    }


def of_brokers(before: Samples, after: Samples) -> list[dict[str, float]]:
    rate = produced_bytes_per_second(before, after)
    assert rate, "no record was produced"
    return [_of_broker(first, last, rate) for first, last in zip(before, after, strict=True)]


def of_each_second(series: list[Samples]) -> Fields:
    return {
        "rates": [produced_bytes_per_second(*pair) / 1e6 for pair in itertools.pairwise(series)],
        "direct_shares": [[sample.direct_share for sample in samples] for samples in zip(*series, strict=True)],
    }


def settling_seconds(series: list[Samples], steady_rate: float) -> float:
    """The time from which on no window begins whose rate is too far below the steady one."""
    settled = series[0]
    for first, second, last in zip(series, series[1:], series[WINDOW_SECONDS:], strict=False):
        if produced_bytes_per_second(first, last) < SETTLED_SHARE * steady_rate:
            settled = second
    return settled[0].time - series[0][0].time


def of_cores(before: CoreSample, after: CoreSample) -> Fields:
    seconds = after.time - before.time
    threads = [
        (used - before.seconds_by_thread.get(thread, 0)) / seconds for thread, used in after.seconds_by_thread.items()
    ]
    busy = (after.busy_seconds - before.busy_seconds) / seconds
    busy_share = busy / len(os.sched_getaffinity(0))
    return {
        "machine": busy,
        "own_processes": sum(threads),
        "busiest_thread": max(threads),
        "were_the_limit": max(busy_share, *threads) > BUSY_SHARE_MAX,
    }


def _of_broker(first: BrokerSample, last: BrokerSample, rate: float) -> dict[str, float]:
    """Every broker has a replica of every partition, so it stores records at the whole `rate`."""
    seconds = last.time - first.time
    stored_bytes = rate * seconds
    commits = last.commits - first.commits
    return {
        **of_volume(first.written, last.written, seconds, rate),
        **{name: (last.bytes_by_purpose[name] - first.bytes_by_purpose[name]) / stored_bytes for name in PURPOSES},
        "commits/s": commits / seconds,
        COMMIT: 1000 * (last.commit_seconds - first.commit_seconds) / max(commits, 1),
        "replica fetches/s": (last.replica_fetches - first.replica_fetches) / seconds,
        "cores": (last.cpu_seconds - first.cpu_seconds) / seconds,
    }
