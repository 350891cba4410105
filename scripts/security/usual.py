"""Common requests of the security tests, for the first partition of a topic."""
from caller import Caller, Fields, errors, soon
from values import batch


def new_topics(*names: str, partitions: int = 1, replicas: int = 1) -> Fields:
    return {"topics": [{"name": name, "num_partitions": partitions, "replication_factor": replicas} for name in names]}


def create_topic(admin: Caller, name: str) -> Fields:
    """Returns when a broker that is alone leads it."""
    made = admin.must("CreateTopics", 7, new_topics(name))["topics"][0]
    soon(f"{name} has a leader", lambda: not errors(admin.call("ListOffsets", 7, ends(name))))
    return made


def ends(*topics: str) -> Fields:
    return {"replica_id": -1, "topics": [{"name": name, "partitions": [{"timestamp": -1}]} for name in topics]}


def end_of(caller: Caller, topic: str) -> int:
    return caller.must("ListOffsets", 7, ends(topic))["topics"][0]["partitions"][0]["offset"]


def produce(topic: str, value: bytes = b"value") -> Fields:
    return {"acks": -1, "timeout_ms": 30_000, "topic_data": [{"name": topic, "partition_data": [{"records": batch([value])}]}]}


def fetch(topic: str, offset: int = 0, size: int = 1 << 20) -> Fields:
    return {"max_bytes": size, "topics": [{"topic": topic, "partitions": [{"fetch_offset": offset, "partition_max_bytes": size}]}]}


def join(group: str) -> Fields:
    return {"group_id": group, "session_timeout_ms": 1_200_000, "rebalance_timeout_ms": 1_200_000, "protocol_type": "tests",
            "protocols": [{"name": "range", "metadata": b"m"}]}


def quota(entity_type: str, name: str, key: str, limit: float | None) -> Fields:
    """None removes it."""
    change = {"key": key, "value": limit or 0, "remove": limit is None}
    return {"entries": [{"entity": [{"entity_type": entity_type, "entity_name": name}], "ops": [change]}]}


def broker_setting(name: str, value: object) -> Fields:
    """Of node 1, for IncrementalAlterConfigs; None removes it."""
    change = {"name": name, "config_operation": int(value is None), "value": str(value)}
    return {"resources": [{"resource_type": 4, "resource_name": "1", "configs": [change]}]}


def new_token(*renewers: str, owner: str | None = None, life_ms: int = -1) -> Fields:
    return {"owner_principal_type": owner and "User", "owner_principal_name": owner, "renewers": principals(*renewers),
            "max_lifetime_ms": life_ms}


def principals(*names: str) -> list[Fields]:
    return [{"principal_type": "User", "principal_name": name} for name in names]
