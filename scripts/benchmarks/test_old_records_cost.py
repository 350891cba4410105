"""Prints the broker's CPU time for each GB of old records that one consumer reads from the disk, from few and from many
partitions. Run it on a release build: `scripts/benchmark old-records`."""

import os
import statistics

from harness import GIB, MIB, Cluster
from harness.large_logs import BATCH_BYTES, NO_SCRUBBING, copy_first_partition, fill_first_partition, read_offsets
from page_cache import evict

RUNS = 5
FETCH_BATCHES = MIB // BATCH_BYTES
FIRST_OFFSET = GIB // BATCH_BYTES // 3
# Both read the same amount, from sealed segments of 1 GiB.
OFFSETS_BY_PARTITIONS = {
    range(1, 101): range(FIRST_OFFSET, FIRST_OFFSET + 10 * FETCH_BATCHES),
    range(101, 1101): range(FIRST_OFFSET, FIRST_OFFSET + FETCH_BATCHES),
}


def test_cpu_by_number_of_partitions(cluster: Cluster) -> None:
    [node] = cluster.start(settings=NO_SCRUBBING)
    fill_first_partition(cluster, "t", 1101, GIB, GIB + BATCH_BYTES)
    node.stop()
    for partitions, offsets in OFFSETS_BY_PARTITIONS.items():
        copy_first_partition(node.data, "t", partitions, offsets)
    os.sync()
    node.start()
    cluster.admin.end_offsets("t")
    costs: dict[int, list[float]] = {}
    with node.connect() as connection:
        for _ in range(1 + RUNS):
            for partitions, offsets in OFFSETS_BY_PARTITIONS.items():
                evict(node.data)
                before = node.cpu_seconds()
                fetched = read_offsets(connection, "t", partitions, offsets)
                assert fetched == len(partitions) * len(offsets) * BATCH_BYTES
                costs.setdefault(len(partitions), []).append((node.cpu_seconds() - before) / (fetched / 1e9))
    for count, (_warm_up, *runs) in costs.items():
        print(f"{count} partitions: {statistics.median(runs):.3f} CPU s per GB ({min(runs):.3f}..{max(runs):.3f})")
