"""The settings of tiered storage."""

import functools
import subprocess
import time

import pytest

from harness import BROKER, KIB, TIMEOUT, error_codes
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
    settles_at,
    sized,
)

EARLIEST_LOCAL, LATEST_TIERED = -4, -5
REQUEST_TIMED_OUT = 7
METADATA_TOPIC = "__remote_log_metadata"
TIERED = SINGLE_BATCHES | {"remote.storage.enable": True}
COPY_RATE, FETCH_RATE = "remote.log.manager.copy.max.bytes.per.second", "remote.log.manager.fetch.max.bytes.per.second"
FAST = 1 << 40


def tiering(cluster, prefix="rsm.config."):
    (cluster.directory / "bucket").mkdir()
    return EAGER | {
        "remote.log.storage.system.enable": True,
        "remote.log.metadata.topic.num.partitions": 1,
        "remote.log.metadata.topic.replication.factor": 1,
        f"{prefix}storage.backend.class": "FileSystemStorage",
        f"{prefix}storage.root": cluster.directory / "bucket",
    }


def copies(cluster):
    return len(list(cluster.directory.glob("bucket/**/*.log")))


def offset_settles_at(topic, kind, expected):
    settles_at(functools.partial(topic.offset, kind), expected)


def remote_topic(cluster, name, *batches):
    """These batches are only in the remote tier."""
    topic = Topic(cluster, name, TIERED | {"local.retention.bytes": 0})
    topic.append(*batches)
    eventually(lambda: topic.offset(EARLIEST_LOCAL) == len(batches), "no record is local")
    return topic


def test_local_retention_ms(cluster):
    names = ("local.retention.ms", "log.local.retention.ms")
    for topic, age in from_each_source(cluster, names, (3 * HOUR, 2 * HOUR, HOUR), TIERED, tiering(cluster)):
        topic.append(aged(age + MINUTE), aged(age - 10 * MINUTE), aged())
        offset_settles_at(topic, EARLIEST_LOCAL, 1)
        assert topic.offset() == 0


def test_local_retention_bytes(cluster):
    names = ("local.retention.bytes", "log.local.retention.bytes")
    for topic, size in from_each_source(cluster, names, (3000, 1001, 0), TIERED, tiering(cluster)):
        topic.append(*[sized(1000)] * 4)
        offset_settles_at(topic, EARLIEST_LOCAL, (4000 - size) // 1000)
        assert topic.offset() == 0


def test_copy_lag_ms(cluster):
    names = ("remote.copy.lag.ms", "log.remote.copy.lag.ms")
    for topic, lag in from_each_source(cluster, names, (3 * HOUR, 2 * HOUR, HOUR), TIERED, tiering(cluster)):
        topic.append(aged(lag + MINUTE), aged(lag - 10 * MINUTE), aged())
        offset_settles_at(topic, LATEST_TIERED, 0)


def test_copy_lag_bytes(cluster):
    names, configs = ("remote.copy.lag.bytes", "log.remote.copy.lag.bytes"), TIERED | {"remote.copy.lag.ms": -1}
    for topic, lag in from_each_source(cluster, names, (3000, 1001, 1000), configs, tiering(cluster)):
        topic.append(*[sized(1000)] * 4)
        offset_settles_at(topic, LATEST_TIERED, (3000 - lag) // 1000)


def test_copying_is_enabled_and_disabled(cluster):
    cluster.start(settings=tiering(cluster))
    topic, count = Topic(cluster, "t", SINGLE_BATCHES), functools.partial(copies, cluster)
    topic.append(aged(), aged())
    settles_at(count, 0)
    alter_topic(cluster, topic, {"remote.storage.enable": True})
    settles_at(count, 1)
    alter_topic(cluster, topic, {"remote.log.copy.disable": True})
    topic.append(aged())
    settles_at(count, 1)
    alter_topic(cluster, topic, {"remote.log.copy.disable": False})
    settles_at(count, 2)
    with pytest.raises(AssertionError, match=r"add remote\.log\.delete\.on\.disable=true"):
        alter_topic(cluster, topic, {"remote.storage.enable": False})
    alter_topic(cluster, topic, {"remote.storage.enable": False, "remote.log.delete.on.disable": True})
    settles_at(count, 0)
    assert topic.offsets() == [0, 1, 2]


def test_the_system_needs_its_switch_and_the_built_in_classes(cluster):
    [node] = cluster.start(settings=tiering(cluster) | {"remote.log.storage.system.enable": False})
    with pytest.raises(AssertionError, match="Tiered storage is off"):
        Topic(cluster, "t", TIERED)
    node.stop()
    node.settings["remote.log.storage.system.enable"] = True
    for name, built_in in {
        "remote.log.storage.manager.class.name": "io.aiven.kafka.tieredstorage.RemoteStorageManager",
        "remote.log.metadata.manager.class.name": "org.apache.kafka.server.log.remote.metadata.storage."
        "TopicBasedRemoteLogMetadataManager",
    }.items():
        node.settings[name] = "com.example.Other"
        refused = subprocess.run(node.command(), capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert refused.returncode and name in refused.stderr
        node.settings[name] = built_in
    node.start()
    remote_topic(cluster, "t", aged())


@pytest.mark.parametrize(("prefix", "partitions", "replicas"), [("", 3, 1), ("metadata.", 2, 2)])
def test_prefixes_and_the_metadata_topic(cluster, prefix, partitions, replicas):
    cluster.add()
    cluster.add(BROKER)
    settings = {
        "remote.log.storage.manager.impl.prefix": "store.",
        "remote.log.metadata.manager.impl.prefix": "metadata.",
        f"{prefix}remote.log.metadata.topic.num.partitions": partitions,
        f"{prefix}remote.log.metadata.topic.replication.factor": replicas,
    }
    cluster.start(settings=tiering(cluster, "store.") | settings)
    Topic(cluster, "t", TIERED).append(aged(), aged())
    eventually(lambda: copies(cluster), "a segment is in the store")
    described = cluster.admin.partitions(METADATA_TOPIC).values()
    assert [len(partition["replica_nodes"]) for partition in described] == [replicas] * partitions


def test_task_interval(cluster):
    [node] = cluster.start(settings=tiering(cluster) | {"remote.log.manager.task.interval.ms": HOUR})
    Topic(cluster, "t", TIERED).append(aged(), aged())
    settles_at(lambda: copies(cluster), 0)
    node.settings["remote.log.manager.task.interval.ms"] = 20
    node.restart()
    settles_at(lambda: copies(cluster), 1)


def test_copy_and_fetch_rates(cluster):
    size, seconds = 64 * KIB, 0.25
    [node] = cluster.start(settings=tiering(cluster) | {COPY_RATE: 1, FETCH_RATE: 1})
    topic = Topic(cluster, "t", TIERED | {"local.retention.bytes": 0})
    topic.append(sized(size))
    offset_settles_at(topic, LATEST_TIERED, -1)
    alter_brokers(cluster, {COPY_RATE: FAST})
    offset_settles_at(topic, EARLIEST_LOCAL, 1)
    with node.connect() as connection:
        assert not connection.fetch("t", {0: 0}, max_wait_ms=100)[0]["records"]
        alter_brokers(cluster, {FETCH_RATE: FAST})
        eventually(lambda: connection.fetch("t", {0: 0})[0]["records"], "the record is read")

        alter_brokers(cluster, {COPY_RATE: int(size / seconds), FETCH_RATE: int(size / seconds)})
        begun = time.monotonic()
        topic.append(*[sized(size)] * 2)
        eventually(lambda: topic.offset(EARLIEST_LOCAL) == 3, "both segments are copied")
        copied = time.monotonic()
        for offset in (1, 2):
            eventually(lambda offset=offset: connection.fetch("t", {0: offset})[0]["records"], "the record is read")
        assert min(copied - begun, time.monotonic() - copied) >= seconds  # the first of two need not wait


def test_list_offsets_timeout(cluster):
    name, default_seconds = "remote.list.offsets.request.timeout.ms", 30
    cluster.start(settings=tiering(cluster) | {name: 100})
    remote_topic(cluster, "t", sized(64 * KIB))
    lookup = {"replica_id": -1, "topics": [{"name": "t", "partitions": [{"timestamp": 0}]}]}
    for change, seconds in (({FETCH_RATE: 1}, 0.1), ({name: 300}, 0.3)):
        alter_brokers(cluster, change)
        begun = time.monotonic()
        assert error_codes(cluster.admin.call("ListOffsets", 9, lookup)) == {REQUEST_TIMED_OUT}
        assert seconds <= time.monotonic() - begun < default_seconds


def test_remote_fetch_wait(cluster):
    name = "remote.fetch.max.wait.ms"
    [node] = cluster.start(settings=tiering(cluster) | {name: 100})
    remote_topic(cluster, "t", sized(64 * KIB))
    with node.connect() as connection:
        for change, seconds, own_wait in (({FETCH_RATE: 1}, 0.1, TIMEOUT), ({name: 700}, 0.7, 0)):
            alter_brokers(cluster, change)
            begun = time.monotonic()
            assert not connection.fetch("t", {0: 0}, max_wait_ms=int(own_wait * 1000))[0]["records"]
            assert seconds <= time.monotonic() - begun < TIMEOUT / 2


def test_pending_reads(cluster):
    limit = 9
    settings = {"remote.log.reader.max.pending.tasks": 2 * limit, "remote.fetch.max.wait.ms": 100}
    [node] = cluster.start(settings=tiering(cluster) | settings)
    remote_topic(cluster, "t", *[sized(KIB)] * (limit + 2))
    alter_brokers(cluster, {FETCH_RATE: 1})
    with node.connect() as connection:
        for offset in range(limit + 2):
            assert not connection.fetch("t", {0: offset}, max_wait_ms=0)[0]["records"]
    alter_brokers(cluster, {FETCH_RATE: FAST})
    settles_at(lambda: node.metric("kafka_server_brokertopicmetrics_remotefetchrequests_total"), limit)


def test_conflicting_retention_defaults_are_rejected(cluster):
    cluster.start(settings={"log.retention.hours": 1, "log.retention.bytes": KIB})
    for name, rejected, accepted in (
        ("log.retention.ms", 0, HOUR),
        ("log.local.retention.ms", HOUR + 1, HOUR),
        ("log.local.retention.bytes", -1, KIB),
    ):
        with pytest.raises(AssertionError, match=f"{name} .*must"):
            cluster.admin.alter_brokers({name: rejected})
        cluster.admin.alter_brokers({name: accepted})
