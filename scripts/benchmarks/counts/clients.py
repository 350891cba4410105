"""Clients that send a request in one call and check its response in another, so that the nodes can be paused."""

import collections
import itertools
import json
import random
from collections.abc import Sequence
from typing import NamedTuple

import lz4.frame

from harness import Batch, Connection, Fields, batches, error_codes, fetch_request, produce_request, wait_until
from harness.admin import TIMEOUT_MS
from harness.connection import FETCH_VERSION, PRODUCE_VERSION
from harness.messages import join_group
from harness.records import LZ4, TRANSACTIONAL, encode_records, framed_batch

TOPIC = "counted"
TRANSACTION_TIMEOUT_MS = 900_000


class Records(NamedTuple):
    """The content of every batch of a producer."""

    record_count: int
    encoded: bytes
    attributes: int = 0


def plain_records(count: int, value_bytes: int) -> Records:
    return Records(count, encode_records([b"x" * value_bytes] * count, [b"key"] * count))


def lz4_records(count: int) -> Records:
    """Returns JSON events of about 400 bytes, which are the same in every run and compress to about a third."""
    draw = random.Random(0)
    words = [draw.randbytes(4).hex() for _ in range(50)]
    events = [
        {"id": draw.randbytes(8).hex(), **{f"attribute_{field}": draw.choice(words) for field in range(14)}}
        for _ in range(count)
    ]
    encoded = encode_records([json.dumps(event).encode() for event in events], [b"key"] * count)
    return Records(count, lz4.frame.compress(encoded, block_linked=False, store_size=False), LZ4)


def receive(connection: Connection) -> Fields:
    response = connection.receive()
    assert not error_codes(response), f"a request failed with the error codes {error_codes(response)}"
    return response


def _call_when_ready(connection: Connection, api: str, version: int, request: Fields) -> Fields:
    return wait_until(
        lambda: connection.checked_call(api, version, request), f"{api} succeeds", retry_on=(AssertionError,)
    )


class Producer:
    """An idempotent or transactional producer that takes its partitions in turn."""

    def __init__(
        self, connection: Connection, partitions: Sequence[int], records: Records, transactional_id: str | None = None
    ) -> None:
        self.connection = connection
        self._partitions = itertools.cycle(partitions)
        self._records = records
        self._transaction = {"transactional_id": transactional_id}
        request = {**self._transaction, "transaction_timeout_ms": TRANSACTION_TIMEOUT_MS}
        self._attributes = records.attributes | (TRANSACTIONAL if transactional_id else 0)
        self._begin_epoch(_call_when_ready(connection, "InitProducerId", 4, request))

    def send(self, batch_count: int) -> None:
        count, encoded, _ = self._records
        by_partition = {}
        for partition in itertools.islice(self._partitions, batch_count):
            producer = (self._id, self._epoch, self._sequences[partition])
            by_partition[partition] = framed_batch(encoded, count, self._attributes, producer)
            self._sequences[partition] += count
        self.connection.send("Produce", PRODUCE_VERSION, produce_request(TOPIC, by_partition) | self._transaction)

    def send_commit(self) -> None:
        request = {**self._transaction, "producer_id": self._id, "producer_epoch": self._epoch, "committed": True}
        self.connection.send("EndTxn", 5, request)

    def receive_commit(self) -> None:
        self._begin_epoch(receive(self.connection))

    def _begin_epoch(self, response: Fields) -> None:
        self._id, self._epoch = response["producer_id"], response["producer_epoch"]
        self._sequences: collections.Counter[int] = collections.Counter()


class Consumer:
    """A consumer with a fetch session. It starts at the first offset of each partition."""

    def __init__(self, connection: Connection, partitions: Sequence[int], topic: str = TOPIC, rack: str = "") -> None:
        self.connection = connection
        self._topic = topic
        self._rack = rack
        self._changed_offsets = dict.fromkeys(partitions, 0)
        self._session = {"session_id": 0, "session_epoch": 0}

    def send(self) -> None:
        request = fetch_request(self._topic, self._changed_offsets, max_wait_ms=TIMEOUT_MS, rack_id=self._rack)
        self.connection.send("Fetch", FETCH_VERSION, request | self._session)

    def receive(self) -> int:
        """Returns the number of batches."""
        return len(self.receive_batches())

    def receive_batches(self) -> list[Batch]:
        response = receive(self.connection)
        assert response["session_id"], "the broker has not opened a fetch session"
        self._session = {"session_id": response["session_id"], "session_epoch": self._session["session_epoch"] + 1}
        parts = [part for topic in response["responses"] for part in topic["partitions"] if part["records"]]
        received = {part["partition_index"]: batches(part["records"]) for part in parts}
        self._changed_offsets = {partition: found[-1].next_offset for partition, found in received.items()}
        return list(itertools.chain.from_iterable(received.values()))


class Member:
    """The only member of a classic consumer group."""

    def __init__(self, connection: Connection, group: str) -> None:
        self.connection = connection
        joined = _call_when_ready(connection, "JoinGroup", 3, join_group(group))
        self._identity = {"group_id": group, "member_id": joined["member_id"]}
        self._generation = joined["generation_id"]
        self._offset = 0
        connection.checked_call("SyncGroup", 3, {**self._identity, "generation_id": self._generation})

    def send_commit(self, partitions: Sequence[int]) -> None:
        self._offset += 1
        offsets = [{"partition_index": partition, "committed_offset": self._offset} for partition in partitions]
        request = {**self._identity, "generation_id_or_member_epoch": self._generation}
        self.connection.send("OffsetCommit", 9, request | {"topics": [{"name": TOPIC, "partitions": offsets}]})
