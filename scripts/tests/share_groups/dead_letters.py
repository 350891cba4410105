"""A share group with a dead-letter topic, a member that sends its own requests, and a reader of the dead letters."""

import dataclasses
import itertools
import time

from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.memory_records import MemoryRecords

from harness import GIB, MIB, Admin, error_codes, fetch_request, wait_until
from harness.connection import FETCH_VERSION
from harness.records import MAGIC
from harness.share_queue import DELIVERY_LIMIT, Queue

GAP, ACCEPT, RELEASE, REJECT = range(4)
NETWORK_EXCEPTION = 13
FINAL_EPOCH = NO_LEADER = -1
TOPIC_NAME = "errors.deadletterqueue.topic.name"
COPY = "errors.deadletterqueue.copy.record.enable"
ENABLED = {"errors.deadletterqueue.group.enable": "true"}
REJECTED = "Offset rejected by client."
EXCEEDED = "Offset delivery count exceeded the threshold."
# The key and the value of a dead letter that has only headers.
NO_COPY = (None, None)
NUMBERS = itertools.count()


@dataclasses.dataclass
class Record:
    headers: list[tuple[str, str]]
    key: bytes | None
    value: bytes | None
    timestamp: int = dataclasses.field(default=0, compare=False)

    @property
    def source_offset(self):
        return int(dict(self.headers)["__dlq.errors.offset"])

    def __repr__(self):
        size = None if self.value is None else len(self.value)
        return f"({self.headers}, key {self.key!r}, value of {size} bytes)"


def batch_of(records, codec=0):
    """Of keys with values. The records are an hour old and have a header; a dead letter inherits neither."""
    builder = DefaultRecordBatchBuilder(
        MAGIC, codec, is_transactional=0, producer_id=-1, producer_epoch=-1, base_sequence=-1, batch_size=GIB
    )
    for index, (key, value) in enumerate(records):
        builder.append(index, int(time.time() - 3600) * 1000, key, value, [("trace", b"1")])
    return bytes(builder.build())


def numbered(count, value_bytes=8):
    return [(b"key-%d" % number, (b"%d" % number).ljust(value_bytes, b".")) for number in range(count)]


def read(admin, topic, partition=0):
    """The records of a partition, up to its high watermark."""
    records = []

    def reaches_end():
        request = fetch_request(topic, {partition: len(records)}, 16 * MIB, max_wait_ms=0)
        response = Admin([admin.leader(topic, partition)]).call("Fetch", FETCH_VERSION, request)
        if error_codes(response):
            return False
        [fetched] = response["responses"][0]["partitions"]
        batches = MemoryRecords(fetched["records"] or b"")
        while batches.has_next():
            for record in batches.next_batch():
                headers = [(name, value.decode()) for name, value in record.headers]
                records.append(Record(headers, record.key, record.value, record.timestamp))
        return len(records) >= fetched["high_watermark"]

    wait_until(reaches_end, f"{topic}-{partition} is read", retry_on=(ConnectionError,))
    return records


class DeadLetterQueue(Queue):
    """Its group names the topic `dead_letters`, which is created with `configs` unless those are None."""

    def __init__(
        self,
        cluster,
        configs=ENABLED,
        *,
        copies=True,
        prefix="dlq.",
        partitions=1,
        dead_letter_partitions=1,
        replicas=1,
    ):
        super().__init__(cluster, f"jobs-{next(NUMBERS)}", partitions, replicas)
        self.dead_letters = prefix + self.name
        if configs is not None:
            self.admin.create_topic(self.dead_letters, dead_letter_partitions, replicas, configs)
        self.set(TOPIC_NAME, self.dead_letters)
        self.set(COPY, str(copies).lower())
        self.set(DELIVERY_LIMIT, 2)
        self.begin()

    def connect_to_leader(self, partition):
        """Does not wait for a leader, so that a load on the other partitions continues during a failover."""
        leader_id = self.admin.partitions(self.name).get(partition, {}).get("leader_id", NO_LEADER)
        if leader_id == NO_LEADER:
            raise ConnectionError(f"{self.name}-{partition} has no leader")
        return self.cluster.node(leader_id).connect()

    def try_produce(self, batch, partition=0):
        try:
            with self.connect_to_leader(partition) as connection:
                return not error_codes(connection.produce(self.name, partition, batch))
        except ConnectionError:
            return False

    def produce(self, records, codec=0, partition=0):
        batch = batch_of(records, codec)
        wait_until(lambda: self.try_produce(batch, partition), f"{self.name} accepts a batch")

    def letter(self, offset, original=NO_COPY, *, partition=0, deliveries=1, message=REJECTED):
        """The dead letter that is expected for a record."""
        headers = {
            "topic": self.name,
            "partition": partition,
            "offset": offset,
            "group": self.name,
            "delivery.count": deliveries,
            "message": message,
        }
        return Record([(f"__dlq.errors.{name}", str(value)) for name, value in headers.items()], *original)

    def reject(self, count):
        with Member(self) as member:
            member.acknowledge(dict.fromkeys(member.take(count), REJECT))
            member.close_session()

    def expect(self, expected, partition=0):
        """Once the group has no lag, its dead letters must be committed, in any order. Returns them."""
        self.wait_until_done()
        found = read(self.admin, self.dead_letters, partition)
        assert _sorted_by_headers(found) == _sorted_by_headers(expected)
        return found


class Member:
    """A share session for one partition, inside a `with` block. After an error it opens a new one at the leader."""

    def __init__(self, queue, partition=0):
        self.partition = partition
        self._queue = queue
        self._member_id = f"member-{next(NUMBERS)}"
        self._connection = None
        self._epoch = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._disconnect()

    def poll(self, count=500):
        """The offsets that it acquires."""
        limits = {"max_wait_ms": 100, "min_bytes": 1, "max_records": count, "batch_size": count}
        response = self._send("ShareFetch", {}, limits)
        parts = [part for topic in response.get("responses", []) for part in topic["partitions"]]
        ranges = [acquired for part in parts for acquired in part["acquired_records"]]
        return [offset for one in ranges for offset in range(one["first_offset"], one["last_offset"] + 1)]

    def take(self, count):
        offsets = []

        def has_all():
            offsets.extend(self.poll(count - len(offsets)))
            return len(offsets) >= count

        wait_until(has_all, f"{count} records of {self._queue.name} are delivered", backoff=0.02)
        return offsets

    def try_acknowledge(self, types):
        """`types` are by offset. Returns the error codes."""
        return error_codes(self._send("ShareAcknowledge", types, {}))

    def acknowledge(self, types):
        errors = self.try_acknowledge(types)
        assert not errors, f"acknowledgements in {self._queue.name} failed: {errors}"

    def close_session(self):
        self._send("ShareAcknowledge", {}, {"share_session_epoch": FINAL_EPOCH})

    def _send(self, api, types, fields):
        batches = [
            {"first_offset": offset, "last_offset": offset, "acknowledge_types": [acknowledge_type]}
            for offset, acknowledge_type in sorted(types.items())
        ]
        partition = {"partition_index": self.partition, "acknowledgement_batches": batches}
        request = {
            "group_id": self._queue.name,
            "member_id": self._member_id,
            "share_session_epoch": self._epoch,
            "topics": [{"topic_id": self._queue.topic_id, "partitions": [partition]}],
        }
        try:
            self._connection = self._connection or self._queue.connect_to_leader(self.partition)
            response = self._connection.call(api, 1, request | fields)
        except ConnectionError:
            response = {"error_code": NETWORK_EXCEPTION}
        self._epoch += 1
        if error_codes(response):
            self._disconnect()
        return response

    def _disconnect(self):
        if self._connection:
            self._connection.close()
        self._connection, self._epoch = None, 0


def _sorted_by_headers(records):
    return sorted(records, key=lambda record: record.headers)
