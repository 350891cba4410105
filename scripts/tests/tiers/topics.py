"""Creating, altering and moving tiered topics."""

from collections.abc import Mapping

from harness import Admin, Fields, error_codes, wait_until
from harness.admin import TIMEOUT_MS, TOPIC_RESOURCE
from harness.node import config_text


def create(admin: Admin, topic: str, configs: Mapping[str, object]) -> set[int]:
    """Returns the error codes. The topic has one replica, on broker 1."""
    described = {
        "name": topic,
        "num_partitions": -1,
        "replication_factor": -1,
        "assignments": [{"partition_index": 0, "broker_ids": [1]}],
        "configs": _entries(configs),
    }
    return error_codes(admin.call("CreateTopics", 7, {"topics": [described]}))


def alter(admin: Admin, topic: str, configs: Mapping[str, object]) -> set[int]:
    """Returns the error codes."""
    return admin.alter_errors(TOPIC_RESOURCE, topic, configs)


def _entries(configs: Mapping[str, object]) -> list[Fields]:
    return [{"name": name, "value": config_text(value)} for name, value in configs.items()]


def move(admin: Admin, topic: str, replicas: list[int], partition: int = 0) -> None:
    def is_complete() -> bool:
        request = {"timeout_ms": TIMEOUT_MS, "topics": None}
        in_progress = admin.checked_call("ListPartitionReassignments", 0, request)["topics"]
        return not in_progress and admin.partitions(topic)[partition]["replica_nodes"] == replicas

    admin.reassign(topic, replicas, partition)
    wait_until(is_complete, f"{topic}-{partition} is on {replicas}")
