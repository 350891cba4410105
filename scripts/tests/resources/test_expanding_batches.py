"""What a small batch takes while it is decompressed or recompressed does not grow with the shards."""

import contextlib

import pytest
import zstandard

from harness import MIB, error_codes, produce_request, record_batch
from harness.records import encode_records, framed_batch

SHARDS, ZSTD, WINDOW_LOG = 4, 4, 27


def call_on_every_shard(node, api, version, request_for):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for _ in range(SHARDS)]
        for partition, connection in enumerate(connections):
            connection.send(api, version, request_for(partition))
        assert not error_codes([connection.receive() for connection in connections])


@pytest.mark.long
def test_one_large_window_is_filled_at_a_time_and_high_levels_take_little_memory(cluster):
    [node] = cluster.start(shards=SHARDS)
    node.reset_peak()
    cluster.admin.create_topic("t", SHARDS)
    cluster.admin.create_topic("dense", SHARDS, configs={"compression.type": "zstd", "compression.zstd.level": 22})
    parameters = zstandard.ZstdCompressionParameters.from_level(1, window_log=WINDOW_LOG)
    stream = zstandard.ZstdCompressor(compression_params=parameters).compressobj()
    batch = framed_batch(stream.compress(encode_records([bytes(120 * MIB)])) + stream.flush(), 1, ZSTD, (-1, -1, -1))

    def search(partition):
        return {
            "replica_id": -1,
            "topics": [{"name": "t", "partitions": [{"partition_index": partition, "timestamp": 0}]}],
        }

    before = node.anonymous_rss()
    call_on_every_shard(node, "Produce", 9, lambda partition: produce_request("t", {partition: batch}))
    call_on_every_shard(node, "ListOffsets", 7, search)
    call_on_every_shard(
        node, "Produce", 9, lambda partition: produce_request("dense", {partition: record_batch([b"a"])})
    )
    assert node.peak_anonymous_rss() - before < 220 * MIB
