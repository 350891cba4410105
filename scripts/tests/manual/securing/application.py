"""An application that keeps running during a procedure: an idempotent producer and a group of two consumers.

Unlike under `VerifiedLoad`, its instances move to other settings one at a time, no record may be repeated when they
do, and every error that a client reports is a failure, also that of an offset commit."""

import collections
import contextlib
import threading

from confluent_kafka import Consumer, KafkaError, Producer

from harness import TIMEOUT, wait_until

TOPIC, GROUP, PARTITIONS = "orders", "billing", 6
SEND_INTERVAL_SECONDS = 0.005
# librdkafka reports each closed connection and reconnects by itself; no call of the application fails.
DISCONNECTS = {KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN}


class Instance:
    """One client of the application, which runs on a thread until it is stopped."""

    def __init__(self, work, settings, errors):
        self.work = work
        self._errors = errors
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, args=(settings,), daemon=True)
        self._thread.start()

    def stop(self):
        self._stopping.set()
        self._thread.join(2 * TIMEOUT)
        assert not self._thread.is_alive(), f"{self.work.__name__} does not stop"

    def _run(self, settings):
        try:
            self.work(settings, self._stopping)
        except Exception as error:
            self._errors.append(f"{self.work.__name__}: {error!r}")


class Application:
    """Runs inside a `with` block, at whose end each record must be acknowledged and consumed once, in order.

    Record number N goes to partition N modulo PARTITIONS."""

    def __init__(self, settings):
        self._sent = self._acknowledged = 0
        self._consumed = {partition: [] for partition in range(PARTITIONS)}
        self._errors = []
        works = (self._produce, self._consume, self._consume)
        self._instances = [Instance(work, settings, self._errors) for work in works]

    def __enter__(self):
        return self

    def __exit__(self, kind, failure, trace):
        with contextlib.ExitStack() as cleanup:
            producer, *consumers = self._instances
            for consumer in consumers:
                cleanup.callback(consumer.stop)
            producer.stop()
            if failure is None:
                self._wait_for_records(self._sent - PARTITIONS, "the producer has stopped")
        if failure is None:
            self._verify()

    def move(self, settings):
        """Restarts one instance at a time with other settings."""
        for index, instance in enumerate(self._instances):
            instance.stop()
            self._instances[index] = Instance(instance.work, settings, self._errors)
            self.wait_for_progress("an instance has moved")

    def wait_for_progress(self, after):
        """Returns when a record that is sent from now on has been consumed from every partition."""
        self._wait_for_records(self._sent, after)

    def _wait_for_records(self, first, after):
        def have_arrived():
            assert not self._errors, f"clients saw errors after {after}: {collections.Counter(self._errors)}"
            return all(numbers and numbers[-1] >= first for numbers in self._consumed.values())

        wait_until(have_arrived, f"records arrive after {after}")

    def _verify(self):
        assert not collections.Counter(self._errors)
        assert self._acknowledged == self._sent
        for partition, numbers in self._consumed.items():
            assert numbers == list(range(partition, self._sent, PARTITIONS))

    def _produce(self, settings, stopping):
        own = {"enable.idempotence": True, "acks": "all", "on_delivery": self._on_delivery}
        producer = Producer(self._reporting(settings) | own)
        with contextlib.closing(producer), contextlib.ExitStack() as cleanup:
            cleanup.callback(producer.purge)  # or closing would wait for a dead node
            while not stopping.wait(SEND_INTERVAL_SECONDS):
                producer.produce(TOPIC, str(self._sent), partition=self._sent % PARTITIONS)
                self._sent += 1
                producer.poll(0)
            producer.flush(TIMEOUT)

    def _consume(self, settings, stopping):
        own = {
            "group.id": GROUP,
            "auto.offset.reset": "earliest",
            "heartbeat.interval.ms": 500,
            "auto.commit.interval.ms": 500,
            "on_commit": self._on_commit,
        }
        with contextlib.closing(Consumer(self._reporting(settings) | own)) as consumer:
            consumer.subscribe([TOPIC])
            while not stopping.is_set():
                message = consumer.poll(0.1)
                if message is None:
                    continue
                if message.error():
                    self._errors.append(f"poll: {message.error()}")
                else:
                    self._consumed[message.partition()].append(int(message.value()))

    def _reporting(self, settings):
        return {**settings, "error_cb": self._on_error, "log_level": 0}

    def _on_error(self, error):
        if error.code() not in DISCONNECTS:
            self._errors.append(f"client: {error}")

    def _on_delivery(self, error, _message):
        if error:
            self._errors.append(f"delivery: {error}")
        else:
            self._acknowledged += 1

    def _on_commit(self, error, partitions):
        failures = [failure for failure in (error, *(partition.error for partition in partitions)) if failure]
        self._errors += [f"commit: {failure}" for failure in failures if failure.code() != KafkaError._NO_OFFSET]
