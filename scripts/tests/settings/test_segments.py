"""The settings of segments, retention and log directories."""

import time

import pytest

from harness import MIB, error_codes, record_batch
from harness.topic_settings import (
    EAGER,
    HOUR,
    MINUTE,
    SINGLE_BATCHES,
    Topic,
    aged,
    eventually,
    from_each_source,
    now_ms,
    settles_at,
    sized,
)

INVALID_RECORD, POLICY_VIOLATION = 87, 44
INDEX_ENTRY_BYTES, KAFKA_TIME_INDEX_ENTRY_BYTES = 20, 12
FOREVER = {"retention.ms": -1}
# All of them fall into one half of the jitter once in a million runs.
JITTERED_PARTITIONS = 21


def roll_after(topic, delays, partition=0):
    """Appends a batch, and one more for each delay after it. Returns the offset that begins the second segment."""
    first = now_ms() - delays[-1]
    topic.append(*(record_batch([b""], timestamp=first + delay) for delay in (0, *delays)), partition=partition)
    return topic.first_roll(partition)


def check_jitter(topic, segment_ms, jitter_ms):
    delays = (segment_ms - jitter_ms + 1, segment_ms - jitter_ms // 2, segment_ms + 1)
    rolls = set()
    for partition in range(JITTERED_PARTITIONS):
        rolls.add(roll_after(topic, delays, partition))
        if len(rolls) > 1:
            break
    assert rolls == {2, 3}


def check_retention(topic, retention_ms):
    topic.append(aged(retention_ms + MINUTE), aged(retention_ms - 10 * MINUTE), aged(retention_ms + MINUTE))
    settles_at(topic.offset, 1)


def test_segment_bytes(cluster):
    for topic, size in from_each_source(cluster, ("segment.bytes", "log.segment.bytes"), (MIB + 400, MIB + 200, MIB)):
        topic.append(sized(size - 1000), sized(1000), sized(200))
        assert topic.first_roll() == 2


def test_segment_ms(cluster):
    for topic, age in from_each_source(cluster, ("segment.ms", "log.roll.ms"), (3000, 2000, 1000)):
        assert roll_after(topic, (age, age + 1)) == 2


def test_segment_jitter(cluster):
    names, configs = ("segment.jitter.ms", "log.roll.jitter.ms"), {"segment.ms": HOUR}
    for topic, jitter in from_each_source(cluster, names, (1000, 2000, 4000), configs, partitions=JITTERED_PARTITIONS):
        check_jitter(topic, HOUR, jitter)


def test_segment_index_bytes(cluster):
    names = ("segment.index.bytes", "log.index.size.max.bytes")
    for topic, size in from_each_source(cluster, names, (48, 35, 12), {"index.interval.bytes": 0}):
        count = size // KAFKA_TIME_INDEX_ENTRY_BYTES
        assert roll_after(topic, range(1, count + 1)) == count


def test_index_interval(cluster):
    names, count = ("index.interval.bytes", "log.index.interval.bytes"), 13
    for topic, interval in from_each_source(cluster, names, (1500, 2500, 3500), {"segment.ms": HOUR}):
        topic.append(*[sized(1000, 2 * HOUR)] * count, aged())
        assert topic.first_roll() == count
        entries = topic.files(".index")[0].stat().st_size // INDEX_ENTRY_BYTES - 1  # without that of the end
        assert entries == (count - 1) // (interval // 1000 + 1)


def test_retention_ms(cluster):
    names = ("retention.ms", "log.retention.ms")
    for topic, retention in from_each_source(cluster, names, (3 * HOUR, 2 * HOUR, HOUR), SINGLE_BATCHES):
        check_retention(topic, retention)


def test_negative_retention_is_unlimited(cluster):
    names = ("retention.ms", "log.retention.ms")
    for topic, _ in from_each_source(cluster, names, (-2, -3, -1), settings={"log.retention.hours": 1}):
        topic.append(aged(1000 * HOUR))
        settles_at(topic.offset, 0)


def test_retention_bytes(cluster):
    names = ("retention.bytes", "log.retention.bytes")
    for topic, size in from_each_source(cluster, names, (3000, 1001, 0), SINGLE_BATCHES):
        topic.append(*[sized(1000)] * 4)
        settles_at(topic.offset, (4000 - size) // 1000)


@pytest.mark.parametrize(
    ("finer", "retention", "roll", "jitter"),
    [
        ({}, 3 * HOUR, 4 * HOUR, 2 * HOUR),
        ({"log.retention.minutes": 30, "log.roll.ms": HOUR, "log.roll.jitter.ms": 1000}, 30 * MINUTE, HOUR, 1000),
    ],
)
def test_hours_apply_unless_a_finer_unit_is_set(cluster, finer, retention, roll, jitter):
    hours = {"log.retention.hours": 3, "log.roll.hours": 4, "log.roll.jitter.hours": 2}
    cluster.start(settings=EAGER | hours | finer)
    check_retention(Topic(cluster, "retained", SINGLE_BATCHES), retention)
    assert roll_after(Topic(cluster, "rolled", FOREVER | {"segment.jitter.ms": 0}), (roll, roll + 1)) == 2
    check_jitter(Topic(cluster, "jittered", FOREVER, partitions=JITTERED_PARTITIONS), roll, jitter)


def test_retention_check_interval(cluster):
    [node] = cluster.start(settings=EAGER | {"log.retention.check.interval.ms": HOUR})
    topic = Topic(cluster, "t", {"retention.ms": 0})
    topic.append(aged(MINUTE))
    settles_at(topic.offset, 0)
    node.settings["log.retention.check.interval.ms"] = 20
    node.restart()
    for offset in (1, 2):  # the first may be the check at startup
        settles_at(lambda: cluster.admin.start_offsets("t")[0], offset)
        topic.append(aged(MINUTE))


def test_file_delete_delay(cluster):
    names = ("file.delete.delay.ms", "log.segment.delete.delay.ms")
    for topic, delay in from_each_source(cluster, names, (0, HOUR, 200), {"retention.ms": 0}):
        begun = time.monotonic()
        topic.append(aged(MINUTE))
        eventually(topic.offset, "the segment has left the log")
        remaining = [".deleted"] if delay == HOUR else []
        settles_at(lambda topic=topic: [file.suffix for file in topic.files("00.log*")], remaining)
        assert remaining or time.monotonic() - begun >= delay / 1000


def test_cleanup_policy(cluster):
    names, policies = ("cleanup.policy", "log.cleanup.policy"), ("compact", "compact,delete", "", "delete")
    configs = SINGLE_BATCHES | {"retention.ms": HOUR, "min.cleanable.dirty.ratio": 0}
    for topic, policy in from_each_source(cluster, names, policies, configs):
        compacts, deletes = "compact" in policy, "delete" in policy
        topic.append(aged(2 * HOUR, b"old"))
        settles_at(topic.offset, int(deletes))
        topic.append(aged(), aged(), aged())
        expected = [0] * (not deletes) + [1] * (not compacts) + [2, 3]
        settles_at(topic.offsets, expected)
        assert topic.produce(aged(key=None))["error_code"] == (INVALID_RECORD if compacts else 0)
        deletion = {"topics": [{"name": topic.name, "partitions": [{"offset": 2}]}], "timeout_ms": MINUTE}
        refusals = error_codes(cluster.admin.call("DeleteRecords", 2, deletion))
        assert refusals == ({POLICY_VIOLATION} if policy == "compact" else set())


def test_log_directories(cluster):
    single, first, second = (cluster.directory / name for name in ("single", "first", "second"))

    def replicas(topic):
        cluster.admin.create_topic(topic, 4)
        cluster.fill(topic, 1, 1)
        node.stop()
        return [len(list(directory.glob(f"{topic}-*"))) for directory in (single, first, second)]

    node = cluster.add(settings={"log.dir": single, "log.dirs": f"{first},{second}"})
    cluster.start()
    assert replicas("spread") == [0, 2, 2]
    node.settings["cordoned.log.dirs"] = first
    node.start()
    assert replicas("cordoned") == [0, 0, 4]
    del node.settings["log.dirs"], node.settings["cordoned.log.dirs"]
    node.start()
    assert replicas("alone") == [4, 0, 0]
