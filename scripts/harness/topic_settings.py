"""Topics for tests of a setting's effect, and the three sources from which a topic gets a value."""

import gzip
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TypedDict, Unpack

import google_crc32c

from harness.cluster import Cluster
from harness.connection import EARLIEST, Fields, error_codes
from harness.node import Node
from harness.records import FRAME, HEADER, LOG_OVERHEAD, MAGIC, Batch, batches, record_batch
from harness.units import MIB
from harness.waiting import wait_until

MINUTE, HOUR = 60_000, 3_600_000
GZIP = 1
POLL_SECONDS = 0.01
# Several checks of every background task, unless the machine is busy.
QUIET_SECONDS = 0.08
EAGER = {
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 20,
    "log.cleaner.backoff.ms": 20,
    "remote.log.manager.task.interval.ms": 20,
}
# Every batch gets a segment of its own.
SINGLE_BATCHES = {"segment.index.bytes": 12}


class Layout(TypedDict, total=False):
    """Arguments of `Admin.create_topic`."""

    partitions: int
    assignment: list[list[int]]


class Topic:
    """A new topic, whose first partition is open on `node`."""

    def __init__(self, cluster: Cluster, name: str, configs: Mapping[str, object], **layout: Unpack[Layout]) -> None:
        cluster.admin.create_topic(name, configs=configs, **layout)
        self.name = name
        self.node: Node = cluster.admin.leader(name)

    def produce(self, batch: bytes, partition: int = 0) -> Fields:
        with self.node.connect() as connection:
            return connection.produce(self.name, partition, batch)

    def append(self, *produced: bytes, partition: int = 0) -> None:
        with self.node.connect() as connection:
            for batch in produced:
                assert not error_codes(connection.produce(self.name, partition, batch))

    def offset(self, timestamp: int = EARLIEST) -> int:
        wanted = {"name": self.name, "partitions": [{"partition_index": 0, "timestamp": timestamp}]}
        with self.node.connect() as connection:
            response = connection.call("ListOffsets", 9, {"replica_id": -1, "topics": [wanted]})
        assert not error_codes(response)
        return response["topics"][0]["partitions"][0]["offset"]

    def batches(self) -> list[Batch]:
        found, offset = [], self.offset()
        with self.node.connect() as connection:
            while fetched := batches(connection.fetch(self.name, {0: offset}, max_wait_ms=0)[0]["records"] or b""):
                found += fetched
                offset = fetched[-1].next_offset
        return found

    def offsets(self) -> list[int]:
        """Of the records that compaction has left."""
        return [record.offset for batch in self.batches() for record in batch.records()]

    def files(self, suffix: str, partition: int = 0) -> list[Path]:
        return sorted(self.node.data.glob(f"{self.name}-{partition}/*{suffix}"))

    def first_roll(self, partition: int = 0) -> int:
        """The base offset of the second segment, from the producer snapshot that completes the first."""
        return int(eventually(lambda: self.files(".snapshot", partition), "a segment is sealed")[0].stem)

    def rounds(self) -> list[str]:
        """The log lines of the finished rounds of compaction."""
        return self.node.log_lines(rf"compacted.*\b{self.name}-0\b")


def from_each_source[T](
    cluster: Cluster,
    names: tuple[str, str],
    values: Sequence[T],
    configs: Mapping[str, object] | None = None,
    settings: Mapping[str, object] | None = None,
    **layout: Unpack[Layout],
) -> Iterator[tuple[Topic, T]]:
    """Starts the cluster, and yields an empty topic for each value. `names` are the topic's and the broker's.

    The first value is the broker's static setting, the second its dynamic default, and the others are topic configs.
    Each overrides the ones before it, and is set while the topic's log is open."""
    topic_name, broker_name = names
    cluster.start(settings={**EAGER, **(settings or {}), broker_name: values[0]})
    for index, value in enumerate(values):
        topic = Topic(cluster, f"t{index}", configs or {}, **layout)
        if index == 1:
            alter_brokers(cluster, {broker_name: value})
        elif index > 1:
            alter_topic(cluster, topic, {topic_name: value})
        yield topic, value


def alter_brokers(cluster: Cluster, configs: Mapping[str, object]) -> None:
    cluster.admin.alter_brokers(configs)
    _wait_for_metadata(cluster)


def alter_topic(cluster: Cluster, topic: Topic, configs: Mapping[str, object]) -> None:
    cluster.admin.alter_topic(topic.name, configs)
    _wait_for_metadata(cluster)


def _wait_for_metadata(cluster: Cluster) -> None:
    """A shard that serves a new topic has applied all earlier changes."""
    running = [node for node in cluster.brokers if node.alive()]
    assignment = [[node.id] for node in running for _ in range(int(str(node.settings["millrace.shards"])))]
    cluster.admin.create_topic(f"barrier-{time.monotonic_ns()}", assignment=assignment)


def eventually[T](condition: Callable[[], T | None], what: str) -> T:
    return wait_until(condition, what, backoff=POLL_SECONDS)


def settles_at(observe: Callable[[], object], expected: object) -> None:
    """Waits for a value, and checks that the background tasks leave it."""
    eventually(lambda: observe() == expected, f"the value is {expected}")
    time.sleep(QUIET_SECONDS)
    assert observe() == expected


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def aged(age_ms: int = 0, key: bytes | None = b"key", value: bytes | None = b"value") -> bytes:
    """A batch of one record."""
    return record_batch([value], [key], timestamp=now_ms() - age_ms)


def sized(size: int, age_ms: int = 0) -> bytes:
    """A batch of exactly this size, up to a few MiB."""
    assert 200 <= size <= 8 * MIB
    overhead = len(aged(age_ms, value=bytes(size))) - size
    candidates = (aged(age_ms, value=bytes(size - overhead + extra)) for extra in range(3))
    return next(batch for batch in candidates if len(batch) == size)


def gzipped(batch: bytes, compress: Callable[[bytes], bytes] = gzip.compress) -> bytes:
    attributes, *fields = HEADER.unpack_from(batch, FRAME.size)
    body = HEADER.pack(attributes | GZIP, *fields) + compress(batch[FRAME.size + HEADER.size :])
    return FRAME.pack(0, FRAME.size - LOG_OVERHEAD + len(body), 0, MAGIC, google_crc32c.value(body)) + body
