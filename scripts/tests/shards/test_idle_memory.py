"""An idle broker with the default budgets needs little memory, however many shards it has."""

import pytest

from harness import KIB, wait_until
from tests.shards.sharded import CALLS, DEFAULT_JOURNALS, SHARDS, is_asleep

MAX_RESIDENT_MIB = 400
SHARD_HEAP_BYTES_MIN = 16 * KIB


@pytest.mark.parametrize("shards", SHARDS)
def test_an_idle_broker_is_small(cluster, shards):
    [node] = cluster.start(shards=shards, settings=DEFAULT_JOURNALS)
    assert len(node.metrics().values(CALLS)) == shards
    wait_until(lambda: is_asleep(node), "the broker is idle")
    print(f"{node.rss_mib():.0f} MiB are resident")
    assert 0 < node.rss_mib() <= MAX_RESIDENT_MIB


def test_the_heap_metric_has_what_each_shard_has_allocated(cluster):
    """A shard allocates less than the step in which a thread reports by itself."""
    shards = max(SHARDS)
    [node] = cluster.start(shards=shards)
    for _ in range(5):
        assert node.metric("millrace_memory_bytes", use="heap") > shards * SHARD_HEAP_BYTES_MIN
