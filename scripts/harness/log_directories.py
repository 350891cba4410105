"""The log directories of a broker with more than one, and moves between them."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import disks
from harness.admin import Admin
from harness.connection import Fields, error_codes
from harness.node import Node
from harness.waiting import wait_until


def describe_log_dirs(node: Node) -> Fields:
    return Admin([node]).call("DescribeLogDirs", 5, {"topics": None})


def directories_of(node: Node, topic: str, future: bool = False) -> dict[int, Path]:
    """By partition. With `future`, of the copies that moves are making."""
    return {
        partition["partition_index"]: Path(directory["log_dir"])
        for directory in describe_log_dirs(node)["results"]
        for described in directory["topics"]
        for partition in described["partitions"]
        if described["name"] == topic and partition["is_future_key"] == future
    }


def request_move(node: Node, topic: str, target: Path) -> set[int]:
    """Of the first partition. Returns the error codes."""
    directory = {"path": str(target), "topics": [{"name": topic, "partitions": [0]}]}
    return error_codes(Admin([node]).call("AlterReplicaLogDirs", 2, {"dirs": [directory]}))


def move(node: Node, topic: str, target: Path) -> None:
    def has_moved() -> bool:
        return not request_move(node, topic, target) and directories_of(node, topic).get(0) == target

    wait_until(has_moved, f"{topic} is in {target}", backoff=0.02)  # a test kills the node after a share of this time


def replica_sizes(node: Node, topic: str) -> dict[tuple[str, int], int]:
    """By log directory and partition."""
    return {
        (result["log_dir"], partition["partition_index"]): partition["partition_size"]
        for result in Admin([node]).call("DescribeLogDirs", 4, {"topics": None})["results"]
        for described in result["topics"]
        if described["name"] == topic
        for partition in described["partitions"]
    }


@contextlib.contextmanager
def frozen(disk: disks.Disk) -> Iterator[None]:
    disks.command("fsfreeze", "--freeze", disk.mount_point)
    try:
        yield
    finally:
        disks.command("fsfreeze", "--unfreeze", disk.mount_point)
