"""Reads the counters of the brokers, their volumes and the cores. This process must have a PID namespace of its own."""

import contextlib
import dataclasses
import os
import time
from pathlib import Path

from harness import Node, SlowVolume
from harness.slow_volume import Written

PURPOSES = ["journal", "direct", "flush", "checkpoint", "zeros"]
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


@dataclasses.dataclass(frozen=True)
class CoreSample:
    time: float
    # Of the cores that this process may use, also the time of other work.
    busy_seconds: float
    seconds_by_thread: dict[str, float]


def sample_broker(node: Node, topic: str) -> BrokerSample:
    metrics = node.metrics()
    sampled_at = time.monotonic()

    def total(name: str, **labels: str) -> float:
        return sum(metrics.values(name, **labels))

    by_purpose = {purpose: total("millrace_log_dir_written_bytes_total", purpose=purpose) for purpose in PURPOSES}
    if isinstance(node.limits.disk, SlowVolume):
        written = node.volume.written()
    else:
        written = Written(round(total("millrace_log_dir_writes_total")), round(sum(by_purpose.values())))
    return BrokerSample(
        time=sampled_at,
        produced_bytes=total("kafka_server_brokertopicmetrics_bytesin_total", topic=topic),
        written=written,
        bytes_by_purpose=by_purpose,
        commits=total("millrace_log_dir_writes_total", purpose="journal"),
        commit_seconds=total("millrace_log_dir_write_seconds_total", purpose="journal"),
        direct_share=total("millrace_log_dir_direct_write_ratio"),
        cpu_seconds=total("process_cpu_seconds_total"),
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
