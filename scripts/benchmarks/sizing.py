"""The sizing model: the least of what the disk, the network and the cores of a broker allow."""

from benchmarks.summary import cpu_micros, disk_bytes_per_byte, median, number, table
from harness import Fields

REPLICAS = 3
CPU_UTILIZATION = 0.7
# Cores, MB/s of disk and Gbit/s of network.
MACHINES = [(4, 125, 10), (16, 1000, 12.5), (32, 2000, 25), (64, 8000, 25)]


def render(reports: list[Fields]) -> str:
    """`reports` are those of `production` on three brokers."""
    cpu = median(cpu_micros, reports)
    disk_bytes = median(lambda report: report["broker"]["written_bytes"] / report["records"], reports)
    record_bytes = disk_bytes / median(disk_bytes_per_byte, reports)
    rows = []
    for cores, megabytes, gigabits in MACHINES:
        bounds = {
            "disk": megabytes * 1e6 / disk_bytes,
            "network": gigabits * 1e9 / 8 / (REPLICAS * record_bytes),
            "CPU": CPU_UTILIZATION * cores * 1e6 / cpu,
        }
        least = min(bounds, key=bounds.__getitem__)
        rows.append([*map(number, [cores, megabytes, gigabits, *bounds.values()]), least])
    return f"""### Sizing model

**A model, not a measurement.** For `production` with three replicas and one consumer group, each broker adds the least
of these three rates to its cluster, in records/s. The costs are those of the table above.

* Disk: its bandwidth over {number(disk_bytes)} bytes, which the three replicas write for a record.
* Network: its bandwidth over three times {number(record_bytes)} bytes, the compressed size of a record.
* CPU: {CPU_UTILIZATION:.0%} of its cores over {number(cpu)} µs. This assumes equally busy shards, and leaves out the
  cost of requests that span shards, which was not measured on a large machine.

{table(["cores", "disk, MB/s", "network, Gbit/s", "by disk", "by network", "by CPU", "limit"], rows)}
"""
