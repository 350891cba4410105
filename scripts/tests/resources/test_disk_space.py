"""Disk space follows the records that are retained."""

import shutil
import subprocess

import pytest
from confluent_kafka import Producer

import clock
import paths
from harness import BROKER, KIB, MIB, TIMEOUT, error_codes, record_batch, wait_until
from harness.segments import wait_for_segment

PROMPT_CLEANUP = {
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 100,
    "log.segment.delete.delay.ms": 0,
    "log.cleaner.backoff.ms": 100,
}
REMOTE_LOG_METADATA = "__remote_log_metadata"


def test_a_follower_deletes_its_expired_active_segment(cluster):
    _, follower = cluster.start(2, settings=PROMPT_CLEANUP)
    cluster.admin.create_topic("events", assignment=[[1, 2]])
    cluster.fill("events", 4 * MIB)
    assert follower.disk_use("events-0") > 3 * MIB
    cluster.admin.alter_topic("events", {"retention.ms": 1})
    wait_until(lambda: follower.disk_use("events-0") < 100 * KIB, "the follower frees the space")
    follower.restart(clean=False)
    cluster.fill("events", MIB)
    wait_until(lambda: cluster.admin.isr("events") == {1, 2}, "the follower continues")


def test_a_jump_of_the_clock_suspends_only_retention_by_age(cluster, monkeypatch):
    node, seconds_ahead = cluster.add(), cluster.directory / "seconds-ahead"
    launcher = clock.command(clock.build(cluster.directory), seconds_ahead)
    monkeypatch.setattr(node, "launcher", lambda: launcher)
    cluster.expect_errors("the wall clock jumped ahead")
    cluster.start(settings=PROMPT_CLEANUP)
    cluster.admin.create_topic(
        "events", 2, configs={"retention.ms": 600_000, "retention.bytes": 2 * MIB, "segment.bytes": MIB}
    )
    seconds_ahead.write_text("900")
    wait_until(lambda: node.log_lines("the wall clock jumped ahead"), "the jump is logged")
    cluster.fill("events", 6 * MIB, batch_bytes=64 * KIB)
    wait_until(lambda: min(cluster.admin.start_offsets("events").values()) >= 48, "half of the 96 batches are deleted")
    assert max(cluster.admin.start_offsets("events").values()) <= 64, "2 MiB stay although they appear expired"


@pytest.mark.long
def test_one_retention_check_deletes_any_number_of_segments(cluster):
    segments = 1050
    [node] = cluster.start(settings=PROMPT_CLEANUP)
    cluster.admin.create_topic("events", configs={"segment.ms": 1, "retention.ms": -1})
    with node.connect() as connection:
        for index in range(segments):
            assert not error_codes(connection.produce("events", 0, record_batch([b"value"], timestamp=10 * index)))
    cluster.admin.alter_topic("events", {"retention.ms": 1})
    lines = wait_until(lambda: node.log_lines("retention deleted old segments"), "the segments expire")
    assert f"segments={segments}" in lines[0]


def test_small_partitions_preallocate_little(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("events", 20)
    cluster.fill("events", 100 * KIB, batch_bytes=100 * KIB)
    wait_until(lambda: node.disk_use("events-*") >= 20 * 100 * KIB, "the segments are written", retry_on=(LookupError,))
    assert node.disk_use("events-*") < 20 * 400 * KIB


@pytest.mark.long
def test_a_topic_that_only_a_snapshot_lacks_is_marked_as_stray(cluster):
    cluster.add()
    node = cluster.add(BROKER)
    cluster.start(settings={"metadata.log.max.record.bytes.between.snapshots": 1000})
    cluster.admin.create_topic("events", assignment=[[1, 2]])
    cluster.fill("events", MIB)
    node.stop()
    cluster.admin.delete_topic("events")
    for index in range(30):
        cluster.admin.create_topic(f"other-{index}", 5)
    node.start()
    assert not (node.data / "events-0").exists()
    assert node.disk_use("events-0.*-stray") >= MIB
    assert node.log_lines("found stray partition directory .*events-0")
    node.stop()
    subprocess.run([paths.MILLRACE, "log", "verify", node.data], check=True)
    shutil.rmtree(next(node.data.glob("*-stray")))
    node.start()
    assert "events" not in (node.data / "inventory").read_text()


def test_journal_entries_outlast_a_startup_without_their_topic_and_directory(cluster):
    [node] = cluster.start()
    node.expect_errors("partition offline .* after log recovery")
    metadata, aside = node.data / "__cluster_metadata-0", cluster.directory
    node.stop()
    shutil.copytree(metadata, aside / "older")
    node.start()
    cluster.admin.create_topic("events")
    cluster.fill("events", MIB)
    wait_for_segment(node.data / "events-0")
    cluster.fill("events", 1000, batch_bytes=100)
    node.kill()
    metadata.rename(aside / "newer")
    (aside / "older").rename(metadata)
    (node.data / "events-0").rename(aside / "events-0")
    node.start()
    node.stop()
    shutil.rmtree(metadata)
    (aside / "newer").rename(metadata)
    (aside / "events-0").rename(node.data / "events-0")
    node.start()
    assert cluster.admin.end_offsets("events") == {0: 26}


@pytest.mark.long
def test_deleted_topics_leave_the_inventory_without_a_restart(cluster):
    [node] = cluster.start()
    for topic, partitions in {"kept": 4, "deleted": 300}.items():
        cluster.admin.create_topic(topic, partitions)
        cluster.fill(topic, 300 * KIB, batch_bytes=300 * KIB)

    def lines(topic: str) -> int:
        return sum(file.read_text().count(f" {topic} ") for file in node.data.glob("inventory.?"))

    wait_until(lambda: lines("deleted") == 300, "all partitions are listed")
    cluster.admin.delete_topic("deleted")
    wait_until(lambda: lines("deleted") < 100, "the inventory is compacted")
    cluster.admin.create_topic("later", 4)
    cluster.fill("later", MIB)
    wait_until(lambda: lines("later") == lines("kept") == 4, "the other topics are listed")


def test_compaction_reads_the_largest_batch_that_the_broker_accepts(cluster):
    [node] = cluster.start(settings=PROMPT_CLEANUP | {"millrace.decompressed.bytes.max": 200 * MIB})
    cluster.admin.create_topic("events", configs={"cleanup.policy": "compact", "segment.ms": 1})
    producer = Producer(cluster.client_config() | {"compression.type": "zstd", "message.max.bytes": 200 * MIB})
    for value in (bytes(130 * MIB), b"value"):
        producer.produce("events", value, b"key")
        producer.flush(TIMEOUT)
    assert cluster.admin.end_offsets("events") == {0: 2}
    wait_until(lambda: node.log_lines("compacted|uncleanable"), "a round ends")
    assert not node.log_lines("uncleanable")


@pytest.mark.parametrize("metadata_leader", [1, 2])
def test_remote_log_metadata_is_read_from_its_log_start_offset(cluster, metadata_leader):
    bucket = cluster.directory / "bucket"
    bucket.mkdir()
    tier = {
        "remote.log.storage.system.enable": True,
        "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
        "rsm.config.storage.root": bucket,
        "remote.log.manager.task.interval.ms": 100,
    }
    tiered = {"remote.storage.enable": True, "segment.bytes": MIB, "local.retention.ms": 1}
    cluster.add()
    node = cluster.add(BROKER)
    cluster.start(settings=PROMPT_CLEANUP | tier)
    admin = cluster.admin
    admin.create_topic(REMOTE_LOG_METADATA, assignment=[[metadata_leader]])

    def move_to_tier(topic: str) -> None:
        admin.create_topic(topic, assignment=[[node.id]], configs=tiered)
        cluster.fill(topic, 2 * MIB)
        wait_until(lambda: list(bucket.glob(f"**/{topic}-*/**/*.log")), f"{topic} is copied", retry_on=(OSError,))
        wait_until(lambda: node.disk_use(f"{topic}-0") < 100 * KIB, f"{topic} is only in the remote tier")

    move_to_tier("deleted")
    admin.delete_topic("deleted")
    wait_until(lambda: not list(bucket.rglob("*.log")), "its objects are deleted", retry_on=(OSError,))
    obsolete = {"partition_index": 0, "offset": admin.end_offsets(REMOTE_LOG_METADATA)[0]}
    move_to_tier("events")
    with admin.leader(REMOTE_LOG_METADATA).connect() as connection:
        request = {"topics": [{"name": REMOTE_LOG_METADATA, "partitions": [obsolete]}], "timeout_ms": 10_000}
        assert not error_codes(connection.call("DeleteRecords", 2, request))
    node.restart()
    with node.connect() as connection:
        wait_until(lambda: connection.fetch("events", {0: 0})[0]["records"], "remote records are served")
