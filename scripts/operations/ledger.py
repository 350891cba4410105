"""Numbered records written with librdkafka, and the proof that a topic has each acknowledged one once, at its offset."""
import contextlib
import functools
import random
import threading
import time
from collections.abc import Iterator

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

VALUE_BYTES = 10_000
NOISE = random.Random(1).randbytes(2 * VALUE_BYTES)
FIRST_TIME = int(time.time() - 7200) * 1000
PATIENCE = 120
QUICK = {"log_level": 0, "reconnect.backoff.max.ms": 300, "topic.metadata.refresh.interval.ms": 1000}


def value_of(number: int) -> bytes:
    return b"%10d" % number + NOISE[number % VALUE_BYTES:][:VALUE_BYTES - 10]


class Ledger:
    """Record n has the time FIRST_TIME + n, and goes to partition n modulo their count."""

    def __init__(self, bootstrap: str, topic: str, partitions: int = 1, settings: dict[str, object] | None = None) -> None:
        self.bootstrap, self.topic, self.sent = bootstrap, topic, 0
        self.numbers: list[dict[int, int]] = [{} for _ in range(partitions)]
        self.failures: list[object] = []
        self.slowest = 0.0
        # librdkafka reports a failed batch as delivered, without offsets, when a later one is acknowledged. Without transactions
        # the offsets are known anyway, and `check` verifies them.
        self.infers_offsets = False
        self.producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "batch.size": 200_000,
                                  **QUICK, **(settings or {})})

    def write(self, count: int, counts: bool = True) -> None:
        for _ in range(count):
            self._send(counts)
        assert self.producer.flush(PATIENCE) == 0 and not self.failures, f"{self.topic}: not acknowledged: {self.failures[:3]}"

    def transact(self, rounds: int) -> None:
        """Transactions that reach over the ends of segments; every second one is aborted."""
        if not self.sent:
            self.producer.init_transactions()
        for commits in [False, True] * rounds:
            self.producer.begin_transaction()
            self.write(170, commits)
            (self.producer.commit_transaction if commits else self.producer.abort_transaction)()

    @contextlib.contextmanager
    def writing(self, rate: int) -> Iterator[None]:
        done = threading.Event()

        def write() -> None:
            while not done.wait(1 / rate):
                self._send(True)

        thread = threading.Thread(target=write, daemon=True)
        thread.start()
        try:
            yield
        finally:
            done.set()
        thread.join()
        self.write(len(self.numbers))

    def _send(self, counts: bool) -> None:
        while self.producer.poll(0) or len(self.producer) > 5000:
            self.producer.poll(0.001)
        self.producer.produce(self.topic, value_of(self.sent), partition=self.sent % len(self.numbers), timestamp=FIRST_TIME + self.sent,
                              on_delivery=functools.partial(self._note, self.sent, counts))
        self.sent += 1

    def _note(self, number: int, counts: bool, error: object, message: Message) -> None:
        self.slowest = max(self.slowest, message.latency() or 0)
        offset = number // len(self.numbers) if self.infers_offsets and message.offset() is None else message.offset()
        if error:
            self.failures.append(error)
        elif counts and self.numbers[message.partition()].setdefault(offset, number) != number:
            self.failures.append(f"offset {offset} was acknowledged twice")

    def consumer(self) -> contextlib.closing[Consumer]:
        return contextlib.closing(Consumer({"bootstrap.servers": self.bootstrap, "group.id": "ledger", "enable.auto.commit": False, **QUICK,
                                            "enable.partition.eof": True, "auto.offset.reset": "error", "fetch.queue.backoff.ms": 5}))

    def check(self, first: int = 0, count: int | None = None, partition: int | None = None) -> int:
        """Reads to the end, or so many records, and compares every byte; returns how many."""
        if partition is None:
            return sum(self.check(first, count, it) for it in range(len(self.numbers)))
        acknowledged = self.numbers[partition].copy()  # the thread of `writing` may be adding to it
        expected = sorted((offset, number) for offset, number in acknowledged.items() if offset >= first)[:count]
        seen = 0
        with self.consumer() as consumer:
            consumer.assign([TopicPartition(self.topic, partition, first or OFFSET_BEGINNING)])
            while seen != count:
                message, place = consumer.poll(PATIENCE), f"{self.topic}-{partition} after {seen} of {len(expected)}"
                assert message is not None, f"{place}: nothing comes"
                if error := message.error():
                    assert error.code() == KafkaError._PARTITION_EOF, f"{place}: {error}"
                    if seen == len(expected):
                        break
                    continue
                found = (message.offset(), int(message.value()[:10]))
                assert [found] == expected[seen:seen + 1] and message.value() == value_of(found[1]), f"{place}: {found}"
                seen += 1
        return seen
