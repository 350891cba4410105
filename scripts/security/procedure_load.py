"""An application that keeps running during a procedure: an idempotent producer of numbered records and a group of two consumers."""
from __future__ import annotations

import collections
import threading
from collections.abc import Callable
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer
from servers import until

TOPIC, GROUP, PARTITIONS = "orders", "billing", 6
SEND_INTERVAL = 0.005
TIMEOUT = 120
# librdkafka reports each closed connection and reconnects by itself; no call of the application fails.
DISCONNECTS = {KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN}

Settings = dict[str, str]


class Instance(threading.Thread):
    """One client of the application, which runs until it is stopped."""

    def __init__(self, work: Callable[[Settings, threading.Event], None], settings: Settings, errors: list[str]) -> None:
        super().__init__(daemon=True)
        self.work, self.settings, self.errors = work, settings, errors
        self.stopping = threading.Event()
        self.start()

    def run(self) -> None:
        try:
            self.work(self.settings, self.stopping)
        except (KafkaException, BufferError) as error:
            self.errors.append(f"{self.work.__name__}: {error}")

    def stop(self) -> None:
        self.stopping.set()
        self.join(TIMEOUT)
        assert not self.is_alive(), f"{self.work.__name__} does not stop"


class Load:
    """Record number N goes to partition N modulo PARTITIONS."""

    def __init__(self, settings: Settings) -> None:
        self.sent = self.acknowledged = 0
        self.consumed: dict[int, list[int]] = {partition: [] for partition in range(PARTITIONS)}
        self.errors: list[str] = []
        self.instances = [Instance(work, settings, self.errors) for work in (self.produce, self.consume, self.consume)]

    def produce(self, settings: Settings, stopping: threading.Event) -> None:
        producer = Producer(self.reporting(settings) | {"enable.idempotence": True, "acks": "all", "on_delivery": self.on_delivery})
        while not stopping.wait(SEND_INTERVAL):
            producer.produce(TOPIC, str(self.sent), partition=self.sent % PARTITIONS)
            self.sent += 1
            producer.poll(0)
        producer.flush(TIMEOUT)

    def consume(self, settings: Settings, stopping: threading.Event) -> None:
        timing = {"heartbeat.interval.ms": 500, "auto.commit.interval.ms": 500}
        group = {"group.id": GROUP, "auto.offset.reset": "earliest", "on_commit": self.on_commit}
        consumer = Consumer(self.reporting(settings) | group | timing)
        consumer.subscribe([TOPIC])
        while not stopping.is_set():
            message = consumer.poll(0.1)
            if message is None:
                continue
            if message.error():
                self.errors.append(f"poll: {message.error()}")
            else:
                self.consumed[message.partition()].append(int(message.value()))
        consumer.close()

    def reporting(self, settings: Settings) -> dict[str, Any]:
        return {**settings, "error_cb": self.on_error, "log_level": 0}

    def on_error(self, error: KafkaError) -> None:
        if error.code() not in DISCONNECTS:
            self.errors.append(f"client: {error}")

    def on_delivery(self, error: KafkaError | None, _: Message) -> None:
        if error:
            self.errors.append(f"delivery: {error}")
        else:
            self.acknowledged += 1

    def on_commit(self, error: KafkaError | None, partitions: list[Any]) -> None:
        failures = [failure for failure in (error, *(partition.error for partition in partitions)) if failure]
        self.errors += [f"commit: {failure}" for failure in failures if failure.code() != KafkaError._NO_OFFSET]

    def move(self, settings: Settings) -> None:
        """Restarts one instance at a time with other settings."""
        for index, instance in enumerate(self.instances):
            instance.stop()
            self.instances[index] = Instance(instance.work, settings, self.errors)
            self.check_progress("an instance has moved")

    def check_progress(self, when: str) -> None:
        """Waits until a record that is sent from now on has been consumed from every partition."""
        self.wait_for_records(self.sent, when)

    def wait_for_records(self, first: int, when: str) -> None:
        def have_arrived() -> bool:
            assert not self.errors, f"clients saw errors when {when}: {collections.Counter(self.errors)}"
            return all(numbers and numbers[-1] >= first for numbers in self.consumed.values())
        until(f"records arrive after {when}", have_arrived, TIMEOUT, pause=0.05)

    def finish(self) -> int:
        """Checks that each record was acknowledged and consumed once, in order. Returns their number."""
        producer, *consumers = self.instances
        producer.stop()
        self.wait_for_records(self.sent - PARTITIONS, "the producer has stopped")
        for consumer in consumers:
            consumer.stop()
        assert not self.errors, f"clients saw errors: {collections.Counter(self.errors)}"
        assert self.acknowledged == self.sent, f"{self.acknowledged} of {self.sent} records were acknowledged"
        for partition, numbers in self.consumed.items():
            expected = list(range(partition, self.sent, PARTITIONS))
            lost, repeated = len(set(expected) - set(numbers)), len(numbers) - len(set(numbers))
            assert numbers == expected, f"partition {partition}: {lost} records lost, {repeated} repeated, or out of order"
        return self.sent

    def __enter__(self) -> Load:
        return self

    def __exit__(self, *_: object) -> None:
        for instance in self.instances:
            instance.stopping.set()
