"""Replicas move between shards many times a second. Clients see no error, and the other work on a replica goes on."""

import itertools
import os

import pytest

from harness import KIB, Background, Cluster, Node, VerifiedLoad, batches, error_codes, record_batch, wait_until
from harness.topic_settings import EAGER

MOVED = "millrace_shard_moved_replicas_total"


@pytest.fixture(autouse=True)
def random_moves(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TEST_SHARD_MOVES_MS", "20")


def wait_for_moves(node: Node, count: int) -> None:
    target = node.metric(MOVED) + count
    wait_until(lambda: node.metric(MOVED) >= target, f"{count} more replicas move on {node.name}")


def test_a_client_without_retries_gets_no_error(cluster: Cluster) -> None:
    nodes = cluster.start(3, shards=3)
    cluster.admin.create_topic("t")
    leader, produced, consumed = cluster.admin.leader("t"), itertools.count(), [0]
    with leader.connect() as producer, leader.connect() as consumer:

        def produce() -> None:
            response = producer.produce("t", 0, record_batch([os.urandom(3 * KIB)]))
            assert (response["error_code"], response["base_offset"]) == (0, next(produced))

        def consume() -> None:
            response = consumer.fetch("t", {0: consumed[0]})[0]
            assert not error_codes(response) and response["high_watermark"] >= consumed[0]
            consumed[0] += len(batches(response["records"]))

        with Background(produce), Background(consume):
            for node in nodes:
                wait_for_moves(node, 15)
    assert consumed[0] > 15
    assert cluster.admin.partitions("t")[0]["leader_epoch"] == 0 and len(cluster.admin.isr("t")) == 3


def test_kills_lose_nothing_and_deleted_topics_leave_no_files(cluster: Cluster) -> None:
    [node] = cluster.start(shards=3)
    cluster.admin.create_topic("t", 2)

    def recreate_a_topic() -> None:
        cluster.admin.create_topic("brief", 4)
        cluster.fill("brief", KIB, KIB)
        wait_for_moves(node, 2)
        cluster.admin.delete_topic("brief")

    with VerifiedLoad(cluster, "t") as load:
        for is_clean in (False, True, False):
            for _ in range(4):
                recreate_a_topic()
            wait_until(lambda: not list(node.data.glob("brief-*")), "the deleted topics' directories are gone")
            node.restart(clean=is_clean)
            load.wait_for_progress()


def test_remote_segments_are_copied_once_and_read_on_every_shard(cluster: Cluster) -> None:
    bucket, segments = cluster.directory / "bucket", 12
    bucket.mkdir()
    tiering = {
        "remote.log.storage.system.enable": True,
        "remote.log.metadata.topic.num.partitions": 1,
        "remote.log.metadata.topic.replication.factor": 1,
        "rsm.config.storage.backend.class": "FileSystemStorage",
        "rsm.config.storage.root": bucket,
    }
    [node] = cluster.start(shards=3, settings=EAGER | tiering)
    configs = {"remote.storage.enable": True, "local.retention.bytes": 0, "segment.bytes": 1024 * KIB}
    cluster.admin.create_topic("t", configs=configs)
    batch = record_batch([os.urandom(600 * KIB)])
    with node.connect() as connection:
        for _ in range(segments):
            assert not connection.produce("t", 0, batch)["error_code"]
            wait_for_moves(node, 1)
        wait_until(
            lambda: not any(log.stat().st_size for log in node.data.glob("t-0/*.log")),
            "no record is local",
            retry_on=(OSError,),
        )
        for offset in range(segments):
            wait_for_moves(node, 1)
            wait_until(lambda at=offset: connection.fetch("t", {0: at})[0]["records"], f"offset {offset} is read")
    assert len(list(bucket.glob("**/*.log"))) == segments
