"""The settings of log compaction."""

import re
from pathlib import Path

import pytest

from harness import KIB, MIB, record_batch
from harness.records import FRAME, HEADER
from harness.topic_settings import (
    EAGER,
    HOUR,
    MINUTE,
    SINGLE_BATCHES,
    Topic,
    aged,
    alter_brokers,
    alter_topic,
    eventually,
    from_each_source,
    now_ms,
    settles_at,
    sized,
)

COMPACTED = SINGLE_BATCHES | {"cleanup.policy": "compact"}
ALWAYS_DUE = COMPACTED | {"min.cleanable.dirty.ratio": 0}
RATE = "log.cleaner.io.max.bytes.per.second"
KEY_BYTES = 24


def cleaner_threads(node):
    return sum(name.read_text() == "cleaner\n" for name in Path(f"/proc/{node.pid}/task").glob("*/comm"))


def test_dirty_ratio(cluster):
    names = ("min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio")
    tolerated = {0.2: 1, 0.4: 2, 0.6: 6}  # dirty segments of 1000 bytes, after 4000 clean ones
    for topic, ratio in from_each_source(cluster, names, list(tolerated), COMPACTED):
        topic.append(sized(4000), sized(1000))
        eventually(topic.rounds, "the first segment is clean")
        topic.append(*[sized(1000)] * tolerated[ratio])
        settles_at(lambda topic=topic: len(topic.rounds()), 1)
        topic.append(sized(1000))
        settles_at(topic.offsets, [tolerated[ratio] + 1, tolerated[ratio] + 2])


def test_min_compaction_lag(cluster):
    names = ("min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms")
    for topic, lag in from_each_source(cluster, names, (3 * HOUR, 2 * HOUR, HOUR), ALWAYS_DUE):
        topic.append(aged(lag + MINUTE), aged(lag + MINUTE), aged(lag - 10 * MINUTE), aged())
        settles_at(topic.offsets, [1, 2, 3])


def test_max_compaction_lag(cluster):
    names = ("max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms")
    never_dirty = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 1}
    for topic, lag in from_each_source(cluster, names, (3 * HOUR, 2 * HOUR, HOUR), never_dirty):
        # The lag rolls the segment at the third batch, and only its first batch is overdue.
        topic.append(aged(lag + MINUTE), aged(10 * MINUTE), aged())
        settles_at(topic.offsets, [1, 2])


def test_max_compaction_lag_applies_to_segments_from_before_a_restart(cluster):
    [node] = cluster.start(settings=EAGER)
    topic = Topic(cluster, "t", {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 1, "segment.ms": HOUR})
    topic.append(aged(2 * HOUR), aged(HOUR + MINUTE), aged())
    node.restart()
    alter_topic(cluster, topic, {"max.compaction.lag.ms": 3 * HOUR})
    settles_at(topic.offsets, [0, 1, 2])
    alter_topic(cluster, topic, {"max.compaction.lag.ms": 2 * HOUR})
    settles_at(topic.offsets, [1, 2])
    conflict = r"min.compaction.lag.ms \(10800000\) > max.compaction.lag.ms"
    with pytest.raises(AssertionError, match=conflict):
        alter_topic(cluster, topic, {"min.compaction.lag.ms": 3 * HOUR})
    with pytest.raises(AssertionError, match=conflict):
        Topic(cluster, "new", {"min.compaction.lag.ms": 3 * HOUR, "max.compaction.lag.ms": 1})


def test_delete_retention(cluster):
    names = ("delete.retention.ms", "log.cleaner.delete.retention.ms")
    for topic, retention in from_each_source(cluster, names, (0, HOUR, 1), ALWAYS_DUE):
        begun = now_ms()
        topic.append(aged(HOUR, b"deleted", None), aged())
        eventually(topic.rounds, "the tombstone has a delete horizon")
        settles_at(topic.offsets, [0, 1])
        _, _, horizon, *_ = HEADER.unpack_from(topic.batches()[0].data, FRAME.size)
        assert begun <= horizon - retention <= now_ms()
        topic.append(aged())
        settles_at(topic.offsets, [0, 1, 2] if retention == HOUR else [1, 2])


def test_cleaner_enable(cluster):
    [node] = cluster.start(settings=EAGER | {"log.cleaner.enable": False})
    topic = Topic(cluster, "t", ALWAYS_DUE)
    topic.append(aged(), aged(), aged())
    settles_at(topic.offsets, [0, 1, 2])
    node.settings["log.cleaner.enable"] = True
    node.restart()
    cluster.admin.end_offsets("t")
    settles_at(topic.offsets, [1, 2])


@pytest.mark.parametrize(("name", "slow", "fast"), [("log.cleaner.backoff.ms", HOUR, 20), (RATE, 1, 1e9)])
def test_a_waiting_cleaner_is_released(cluster, name, slow, fast):
    cluster.start(settings=EAGER | {name: slow})
    for topic_name in ("static", "dynamic"):
        topic = Topic(cluster, topic_name, ALWAYS_DUE)
        topic.append(aged(), aged(), sized(64 * KIB))
        settles_at(topic.offsets, [0, 1, 2])
        alter_brokers(cluster, {name: fast})
        settles_at(topic.offsets, [1, 2])
        alter_brokers(cluster, {name: slow})


def test_the_cleaner_rate_counts_reads_and_writes(cluster):
    cluster.start(settings=EAGER | {RATE: MIB})
    topic = Topic(cluster, "t", ALWAYS_DUE)
    topic.append(sized(100 * KIB), aged())
    [line] = eventually(topic.rounds, "the segment has been read twice and written once")
    assert int(re.search(r"took_ms=(\d+)", line)[1]) >= 270


def test_dedupe_buffer(cluster):
    size, load_factor = "log.cleaner.dedupe.buffer.size", "log.cleaner.io.buffer.load.factor"
    keys = [b"%d" % number for number in range(9000)]
    batch = record_batch(keys, keys)
    current = {size: MIB, load_factor: 0.1}
    cluster.start(settings=EAGER | current)
    for index, change in enumerate(({}, {size: 2 * MIB}, {load_factor: 0.1015})):
        topic = Topic(cluster, f"t{index}", ALWAYS_DUE)
        if change:
            alter_brokers(cluster, change)
        current |= change
        topic.append(batch, aged())
        first_round = eventually(topic.rounds, "a round has ended")[0]
        assert f"keys={int(current[size] // KEY_BYTES * current[load_factor])}" in first_round


def test_cleaner_threads(cluster):
    [node] = cluster.start(shards=4, settings=EAGER | {"log.cleaner.threads": 2, RATE: 1})
    for threads in (2, 3):
        topic = Topic(cluster, f"t{threads}", ALWAYS_DUE, partitions=4)
        for partition in range(4):
            topic.append(sized(64 * KIB), aged(), partition=partition)
        settles_at(lambda: cleaner_threads(node), threads)
        alter_brokers(cluster, {RATE: 1e9 if threads == 2 else -1})
        eventually(lambda topic=topic: len(node.log_lines(f"compacted.*{topic.name}-")) == 4, "all rounds have ended")
        alter_brokers(cluster, {"log.cleaner.threads": threads + 1, RATE: 1})
