"""Clusters on disks with little free space, and a producer that fills them."""

import contextlib
import os
import shutil
import time

import error_lines
from harness import KIB, MIB, Disk, Limits, batches, produce_request, record_batch, wait_until
from harness.commands import json_rows, millrace
from harness.connection import PRODUCE_VERSION

RESERVE = 32 * MIB
SETTINGS = {
    "millrace.disk.reserve.bytes": RESERVE,
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 500,
    "log.cleaner.backoff.ms": 500,
    "auto.leader.rebalance.enable": True,
    "leader.imbalance.check.interval.seconds": 1,
    "replica.fetch.backoff.ms": 200,
}
# Several intervals of healing and of the preferred leader election.
STILL_SECONDS = 3
PRODUCE_TIMEOUT_MS = 1000


def small_disk(file_system="ext4"):
    return Limits(disk=Disk(size=512 * MIB, file_system=file_system))


def start(cluster, nodes, file_system="ext4", shards=None):
    cluster.expect_errors(*error_lines.FULL_DISK)
    return cluster.start(nodes, limits=small_disk(file_system), shards=shards, settings=SETTINGS)


def free_bytes(node):
    return shutil.disk_usage(node.data).free


def leave_free(node, target):
    """Takes the rest as another process would. A target of 0 also takes the blocks that ext4 keeps for root."""
    filler = node.data.with_name("filler")
    with filler.open("ab") as file:
        for step in (16 * MIB, MIB, 4 * KIB):
            with contextlib.suppress(OSError):
                while not target or free_bytes(node) - step >= target:
                    os.posix_fallocate(file.fileno(), filler.stat().st_size, step)


def problems(node, severity="critical"):
    rows = json_rows(millrace("cluster", "status", "-b", node.address, "--json", status=None))
    return {row["name"]: row["message"] for row in rows if row["kind"] == "problem" and row["severity"] == severity}


def assert_settles(cluster, topics):
    def epochs():
        return [found["leader_epoch"] for topic in topics for found in cluster.admin.partitions(topic).values()]

    def stands_still():
        before = epochs()
        time.sleep(STILL_SECONDS)
        return epochs() == before

    wait_until(stands_still, "the leader epochs stand still")


class Writer:
    """Writes to all partitions of a topic in step, and remembers what was acknowledged."""

    def __init__(self, cluster, topic, record_bytes=256 * KIB):
        self.cluster, self.topic, self.record_bytes = cluster, topic, record_bytes
        self.acknowledged = {}

    def write(self):
        """One record for each partition. Returns whether all were acknowledged."""
        value = os.urandom(self.record_bytes)
        batch, before = record_batch([value], [b"key"]), len(self.acknowledged)
        partitions = self.cluster.admin.partitions(self.topic)
        for node in self.cluster.brokers:
            led = {index: batch for index, found in partitions.items() if found["leader_id"] == node.id}
            if not led:
                continue
            request = produce_request(self.topic, led) | {"timeout_ms": PRODUCE_TIMEOUT_MS}
            with contextlib.suppress(OSError), node.connect(timeout=5) as connection:
                for part in connection.call("Produce", PRODUCE_VERSION, request)["responses"][0]["partition_responses"]:
                    if not part["error_code"]:
                        position = (part["index"], part["base_offset"])
                        assert position not in self.acknowledged, f"{self.topic} has lost {position}"
                        self.acknowledged[position] = value
        return len(self.acknowledged) - before == len(partitions)

    def write_until_full(self, *nodes):
        def are_full():
            self.write()
            return all(node.log_lines("bytes are free below") for node in nodes)

        wait_until(are_full, "the disks reach their reserve", backoff=0)

    def wait_for_write(self):
        wait_until(self.write, f"{self.topic} accepts writes")

    def verify(self):
        """Reads up to the log end, because the high watermark of a restarted leader may wait for full followers."""
        missing = dict(self.acknowledged)

        def has_read_all():
            partitions = self.cluster.admin.partitions(self.topic)
            for index, offset in sorted(missing):
                if (index, offset) in missing and partitions[index]["leader_id"] >= 0:
                    with self.cluster.node(partitions[index]["leader_id"]).connect() as connection:
                        found = connection.fetch(self.topic, {index: offset}, replica_id=-3, max_wait_ms=0)[index]
                    for at, batch in enumerate(batches(found["records"] or b""), offset):
                        [record] = batch.records()
                        is_intact = missing.pop((index, at), record.value) == record.value
                        assert is_intact, f"{self.topic}-{index} has another record at {at}"
            return not missing

        wait_until(has_read_all, f"every acknowledged record of {self.topic} is read", retry_on=(OSError, KeyError))
