"""The verified load: a real producer and consumer that prove that no record is lost, duplicated or changed."""

import contextlib
import hashlib
import time
from collections.abc import Sequence
from typing import Self

from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition

from harness.cluster import Cluster
from harness.connection import Fields
from harness.waiting import Background, wait_until

STEP_SECONDS = 0.2
MAX_UNACKNOWLEDGED = 10_000
MAX_POLL_RECORDS = 10_000
COMPRESSIBLE_PERIOD_BYTES = 16


class VerifiedLoad:
    """Produces and consumes inside a `with` block, through restarts. It must be the only writer of its topic.

    A value is a function of its partition and its intended offset, so the check needs no history. At the end of the
    block every record must be acknowledged and consumed, and all that the topic retains is read again.

    `client_config` replaces that of the cluster. With `group` the consumer is a member of that group and commits its
    offsets. With `codecs` there is a producer for each of these, and each partition is written by one of them."""

    def __init__(
        self,
        cluster: Cluster,
        topic: str,
        records_per_second: int = 200,
        record_bytes: int = 1000,
        client_config: Fields | None = None,
        *,
        group: str | None = None,
        codecs: Sequence[str] = (),
    ) -> None:
        self.sent = 0
        self.acknowledged = 0
        self.consumed = 0
        # The longest wait for an acknowledgement in seconds, up to STEP_SECONDS too high.
        self.highest_latency = 0.0
        self._cluster = cluster
        self._client_config = client_config or cluster.client_config()
        self._topic = topic
        self._group = group
        self._codecs = codecs
        self._rate = records_per_second
        self._record_bytes = record_bytes
        self._first_offsets = cluster.admin.end_offsets(topic)
        self._end_offsets = dict(self._first_offsets)
        self._positions = dict(self._first_offsets)
        self._background = Background(self._step, STEP_SECONDS)
        self._failures: list[str] = []

    def __enter__(self) -> Self:
        settings = {"enable.idempotence": True, "message.timeout.ms": 0, "linger.ms": 20}
        compressions = [{"compression.type": codec} for codec in self._codecs] or [{}]
        self._producers = [Producer(self._client_config | settings | compression) for compression in compressions]
        self._consumer = self._new_member() if self._group else self._new_consumer(self._positions, "error")
        self._began = time.monotonic()
        self._background.__enter__()
        return self

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(self._consumer.close)
            for producer in self._producers:
                cleanup.callback(producer.close)
                cleanup.callback(producer.purge)  # or closing would wait for a dead node
            self._background.__exit__(kind, failure, trace)
            if failure is None:
                assert self.sent, "the load sent no record"
                wait_until(self._is_drained, "every record is acknowledged and consumed")
                self._wait_for_end_offsets()
                self.verify()

    def wait_for_progress(self, records: int = 100) -> None:
        """Returns when so many more records have been sent, acknowledged and consumed."""
        target = self.sent + records
        wait_until(lambda: min(self.acknowledged, self.consumed) >= target, f"the load on {self._topic} advances")

    def wait_for_every_partition(self) -> None:
        """Returns when a record that is sent after this call has been consumed from each partition."""
        ends = dict(self._end_offsets)
        wait_until(
            lambda: all(self._positions[partition] > end for partition, end in ends.items()),
            f"the load on every partition of {self._topic} advances",
        )

    def verify(self) -> None:
        """Reads again all that has been sent so far, unless retention has deleted it. The load continues."""
        ends = dict(self._end_offsets)
        positions = dict(self._first_offsets)

        def is_complete() -> bool:
            messages = consumer.consume(MAX_POLL_RECORDS, STEP_SECONDS)
            starts = self._cluster.admin.start_offsets(self._topic)
            for partition, offset in map(self._verify, messages):
                expected = max(positions[partition], starts[partition])
                assert offset <= expected, f"{self._topic}-{partition} has lost offset {expected}"
                positions[partition] = offset + 1
            return all(max(positions[index], starts[index]) >= end for index, end in ends.items())

        with contextlib.closing(self._new_consumer(positions, "earliest")) as consumer:
            wait_until(is_complete, f"the retained records of {self._topic} are read again", backoff=0)

    def _value(self, partition: int, offset: int) -> bytes:
        noise = hashlib.shake_128(f"{self._topic} {partition} {offset}".encode())
        if not self._codecs:
            return noise.digest(self._record_bytes)
        # librdkafka sends a batch uncompressed unless compression makes it smaller.
        periods = self._record_bytes // COMPRESSIBLE_PERIOD_BYTES + 1
        return (noise.digest(COMPRESSIBLE_PERIOD_BYTES) * periods)[: self._record_bytes]

    def _step(self) -> None:
        due = 1 + int((time.monotonic() - self._began) * self._rate)
        while self.sent < min(due, self.acknowledged + MAX_UNACKNOWLEDGED):
            partition = self.sent % len(self._end_offsets)
            value = self._value(partition, self._end_offsets[partition])
            producer = self._producers[partition % len(self._producers)]
            producer.produce(self._topic, value, partition=partition, on_delivery=self._on_delivery)
            self._end_offsets[partition] += 1
            self.sent += 1
        self._poll()

    def _on_delivery(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self._failures.append(str(error))
        else:
            self.acknowledged += 1
            self.highest_latency = max(self.highest_latency, message.latency() or 0)

    def _poll(self) -> None:
        for producer in self._producers:
            producer.poll(0)
        assert not self._failures, f"producing to {self._topic} failed: {self._failures[0]}"
        for message in self._consumer.consume(MAX_POLL_RECORDS, 0):
            if self._group and self._is_caused_by_rebalance(message):
                continue
            partition, offset = self._verify(message)
            expected = self._positions[partition]
            assert offset == expected, f"{self._topic}-{partition}: got offset {offset} instead of {expected}"
            self._positions[partition] += 1
            self.consumed += 1

    def _is_caused_by_rebalance(self, message: Message) -> bool:
        """A member retries a join at a loading coordinator, and then continues from the committed offset."""
        if error := message.error():
            return error.code() == KafkaError.COORDINATOR_LOAD_IN_PROGRESS
        partition, offset = message.partition(), message.offset()
        assert partition is not None and offset is not None
        return offset < self._positions[partition]

    def _is_drained(self) -> bool:
        self._poll()
        return self.acknowledged == self.consumed == self.sent

    def _verify(self, message: Message) -> tuple[int, int]:
        partition, offset = message.partition(), message.offset()
        assert not message.error(), f"consuming {self._topic} failed: {message.error()}"
        assert partition is not None and offset is not None
        is_intact = message.value() == self._value(partition, offset)
        assert is_intact, f"{self._topic}-{partition} has a wrong record at offset {offset}"
        return partition, offset

    def _wait_for_end_offsets(self) -> None:
        admin = self._cluster.admin
        wait_until(
            lambda: admin.end_offsets(self._topic) == self._end_offsets, f"{self._topic} ends at {self._end_offsets}"
        )

    def _new_member(self) -> Consumer:
        settings = {
            "group.id": self._group,
            "auto.commit.interval.ms": int(STEP_SECONDS * 1000),
            "auto.offset.reset": "earliest",
            "check.crcs": True,
        }
        consumer = Consumer(self._client_config | settings)
        consumer.subscribe([self._topic])
        return consumer

    def _new_consumer(self, offsets: dict[int, int], reset: str) -> Consumer:
        settings = {
            "group.id": self._group or "verified-load",
            "enable.auto.commit": False,
            "auto.offset.reset": reset,
            "check.crcs": True,
        }
        consumer = Consumer(self._client_config | settings)
        consumer.assign([TopicPartition(self._topic, partition, offset) for partition, offset in offsets.items()])
        return consumer
