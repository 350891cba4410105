"""Common requests. Those about a topic are for its first partition."""

from collections.abc import Iterable

from harness.admin import BROKER_RESOURCE, config_changes
from harness.connection import LATEST, Fields, produce_request
from harness.records import record_batch
from harness.units import MIB

LONG_SESSION_MS = 1_200_000


def create_topics(*names: str, partitions: int = 1, replicas: int = 1) -> Fields:
    return {"topics": [{"name": name, "num_partitions": partitions, "replication_factor": replicas} for name in names]}


def list_offsets(*topics: str) -> Fields:
    return {"replica_id": -1, "topics": [{"name": name, "partitions": [{"timestamp": LATEST}]} for name in topics]}


def produce(topic: str, value: bytes = b"value") -> Fields:
    return produce_request(topic, {0: record_batch([value])})


def fetch(topic: str, offset: int = 0, size: int = MIB) -> Fields:
    """Does not wait for records."""
    partition = {"fetch_offset": offset, "partition_max_bytes": size}
    return {"max_bytes": size, "topics": [{"topic": topic, "partitions": [partition]}]}


def join_group(group: str) -> Fields:
    return {
        "group_id": group,
        "session_timeout_ms": LONG_SESSION_MS,
        "rebalance_timeout_ms": LONG_SESSION_MS,
        "protocol_type": "tests",
        "protocols": [{"name": "range", "metadata": b"m"}],
    }


def commit_offsets(group: str, topic: str, offsets: dict[int, int]) -> Fields:
    partitions = [{"partition_index": index, "committed_offset": offset} for index, offset in offsets.items()]
    return {"group_id": group, "topics": [{"name": topic, "partitions": partitions}]}


def alter_quota(entity_type: str, name: str, key: str, limit: float | None) -> Fields:
    """None removes the quota."""
    change = {"key": key, "value": limit or 0, "remove": limit is None}
    return {"entries": [{"entity": [{"entity_type": entity_type, "entity_name": name}], "ops": [change]}]}


def alter_broker_config(name: str, value: object, node_id: int = 1) -> Fields:
    """For IncrementalAlterConfigs. None deletes the config."""
    return config_changes(BROKER_RESOURCE, node_id, {name: value})


def create_token(*renewers: str, owner: str | None = None, lifetime_ms: int = -1) -> Fields:
    return {
        "owner_principal_type": owner and "User",
        "owner_principal_name": owner,
        "renewers": principals(*renewers),
        "max_lifetime_ms": lifetime_ms,
    }


def principals(*names: str) -> list[Fields]:
    return [{"principal_type": "User", "principal_name": name} for name in names]


def delete_records_request(
    topic: str, offset: int, timeout_ms: int = 30000, partitions: Iterable[int] = (0,)
) -> Fields:
    deletions = [{"partition_index": index, "offset": offset} for index in partitions]
    return {"topics": [{"name": topic, "partitions": deletions}], "timeout_ms": timeout_ms}
