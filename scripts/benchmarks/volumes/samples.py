"""Reads the counters of the brokers, their volumes and the cores. This process must have a PID namespace of its own."""

import contextlib
import dataclasses
import os
import time
from collections.abc import Sequence
from pathlib import Path

from harness import Cluster, Node, SlowVolume
from harness.slow_volume import Written

PURPOSES = ["journal", "direct", "flush", "checkpoint", "zeros"]
PRODUCED_BYTES = "kafka_server_brokertopicmetrics_bytesin_total"
# The columns of /proc/stat without idle and iowait. The last is the time that the host has withheld.
BUSY_COLUMNS = [1, 2, 3, 6, 7, 8]


@dataclasses.dataclass(frozen=True)
class BrokerSample:
    time: float
    # Of the partitions that it leads.
    produced_bytes: float
    written: Written
    bytes_by_purpose: dict[str, float]
    commits: float
    commit_seconds: float
    direct_share: float
    cpu_seconds: float
    # The requests that it has served as a leader.
    replica_fetches: float


@dataclasses.dataclass(frozen=True)
class CoreSample:
    time: float
    # Of the cores that this process may use, also the time of other work.
    busy_seconds: float
    seconds_by_thread: dict[str, float]


# A sample of each broker.
Samples = list[BrokerSample]


def sample_run(
    cluster: Cluster, topics: Sequence[str], periods: int, period_seconds: float = 1
) -> tuple[list[Samples], tuple[CoreSample, CoreSample]]:
    """Samples the brokers before and after each period, and the cores before the first and after the last."""
    cores_before = sample_cores()
    series = []
    due = cores_before.time
    for _ in range(periods + 1):
        time.sleep(max(0, due - time.monotonic()))
        due = time.monotonic() + period_seconds  # after a late sample, the next period is no shorter
        series.append([sample_broker(node, topics) for node in cluster.nodes])
    return series, (cores_before, sample_cores())


def sample_broker(node: Node, topics: Sequence[str]) -> BrokerSample:
    metrics = node.metrics()
    sampled_at = time.monotonic()

    def total(name: str, **labels: str) -> float:
        return sum(metrics.values(name, **labels))

    def total_or_zero(name: str, **labels: str) -> float:
        try:
            return total(name, **labels)
        except LookupError:  # the series appears with its first event
            return 0

    by_purpose = {purpose: total("millrace_log_dir_written_bytes_total", purpose=purpose) for purpose in PURPOSES}
    if isinstance(node.limits.disk, SlowVolume):
        written = node.volume.written()
    else:
        written = Written(round(total("millrace_log_dir_writes_total")), round(sum(by_purpose.values())))
    return BrokerSample(
        time=sampled_at,
        produced_bytes=sum(total_or_zero(PRODUCED_BYTES, topic=topic) for topic in topics),
        written=written,
        bytes_by_purpose=by_purpose,
        commits=total("millrace_log_dir_writes_total", purpose="journal"),
        commit_seconds=total("millrace_log_dir_write_seconds_total", purpose="journal"),
        direct_share=total("millrace_log_dir_direct_write_ratio"),
        cpu_seconds=total("process_cpu_seconds_total"),
        replica_fetches=total_or_zero("kafka_network_requestmetrics_requests_total", request="FetchFollower"),
    )


def sample_cores() -> CoreSample:
    names = {f"cpu{core}" for core in os.sched_getaffinity(0)}
    lines = (line.split() for line in Path("/proc/stat").read_text().splitlines())
    ticks = sum(int(line[column]) for line in lines if line[0] in names for column in BUSY_COLUMNS)
    seconds_by_thread = {}
    for process in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # the process has ended
            for thread in os.listdir(f"/proc/{process}/task"):
                with contextlib.suppress(OSError):
                    nanos = Path(f"/proc/{process}/task/{thread}/schedstat").read_text().split()[0]
                    seconds_by_thread[thread] = int(nanos) / 1e9
    return CoreSample(time.monotonic(), ticks / os.sysconf("SC_CLK_TCK"), seconds_by_thread)
