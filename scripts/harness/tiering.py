"""The settings of tiered storage, and the offsets of a tiered partition.

To run Apache Kafka on S3, set TEST_TIER_PLUGIN to the class path of Aiven's plugin."""

import os

from harness.admin import Admin
from harness.connection import LATEST, Fields
from harness.units import MIB
from harness.waiting import wait_until

PLUGIN = "io.aiven.kafka.tieredstorage"
PLUGIN_CLASS_PATH = os.environ.get("TEST_TIER_PLUGIN")
EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING = -4, -5, -6
# With the configs TIERED and records of 10 kB, a partition whose sealed segments are copied keeps fewer than these.
LOCAL_RECORDS_MAX = 250
TIERED = {
    "remote.storage.enable": True,
    "segment.bytes": MIB,
    "local.retention.bytes": MIB,
    "retention.ms": -1,
    "file.delete.delay.ms": 0,
}
SETTINGS = {
    "remote.log.storage.system.enable": True,
    "remote.log.manager.task.interval.ms": 200,
    "millrace.remote.orphan.ms": 2000,
    "remote.log.storage.manager.class.name": f"{PLUGIN}.RemoteStorageManager",
    "remote.log.storage.manager.class.path": PLUGIN_CLASS_PATH or "none",
    "remote.log.metadata.manager.listener.name": "PLAINTEXT",
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 500,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 7,
    "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
    "rlmm.config.remote.log.metadata.topic.min.isr": 1,
    "transaction.state.log.num.partitions": 1,
    "rsm.config.chunk.size": 4 * MIB,
    "rsm.config.key.prefix": "tests/",
    "rsm.config.fetch.chunk.cache.class": f"{PLUGIN}.fetch.cache.MemoryChunkCache",
    "rsm.config.fetch.chunk.cache.size": 128 * MIB,
}


def offset(admin: Admin, topic: str, timestamp: int) -> int:
    """Of the first partition, from its leader. An error is retried, so -1 means that there is no such offset."""
    topics = [{"name": topic, "partitions": [{"timestamp": timestamp}]}]
    request = {"replica_id": -1, "timeout_ms": 30_000, "topics": topics}

    def listed() -> Fields:
        return Admin([admin.leader(topic)]).checked_call("ListOffsets", 11, request)["topics"][0]["partitions"][0]

    return wait_until(listed, f"the leader of {topic} lists offsets", retry_on=(AssertionError,))["offset"]


def wait_until_tiered(admin: Admin, topic: str) -> None:
    def is_tiered() -> bool:
        return offset(admin, topic, EARLIEST_LOCAL) > max(0, offset(admin, topic, LATEST) - LOCAL_RECORDS_MAX)

    wait_until(is_tiered, f"most of {topic} is only in the remote tier", backoff=0.2)
