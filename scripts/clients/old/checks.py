"""One check for each action of an old client. A current client prepares the topic and verifies the effect."""
import itertools
import subprocess
import time
from collections.abc import Callable

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

# The drivers have the same records and the same offset.
RECORDS = [(f"key-{number}", f"value-{number}") for number in range(20)]
COMMITTED_OFFSET = 7
RETENTION_MS = "123456789"
TIMEOUT_SECONDS = 60
NUMBERS = itertools.count()


class Failure(Exception):
    pass


def expect(actual: object, expected: object) -> None:
    if actual != expected:
        raise Failure(f"expected {expected}, got {actual}")


def eventually(read: Callable[[], object], expected: object) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while read() != expected and time.monotonic() < deadline:
        time.sleep(0.1)
    expect(read(), expected)


class Checks:
    """Each instance has a new topic, and a group of the same name."""

    def __init__(self, bootstrap: str, command: list[str]) -> None:
        self.command, self.topic = [*command, bootstrap], f"old-{next(NUMBERS)}"
        self.settings = {"bootstrap.servers": bootstrap}
        self.admin = AdminClient(self.settings)
        self.consumer = Consumer({**self.settings, "group.id": self.topic, "enable.auto.commit": False, "fetch.wait.max.ms": 20})

    def wait_for_coordinator(self) -> None:
        self._create_topic()
        self._committed()
        self.consumer.close()

    def produce(self, codec: str) -> None:
        self._create_topic()
        self._run("produce", codec)
        self.consumer.assign([TopicPartition(self.topic, 0, 0)])
        records = self.consumer.consume(len(RECORDS), TIMEOUT_SECONDS)
        expect([record.offset() for record in records], list(range(len(RECORDS))))
        expect([(record.key().decode(), record.value().decode()) for record in records], RECORDS)
        expect(self.consumer.get_watermark_offsets(TopicPartition(self.topic, 0), TIMEOUT_SECONDS), (0, len(RECORDS)))

    def offsets(self) -> None:
        self._fill_topic()
        for deleted in self.admin.delete_records([TopicPartition(self.topic, 0, 3)]).values():
            deleted.result()
        expect(self._run("offsets"), ["3", str(len(RECORDS))])

    def consume(self) -> None:
        self._fill_topic()
        expect(self._run("consume"), [value for _, value in RECORDS])
        eventually(self._committed, len(RECORDS))

    def commit(self) -> None:
        self._fill_topic()
        self._run("commit")
        eventually(self._committed, COMMITTED_OFFSET)

    def create(self) -> None:
        self._run("create")
        eventually(self._partition_count, 2)

    def configs(self) -> None:
        self._create_topic()
        expect(self._run("configs"), [RETENTION_MS])

    def delete(self) -> None:
        self._create_topic()
        self._run("delete")
        eventually(self._partition_count, 0)

    def _run(self, action: str, *arguments: str) -> list[str]:
        """Runs the old client, and returns the words that it printed."""
        command = [*self.command, action, self.topic, *arguments]
        result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
        if result.returncode:
            raise Failure(f"exit status {result.returncode}\n{result.stderr[-2000:]}")
        return result.stdout.split()

    def _create_topic(self) -> None:
        self.admin.create_topics([NewTopic(self.topic, 1, 1, config={"retention.ms": RETENTION_MS})])[self.topic].result()
        eventually(self._partition_count, 1)

    def _fill_topic(self) -> None:
        self._create_topic()
        producer = Producer(self.settings)
        for key, value in RECORDS:
            producer.produce(self.topic, value, key, partition=0)
        expect(producer.flush(TIMEOUT_SECONDS), 0)

    def _partition_count(self) -> int:
        topic = self.admin.list_topics(timeout=TIMEOUT_SECONDS).topics.get(self.topic)
        return len(topic.partitions) if topic else 0

    def _committed(self) -> int:
        return self.consumer.committed([TopicPartition(self.topic, 0)], TIMEOUT_SECONDS)[0].offset
