"""The clients of scripts/test-takeover: an idempotent producer, a transactional producer and a group member, which run until the
process ends. `takeover.py BOOTSTRAP MECHANISM USER PASSWORD`

Each line of standard input names a public method of `Clients` and its arguments. The result is printed as one line; a failure ends
the process."""
from __future__ import annotations

import collections
import contextlib
import functools
import os
import sys
import threading
import time
import traceback
import typing
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

TIMEOUT = 240  # seconds for a call, which may have to outlast the start of a JVM
PARTITIONS = 4
PLAIN, TRANSACTIONAL, OPEN = "app-plain", "app-transactional", "app-open"
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
IDLE_OFFSET = 3
COORDINATOR_ERRORS = (KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_NOT_AVAILABLE, KafkaError.COORDINATOR_LOAD_IN_PROGRESS)
Result = typing.TypeVar("Result")


def retry(call: Callable[[], Result]) -> Result:
    deadline = time.monotonic() + TIMEOUT
    while True:
        try:
            return call()
        except KafkaException as failure:
            error = failure.args[0]
            if not (error.retriable() or error.code() in COORDINATOR_ERRORS) or time.monotonic() > deadline:
                raise
        time.sleep(0.1)


def wait_until(what: str, check: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not check():
        assert time.monotonic() < deadline, f"not within {TIMEOUT} s: {what}"
        time.sleep(0.05)


def repeat(step: Callable[[], None]) -> None:
    def run() -> None:
        try:
            while True:
                step()
        except BaseException:
            traceback.print_exc()
            os._exit(1)
    threading.Thread(target=run, daemon=True).start()


class Clients:
    def __init__(self, bootstrap: str, mechanism: str, user: str, password: str) -> None:
        self._settings = {
            "bootstrap.servers": bootstrap, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism, "sasl.username": user,
            "sasl.password": password, "reconnect.backoff.max.ms": 500, "topic.metadata.refresh.interval.ms": 1000, "log_level": 2,
        }
        self._sent = 0
        self._acknowledged: list[int] = []
        self._consumed: set[int] = set()
        self._transactions = 0
        self._committed: list[int] = []
        self._opened = 0
        self._between_transactions = threading.Lock()
        self._plain = [self._producer({"compression.type": codec}) for codec in CODECS]
        self._transactional = self._transactional_producer("app-steady")
        self._open = self._transactional_producer("app-open")
        self._member = self._consumer("app-members")
        self._member.subscribe([PLAIN])
        self._in_transaction = self._consumer("app-in-transaction")
        with contextlib.closing(self._consumer("app-idle")) as idle:
            retry(functools.partial(idle.commit, offsets=[TopicPartition(PLAIN, 0, IDLE_OFFSET, "note")], asynchronous=False))
        for step in (self._produce, self._transact, self._consume):
            repeat(step)

    def progress(self) -> None:
        """Waits until every client has done more work."""
        sent, committed = self._sent, len(self._committed)
        wanted = set(range(sent + PARTITIONS * len(CODECS)))
        wait_until("more records are acknowledged", lambda: wanted <= set(self._acknowledged))
        wait_until("more transactions are committed", lambda: len(self._committed) > committed + 1)
        wait_until("the group has consumed every record", lambda: wanted <= self._consumed)

    def begin(self) -> None:
        """Opens a transaction, with one record."""
        self._open.begin_transaction()
        self._open.produce(OPEN, str(self._opened), partition=0)
        assert self._open.flush(TIMEOUT) == 0

    def commit(self) -> None:
        """Adds a second record to the open transaction, and commits it."""
        assert self._read(OPEN) == list(range(self._opened)), "a record of the open transaction is visible"
        self._open.produce(OPEN, str(self._opened + 1), partition=0)
        retry(functools.partial(self._open.commit_transaction, TIMEOUT))
        self._opened += 2
        wait_until("the transaction is visible", lambda: self._read(OPEN) == list(range(self._opened)))

    def verify(self) -> str:
        """Checks that every acknowledged record exists once, that no aborted one does, and that the groups have their offsets."""
        acknowledged = set(self._acknowledged)
        counts = collections.Counter(self._read(PLAIN))
        assert acknowledged <= counts.keys(), f"lost records: {sorted(acknowledged - counts.keys())[:10]}"
        assert max(counts.values()) == 1, f"duplicated records: {counts.most_common(10)}"
        with self._between_transactions:
            expected = sorted(self._committed * PARTITIONS)
            wait_until("exactly the committed transactions are visible", lambda: sorted(self._read(TRANSACTIONAL)) == expected)
            assert self._offset("app-in-transaction").offset == self._committed[-1], "the offset committed in a transaction differs"
        idle = self._offset("app-idle")
        assert (idle.offset, idle.metadata) == (IDLE_OFFSET, "note"), f"the offset of the idle group is {idle}"
        return f"{len(acknowledged)} records and {len(self._committed)} transactions"

    def produce_at(self, topic: str, hours_from_now: str) -> str:
        """Returns the name of the error for a record with that timestamp."""
        errors: list[KafkaError | None] = []
        producer = self._producer({"enable.idempotence": False})
        timestamp = int((time.time() + int(hours_from_now) * 3600) * 1000)
        producer.produce(topic, "0", timestamp=timestamp, on_delivery=lambda error, _: errors.append(error))
        producer.flush(TIMEOUT)
        return "NONE" if errors[0] is None else errors[0].name()

    def _producer(self, settings: dict[str, object]) -> Producer:
        # With several requests in flight, a new leader may reject the first and find the next out of sequence. librdkafka then
        # raises its epoch and resends records that the former leader had appended, which duplicates them.
        in_order = {"enable.idempotence": True, "max.in.flight": 1}
        return Producer({**self._settings, **in_order, "message.timeout.ms": 600_000, **settings})

    def _transactional_producer(self, transactional_id: str) -> Producer:
        # Kafka 3.3 can lose a request when an ISR changes, and by default the client waits for it as long as for a transaction.
        producer = self._producer({"transactional.id": transactional_id, "transaction.timeout.ms": 900_000, "socket.timeout.ms": 15_000})
        retry(functools.partial(producer.init_transactions, TIMEOUT))
        return producer

    def _consumer(self, group: str, **settings: object) -> Consumer:
        return Consumer({**self._settings, "group.id": group, "auto.offset.reset": "earliest", "isolation.level": "read_committed",
                         "auto.commit.interval.ms": 200, "heartbeat.interval.ms": 500, "fetch.wait.max.ms": 100, **settings})

    def _produce(self) -> None:
        producer = self._plain[self._sent % len(CODECS)]
        producer.produce(PLAIN, str(self._sent), partition=self._sent % PARTITIONS, on_delivery=self._delivered)
        self._sent += 1
        for producer in self._plain:
            producer.poll(0)
        time.sleep(0.02)

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        assert error is None, f"a record was not acknowledged: {error}"
        self._acknowledged.append(int(message.value()))

    def _transact(self) -> None:
        """Every third transaction is aborted."""
        time.sleep(0.1)
        producer = self._transactional
        self._transactions += 1
        number = self._transactions
        with self._between_transactions:
            producer.begin_transaction()
            for partition in range(PARTITIONS):
                producer.produce(TRANSACTIONAL, str(number), partition=partition)
            offsets, group = [TopicPartition(PLAIN, 0, number)], self._in_transaction.consumer_group_metadata()
            retry(functools.partial(producer.send_offsets_to_transaction, offsets, group, TIMEOUT))
            assert producer.flush(TIMEOUT) == 0, "the records of a transaction were not acknowledged"
            if number % 3 == 0:
                retry(functools.partial(producer.abort_transaction, TIMEOUT))
            else:
                retry(functools.partial(producer.commit_transaction, TIMEOUT))
                self._committed.append(number)

    def _consume(self) -> None:
        message = self._member.poll(0.1)
        if message is not None and message.error() is None:
            self._consumed.add(int(message.value()))

    def _offset(self, group: str) -> TopicPartition:
        with contextlib.closing(self._consumer(group)) as consumer:
            return retry(functools.partial(consumer.committed, [TopicPartition(PLAIN, 0)], TIMEOUT))[0]

    def _read(self, topic: str) -> list[int]:
        """The committed values of a topic, up to its current end."""
        consumer = self._consumer("app-reader", **{"enable.partition.eof": True, "enable.auto.commit": False})
        consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
        values: list[int] = []
        ended: set[int] = set()
        while len(ended) < PARTITIONS:
            message = consumer.poll(TIMEOUT)
            assert message is not None, f"{topic} was not read to its end"
            if message.error() is None:
                values.append(int(message.value()))
            else:
                assert message.error().code() == KafkaError._PARTITION_EOF, f"{topic}: {message.error()}"
                ended.add(message.partition())
        consumer.close()
        return values


def main() -> None:
    try:
        clients = Clients(*sys.argv[1:])
        for line in sys.stdin:
            method, *arguments = line.split()
            print(getattr(clients, method)(*arguments), flush=True)
    except BaseException:
        traceback.print_exc()
    os._exit(1)  # closing the clients would wait for brokers that may be gone


main()
