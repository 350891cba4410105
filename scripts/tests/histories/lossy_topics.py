"""Topics that may lose records, and so are not in the history. They must recover, and health must report an outage."""

import contextlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import millrace, produce_request, record_batch
from harness.commands import json_rows
from harness.connection import PRODUCE_VERSION, error_codes
from harness.health import problems
from harness.partition_state import assert_settles

CONFIGS = {
    "relaxed": {"millrace.durability": "relaxed"},
    "unclean": {"unclean.leader.election.enable": True},
    "expiring": {
        "cleanup.policy": "compact,delete",
        "segment.ms": 300,
        "retention.ms": 3000,
        "min.cleanable.dirty.ratio": 0.01,
    },
}
# The clock of a node may be far behind.
ANY_TIMESTAMP = {"message.timestamp.after.max.ms": 2**63 - 1}
PAUSE_SECONDS = 0.3
TIMEOUT_MS = 1000
# Longer than the slowest failover.
UNREPORTED_SECONDS = 8


class LossyTopics:
    def __init__(self, cluster):
        self.cluster = cluster
        self.unreported = []

    @contextlib.contextmanager
    def writing(self):
        for topic, configs in CONFIGS.items():
            self.cluster.admin.create_topic(topic, configs=configs | ANY_TIMESTAMP)
        stop = threading.Event()
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(self._write_until, topic, stop) for topic in CONFIGS]
            try:
                yield
            finally:
                stop.set()
        for writer in writers:
            writer.result()

    def check(self):
        """For a cluster without faults."""
        cluster = self.cluster
        assert not self.unreported, f"no problem was critical while {self.unreported} refused writes"
        rounds = {node: compactions(node) for node in cluster.brokers}

        def is_compacted():
            return all(map(self._write, CONFIGS)) and all(compactions(node) > count for node, count in rounds.items())

        cluster.wait_until(is_compacted, "all topics accept writes, and every broker completes a compaction")
        cluster.wait_until(lambda: not problems(cluster.brokers[0]), "no problem is critical")
        assert_settles(cluster, [*CONFIGS, "written"])

    def _write_until(self, topic, stop):
        explained = time.monotonic()
        while not stop.wait(PAUSE_SECONDS):
            if self._write(topic):
                explained = time.monotonic()
            elif time.monotonic() > explained + UNREPORTED_SECONDS:
                # Health is checked on both sides of a write, because one fault may end and the next begin.
                if self._is_healthy() and not self._write(topic) and self._is_healthy():
                    self.unreported.append(topic)
                explained = time.monotonic()

    def _is_healthy(self):
        """A warning does not report an outage, but a command that cannot reach the cluster does."""
        rows = json_rows(millrace("cluster", "status", "-b", self.cluster.bootstrap, "--json", status=None))
        return bool(rows) and not any(row.get("severity") == "critical" for row in rows)

    def _write(self, topic):
        """Tries every broker, because only the leader accepts it."""
        request = produce_request(topic, {0: record_batch([b"value"], [b"key"])}) | {"timeout_ms": TIMEOUT_MS}
        for node in self.cluster.brokers:
            with contextlib.suppress(OSError), node.connect(timeout=2 * TIMEOUT_MS / 1000) as connection:
                if not error_codes(connection.call("Produce", PRODUCE_VERSION, request)):
                    return True
        return False


def compactions(node):
    return len(node.log_lines("compacted partition=expiring"))
