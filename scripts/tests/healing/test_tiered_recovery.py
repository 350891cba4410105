"""A scan of the local segments loses neither the transactions nor the leader epochs that begin in the remote tier."""

import subprocess

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

import error_lines
import paths
from harness import BROKER, KIB, MIB, Cluster, Node, wait_until

RECORD_BYTES = 64 * KIB
RECORDS = 40
TIMEOUT = 60
SNAPSHOTS, EPOCHS = "*.snapshot", "leader-epoch-checkpoint"


def start(cluster: Cluster, replicas: int) -> list[Node]:
    """The record of an aborted transaction is only in the remote tier, and its marker is in the active segment."""
    cluster.expect_errors(*error_lines.OFFLINE_REPLICA)
    cluster.add()
    nodes = [cluster.add(BROKER) for _ in range(replicas)]
    bucket = cluster.directory / "bucket"
    bucket.mkdir()
    settings = {
        "remote.log.storage.system.enable": True,
        "rsm.config.storage.backend.class": "FileSystemStorage",
        "rsm.config.storage.root": bucket,
        "remote.log.manager.task.interval.ms": 100,
        "log.initial.task.delay.ms": 0,
        "log.retention.check.interval.ms": 200,
    }
    cluster.start(shards=4, settings=settings)
    cluster.admin.create_topic("__remote_log_metadata", assignment=[[1]])
    configs = {"segment.bytes": MIB, "remote.storage.enable": True, "local.retention.bytes": 1}
    cluster.admin.create_topic("t", assignment=[[node.id for node in nodes]], configs=configs)
    producer = Producer(cluster.client_config() | {"transactional.id": "id"})
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
    producer.produce("t", b"aborted", partition=0)
    assert producer.flush(TIMEOUT) == 0
    cluster.fill("t", RECORDS * RECORD_BYTES)
    producer.abort_transaction(TIMEOUT)
    wait_until(lambda: all(len(list(node.data.glob("t-0/*.log"))) == 1 for node in nodes), "one segment is local")
    return nodes


def committed_sizes(cluster: Cluster) -> list[int]:
    config = {"group.id": "g", "enable.auto.commit": False, "enable.partition.eof": True}
    consumer = Consumer(cluster.client_config() | config | {"auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition("t", 0, 0)])
    sizes: list[int] = []
    try:
        while True:
            message = consumer.poll(TIMEOUT)
            assert message is not None
            if error := message.error():
                assert error.code() == KafkaError._PARTITION_EOF
                return sizes
            sizes.append(len(message))
    finally:
        consumer.close()


def stop_and_delete(node: Node, *patterns: str) -> None:
    node.stop()
    for pattern in patterns:
        for file in node.data.glob(f"t-0/{pattern}"):
            file.unlink()


def repair(node: Node, *arguments: str) -> int:
    return subprocess.run([paths.MILLRACE, "log", "repair", "--execute", node.data, *arguments]).returncode


def start_until_error(node: Node, file: str) -> None:
    node.spawn()
    wait_until(lambda: node.log_lines(f"ERROR.*{file} is missing.*millrace log repair"), "the error names the file")
    node.stop()


@pytest.mark.long
@pytest.mark.parametrize("lost", [[SNAPSHOTS], ([SNAPSHOTS, EPOCHS])])
def test_a_replica_without_snapshots_is_replicated_again(cluster, lost):
    node, other = start(cluster, replicas=2)
    stop_and_delete(node, *lost)
    node.start()
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "it is in sync")
    other.stop()
    wait_until(lambda: cluster.admin.leader("t") is node, "it leads")
    assert committed_sizes(cluster) == [RECORD_BYTES] * RECORDS


@pytest.mark.long
@pytest.mark.parametrize("lost", [SNAPSHOTS, EPOCHS])
def test_a_repair_keeps_the_transactions_and_epochs_of_the_only_replica(cluster, lost):
    [node] = start(cluster, replicas=1)
    stop_and_delete(node, lost)
    if lost == SNAPSHOTS:
        start_until_error(node, "snapshot file")
    assert repair(node) == 0
    node.start()
    assert committed_sizes(cluster) == [RECORD_BYTES] * RECORDS


@pytest.mark.long
def test_only_the_operator_gives_up_remote_records_whose_epochs_are_lost(cluster):
    [node] = start(cluster, replicas=1)
    [local_start] = [int(segment.stem) for segment in node.data.glob("t-0/*.log")]
    stop_and_delete(node, SNAPSHOTS, EPOCHS)
    start_until_error(node, EPOCHS)
    assert repair(node) != 0
    assert repair(node, "--partition", "t-0", "--log-start-offset", str(local_start)) == 0
    node.start()
    assert committed_sizes(cluster) == [RECORD_BYTES] * (1 + RECORDS - local_start)


@pytest.mark.long
def test_a_truncation_before_all_snapshots_keeps_the_aborted_transactions(cluster):
    former, successor = start(cluster, replicas=2)
    cluster.admin.alter_topic("t", {"min.insync.replicas": 1})
    successor.stop()
    for _ in range(3):
        wait_until(lambda: cluster.admin.leader("t") is former, "the remaining replica leads")
        cluster.fill("t", KIB, KIB)
        former.restart()  # writes a snapshot
    former.stop()
    assert min(int(file.stem) for file in former.data.glob(f"t-0/{SNAPSHOTS}")) > RECORDS + 2
    cluster.admin.alter_topic("t", {"unclean.leader.election.enable": True})
    successor.start()
    wait_until(lambda: cluster.admin.leader("t") is successor, "the shorter replica leads")
    former.start()
    wait_until(lambda: cluster.admin.isr("t") == {2, 3}, "the former leader has truncated")
    successor.stop()
    wait_until(lambda: cluster.admin.leader("t") is former, "it leads")
    assert committed_sizes(cluster) == [RECORD_BYTES] * RECORDS
    assert not former.log_lines("set replica directory aside")
