"""A request allocates for each shard that it reaches, and not for each of its batches."""

import pytest

from harness import error_codes, produce_request, record_batch
from harness.connection import PRODUCE_VERSION

REQUESTS = 100
# Each shard gets at least two batches, since a single one needs no list.
FEW, MANY = 6, 48


def allocations_per_request(node, connection, batches):
    """The least of several rounds, because checkpoints, heartbeats and scrapes allocate too."""
    request = produce_request("t", dict.fromkeys(range(batches), record_batch([b"value"], [b"key"])))
    rounds = []
    for _ in range(6):
        before = node.metric("millrace_shard_allocations_total")
        for _ in range(REQUESTS):
            assert not error_codes([connection.call("Produce", PRODUCE_VERSION, request)])
        rounds.append((node.metric("millrace_shard_allocations_total") - before) / REQUESTS)
    return min(rounds)


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 2, 3])
def test_eight_times_the_batches_take_few_more_allocations(cluster, shards):
    [node] = cluster.start(shards=shards)
    cluster.admin.create_topic("t", MANY)
    with node.connect() as connection:
        many, few = (allocations_per_request(node, connection, batches) for batches in (MANY, FEW))
    print(f"{shards} shards: {few:.1f} allocations for {FEW} batches, {many:.1f} for {MANY}")
    assert few > 0
    assert many - few <= 3
