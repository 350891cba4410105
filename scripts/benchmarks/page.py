"""Writes bench/RESULTS.md and its chart."""

from pathlib import Path

import paths
from benchmarks import (
    capacity,
    chart,
    headline,
    kafka_tools,
    limited_disks,
    one_broker,
    rolling_restart,
    sizing,
    three_brokers,
)
from benchmarks.events import section as events
from benchmarks.loads import LOADS
from benchmarks.rivals import MILLRACE, SEGMENT_MIB, WARM_UP_SECONDS_MAX
from benchmarks.summary import table
from harness import GIB, Fields

SECTIONS = {
    "capacity": capacity,
    "one-broker": one_broker,
    "three-brokers": three_brokers,
    "limited-disks": limited_disks,
    "kafka-tools": kafka_tools,
    "rolling-restart": rolling_restart,
    "events": events,
    "headline": headline,
}
WRITEBACK = ["dirty_background_ratio", "dirty_ratio", "dirty_expire_centisecs"]
PAGE = paths.ROOT / "bench/RESULTS.md"


def method(first_headline: Fields) -> str:
    machine = first_headline["machine"]
    hardware = f"{machine['processor']}, {machine['cores']} cores, {machine['memory_bytes'] / GIB:.0f} GiB"
    system = f"Linux {machine['kernel']}, {machine['file_system']}"
    writeback = ", ".join(f"`vm.{name}={Path('/proc/sys/vm', name).read_text().strip()}`" for name in WRITEBACK)
    return f"""# Benchmark results

`scripts/benchmark` generates this page from one release build. It needs a clone of the repository;
[`millrace-bench headline`](README.md#headline-figures) needs only the binaries.

Machine: {hardware}, {system}; Apache Kafka {first_headline["kafka"]["version"]}.

## Method

A figure is a median, with the lowest and the highest run. The speed of a virtual machine changes within minutes, so
compare within a table only. Millrace acknowledges a record when it is on the disk, and Apache Kafka when it is in the
page cache. The first three sections have this method; the others state their own.

* The brokers have one shard each and run on one core, and the generator on another. Rivals take turns for five runs.
* Warm-up lasts until rate and memory are steady and Apache Kafka's compiler is idle, for up to {WARM_UP_SECONDS_MAX} s.
  Kafka may use all cores meanwhile, and first gets the small requests of `sparse`.
* Each search has a new topic with the default segment size. The other runs share the topic of the warm-up, whose
  segment size and retention are {SEGMENT_MIB} MiB. Kafka syncs a segment when it rolls, so after the warm-up it gets
  its default size.
* Apache Kafka has a heap of 2 GiB, the collector options of its start script, socket buffers that the kernel sizes,
  and a shorter `add.partitions.to.txn.retry.backoff.ms`.
* During a run, writeback is left to the kernel ({writeback}).
  Linux's defaults are 10, 20 and 3000; higher values spare Kafka writeback.
  The rest is written or deleted between the runs, and counts for neither broker.
* A run begins when the disk has no more pauses.
* CPU time per record is that of the brokers and of the kernel's threads.
* [The limit](README.md#reading-a-report) is the one that most runs reported.

{table(["load", "options of `millrace-bench run`"], ([f"`{name}`", f"`{line}`"] for name, line in LOADS.items()))}
"""


def write(results: Fields) -> None:
    sections = [section.render(results[name]) for name, section in SECTIONS.items()]
    model = sizing.render(results["three-brokers"]["production"][MILLRACE])
    PAGE.write_text("\n".join([method(results["headline"][0]), *sections, model]))
    (paths.ROOT / "bench/latency.svg").write_text(chart.render(results["capacity"][capacity.CHARTED]))
