"""Shared by the tests of tiered storage. To run Apache Kafka on S3, set TEST_TIER_PLUGIN to the class path of Aiven's
plugin."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Self

import paths
from harness import MIB, Admin, Cluster, Fields, error_codes, http_client, wait_until
from harness.admin import TIMEOUT_MS, TOPIC_RESOURCE
from harness.connection import LATEST
from harness.node import config_text
from process import Process

PLUGIN = "io.aiven.kafka.tieredstorage"
PLUGIN_CLASS_PATH = os.environ.get("TEST_TIER_PLUGIN")
SECRET = "secret-of-the-store"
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


class Store(Process):
    """MinIO with one bucket, inside a `with` block. A test that uses it needs the component `minio`."""

    def __init__(self, cluster: Cluster, launcher: tuple[str, ...] = ()) -> None:
        super().__init__("store", cluster.directory / "store.log")
        self.address = f"127.0.0.1:{cluster.reserve_port()}"
        self.bucket = cluster.directory / "store/bucket"
        self.bucket.mkdir(parents=True)
        storage = {
            "backend.class": f"{PLUGIN}.storage.s3.S3Storage",
            "s3.bucket.name": "bucket",
            "s3.region": "us-east-1",
            "s3.endpoint.url": f"http://{self.address}",
            "s3.path.style.access.enabled": True,
            "aws.access.key.id": "tests",
            "aws.secret.access.key": SECRET,
        }
        self.settings = SETTINGS | {f"rsm.config.storage.{name}": value for name, value in storage.items()}
        self._launcher = launcher

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def command(self) -> list[str]:
        credentials = ["MINIO_ROOT_USER=tests", f"MINIO_ROOT_PASSWORD={SECRET}"]
        variables = [*credentials, "MINIO_BROWSER=off", "MINIO_UPDATE=off", f"HOME={self.log.parent}"]
        server = [f"{paths.CACHE}/minio/bin/minio", "server", "--quiet", "--address", self.address]
        return [*self._launcher, "env", *variables, *server, str(self.bucket.parent)]

    def start(self) -> None:
        def is_ready() -> bool:
            assert self.alive(), self.log_tail()
            return http_client.request(self.address, "/minio/health/cluster").status == 200

        self.spawn()
        wait_until(is_ready, "the object store responds", retry_on=(OSError,))

    def objects(self) -> list[Path]:
        """MinIO has a directory for each."""
        return sorted(Path(path) for path, _, files in os.walk(self.bucket) if "xl.meta" in files)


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


def move(admin: Admin, topic: str, replicas: list[int], partition: int = 0) -> None:
    def is_complete() -> bool:
        request = {"timeout_ms": TIMEOUT_MS, "topics": None}
        in_progress = admin.checked_call("ListPartitionReassignments", 0, request)["topics"]
        return not in_progress and admin.partitions(topic)[partition]["replica_nodes"] == replicas

    admin.reassign(topic, replicas, partition)
    wait_until(is_complete, f"{topic}-{partition} is on {replicas}")
