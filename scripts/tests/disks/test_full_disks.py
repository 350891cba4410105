"""No writer takes a disk's reserve, and an operator frees a full disk without a restart."""

import contextlib
import time

import pytest

import error_lines
from harness import BROKER, KIB, MIB, error_codes, messages, record_batch, wait_until
from harness.commands import millrace
from harness.health import problems
from harness.lockstep_writer import Writer
from harness.messages import delete_records_request
from harness.small_disks import RESERVE, SETTINGS, free_bytes, leave_free, small_disk, start
from harness.topologies import MIN_ISR_2

LONG = pytest.mark.long
UNCLEANABLE = "kafka_log_logcleanermanager_uncleanable_partitions_count"


@pytest.mark.long
@pytest.mark.parametrize("remedy", ["retention", "records", "topic"])
def test_followers_stop_at_the_reserve_and_free_their_active_segments(cluster, remedy):
    leader, *followers = start(cluster, 3)
    admin = cluster.admin
    admin.create_topic("t", assignment=[[1, 2, 3]], configs=MIN_ISR_2)
    admin.coordinator("group")
    for node in followers:
        leave_free(node, RESERVE + 16 * MIB)
    writer = Writer(cluster, "t")
    writer.write_until_full(*followers)
    wait_until(lambda: not writer.write() and admin.isr("t") == {1}, "the followers leave the ISR")
    assert min(map(free_bytes, followers)) > 0.9 * RESERVE
    assert "disk_full" in problems(leader)
    with admin.coordinator("group").connect() as connection:
        commit = {"group_id": "group", "topics": [{"name": "t", "partitions": [{"partition_index": 0}]}]}
        assert not error_codes(connection.call("OffsetCommit", 8, commit))
    writer.verify()
    if remedy == "retention":
        admin.alter_topic("t", {"retention.ms": 1})
    elif remedy == "records":
        admin.checked_call("DeleteRecords", 2, delete_records_request("t", -1))
    else:
        admin.delete_topic("t")
        admin.create_topic("t", configs=MIN_ISR_2)
    Writer(cluster, "t", KIB).wait_for_write()
    admin.wait_for_isr("t", {1, 2, 3})


@pytest.mark.long
def test_a_complete_replica_on_a_full_disk_is_preferred_to_an_unclean_election(cluster):
    empty, full, leader = cluster.add(), cluster.add(BROKER, limits=small_disk()), cluster.add(BROKER)
    cluster.expect_errors(*error_lines.FULL_DISK)
    cluster.start(settings=SETTINGS)
    configs = {"unclean.leader.election.enable": True, "follower.replication.throttled.replicas": "0:1"}
    cluster.admin.create_topic("t", assignment=[[2, 3]], configs=configs)
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": KIB})
    cluster.fill("t", 8 * MIB, 512 * KIB)
    leave_free(full, RESERVE // 2)
    cluster.admin.wait_for_isr("t", {2, 3}, leader=3)
    cluster.admin.reassign("t", [3, 1])
    assert "would go offline" in millrace("cluster", "status", "-b", empty.address, "--can-stop", 3, status=3).stdout
    leader.stop()
    cluster.admin.wait_for_isr("t", {2}, leader=2)
    assert cluster.admin.end_offsets("t") == {0: 16}


@pytest.mark.parametrize("record_bytes", [100 * KIB, pytest.param(2 * KIB, marks=LONG)])
def test_neither_preallocation_nor_the_journal_takes_the_reserve(cluster, record_bytes):
    [node] = start(cluster, 1)
    cluster.admin.create_topic("t", 64)
    leave_free(node, RESERVE + 28 * MIB)
    writer = Writer(cluster, "t", record_bytes)
    writer.write_until_full(node)
    assert free_bytes(node) > 0.8 * RESERVE
    assert len(writer.acknowledged) * record_bytes > 10 * MIB


@pytest.mark.parametrize("file_system", ["ext4", pytest.param("xfs", marks=LONG)])
def test_a_killed_broker_starts_on_a_disk_without_a_free_byte(cluster, file_system):
    [node] = start(cluster, 1, file_system, shards=1)
    writers = [Writer(cluster, "preallocated", 512 * KIB), Writer(cluster, "journaled", KIB)]
    for writer in writers:
        cluster.admin.create_topic(writer.topic, 30)
        writer.wait_for_write()
    node.kill()
    (node.data / "reserve-0").unlink()
    leave_free(node, 0)
    node.start()
    for writer in writers:
        writer.verify()


@LONG
def test_a_full_disk_that_cannot_overwrite_in_place_loses_nothing_and_recovers(cluster):
    [node] = start(cluster, 1, "btrfs", shards=1)
    writer = Writer(cluster, "t", KIB)
    cluster.admin.create_topic("t", 30)
    cluster.admin.coordinator("g")
    writer.wait_for_write()
    leave_free(node, 0)
    writer.write_until_full(node)
    commit = messages.commit_offsets("g", "t", {0: 1})
    with node.connect(timeout=10) as connection, contextlib.suppress(TimeoutError):
        for _ in range(300):  # these may use the reserve, but need not succeed
            connection.call("OffsetCommit", 7, commit)
    node.data.with_name("filler").unlink()
    writer.wait_for_write()
    wait_until(lambda: not error_codes(cluster.admin.call("OffsetCommit", 7, commit)), "offsets are committed")
    node.restart(clean=False)
    writer.verify()


@pytest.mark.long
def test_the_safety_check_does_not_rely_on_an_idle_follower_with_a_full_disk(cluster):
    leader, _, full = start(cluster, 3)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs=MIN_ISR_2)
    leave_free(full, RESERVE // 2)
    wait_until(lambda: cluster.admin.partitions("t")[0]["offline_replicas"] == [3], "the replica is on standby")
    cluster.admin.wait_for_isr("t", {1, 2})
    assert "under_replicated" in problems(leader, "warning")
    assert "would be under" in millrace("cluster", "status", "-b", leader.address, "--can-stop", 2, status=3).stdout


def write_distinct_keys(node, keys):
    with node.connect() as connection:
        for key in keys:
            assert not error_codes(connection.produce("t", 0, record_batch([bytes(512 * KIB)], [b"%d" % key])))


def start_with_distinct_keys(cluster):
    """Compacting the first segment of the topic `t` takes 24 MiB."""
    [node] = start(cluster, 1)
    cluster.admin.create_topic("t", configs={"segment.bytes": 24 * MIB})
    write_distinct_keys(node, range(50))
    node.restart()
    return node


def test_a_round_of_compaction_that_does_not_fit_waits_for_space(cluster):
    node = start_with_distinct_keys(cluster)
    leave_free(node, RESERVE)
    cluster.admin.alter_topic("t", {"cleanup.policy": "compact"})
    wait_until(lambda: node.metric(UNCLEANABLE) == 1, "the log is uncleanable")
    node.data.with_name("filler").unlink()
    wait_until(lambda: node.log_lines(" compacted "), "the round completes")
    assert len(node.log_lines("compaction failed")) == 1


@LONG
def test_the_deletion_of_its_replaced_segments_does_not_repeat_a_round_that_does_not_fit(cluster):
    node = start_with_distinct_keys(cluster)
    cluster.admin.alter_topic("t", {"segment.bytes": 60 * MIB, "file.delete.delay.ms": 3000})
    write_distinct_keys(node, range(50, 175))
    node.restart()
    first_segment = min(node.data.glob("t-0/*.log"))
    inode = first_segment.stat().st_ino
    leave_free(node, RESERVE + 26 * MIB)
    cluster.admin.alter_topic("t", {"cleanup.policy": "compact"})
    wait_until(lambda: node.metric(UNCLEANABLE) == 1, "the second segment does not fit")
    assert first_segment.stat().st_ino != inode, "the first segment was not replaced"
    wait_until(lambda: free_bytes(node) > RESERVE + 20 * MIB, "the space of the replaced segment is free")
    time.sleep(6 * SETTINGS["log.cleaner.backoff.ms"] / 1000)
    assert len(node.log_lines("compaction failed")) == 1


@pytest.mark.long
@pytest.mark.parametrize("left_bytes", [0, RESERVE // 4])
def test_compaction_resumes_after_another_process_has_filled_the_disk_during_a_round(cluster, left_bytes):
    node = start_with_distinct_keys(cluster)
    rate = "log.cleaner.io.max.bytes.per.second"
    cluster.admin.alter_brokers({rate: 6 * MIB})
    cluster.admin.alter_topic("t", {"cleanup.policy": "compact"})
    wait_until(lambda: list(node.data.glob("t-0/*.cleaned")), "the round writes a segment")
    leave_free(node, left_bytes)
    wait_until(lambda: node.metric(UNCLEANABLE) == 1, "the log is uncleanable")
    assert not node.log_lines(" compacted ")
    node.data.with_name("filler").unlink()
    wait_until(lambda: list(node.data.glob("t-0/*.cleaned")), "the round is retried")
    assert node.metric(UNCLEANABLE) == 1 or node.log_lines(" compacted "), "a retry counts as a success"
    wait_until(lambda: node.log_lines(" compacted "), "the round completes")
    wait_until(lambda: node.metric(UNCLEANABLE) == 0, "the log is cleanable")


@LONG
def test_a_lower_segment_time_lets_compaction_free_a_full_disk(cluster):
    [node] = start(cluster, 1)
    cluster.admin.create_topic("t", configs={"cleanup.policy": "compact"})
    leave_free(node, RESERVE + 20 * MIB)
    writer = Writer(cluster, "t")
    writer.write_until_full(node)
    cluster.admin.alter_topic("t", {"segment.ms": 100})
    writer.wait_for_write()
