"""A producer that fills all partitions of a topic evenly, and verifies them later."""

import contextlib
import os

from harness.cluster import Cluster
from harness.connection import PRODUCE_VERSION, produce_request
from harness.node import Node
from harness.records import batches, record_batch
from harness.units import KIB
from harness.waiting import wait_until

PRODUCE_TIMEOUT_MS = 1000


class Writer:
    """Writes to all partitions of a topic in step, and remembers what was acknowledged."""

    def __init__(self, cluster: Cluster, topic: str, record_bytes: int = 256 * KIB) -> None:
        self.cluster, self.topic, self.record_bytes = cluster, topic, record_bytes
        self.acknowledged: dict[tuple[int, int], bytes] = {}

    def write(self) -> bool:
        """One record for each partition. Returns whether all were acknowledged."""
        value = os.urandom(self.record_bytes)
        batch, before = record_batch([value], [b"key"]), len(self.acknowledged)
        partitions = self.cluster.admin.partitions(self.topic)
        for node in self.cluster.brokers:
            led = {index: batch for index, found in partitions.items() if found["leader_id"] == node.id}
            if not led:
                continue
            request = produce_request(self.topic, led) | {"timeout_ms": PRODUCE_TIMEOUT_MS}
            with contextlib.suppress(OSError), node.connect(timeout=5) as connection:
                for part in connection.call("Produce", PRODUCE_VERSION, request)["responses"][0]["partition_responses"]:
                    if not part["error_code"]:
                        position = (part["index"], part["base_offset"])
                        assert position not in self.acknowledged, f"{self.topic} has lost {position}"
                        self.acknowledged[position] = value
        return len(self.acknowledged) - before == len(partitions)

    def write_until_full(self, *nodes: Node) -> None:
        def are_full() -> bool:
            self.write()
            return all(node.log_lines("bytes are free below") for node in nodes)

        wait_until(are_full, "the disks reach their reserve", backoff=0)

    def wait_for_write(self) -> None:
        wait_until(self.write, f"{self.topic} accepts writes")

    def verify(self) -> None:
        """Reads up to the log end, because the high watermark of a restarted leader may wait for full followers."""
        missing = dict(self.acknowledged)

        def has_read_all() -> bool:
            partitions = self.cluster.admin.partitions(self.topic)
            for index, offset in sorted(missing):
                if (index, offset) in missing and partitions[index]["leader_id"] >= 0:
                    with self.cluster.node(partitions[index]["leader_id"]).connect() as connection:
                        found = connection.fetch(self.topic, {index: offset}, replica_id=-3, max_wait_ms=0)[index]
                    for at, batch in enumerate(batches(found["records"] or b""), offset):
                        [record] = batch.records()
                        is_intact = missing.pop((index, at), record.value) == record.value
                        assert is_intact, f"{self.topic}-{index} has another record at {at}"
            return not missing

        wait_until(has_read_all, f"every acknowledged record of {self.topic} is read", retry_on=(OSError, KeyError))
