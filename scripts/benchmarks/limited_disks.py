"""What brokers carry on disks with the limits of cloud machines."""

import dataclasses
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from benchmarks.rivals import CORES, KAFKA, MILLRACE, Options, Rival, TunedKafkaNode, running
from benchmarks.summary import number, spread, table
from harness import GIB, Disk, Fields, Node

WARM_UP_SECONDS, RUN_SECONDS = 20, 4
# Until its page cache is full, Kafka accepts more than the disk can write.
KAFKA_WARM_UP_SECONDS = 70
SATURATED_SHARE = 0.9
WRITTEN_SECTORS_COLUMN, SECTOR_BYTES = 6, 512


@dataclasses.dataclass(frozen=True)
class Case:
    megabytes: int
    iops: int
    load: str
    file_system: str = "xfs"
    durability: str = "durable"
    replicas: int = 1
    broker: str = MILLRACE


CASES = [
    Case(170, 34_000, "default"),
    Case(170, 34_000, "default", durability="relaxed"),
    Case(170, 34_000, "default", broker=KAFKA),
    Case(170, 34_000, "default", file_system="ext4"),
    Case(170, 34_000, "keyed-1000"),
    Case(125, 3000, "default"),
    Case(125, 3000, "default", durability="relaxed"),
    Case(125, 3000, "default", broker=KAFKA),
    Case(125, 3000, "keyed-1000"),
    Case(125, 3000, "large"),
    Case(85, 17_000, "default", replicas=3),
]


def measure(options: Options) -> list[Fields]:
    return [options.progress.once(str(case), partial(measure_case, case, options.runs)) for case in CASES]


def measure_case(case: Case, runs: int) -> Fields:
    seconds = runs * RUN_SECONDS
    node_type, warm_up = (TunedKafkaNode, KAFKA_WARM_UP_SECONDS) if case.broker == KAFKA else (Node, WARM_UP_SECONDS)
    bandwidth = case.megabytes * 10**6
    # Preallocation adds up to half of a segment.
    size = (2 + 2 * bandwidth * (warm_up + seconds) // GIB) * GIB
    disk = Disk(bandwidth, case.iops, size, case.file_system, limits_writeback=node_type.is_kafka)
    rival = Rival(case.broker, node_type, brokers=case.replicas, shards=4, disk=disk)
    durability = [] if rival.is_kafka else ["--topic-config", f"millrace.durability={case.durability}"]
    # One more second, so that the last measured one is complete.
    times = ["--warm-up", f"{warm_up}s", "--duration", f"{seconds + 1}s"]
    with running(rival):
        if rival.is_kafka:
            with rival.topic(case.load):
                rival.warm_up(case.load, "--topic", case.load)
            rival.confine(CORES)  # or its core would be the limit, and not its disk
        with ThreadPoolExecutor() as threads:
            written = threads.submit(written_megabytes_per_second, rival.cluster.nodes, warm_up + 1, seconds)
            report = rival.run(case.load, *times, *durability)
    rates = [second["acked_bytes"] / 1e6 for second in report["series"][warm_up:]]
    return {
        "case": dataclasses.asdict(case),
        "rates": [statistics.mean(rates[first : first + RUN_SECONDS]) for first in range(0, seconds, RUN_SECONDS)],
        "written": written.result(),
        "limit": report["limit"],
        "warnings": rival.warm_up_warnings.get(case.load, []),
    }


def written_megabytes_per_second(nodes: list[Node], delay: float, seconds: float) -> float:
    """The mean of their devices. A process also counts the pages that it has only dirtied."""
    time.sleep(delay)
    before = statistics.mean(map(written_bytes, nodes))
    time.sleep(seconds)
    return (statistics.mean(map(written_bytes, nodes)) - before) / seconds / 1e6


def written_bytes(node: Node) -> int:
    counters = Path(f"/sys/dev/block/{node.device}/stat").read_text().split()
    return int(counters[WRITTEN_SECTORS_COLUMN]) * SECTOR_BYTES


def row(result: Fields) -> list[str]:
    case, rates = Case(**result["case"]), result["rates"]
    limit = result["limit"]
    if result["written"] >= SATURATED_SHARE * case.megabytes:
        limit = "disk bandwidth"
    elif limit in ("disk", "latency"):
        limit = "disk operations or latency"
    limit = "; ".join([limit, *result["warnings"]])
    setup = [
        f"{case.megabytes}; {case.iops:,}",
        case.file_system,
        f"`{case.load}`",
        KAFKA if case.broker == KAFKA else case.durability,
        str(case.replicas),
    ]
    return [*setup, spread(rates), f"{statistics.median(rates) / case.megabytes:.0%}", number(result["written"]), limit]


def render(results: list[Fields]) -> str:
    head = ["disk: MB/s; IOPS", "file system", "load", "topic", "replicas", "MB/s", "share", "disk MB/s", "limit"]
    return f"""## Limited disks

MB/s of record values, and their share of the disk's bandwidth. Each broker has four shards and its own loop device,
which its cgroup limits. Millrace's brokers share one core, and the generator has another.
The runs are consecutive periods of {RUN_SECONDS} s after {WARM_UP_SECONDS} s of warm-up.
Apache Kafka does not sync, like a relaxed topic. Once its compiler is idle it gets {KAFKA_WARM_UP_SECONDS} s, so that
writeback begins. Where it accepts more than its disk writes, its page cache is still growing. It may use all cores.

{table(head, map(row, results))}
"""
