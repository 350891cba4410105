"""Shared by the tiered storage tests. To run Apache Kafka on S3, set TEST_TIER_PLUGIN to the class path of Aiven's plugin."""
import os
import pathlib

import paths
from caller import Caller, errors, soon
from node_access import http
from process import Process
from servers import Servers

PLUGIN = "io.aiven.kafka.tieredstorage"
SECRET = "secret-of-the-store"
LATEST, EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING = -1, -2, -4, -5, -6
TIERED = {"remote.storage.enable": "true", "segment.bytes": 1 << 20, "local.retention.bytes": 1 << 20, "retention.ms": -1,
          "file.delete.delay.ms": 0}
SETTINGS: dict[str, object] = {
    "remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": 200, "millrace.remote.orphan.ms": 2000,
    "remote.log.storage.manager.class.name": f"{PLUGIN}.RemoteStorageManager",
    "remote.log.storage.manager.class.path": os.environ.get("TEST_TIER_PLUGIN", "none"),
    "remote.log.metadata.manager.listener.name": "PLAINTEXT", "log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 500,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 7, "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
    "rlmm.config.remote.log.metadata.topic.min.isr": 1, "transaction.state.log.num.partitions": 1,
    "rsm.config.chunk.size": 4 << 20, "rsm.config.key.prefix": "tests/",
    "rsm.config.fetch.chunk.cache.class": f"{PLUGIN}.fetch.cache.MemoryChunkCache", "rsm.config.fetch.chunk.cache.size": 128 << 20,
}


class Store(Process):
    """MinIO with one bucket."""

    def __init__(self, servers: Servers) -> None:
        super().__init__("store", servers.directory / "store.log")
        self.address, self.bucket = f"127.0.0.1:{paths.FIRST_PORT + 100}", servers.directory / "store/bucket"
        self.bucket.mkdir(parents=True)
        own = {"backend.class": f"{PLUGIN}.storage.s3.S3Storage", "s3.bucket.name": "bucket", "s3.region": "us-east-1",
               "s3.endpoint.url": f"http://{self.address}", "s3.path.style.access.enabled": "true",
               "aws.access.key.id": "tests", "aws.secret.access.key": SECRET}
        self.settings = SETTINGS | {f"rsm.config.storage.{name}": value for name, value in own.items()}
        self.launcher: list[str] = []
        servers.processes.append(self)

    def command(self) -> list[str]:
        variables = ["MINIO_ROOT_USER=tests", f"MINIO_ROOT_PASSWORD={SECRET}", "MINIO_BROWSER=off", "MINIO_UPDATE=off",
                     f"HOME={self.log.parent}"]
        return [*self.launcher, "env", *variables, f"{paths.CACHE}/minio/bin/minio", "server", "--quiet", "--address", self.address,
                str(self.bucket.parent)]

    def start(self) -> "Store":
        self.spawn()
        soon("the object store responds", lambda: http("/minio/health/cluster", at=self.address)[0] == 200)
        return self

    def objects(self) -> list[pathlib.Path]:
        """MinIO has a directory for each."""
        return sorted(pathlib.Path(path) for path, _, files in os.walk(self.bucket) if "xl.meta" in files)


def create(admin: Caller, topic: str, configs: dict[str, object], *replicas: list[int]) -> set[int | str]:
    """The errors."""
    placed = [{"partition_index": index, "broker_ids": ids} for index, ids in enumerate(replicas or [[1]])]
    made = {"name": topic, "num_partitions": -1, "replication_factor": -1, "assignments": placed, "configs": _listed(configs)}
    return errors(admin.call("CreateTopics", 7, {"topics": [made]}))


def alter(admin: Caller, topic: str, configs: dict[str, object]) -> set[int | str]:
    changed = {"resource_type": 2, "resource_name": topic, "configs": _listed(configs)}
    return errors(admin.call("IncrementalAlterConfigs", 1, {"resources": [changed]}))


def _listed(configs: dict[str, object]) -> list[dict[str, str]]:
    return [{"name": name, "value": str(value)} for name, value in configs.items()]


def offset(leader: Caller, topic: str, timestamp: int) -> int:
    asked = {"replica_id": -1, "timeout_ms": 30_000, "topics": [{"name": topic, "partitions": [{"timestamp": timestamp}]}]}
    return leader.call("ListOffsets", 11, asked)["topics"][0]["partitions"][0]["offset"]


def wait_until_tiered(leader: Caller, topic: str) -> None:
    soon(f"most of {topic} is remote", lambda: offset(leader, topic, EARLIEST_LOCAL) > max(0, offset(leader, topic, LATEST) - 250))


def move(admin: Caller, topic: str, replicas: list[int], partition: int = 0) -> None:
    moved = {"partition_index": partition, "replicas": replicas}
    admin.must("AlterPartitionReassignments", 0, {"topics": [{"name": topic, "partitions": [moved]}]})
    soon(f"{topic} is on {replicas}", lambda: not admin.must("ListPartitionReassignments", 0, {"topics": None})["topics"])
