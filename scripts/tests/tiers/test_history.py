"""Consumers read records that are only in the remote tier. TEST_MEGABYTES is the size of the long history."""

import os
import zlib
from pathlib import Path

import pytest
from confluent_kafka import TopicPartition

import paths
from harness import TIMEOUT, KafkaNode, run, wait_until
from harness.ledger import FIRST_TIME, VALUE_BYTES, Ledger, value_of
from harness.object_store import SECRET
from harness.tiering import EARLIEST_LOCAL, SETTINGS, TIERED, offset, wait_until_tiered

pytestmark = pytest.mark.needs("minio")

HISTORY_BYTES = int(os.environ.get("TEST_MEGABYTES", "240")) * 1_000_000
# For all of the history, which may be far larger than by default.
HISTORY_TIMEOUT = 900


def verify_with_java(node, start, numbers):
    """`start` is an offset, or `@` and a timestamp."""
    digest = [*KafkaNode.java, "-cp", paths.JARS, "Digest", node.address, "history", start, len(numbers)]
    checksums = run(*digest, timeout=HISTORY_TIMEOUT).stdout.split()
    is_equal = checksums == [str(zlib.crc32(value_of(number))) for number in numbers]
    assert is_equal, f"the Java consumer has read other records from {start}"


def chunk_cache_bytes(node):
    """The cache's files have no names."""
    descriptors = Path(f"/proc/{node.pid}/fd").iterdir()
    return sum(descriptor.stat().st_size for descriptor in descriptors if "/#" in os.path.realpath(descriptor))


def test_a_long_history_is_read_by_offset_and_by_time_after_a_kill(cluster, store):
    [node] = cluster.start(settings=store.settings)
    count = HISTORY_BYTES // VALUE_BYTES
    sizes = {"segment.bytes": min(50_000_000, HISTORY_BYTES // 20), "local.retention.bytes": HISTORY_BYTES // 25}
    cluster.admin.create_topic("history", configs=TIERED | sizes)
    with Ledger(cluster.bootstrap, "history") as ledger:
        ledger.write(count)
    wait_until(
        lambda: offset(cluster.admin, "history", EARLIEST_LOCAL) >= 0.9 * count,
        "90 % are only in the remote tier",
        HISTORY_TIMEOUT,
        backoff=0.2,
    )
    node.restart(clean=False)

    assert ledger.verify() == count
    for first in range(7, count - 200, count // 9):
        with ledger.consumer() as consumer:
            [found] = consumer.offsets_for_times([TopicPartition("history", 0, FIRST_TIME + first)], TIMEOUT)
        assert found.offset == first
        ledger.verify(first, 200)
    third, half = count // 3, count // 2
    verify_with_java(node, 0, range(count))
    verify_with_java(node, third, range(third, third + 2000))
    verify_with_java(node, f"@{FIRST_TIME + half}", range(half, half + 2000))
    if not node.is_kafka:
        assert 0 < chunk_cache_bytes(node) <= SETTINGS["rsm.config.fetch.chunk.cache.size"]
        assert not node.log_lines(SECRET)


def test_a_share_group_reads_the_remote_tier(cluster, store, kafka_tools):
    count = 600
    cluster.start(settings=store.settings)
    cluster.admin.create_topic("t", configs=TIERED)
    with Ledger(cluster.bootstrap, "t") as ledger:
        ledger.write(count)
    wait_until_tiered(cluster.admin, "t")
    kafka_tools.bootstrap = cluster.bootstrap
    reset = "share.auto.offset.reset=by_duration:P1D"
    kafka_tools.run("ConfigCommand", "--alter", "--group", "g", "--add-config", reset)
    options = ["--topic", "t", "--group", "g", "--max-messages", str(count)]
    only_offsets = ["--formatter-property", "print.value=false", "--formatter-property", "print.offset=true"]
    printed = kafka_tools.run("consumer.ConsoleShareConsumer", *options, *only_offsets)
    assert printed.split() == [f"Offset:{number}" for number in range(count)]
