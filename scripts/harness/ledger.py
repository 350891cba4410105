"""What `VerifiedLoad` cannot write: an exact number of records with known timestamps, among aborted transactions, or
without retries. Any range of them can be verified later."""

import contextlib
import functools
import random
import time
from typing import Self

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

from harness.connection import Fields
from harness.waiting import TIMEOUT

VALUE_BYTES, NUMBER_BYTES = 10_000, 10
NOISE = random.Random(1).randbytes(2 * VALUE_BYTES)
FIRST_TIME = int(time.time() - 2 * 3600) * 1000
UNACKNOWLEDGED_MAX = 5000
# More than a segment of 1 MiB holds.
TRANSACTION_RECORDS = 170
CLIENT_CONFIG = {"log_level": 0, "reconnect.backoff.max.ms": 300, "topic.metadata.refresh.interval.ms": 1000}


def value_of(number: int) -> bytes:
    start = number % VALUE_BYTES
    return b"%*d" % (NUMBER_BYTES, number) + NOISE[start : start + VALUE_BYTES - NUMBER_BYTES]


class Ledger:
    """Record N has the timestamp FIRST_TIME + N, and goes to partition N modulo their count.

    `settings` are for the producer. A `with` block closes the producers."""

    def __init__(self, bootstrap: str, topic: str, partitions: int = 1, settings: Fields | None = None) -> None:
        self.topic = topic
        self.sent = 0
        self._config = {"bootstrap.servers": bootstrap, **CLIENT_CONFIG}
        self._producer_config = self._config | {"enable.idempotence": True, "batch.size": 200_000} | (settings or {})
        # For each partition, the numbers of the acknowledged records by offset, without the aborted ones.
        self._numbers: list[dict[int, int]] = [{} for _ in range(partitions)]
        self._failures: list[object] = []
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def send(self, count: int) -> None:
        """Does not wait for the acknowledgements."""
        self._send(self._producer, count)

    def flush(self) -> None:
        self._flush(self._producer)

    def write(self, count: int) -> None:
        self.send(count)
        self.flush()

    def transact(self, rounds: int) -> None:
        """Each round is an aborted and a committed transaction, from another producer than that of `write`."""
        producer = self._transactional_producer
        for is_aborted in [True, False] * rounds:
            producer.begin_transaction()
            self._send(producer, TRANSACTION_RECORDS, is_aborted)
            self._flush(producer)
            if is_aborted:
                producer.abort_transaction(TIMEOUT)
            else:
                producer.commit_transaction(TIMEOUT)

    def consumer(self) -> contextlib.closing[Consumer]:
        settings = {
            "group.id": "ledger",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "auto.offset.reset": "error",
            "fetch.queue.backoff.ms": 5,
        }
        return contextlib.closing(Consumer(self._config | settings))

    def verify(self, first_offset: int = 0, count: int | None = None) -> int:
        """Reads each partition to its end, or `count` records of each, and compares every byte. Returns the total."""
        return sum(self._verify(partition, first_offset, count) for partition in range(len(self._numbers)))

    def _verify(self, partition: int, first_offset: int, count: int | None) -> int:
        acknowledged = self._numbers[partition].copy()  # another thread may be sending
        expected = sorted(entry for entry in acknowledged.items() if entry[0] >= first_offset)[:count]
        assert expected, f"{self.topic}-{partition} has no acknowledged record from offset {first_offset}"
        read = 0
        with self.consumer() as consumer:
            consumer.assign([TopicPartition(self.topic, partition, first_offset or OFFSET_BEGINNING)])
            while read != count:
                message = consumer.poll(TIMEOUT)
                position = f"{self.topic}-{partition} after {read} of {len(expected)} records"
                assert message is not None, f"{position}: the consumer gets nothing"
                if error := message.error():
                    assert error.code() == KafkaError._PARTITION_EOF, f"{position}: {error}"
                    if read == len(expected):
                        break
                    continue
                number = int(message.value()[:NUMBER_BYTES])
                assert [(message.offset(), number)] == expected[read : read + 1], position
                is_intact = message.value() == value_of(number)
                assert is_intact, f"{position}: the value of record {number} has changed"
                read += 1
        return read

    @functools.cached_property
    def _producer(self) -> Producer:
        return self._new_producer({})

    @functools.cached_property
    def _transactional_producer(self) -> Producer:
        producer = self._new_producer({"transactional.id": self.topic})
        producer.init_transactions(TIMEOUT)
        return producer

    def _new_producer(self, settings: Fields) -> Producer:
        producer = Producer(self._producer_config | settings)
        self._cleanup.callback(producer.close)
        self._cleanup.callback(producer.purge)  # or closing would wait for a dead node
        return producer

    def _send(self, producer: Producer, count: int, is_aborted: bool = False) -> None:
        for number in range(self.sent, self.sent + count):
            producer.poll(0)
            while len(producer) > UNACKNOWLEDGED_MAX:
                producer.poll(0.01)
            producer.produce(
                self.topic,
                value_of(number),
                partition=number % len(self._numbers),
                timestamp=FIRST_TIME + number,
                on_delivery=functools.partial(self._on_delivery, number, is_aborted),
            )
            self.sent += 1

    def _flush(self, producer: Producer) -> None:
        assert producer.flush(TIMEOUT) == 0, f"{self.topic}: records are not acknowledged"
        assert not self._failures, f"{self.topic}: {self._failures[:3]}"

    def _on_delivery(self, number: int, is_aborted: bool, error: KafkaError | None, message: Message) -> None:
        if error:
            self._failures.append(error)
        elif not is_aborted and self._numbers[message.partition()].setdefault(message.offset(), number) != number:
            self._failures.append(f"offset {message.offset()} was acknowledged twice")
