"""Replicas move between shards many times a second. Clients see no error, and the other work on a replica goes on."""

import contextlib
import itertools
import os

import pytest

from harness import (
    BROKER,
    CONTROLLER,
    KIB,
    Background,
    Cluster,
    Fields,
    Node,
    VerifiedLoad,
    batches,
    error_codes,
    produce_request,
    record_batch,
    wait_until,
)
from harness.admin import TRANSACTION
from harness.connection import PRODUCE_VERSION
from harness.topic_settings import EAGER, SINGLE_BATCHES, Topic, alter_topic

MOVED = "millrace_shard_moved_replicas_total"


@pytest.fixture(autouse=True)
def random_moves(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TEST_SHARD_MOVES_MS", "20")


def wait_for_moves(node: Node, count: int) -> None:
    target = node.metric(MOVED) + count
    wait_until(lambda: node.metric(MOVED) >= target, f"{count} more replicas move on {node.name}")


@pytest.mark.long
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


@pytest.mark.long
def test_new_connections_on_every_shard_get_no_error(cluster: Cluster) -> None:
    """A request that arrives between the two owners waits for the new one."""
    [node] = cluster.start(shards=3)
    cluster.admin.create_topic("t")
    request = produce_request("t", {0: record_batch([b"x"])})
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for _ in range(150)]

        def step() -> None:
            for connection in connections:
                connection.send("Produce", PRODUCE_VERSION, request)
            assert not error_codes([connection.receive() for connection in connections])
            assert not error_codes([connection.fetch("t", {0: 0}, 100)[0] for connection in connections[:6]])

        with Background(step):
            wait_for_moves(node, 30)


def test_the_verification_of_a_transaction_outlasts_a_move(cluster: Cluster) -> None:
    for roles in (CONTROLLER, BROKER, BROKER):
        cluster.add(roles)
    cluster.start(settings={"transaction.state.log.replication.factor": 1})
    coordinator = cluster.admin.coordinator("id", TRANSACTION)
    [leader] = set(cluster.brokers) - {coordinator}
    cluster.admin.create_topic("t", assignment=[[leader.id]])

    def call(api: str, request: Fields) -> Fields:
        def attempt() -> Fields | None:
            with coordinator.connect() as connection:
                response = connection.call(api, 1, request)
            return None if error_codes(response) else response

        return wait_until(attempt, f"{api} succeeds")

    started = call("InitProducerId", {"transactional_id": "id", "transaction_timeout_ms": 600_000})
    producer = {"transactional_id": "id"} | {name: started[name] for name in ("producer_id", "producer_epoch")}
    added = producer | {"topics": [{"name": "t", "partitions": [0]}]}
    with leader.connect() as connection:
        for sequence in range(3):
            call("AddPartitionsToTxn", {f"v3_and_below_{name}": value for name, value in added.items()})
            identity = {"producer_id": producer["producer_id"], "epoch": producer["producer_epoch"]}
            batch = record_batch([b"x"], **identity, sequence=sequence, transactional=True)
            with coordinator.paused():
                connection.send("Produce", 9, produce_request("t", {0: batch}) | {"transactional_id": "id"})
                wait_for_moves(leader, 3)
            assert not error_codes(connection.receive())
            call("EndTxn", producer | {"committed": True})


@pytest.mark.long
def test_a_config_change_reaches_a_replica_that_is_moving(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """There are many partitions, since the next move of a replica would correct its config."""
    monkeypatch.setenv("TEST_SHARD_MOVES_MS", "1")
    [node] = cluster.start()
    topic = Topic(cluster, "t", {}, partitions=60)
    request = produce_request("t", dict.fromkeys(range(60), record_batch([b"x"])))
    with node.connect() as connection:
        for timestamp_type in ["LogAppendTime", "CreateTime"] * 15:
            wait_for_moves(node, 1)
            alter_topic(cluster, topic, {"message.timestamp.type": timestamp_type})
            [response] = connection.call("Produce", PRODUCE_VERSION, request)["responses"]
            assert not error_codes(response)
            have_append_time = {partition["log_append_time_ms"] > 0 for partition in response["partition_responses"]}
            assert have_append_time == {timestamp_type == "LogAppendTime"}


def test_the_former_shard_may_still_delete_old_segments(cluster: Cluster) -> None:
    [node] = cluster.start(settings=EAGER)
    cluster.admin.create_topic("t", configs=SINGLE_BATCHES | {"retention.bytes": 0, "file.delete.delay.ms": 20})
    with node.connect() as connection:
        for _ in range(15):
            for _ in range(5):
                assert not connection.produce("t", 0, record_batch([b"x"]))["error_code"]
            wait_for_moves(node, 2)
    wait_until(lambda: node.log_lines("retention deleted"), "retention deletes segments")


@pytest.mark.long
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


@pytest.mark.long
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
        # A lookup on the former shard must not take its missing catalog for lost records, which is an ERROR line.
        with Background(lambda: connection.list_offsets("t", [0], timestamp=1)):
            wait_for_moves(node, 30)
    assert len(list(bucket.glob("**/*.log"))) == segments
