"""A remote segment with an old message format is not converted: the fetch fails, and the log names the cause."""
import error_lines
from broker_client import TIMEOUT, BrokerClient, now_ms
from caller import errors
from cluster import Cluster
from message_sets import message
from servers import until

from broker import fresh_directory

TOPIC = "tiered"
KAFKA_STORAGE_ERROR = 56
EARLIEST_LOCAL = -4


def earliest_local_offset(broker: BrokerClient) -> int:
    topics = [{"name": TOPIC, "partitions": [{"partition_index": 0, "current_leader_epoch": -1, "timestamp": EARLIEST_LOCAL}]}]
    return int(broker.must("ListOffsets", 8, {"replica_id": -1, "topics": topics})["topics"][0]["partitions"][0]["offset"])


def remote_tier() -> str:
    with Cluster(fresh_directory("old-formats-tier")) as cluster:
        store = cluster.directory / "store"
        store.mkdir()
        node = cluster.controller("millrace", 1)
        node.settings |= {
            "remote.log.storage.system.enable": "true",
            "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
            "rsm.config.storage.root": store,
            "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
            "remote.log.manager.task.interval.ms": 200,
            "log.retention.check.interval.ms": 200,
            "log.initial.task.delay.ms": 0,
        }
        broker = BrokerClient(node.start(TIMEOUT))
        broker.create(TOPIC, remote_storage_enable="true", local_retention_ms=1, retention_ms=-1)
        old = message(1, b"key", bytes(100), 0, now_ms())
        broker.append(TOPIC, old)
        until("the record is only in the remote tier", lambda: earliest_local_offset(broker) == 1, TIMEOUT, node)
        segment, = store.rglob("*.log")
        node.expect_errors(*error_lines.FAILED_REMOTE_READ)
        segment.write_bytes(old.ljust(segment.stat().st_size, b"\0"))
        topics = [{"topic": TOPIC, "partitions": [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1 << 20}]}]
        request = {"replica_id": -1, "max_wait_ms": 10_000, "min_bytes": 1, "max_bytes": 1 << 20, "topics": topics}
        assert until("an error", lambda: errors(broker.call("Fetch", 6, request)), TIMEOUT, node) == {KAFKA_STORAGE_ERROR}
        until("the log line", lambda: node.said("it has message format v1 at byte 0"), TIMEOUT, node)
        return "the fetch fails with KAFKA_STORAGE_ERROR, and the format is logged"
