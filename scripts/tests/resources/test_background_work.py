"""Background work completes beside other work, and leaves no replica worse than it was."""

import os
import time
from pathlib import Path

import pytest

import error_lines
from harness import BROKER, KIB, MIB, wait_until
from harness.lockstep_writer import Writer

PROMPT = {"log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 100, "log.cleaner.backoff.ms": 100}
CLEANER = "kafka_log_logcleanermanager"


@pytest.mark.long
def test_retention_waits_for_a_round_of_compaction(cluster):
    [node] = cluster.start(settings=PROMPT | {"log.cleaner.io.max.bytes.per.second": 4 * MIB})
    cluster.admin.create_topic("t", configs={"segment.bytes": MIB, "retention.bytes": 8 * MIB})
    writer = Writer(cluster, "t", 600 * KIB)
    assert all(writer.write() for _ in range(16))
    cluster.admin.alter_topic("t", {"cleanup.policy": "compact,delete"})
    wait_until(lambda: writer.write() and node.metric(f"{CLEANER}_max_dirty_percent") > 50, "the log is dirty")
    wait_until(lambda: writer.write() and node.log_lines(" compacted "), "a round completes", backoff=0.3)
    cluster.admin.alter_topic("t", {"retention.ms": 1})
    wait_until(lambda: cluster.admin.start_offsets("t") == {0: len(writer.acknowledged)}, "retention has its turn")
    assert node.metric(f"{CLEANER}_uncleanable_partitions_count") == 0


def test_the_cleaner_has_the_priority_of_the_shards(cluster):
    [node] = cluster.start()
    threads = {(task / "comm").read_text().strip(): int(task.name) for task in Path(f"/proc/{node.pid}/task").iterdir()}
    assert os.getpriority(os.PRIO_PROCESS, threads["cleaner"]) == os.getpriority(os.PRIO_PROCESS, node.pid)


def test_a_new_replica_is_not_paced_as_background_work(cluster):
    _, follower = cluster.add(), cluster.add(BROKER)
    cluster.start()
    cluster.admin.create_topic("t", assignment=[[1]])
    cluster.fill("t", 8 * MIB)
    cluster.admin.reassign("t", [1, 2])
    cluster.admin.wait_for_isr("t", {1, 2})
    assert follower.metric("millrace_log_dir_background_bytes_total") == 0


@pytest.mark.long
def test_a_replica_with_a_corrupt_last_batch_stays_on_its_shard(cluster):
    [node] = cluster.start(shards=2)
    node.expect_errors(*error_lines.CORRUPT_REPLICA)
    for topic in ("t", "other"):
        cluster.admin.create_topic(topic)
        cluster.fill(topic, MIB)
    node.prefix = ["env", "TEST_SHARD_MOVES_MS=300"]
    node.restart()
    wait_until(lambda: node.log_lines("moved replica.*=other-0"), "the other replica moves")
    moves = len(node.log_lines("moved replica.*=t-0"))
    wait_until(lambda: len(node.log_lines("moved replica.*=t-0")) > moves, "a move has just ended", backoff=0.01)
    with next((node.data / "t-0").glob("*.log")).open("r+b") as segment:
        segment.seek(MIB - 10 * KIB)
        segment.write(bytes(16))
    moves = len(node.log_lines("moved replica"))
    wait_until(lambda: len(node.log_lines("moved replica")) > moves + 6, "more moves have been tried")
    cluster.fill("t", KIB)


def test_a_queued_round_holds_up_nothing_and_a_deletion_cancels_a_running_one(cluster):
    [node] = cluster.start(shards=4, settings=PROMPT | {"log.cleaner.io.max.bytes.per.second": 40 * KIB})
    admin = cluster.admin
    admin.create_topic("slow", configs={"segment.bytes": 4 * MIB})
    slow = Writer(cluster, "slow", 40 * KIB)
    assert all(slow.write() for _ in range(110))
    admin.alter_topic("slow", {"cleanup.policy": "compact"})
    wait_until(lambda: node.metric(f"{CLEANER}_max_dirty_percent") > 50, "the slow round begins")
    writers = {topic: Writer(cluster, topic, KIB) for topic in ("expired", "mistake", "table")}
    for topic, writer in writers.items():
        admin.create_topic(topic, configs={"cleanup.policy": "compact,delete", "segment.ms": 1})
        for _ in range(4):
            assert writer.write()
            time.sleep(0.1)
    admin.alter_topic("mistake", {"cleanup.policy": "delete"})
    admin.alter_topic("expired", {"retention.ms": 1})
    wait_until(lambda: admin.start_offsets("expired") == {0: 4}, "retention runs")
    admin.delete_topic("slow")
    wait_until(lambda: node.log_lines("compacted partition=table"), "the thread is free")
    assert not node.log_lines("compacted partition=(slow|mistake)")
    writers["mistake"].verify()
