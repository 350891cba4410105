"""Writes the sections of bench/RESULTS.md, and the README's table of figures."""

from typing import Any, Protocol, TypeVar

import paths
from benchmarks import (
    capacity,
    headline,
    kafka_tools,
    limited_disks,
    one_broker,
    published,
    readme,
    rolling_restart,
    three_brokers,
)
from benchmarks.events import section as events
from benchmarks.loads import LOADS
from benchmarks.replication import section as replication
from benchmarks.rivals import SEGMENT_MIB, WARM_UP_SECONDS_MAX, Options
from benchmarks.summary import table
from benchmarks.volumes import section as volumes
from harness import Fields

Results = TypeVar("Results")


class Benchmark(Protocol[Results]):
    def measure(self, options: Options, /) -> Results: ...

    def render(self, results: Results, /) -> str: ...


# Together they take at most two hours on two cores.
SECTIONS: dict[str, Benchmark[Any]] = {
    "headline": headline,
    "one-broker": one_broker,
    "volumes": volumes,
    "replication": replication,
    "kafka-tools": kafka_tools,
    "rolling-restart": rolling_restart,
    "events": events,
}
# These are only printed. They are variants of published figures, and would take several hours more.
UNPUBLISHED_SECTIONS: dict[str, Benchmark[Any]] = {
    "capacity": capacity.PRODUCTION,
    "low-latency": capacity.LOW_LATENCY,
    "three-groups": capacity.THREE_GROUPS,
    "tls": capacity.WITH_TLS,
    "three-brokers": three_brokers,
    "limited-disks": limited_disks,
}
PAGE, README = paths.ROOT / "bench/RESULTS.md", paths.ROOT / "README.md"


def introduction() -> str:
    return f"""# Benchmark results

`scripts/benchmark` generates this page, and each section ends with its machine and its commit. The script needs a clone
of the repository; [`millrace-bench headline`](README.md#headline-figures) needs only the binaries.

{published.METHOD_HEADING}

A figure is a median, with the lowest and the highest run. The speed of a virtual machine changes within minutes, so
compare within a table only. Millrace acknowledges a record when it is on the disk, and Apache Kafka when it is in the
page cache. The section on one broker has this method; the others state their own.

* Millrace has one shard. Each broker runs on one core, and the generator on another. They take turns for five runs.
* Warm-up lasts until rate and memory are steady and Apache Kafka's compiler is idle, for up to {WARM_UP_SECONDS_MAX} s.
  Kafka may use all cores meanwhile.
* The runs share the topic of the warm-up, whose segment size and retention are {SEGMENT_MIB} MiB. Kafka syncs a segment
  when it rolls, so after the warm-up it gets its default size.
* Apache Kafka has a heap of 2 GiB, the collector options of its start script, socket buffers that the kernel sizes,
  and a shorter `add.partitions.to.txn.retry.backoff.ms`.
* During a run, writeback is left to the kernel, whose `vm` settings follow each section.
  Linux's defaults are 10, 20 and 3000; higher values spare Kafka writeback.
  The rest is written or deleted between the runs, and counts for neither broker.
* A virtual machine can return free memory to its host, and the next write to it then costs more: on ours, about 2 ms of
  CPU time for each MiB. Kafka's page cache pays that, whereas Millrace reuses its buffers.
* A run begins when the disk has no more pauses.
* CPU time per record is that of the brokers and of the kernel's threads.
* [The limit](README.md#reading-a-report) is the one that most runs reported.

{table(["load", "options of `millrace-bench run`"], ([f"`{name}`", f"`{line}`"] for name, line in LOADS.items()))}
"""


def missing_sections(origin: published.Origin) -> list[str]:
    """Those that have not been measured for this version. A later commit does not outdate a section."""
    sections = published.sections_of(PAGE.read_text())
    return [name for name in SECTIONS if name not in sections or sections[name].version != origin.version]


def write(name: str, results: Fields, origin: published.Origin) -> None:
    """Replaces one section, and keeps the others."""
    body = SECTIONS[name].render(results)
    sections = published.sections_of(PAGE.read_text()) | {name: published.section(name, body, origin)}
    temporary = PAGE.with_suffix(".tmp")
    temporary.write_text("\n".join([introduction(), *(sections[each].text for each in SECTIONS if each in sections)]))
    temporary.replace(PAGE)


def update_readme() -> None:
    README.write_text(readme.with_table_of(PAGE.read_text(), README.read_text()))
