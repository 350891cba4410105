"""The verified load's counterpart for transactions: exactly the committed ones must be visible."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import Self

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from harness.cluster import Cluster
from harness.connection import Fields
from harness.load import STEP_SECONDS
from harness.waiting import TIMEOUT, Background, wait_until

# A call may have to outlast the startup of a JVM.
CALL_TIMEOUT = 2 * TIMEOUT
RETRY_SECONDS = 0.1
ABORTED_EVERY = 3
COORDINATOR_ERRORS = (
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
)


class TransactionalLoad:
    """Runs transactions inside a `with` block, through restarts. It must be the only writer of its empty topic.

    Each writes its number to every partition, and commits the number as an offset. Every third one is aborted. The
    topic's name is also the transactional id and the group. `client_config` replaces that of the cluster."""

    def __init__(self, cluster: Cluster, topic: str, client_config: Fields | None = None) -> None:
        self.committed: list[int] = []
        self._client_config = client_config or cluster.client_config()
        self._topic = topic
        self._partitions = list(cluster.admin.end_offsets(topic))
        self._begun = 0
        self._between_transactions = threading.Lock()

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as cleanup:
            self._producer = cleanup.enter_context(_transactional_producer(self._client_config, self._topic))
            self._consumer = cleanup.enter_context(_consumer(self._client_config, self._topic))
            cleanup.enter_context(Background(self._transact))
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        with self._cleanup:
            if failure is None:
                self.verify()

    def wait_for_progress(self) -> None:
        """Returns when a transaction has committed that began after the call."""
        begun = self._begun
        wait_until(lambda: max(self.committed, default=0) > begun, f"the transactions on {self._topic} advance")

    def verify(self) -> None:
        """Pauses the load, and checks the records and the committed offset."""
        with self._between_transactions:
            assert self.committed, "no transaction was committed"
            expected = dict.fromkeys(self._partitions, self.committed)
            _wait_for_committed(self._client_config, self._topic, expected)
            offset = committed_offset(self._client_config, self._topic, self._topic).offset
            assert offset == self.committed[-1], f"transaction {self.committed[-1]} has committed the offset {offset}"

    def _transact(self) -> None:
        time.sleep(STEP_SECONDS)  # without the lock, so that `verify` gets it
        producer = self._producer
        with self._between_transactions:
            self._begun += 1
            number = self._begun
            producer.begin_transaction()
            for partition in self._partitions:
                producer.produce(self._topic, str(number), partition=partition)
            offsets, group = [TopicPartition(self._topic, 0, number)], self._consumer.consumer_group_metadata()
            _retry(lambda: producer.send_offsets_to_transaction(offsets, group, CALL_TIMEOUT))
            assert producer.flush(CALL_TIMEOUT) == 0, f"the records of transaction {number} were not acknowledged"
            if number % ABORTED_EVERY == 0:
                _retry(lambda: producer.abort_transaction(CALL_TIMEOUT))
            else:
                _retry(lambda: producer.commit_transaction(CALL_TIMEOUT))
                self.committed.append(number)


class LongTransactions:
    """A producer whose transactions stay open while the cluster changes. It writes to an empty first partition."""

    def __init__(self, cluster: Cluster, topic: str, client_config: Fields | None = None) -> None:
        self._client_config = client_config or cluster.client_config()
        self._topic = topic
        self._written: list[int] = []
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Self:
        self._producer = self._cleanup.enter_context(_transactional_producer(self._client_config, self._topic))
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    @contextlib.contextmanager
    def open(self, before: int = 1, after: int = 1) -> Iterator[None]:
        """Writes so many records before and after the block. They must be invisible until it then commits."""
        committed = {0: list(self._written)}
        self._producer.begin_transaction()
        self._write(before)
        yield
        visible = _read_committed(self._client_config, self._topic, [0])
        assert visible == committed, f"{visible} is visible during the open transaction, instead of {committed}"
        self._write(after)
        _retry(lambda: self._producer.commit_transaction(CALL_TIMEOUT))
        _wait_for_committed(self._client_config, self._topic, {0: self._written})

    def _write(self, count: int) -> None:
        for _ in range(count):
            number = len(self._written)
            self._producer.produce(self._topic, str(number), partition=0)
            self._written.append(number)
        assert self._producer.flush(CALL_TIMEOUT) == 0, "the records of the open transaction were not acknowledged"


def commit_offset(client_config: Fields, group: str, offset: TopicPartition) -> None:
    with _consumer(client_config, group) as consumer:
        _retry(lambda: consumer.commit(offsets=[offset], asynchronous=False))


def committed_offset(client_config: Fields, group: str, topic: str) -> TopicPartition:
    """Of the first partition. It waits for transactions that commit offsets."""
    with _consumer(client_config, group) as consumer:
        return _retry(lambda: consumer.committed([TopicPartition(topic, 0)], CALL_TIMEOUT))[0]


def _retry[T](call: Callable[[], T]) -> T:
    deadline = time.monotonic() + CALL_TIMEOUT
    while True:
        try:
            return call()
        except KafkaException as failure:
            error = failure.args[0]
            if not (error.retriable() or error.code() in COORDINATOR_ERRORS) or time.monotonic() > deadline:
                raise
        time.sleep(RETRY_SECONDS)


@contextlib.contextmanager
def _transactional_producer(client_config: Fields, transactional_id: str) -> Iterator[Producer]:
    settings = {
        "transactional.id": transactional_id,
        "transaction.timeout.ms": 900_000,
        # Kafka 3.3 can lose a request when an ISR changes. By default the client waits as long as for a transaction.
        "socket.timeout.ms": 15_000,
        # librdkafka's transactions stall when it bootstraps again, after it has lost every broker.
        "metadata.recovery.strategy": "none",
    }
    producer = Producer(client_config | settings)
    try:
        _retry(lambda: producer.init_transactions(CALL_TIMEOUT))
        yield producer
    finally:
        producer.purge()  # or closing would wait for a dead node
        producer.close()


def _consumer(client_config: Fields, group: str) -> contextlib.closing[Consumer]:
    settings = {
        "group.id": group,
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "auto.offset.reset": "error",
        "isolation.level": "read_committed",
        "fetch.wait.max.ms": 100,
    }
    return contextlib.closing(Consumer(client_config | settings))


def _read_committed(client_config: Fields, topic: str, partitions: list[int]) -> dict[int, list[int]]:
    """The numbers in each partition, up to its last stable offset."""
    numbers: dict[int, list[int]] = {partition: [] for partition in partitions}
    unfinished = set(partitions)
    with _consumer(client_config, topic) as consumer:
        consumer.assign([TopicPartition(topic, partition, 0) for partition in partitions])
        while unfinished:
            message = consumer.poll(CALL_TIMEOUT)
            assert message is not None, f"{topic} was not read to its end"
            partition, error = message.partition(), message.error()
            assert not error or error.code() == KafkaError._PARTITION_EOF, f"consuming {topic} failed: {error}"
            assert partition is not None
            if error:
                unfinished.discard(partition)
            else:
                numbers[partition].append(int(message.value() or b""))
    return numbers


def _wait_for_committed(client_config: Fields, topic: str, expected: dict[int, list[int]]) -> None:
    """The markers are written after the commit has returned. Until then a partition lacks its last records."""

    def is_complete() -> bool:
        found = _read_committed(client_config, topic, list(expected))
        for partition, numbers in found.items():
            is_prefix = numbers == expected[partition][: len(numbers)]
            assert is_prefix, f"{topic}-{partition} has {numbers}, but {expected[partition]} were committed"
        return found == expected

    wait_until(is_complete, f"every committed transaction on {topic} is visible")
