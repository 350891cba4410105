"""What a replica keeps on disk: the high watermark checkpoint, and tombstones and transaction markers for absent replicas."""
from __future__ import annotations

import itertools
import shutil
from collections.abc import Callable

from cluster import Node
from confluent_kafka import Producer
from harness import TIMEOUT, Lab, case, consume, numbers, produce, request, stop_and_compare, stop_cleanly, wait_for, wait_for_isr

FREQUENT_CHECKPOINTS = {"replica.high.watermark.checkpoint.interval.ms": 100}
EAGER_CLEANER = FREQUENT_CHECKPOINTS | {"log.cleaner.backoff.ms": 50, "log.initial.task.delay.ms": 0}
COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": 100, "segment.ms": 100, "min.cleanable.dirty.ratio": 0.001}
# Enough rounds of the cleaner to drop a record, set the delete horizon of its tombstone or marker, and drop that.
CLEANER_ROUNDS = 6


def fetch_high_watermark(node: Node, topic: str, partition: int = 0) -> int:
    """As a consumer's fetch reports it; -1 after an error."""
    partitions = [{"partition": partition, "fetch_offset": 0, "partition_max_bytes": 1}]
    response = request(node, "Fetch", 4, {"replica_id": -1, "max_bytes": 1, "topics": [{"topic": topic, "partitions": partitions}]})
    return int(response["responses"][0]["partitions"][0]["high_watermark"])


def is_checkpointed(node: Node, high_watermark: int) -> bool:
    return any(f" 0 {high_watermark} " in file.read_text() for file in node.data.glob("high-watermarks.*[0-9]"))


@case
def high_watermark_survives_restart(lab: Lab) -> None:
    """With too few in-sync replicas a restarted leader serves what was committed, and nothing else."""
    leader, follower = lab.start_cluster(2, **{"replica.high.watermark.checkpoint.interval.ms": 3_600_000})
    lab.create_topic(leader, "t", "1:2", min_insync_replicas=2)
    produce(leader, "t", numbers(100))
    stop_cleanly(follower)
    wait_for_isr(leader, "t", {1})
    produce(leader, "t", ["uncommitted"], "-X", "acks=1")
    stop_cleanly(leader)
    leader.settings["millrace.shards"] = lab.shards + 1
    lab.start(leader)
    wait_for_isr(leader, "t", {1}, leader=1)
    wait_for("the leader has opened the partition", lambda: fetch_high_watermark(leader, "t") >= 0, leader)
    assert fetch_high_watermark(leader, "t") == 100
    assert consume(leader, "t", "-c", "100") == numbers(100)


@case
def high_watermark_survives_resharding(lab: Lab) -> None:
    """One shard replaces its checkpoint file, and the new owners of its former partitions have nothing to write."""
    partitions = range(12)  # several on each shard, before and after
    leader, follower = lab.start_cluster(2, millrace_shards=4)
    lab.create_topic(leader, "t", ",".join("1:2" for _ in partitions), min_insync_replicas=2)
    lab.create_topic(leader, "busy", "1:2", min_insync_replicas=1)
    for partition in partitions:
        produce(leader, "t", ["record"], partition=partition)
    stop_cleanly(follower)
    wait_for_isr(leader, "t", {1})
    leader.settings["millrace.shards"] = 3
    for _ in range(2):
        stop_cleanly(leader)
        lab.start(leader)
        produce(leader, "busy", ["record"])
    wait_for("the partitions are open", lambda: all(fetch_high_watermark(leader, "t", index) >= 0 for index in partitions), leader)
    assert {fetch_high_watermark(leader, "t", index) for index in partitions} == {1}


@case
def high_watermark_after_unclean_election(lab: Lab) -> None:
    """The line of a partition's former shard has a higher epoch than the truncated log, and must not replace the current one."""
    partitions = range(8)
    one, two = lab.start_cluster(2, millrace_shards=4)
    lab.create_topic(one, "t", ",".join("1:2" for _ in partitions), min_insync_replicas=1)

    def wait_for_all(leader: Node, isr: set[int]) -> None:
        for partition in partitions:
            wait_for_isr(leader, "t", isr, leader.node_id, partition)

    for partition in partitions:
        produce(one, "t", numbers(10), partition=partition)
    stop_cleanly(two)
    stop_cleanly(one)
    lab.start(one)
    wait_for_all(one, {1})
    for partition in partitions:
        produce(one, "t", ["truncated"], partition=partition)
    stop_cleanly(one)
    lab.start(two)
    lab.tool("LeaderElectionCommand", two, "--election-type", "unclean", "--all-topic-partitions", status=None)
    wait_for_all(two, {2})
    one.settings["millrace.shards"] = 5
    lab.start(one)
    wait_for_all(two, {1, 2})
    stop_cleanly(two)
    wait_for_all(one, {1})
    wait_for("everything is committed", lambda: all(fetch_high_watermark(one, "t", index) == 10 for index in partitions), one)
    lab.tool("ConfigCommand", one, "--alter", "--entity-type", "topics", "--entity-name", "t", "--add-config", "min.insync.replicas=2")
    stop_cleanly(one)
    lab.start(one)
    wait_for("the partitions are open", lambda: all(fetch_high_watermark(one, "t", index) >= 0 for index in partitions), one)
    assert {fetch_high_watermark(one, "t", index) for index in partitions} == {10}


@case
def high_watermark_survives_crash(lab: Lab) -> None:
    leader, follower = lab.start_cluster(2, **FREQUENT_CHECKPOINTS)
    lab.create_topic(leader, "t", "1:2", min_insync_replicas=2)
    produce(leader, "t", numbers(100))
    stop_cleanly(follower)
    wait_for_isr(leader, "t", {1})
    wait_for("the high watermark is checkpointed", lambda: is_checkpointed(leader, 100), leader)
    leader.kill()
    lab.start(leader)
    lab.tool("LeaderElectionCommand", leader, "--election-type", "unclean", "--topic", "t", "--partition", "0", status=None)
    wait_for("the leader has opened the partition", lambda: fetch_high_watermark(leader, "t") >= 0, leader)
    assert fetch_high_watermark(leader, "t") == 100


class CompactedTopic:
    """The topic `t` on the brokers 1 and 2, with an eager cleaner."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.first, self.second = lab.start_cluster(2, **EAGER_CLEANER)
        lab.create_topic(self.first, "t", "1:2", **COMPACTED)
        self.client = {"bootstrap.servers": self.first.bootstrap, "linger.ms": 0, "log_level": 0}
        self.producer = Producer(self.client)
        self.fillers = itertools.count()

    def put(self, key: str, value: str | None) -> None:
        self.producer.produce("t", key=key, value=value)
        assert self.producer.flush(TIMEOUT) == 0

    def fill_until(self, what: str, check: Callable[[], object]) -> None:
        """Only new records make the cleaner run."""
        def is_reached() -> object:
            self.put("filler", str(next(self.fillers)))
            return check()
        wait_for(what, is_reached, self.first)

    def compact(self, node: Node) -> None:
        rounds = node.said("compacted partition=t-0") + CLEANER_ROUNDS
        self.fill_until("the cleaner has run", lambda: node.said("compacted partition=t-0") >= rounds)

    def keys(self) -> dict[str, bool]:
        """Whether the last committed record of each key has a value."""
        lines = consume(self.first, "t", "-f", "%k %S\n", "-X", "isolation.level=read_committed")
        return {key: size != "-1" for key, size in map(str.split, lines)}

    def lead_on_second(self) -> None:
        wait_for_isr(self.first, "t", {1, 2})
        self.lab.reassign(self.first, "t", [2, 1])
        self.lab.elect(self.first, "t")
        wait_for_isr(self.first, "t", {1, 2}, leader=2)
        self.put("filler", "last")


@case
def tombstones_and_markers_wait_for_absent_replica(lab: Lab) -> None:
    topic = CompactedTopic(lab)
    first, second = topic.first, topic.second
    lab.create_topic(first, "__transaction_state", "1", cleanup_policy="compact")
    topic.put("deleted", "old")
    transactional = Producer(topic.client | {"transactional.id": "x"})
    transactional.init_transactions(TIMEOUT)
    transactional.begin_transaction()
    transactional.produce("t", key="aborted", value="never")
    assert transactional.flush(TIMEOUT) == 0
    stop_cleanly(second)
    wait_for_isr(first, "t", {1})
    transactional.abort_transaction(TIMEOUT)
    topic.put("deleted", None)
    transactional.begin_transaction()
    transactional.produce("t", key="committed", value="yes")
    transactional.commit_transaction(TIMEOUT)
    topic.compact(first)
    assert topic.keys() == {"deleted": False, "committed": True, "filler": True}
    stalled = 'millrace_stalled_partitions{activity="compaction"'
    wait_for("the absent replica shows in the metric", lambda: lab.metric(first, stalled) == 1, first)
    assert first.said("tombstones and transaction markers are kept")

    lab.start(second)
    topic.lead_on_second()
    assert {key for key, has_value in topic.keys().items() if has_value} == {"committed", "filler"}
    assert not first.said("replicates the partition again")
    topic.fill_until("the tombstone is removed", lambda: "deleted" not in topic.keys())
    wait_for("the stall has ended", lambda: lab.metric(first, stalled) == 0, first)


@case
def restored_replica_does_not_bring_back_deleted_keys(lab: Lab) -> None:
    """It discards its log, but not for a leader that is corrupt."""
    topic = CompactedTopic(lab)
    first, second = topic.first, topic.second
    topic.put("deleted", "old")
    stop_cleanly(second)
    backup = shutil.copytree(second.data, lab.directory / "backup")
    lab.start(second)
    wait_for_isr(first, "t", {1, 2})
    topic.put("deleted", None)
    topic.fill_until("the tombstone is removed", lambda: "deleted" not in topic.keys())
    stop_cleanly(second)
    shutil.rmtree(second.data)
    shutil.move(backup, second.data)
    stop_cleanly(first)
    marker = first.data / "t-0" / "corrupt-replica"
    marker.touch()
    lab.start(first, second)
    recopy = "replicates the partition again"
    wait_for("the leader responds to the follower", lambda: second.said("KAFKA_STORAGE_ERROR") or first.said(recopy), first, second)
    assert not first.said(recopy)
    stop_cleanly(first)
    marker.unlink()
    lab.start(first)
    topic.lead_on_second()
    assert topic.keys() == {"filler": True}


@case
def replicas_that_missed_no_tombstone_keep_their_logs(lab: Lab) -> None:
    """Nothing has been compacted. One follower is restored from a backup; the leader has no checkpoint, as after an upgrade."""
    upgraded, other, restored = lab.start_cluster(3, **FREQUENT_CHECKPOINTS)
    lab.create_topic(other, "t", "1:2:3", cleanup_policy="compact")
    records = [f"{number}:value" for number in numbers(30)]
    produce(other, "t", records[:10], "-K:")
    stop_cleanly(restored)
    backup = shutil.copytree(restored.data, lab.directory / "backup")
    lab.start(restored)
    wait_for_isr(other, "t", {1, 2, 3})
    produce(other, "t", records[10:20], "-K:")
    stop_cleanly(restored)
    shutil.rmtree(restored.data)
    shutil.move(backup, restored.data)
    stop_cleanly(upgraded)
    for file in upgraded.data.glob("high-watermarks.*"):
        file.unlink()
    produce(other, "t", records[20:], "-K:")
    lab.start(upgraded)
    wait_for_isr(other, "t", {1, 2})
    lab.elect(other, "t")
    wait_for_isr(upgraded, "t", {1, 2}, leader=1)
    wait_for("the high watermark is checkpointed", lambda: is_checkpointed(upgraded, 30), upgraded)
    lab.start(restored)
    wait_for_isr(upgraded, "t", {1, 2, 3})
    assert not upgraded.said("replicates the partition again")
    stop_and_compare([restored, other, upgraded], "t-0")
