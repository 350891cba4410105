"""Prints the memory of 2 million transactional ids and as many empty groups, and the time to load them.
Run it on a release build: `scripts/benchmark many-ids`. The broker has default settings and 16 GiB."""

import time

from harness import GIB, Cluster, Limits
from harness.admin import TRANSACTION
from harness.cluster import SETTINGS
from harness.coordinator_load import create_groups, create_transactional_ids

COUNT = 2_000_000
# So many new names reach every partition of an internal topic.
NEW = range(COUNT, COUNT + 1000)
GAUGES = (
    "kafka_server_transaction_coordinator_metrics_transactional_id_count",
    "kafka_coordinator_group_groupmetadatamanager_numgroupsempty",
)


def test_many_transactional_ids_and_groups(cluster: Cluster) -> None:
    defaults = {name: None for name in SETTINGS if name.endswith((".partitions", ".bytes"))}
    [node] = cluster.start(limits=Limits(memory=16 * GIB), settings=defaults)
    cluster.admin.create_topic("t")
    cluster.admin.coordinator("any")
    cluster.admin.coordinator("any", TRANSACTION)
    kinds = {
        "transactional id": lambda numbers: create_transactional_ids(node, numbers),
        "group": lambda numbers: create_groups(node, "t", numbers),
    }
    for kind, create in kinds.items():
        before = node.metric("millrace_memory_bytes", use="heap")
        create(range(COUNT))
        print(
            f"\na {kind} takes {(node.metric('millrace_memory_bytes', use='heap') - before) / COUNT:.0f} bytes of heap"
        )
    node.kill()
    began = time.monotonic()
    node.start()
    for create in kinds.values():
        create(NEW)
    print(f"after a kill, all coordinators accept new ones in {time.monotonic() - began:.1f} s")
    began = time.monotonic()
    metrics = node.metrics()
    print(
        f"a scrape takes {time.monotonic() - began:.1f} s; the resident memory is {node.anonymous_rss() / GIB:.1f} GiB"
    )
    assert [sum(metrics.values(name)) for name in GAUGES] == [NEW.stop] * 2
