"""Clusters on disks with little free space."""

import contextlib
import os
import shutil

import error_lines
from harness.cluster import Cluster
from harness.disk import Disk
from harness.node import Limits, Node
from harness.units import KIB, MIB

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


def small_disk(file_system: str = "ext4") -> Limits:
    return Limits(disk=Disk(size=512 * MIB, file_system=file_system))


def start(cluster: Cluster, nodes: int, file_system: str = "ext4", shards: int | None = None) -> list[Node]:
    cluster.expect_errors(*error_lines.FULL_DISK)
    return cluster.start(nodes, limits=small_disk(file_system), shards=shards, settings=SETTINGS)


def free_bytes(node: Node) -> int:
    return shutil.disk_usage(node.data).free


def leave_free(node: Node, target: int) -> None:
    """Takes the rest as another process would. A target of 0 also takes the blocks that ext4 keeps for root."""
    filler = node.data.with_name("filler")
    with filler.open("ab") as file:
        for step in (16 * MIB, MIB, 4 * KIB):
            with contextlib.suppress(OSError):
                while not target or free_bytes(node) - step >= target:
                    os.posix_fallocate(file.fileno(), filler.stat().st_size, step)
