"""Writes with `acks=1` to the first partition of a topic, and checks that what was acknowledged is still there."""

import itertools

from harness.admin import Admin
from harness.connection import Connection
from harness.node import Node
from harness.records import batches, record_batch
from harness.waiting import TIMEOUT, wait_until


class LeaderAcks:
    def __init__(self, topic: str, value_bytes: int = 0) -> None:
        self._topic = topic
        self._values = (str(number).encode().ljust(value_bytes) for number in itertools.count())
        self.acknowledged: dict[int, bytes] = {}

    def write(self, connection: Connection, timeout: float = TIMEOUT) -> int:
        """Sends one record, and returns the error code."""
        value = next(self._values)
        response = connection.produce(self._topic, 0, record_batch([value]), acks=1, timeout_ms=int(timeout * 1000))
        if not response["error_code"]:
            self.acknowledged[response["base_offset"]] = value
        return response["error_code"]

    def write_all(self, leader: Node, count: int) -> None:
        with leader.connect() as connection:
            for _ in range(count):
                assert self.write(connection) == 0

    def assert_survive(self, admin: Admin) -> None:
        """Call it when the partition has its last leader."""
        assert self.acknowledged
        end = wait_until(lambda: admin.end_offsets(self._topic), "the partition is served")[0]
        found: dict[int, bytes | None] = {}
        with admin.leader(self._topic).connect() as connection:
            while len(found) < end:
                for batch in batches(connection.fetch(self._topic, {0: len(found)})[0]["records"]):
                    found.update(enumerate((record.value for record in batch.records()), len(found)))
        lost = [offset for offset, value in self.acknowledged.items() if found.get(offset) != value]
        assert not lost, f"{len(lost)} of {len(self.acknowledged)} acknowledged records are lost"
