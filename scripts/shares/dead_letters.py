"""A share group with a dead-letter topic, a member that sends its own requests, and a reader of the records that result."""
from __future__ import annotations

import dataclasses
import itertools
import time
from collections.abc import Iterable, Mapping, Sequence

from caller import PATIENCE, Caller, Fields, errors, soon
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.memory_records import MemoryRecords
from queues import Queue
from servers import until

GAP, ACCEPT, RELEASE, REJECT = range(4)
TOPIC_NAME = "errors.deadletterqueue.topic.name"
COPY = "errors.deadletterqueue.copy.record.enable"
ENABLED = {"errors.deadletterqueue.group.enable": "true"}
REJECTED = "Offset rejected by client."
EXCEEDED = "Offset delivery count exceeded the threshold."
NAMES = itertools.count()
KeyAndValue = tuple[bytes | None, bytes | None]
NO_COPY: KeyAndValue = (None, None)


@dataclasses.dataclass
class Record:
    headers: list[tuple[str, str]]
    key: bytes | None
    value: bytes | None
    timestamp: int = dataclasses.field(default=0, compare=False)

    @property
    def source_offset(self) -> int:
        return int(dict(self.headers)["__dlq.errors.offset"])

    def __repr__(self) -> str:
        size = None if self.value is None else len(self.value)
        return f"({self.headers}, key {self.key!r}, value of {size} bytes)"


def batch_of(records: Iterable[KeyAndValue], codec: int = 0) -> bytes:
    """The records are an hour old and have a header; a dead letter inherits neither."""
    builder = DefaultRecordBatchBuilder(2, codec, 0, -1, -1, -1, 1 << 30)
    for index, (key, value) in enumerate(records):
        builder.append(index, int(time.time() - 3600) * 1000, key, value, [("trace", b"1")])
    return bytes(builder.build())


def numbered(count: int, value_bytes: int = 8) -> list[KeyAndValue]:
    return [(b"key-%d" % number, (b"%d" % number).ljust(value_bytes, b".")) for number in range(count)]


def create_topic(admin: Caller, name: str, configs: Mapping[str, object], partitions: int = 1, replicas: int = 1) -> None:
    topic = {"name": name, "num_partitions": partitions, "replication_factor": replicas,
             "configs": [{"name": key, "value": str(value)} for key, value in configs.items()]}
    admin.must("CreateTopics", 7, {"topics": [topic], "timeout_ms": 60_000})
    for partition in range(partitions):
        read(admin, name, partition)  # waits for the leader


def describe(admin: Caller, topic: str, partition: int = 0) -> Fields:
    """The partition's metadata with its leader's port; empty while there is no leader."""
    metadata = admin.call("Metadata", 4, {"topics": [{"name": topic}], "allow_auto_topic_creation": False})
    ports = {broker["node_id"]: broker["port"] for broker in metadata.get("brokers", [])}
    found = [part for one in metadata.get("topics", []) for part in one["partitions"] if part["partition_index"] == partition]
    return next(({**part, "port": ports[part["leader_id"]]} for part in found if part["leader_id"] in ports), {})


def leader(admin: Caller, topic: str, partition: int = 0) -> Caller:
    return Caller(until(f"{topic}-{partition} has a leader", lambda: describe(admin, topic, partition), PATIENCE)["port"])


def read(admin: Caller, topic: str, partition: int = 0) -> list[Record]:
    """All committed records of a partition."""
    records: list[Record] = []

    def reaches_end() -> bool:
        wanted = {"partition": partition, "fetch_offset": len(records), "partition_max_bytes": 1 << 24}
        request = {"replica_id": -1, "topics": [{"topic": topic, "partitions": [wanted]}]}
        response = leader(admin, topic, partition).call("Fetch", 11, request)
        if errors(response):
            return False
        fetched = response["responses"][0]["partitions"][0]
        batches = MemoryRecords(fetched["records"] or b"")
        while batches.has_next():
            for record in batches.next_batch():
                records.append(Record([(key, value.decode()) for key, value in record.headers], record.key, record.value, record.timestamp))
        return bool(len(records) >= fetched["high_watermark"])

    soon(f"{topic}-{partition} is read", reaches_end)
    return records


class DeadLetterQueue(Queue):
    """Its group names the topic `dead_letters`, which is created unless `configs` is None."""

    def __init__(self, port: int, configs: Mapping[str, object] | None = ENABLED, *, copies: bool = True, prefix: str = "dlq.",
                 partitions: int = 1, dead_letter_partitions: int = 1, replicas: int = 1) -> None:
        super().__init__(port, f"jobs-{next(NAMES)}", partitions, replicas)
        self.dead_letters = prefix + self.name
        if configs is not None:
            create_topic(self.admin, self.dead_letters, configs, dead_letter_partitions, replicas)
        self.set(TOPIC_NAME, self.dead_letters)
        self.set(COPY, str(copies).lower())
        self.set("share.delivery.count.limit", 2)
        self.begin()

    def try_produce(self, records: bytes, partition: int = 0) -> bool:
        data = {"name": self.name, "partition_data": [{"index": partition, "records": records}]}
        request = {"acks": -1, "timeout_ms": 30_000, "topic_data": [data]}
        return not errors(leader(self.admin, self.name, partition).call("Produce", 9, request))

    def produce(self, records: Iterable[KeyAndValue], codec: int = 0, partition: int = 0) -> None:
        encoded = batch_of(records, codec)
        soon(f"{self.name} accepts a batch", lambda: self.try_produce(encoded, partition))

    def letter(self, offset: int, original: KeyAndValue = NO_COPY, *, partition: int = 0, deliveries: int = 1,
               message: str = REJECTED) -> Record:
        values = {"topic": self.name, "partition": partition, "offset": offset, "group": self.name, "delivery.count": deliveries,
                  "message": message}
        return Record([(f"__dlq.errors.{name}", str(value)) for name, value in values.items()], *original)

    def reject(self, count: int) -> None:
        member = Member(self)
        member.acknowledge(dict.fromkeys(member.take(count), REJECT))
        member.close()

    def expect(self, wanted: Sequence[Record], partition: int = 0) -> list[Record]:
        """Once the group has no lag, its dead letters must be committed. Their order is not compared."""
        self.wait_until_done()
        found = read(self.admin, self.dead_letters, partition)
        in_order = sorted(found, key=lambda record: record.headers)
        assert in_order == sorted(wanted, key=lambda record: record.headers), f"{len(found)} of {len(wanted)}: {in_order[:8]}, {wanted[:8]}"
        return found


class Member:
    """A share session for one partition. After an error it opens a new one at the current leader."""

    def __init__(self, queue: Queue, partition: int = 0) -> None:
        self.queue, self.partition = queue, partition
        self.member_id = f"member-{next(NAMES)}"
        self.connection: Caller | None = None
        self.epoch = 0

    def poll(self, count: int = 500) -> list[int]:
        response = self._send("ShareFetch", {}, {"max_wait_ms": 100, "min_bytes": 1, "max_records": count, "batch_size": count})
        ranges = [one for topic in response.get("responses", []) for part in topic["partitions"] for one in part["acquired_records"]]
        return [offset for one in ranges for offset in range(one["first_offset"], one["last_offset"] + 1)]

    def take(self, count: int) -> list[int]:
        offsets: list[int] = []

        def has_all() -> bool:
            offsets.extend(self.poll(count - len(offsets)))
            return len(offsets) >= count

        soon(f"{count} records of {self.queue.name} are delivered", has_all)
        return offsets

    def try_acknowledge(self, types: Mapping[int, int]) -> set[int | str]:
        return errors(self._send("ShareAcknowledge", types, {}))

    def acknowledge(self, types: Mapping[int, int]) -> None:
        failed = self.try_acknowledge(types)
        assert not failed, f"acknowledgements in {self.queue.name} failed: {failed}"

    def close(self) -> None:
        self._send("ShareAcknowledge", {}, {"share_session_epoch": -1})

    def _send(self, api: str, types: Mapping[int, int], fields: Fields) -> Fields:
        self.connection = self.connection or leader(self.queue.admin, self.queue.name, self.partition)
        batches = [{"first_offset": offset, "last_offset": offset, "acknowledge_types": [kind]} for offset, kind in sorted(types.items())]
        topic = {"topic_id": self.queue.topic_id, "partitions": [{"partition_index": self.partition, "acknowledgement_batches": batches}]}
        request = {"group_id": self.queue.name, "member_id": self.member_id, "share_session_epoch": self.epoch, "topics": [topic], **fields}
        response = self.connection.call(api, 1, request)
        self.epoch += 1
        if errors(response):
            self.connection.close()
            self.connection, self.epoch = None, 0
        return response
