"""Replicas heal without a command while clients produce and consume, and the clients see only retriable errors."""
from __future__ import annotations

import contextlib
import random
import resource
import shutil
import threading
from collections.abc import Iterator

import error_lines
from cluster import Node
from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition
from harness import SURVIVES_FILE_LIMIT, TIMEOUT, Lab, case, consume, numbers, partition_state, stop_and_compare, wait_for, wait_for_isr
from replica_files import Batch, sealed_batch
from servers import until

TOPIC = "t"
# Each broker leads one partition: broker 1 partition 0, and so on.
ASSIGNMENT, PARTITIONS = "1:2:3,2:3:1,3:1:2", range(3)
# Errors of librdkafka's connections, which it opens again by itself.
DISCONNECTED = {KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN}


class Load:
    """An idempotent producer writes consecutive numbers to each partition, and a consumer follows it. librdkafka retries every
    retriable error, so any error that arrives here is none."""

    def __init__(self, brokers: list[Node]) -> None:
        common = {"bootstrap.servers": ",".join(node.bootstrap for node in brokers), "error_cb": self._client_failed, "log_level": 0,
                  "reconnect.backoff.max.ms": 500, "topic.metadata.refresh.interval.ms": 1000}
        self.producer = Producer(common | {"enable.idempotence": True, "message.timeout.ms": 2 * TIMEOUT * 1000})
        self.consumer = Consumer(common | {"group.id": "unused", "enable.auto.commit": False, "auto.offset.reset": "error",
                                           "check.crcs": True})
        self.consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in PARTITIONS])
        self.sent = 0
        self.acknowledged = dict.fromkeys(PARTITIONS, 0)
        self.consumed: dict[int, list[str]] = {partition: [] for partition in PARTITIONS}
        self.errors: list[str] = []
        self.stopping = threading.Event()

    def run(self) -> None:
        while not self.stopping.wait(0.02):
            for _ in range(5):
                for partition in PARTITIONS:
                    self.producer.produce(TOPIC, str(self.sent), partition=partition, on_delivery=self._delivered)
                self.sent += 1
            self.poll()

    def poll(self) -> None:
        self.producer.poll(0)
        for message in self.consumer.consume(10_000, 0):
            if message.error():
                self.errors.append(f"consumer: {message.error()}")
            else:
                self.consumed[message.partition()].append(message.value().decode())

    def wait_for_progress(self) -> None:
        """Until every partition has acknowledged a record that is not sent yet."""
        sent = self.sent + 1
        wait_for("every partition accepts writes", lambda: self.errors or min(self.acknowledged.values()) > sent)
        assert not self.errors, self.errors[:5]

    def drain(self) -> None:
        """After `run` has returned: every record is acknowledged, and consumed once and in order."""
        def is_drained() -> bool:
            self.poll()
            return bool(self.errors) or min(*self.acknowledged.values(), *map(len, self.consumed.values())) >= self.sent
        wait_for("every record is acknowledged and consumed", is_drained)
        assert not self.errors, self.errors[:5]
        assert all(values == self.values() for values in self.consumed.values()), "the consumer did not get every record once"

    def values(self) -> list[str]:
        return numbers(self.sent)

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self.errors.append(f"producer: {error}")
        else:
            self.acknowledged[message.partition()] += 1

    def _client_failed(self, error: KafkaError) -> None:
        if error.code() not in DISCONNECTED:
            self.errors.append(str(error))


@contextlib.contextmanager
def under_load(lab: Lab) -> Iterator[Load]:
    """Three brokers with clients. After the block the ISRs become complete, nothing is lost, and the replicas are equal."""
    settings = {"millrace_scrub_interval_ms": 500, "log_initial_task_delay_ms": 0, "replica_fetch_backoff_ms": 200,
                "offsets_topic_num_partitions": 1, "offsets_topic_replication_factor": 3,
                "replica_lag_time_max_ms": 600_000}  # no leader may wait for a replica that is known to be offline
    lab.separate_controller().spawn()
    brokers = [lab.broker("millrace", node_id, **settings) for node_id in (1, 2, 3)]
    brokers[0].launcher = SURVIVES_FILE_LIMIT
    lab.start(*brokers)
    lab.create_topic(brokers[0], TOPIC, ASSIGNMENT, min_insync_replicas=2, segment_ms=500)
    load = Load(brokers)
    clients = threading.Thread(target=load.run)
    clients.start()
    try:
        load.wait_for_progress()
        yield load
        for node in brokers:
            for partition in PARTITIONS:
                wait_for_isr(node, TOPIC, {1, 2, 3}, partition=partition)
        load.wait_for_progress()
    finally:
        load.stopping.set()
        clients.join()
    load.drain()
    load.consumer.close()
    for partition in PARTITIONS:
        assert consume(brokers[1], TOPIC, "-X", "check.crcs=true", partition=partition) == load.values(), f"partition {partition}"
    stop_and_compare(brokers, *(f"{TOPIC}-{partition}" for partition in PARTITIONS))


def batch_of_sealed_segment(node: Node, partition: int) -> Batch:
    return until("a segment is sealed", lambda: sealed_batch(node.data / f"{TOPIC}-{partition}", random.Random(1)), TIMEOUT, node)


@case
def deleted_directory_under_load(lab: Lab) -> None:
    """The partition directory of a running follower is deleted."""
    with under_load(lab):
        follower = lab.node(2)
        batch = batch_of_sealed_segment(follower, 0)
        assert partition_state(follower, TOPIC).leader != follower.node_id
        follower.expect_errors(*error_lines.DELETED_REPLICA)
        shutil.rmtree(batch.segment.parent.rename(lab.directory / "deleted"))  # in one step, as the broker adds files
        wait_for("the follower has replicated the partition again", batch.is_intact, follower)


@case
def corrupt_segment_under_load(lab: Lab) -> None:
    """One byte changes in a sealed segment of a leader."""
    with under_load(lab) as load:
        leader = lab.node(1)
        batch = batch_of_sealed_segment(leader, 0)
        # A consumer would receive the corrupt bytes until the scrubber has found them, as it does from Kafka.
        wait_for("the consumer is past the batch", lambda: len(load.consumed[0]) > batch.offset)
        assert partition_state(leader, TOPIC).leader == leader.node_id
        leader.expect_errors(*error_lines.CORRUPT_REPLICA)
        batch.corrupt()
        wait_for("the former leader has replicated the batch again", batch.is_intact, leader)


@case
def failed_disk_under_load(lab: Lab) -> None:
    """Every write to the only disk of a leader fails. The others take over; then it is restarted with an empty disk."""
    with under_load(lab) as load:
        leader = lab.node(1)
        assert partition_state(leader, TOPIC).leader == leader.node_id
        leader.expect_errors(*error_lines.FAILED_DISK)
        resource.prlimit(leader.pid, resource.RLIMIT_FSIZE, (0, 0))
        for partition in PARTITIONS:
            wait_for_isr(lab.node(2), TOPIC, {2, 3}, partition=partition)
        load.wait_for_progress()
        leader.kill()
        shutil.rmtree(leader.data)
        lab.start(leader)
