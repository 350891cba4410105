"""The log directories of a broker with more than one, and moves between them."""

from pathlib import Path

from harness import Admin, error_codes, wait_until


def describe_log_dirs(node):
    return Admin([node]).call("DescribeLogDirs", 5, {"topics": None})


def directories_of(node, topic, future=False):
    """By partition. With `future`, of the copies that moves are making."""
    return {
        partition["partition_index"]: Path(directory["log_dir"])
        for directory in describe_log_dirs(node)["results"]
        for described in directory["topics"]
        for partition in described["partitions"]
        if described["name"] == topic and partition["is_future_key"] == future
    }


def request_move(node, topic, target):
    """Of the first partition. Returns the error codes."""
    directory = {"path": str(target), "topics": [{"name": topic, "partitions": [0]}]}
    return error_codes(Admin([node]).call("AlterReplicaLogDirs", 2, {"dirs": [directory]}))


def move(node, topic, target):
    def has_moved():
        return not request_move(node, topic, target) and directories_of(node, topic).get(0) == target

    wait_until(has_moved, f"{topic} is in {target}", backoff=0.02)  # a test kills the node after a share of this time
