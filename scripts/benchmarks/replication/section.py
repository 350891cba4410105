"""How long producers, fetchers and consumers wait for simulated volumes and links."""

import paths
from benchmarks.replication import backlog, busy_produce, follower_reads, row
from benchmarks.replication.rows import PUBLISHED_ROWS, ROWS, SLOW_MOTION
from benchmarks.rivals import Options
from benchmarks.summary import table
from benchmarks.volumes import figures, report, runner
from harness import Fields

FILE_SYSTEM = "xfs"


def measure(options: Options) -> list[Fields]:
    return [
        runner.repeat_for_page(name, row.measure, runner.Run(ROWS[name], FILE_SYSTEM, paths.MILLRACE), options)
        for name in PUBLISHED_ROWS
    ]


def cells(result: Fields) -> list[str]:
    measured = ROWS[result["row"]]
    bandwidth = measured.volume_bytes_per_second
    return [
        f"`{result['row']}`: {measured.description}",
        f"{measured.write_ms}; {measured.round_trip_ms}",
        f"{bandwidth / 1e6:g}" if bandwidth else "unlimited",
        report.figures_cell(measured.figures, result["runs"]),
        *report.cores_cells(result["runs"]),
    ]


def render(results: list[Fields]) -> str:
    head = ["row", "write; round trip, ms", "volume, MB/s", "result", *report.CORES_HEAD]
    return f"""## Replication with a latency

Each broker has a simulated volume with XFS, and one shard unless the row names more. The metadata log is on the
machine's disk. Each run has a new cluster.

* The `busy` rows send records of 1 KiB to {busy_produce.SMALL_PARTITIONS} partitions with three replicas, by default
  with `acks=all`. The latency is that from a request to its response. Its unit is the time of one write, which is also
  that of a round trip between brokers. With a unit of {SLOW_MOTION.write_ms} ms, the brokers' CPU time hardly counts.
* The `java-producer` rows have one producer with Kafka's default settings, which sends records of 1 KiB to one
  partition. It has five requests in flight, each with one batch of 16 KiB.
* In the `backlog` rows, one follower copies one partition over a link of {backlog.BYTES_PER_SECOND / 1e6:g} MB/s. The
  time ends when the follower has all of it on its volume. The leader's volume has no limit of bandwidth.
* In `follower-reads`, {follower_reads.PARTITIONS} partitions get {follower_reads.RECORDS_PER_SECOND} records a second.
  The same partitions are read from their leaders and from a follower. The delay is that from a record's timestamp to
  its arrival.
* The cores are those that were busy on the whole machine, including the simulation. A run does not count if they, or
  one thread, were busy for more than {figures.BUSY_SHARE_MAX:.0%} of the time.

{table(head, map(cells, results))}
"""
