"""Puts a marked text into a topic, the metadata log and its snapshot, and tries each way to read it back."""

import dataclasses
import json
from pathlib import Path

from harness import MIB, error_codes, messages, wait_until
from harness.connection import FETCH_VERSION
from harness.probes import REFUSALS

TOPIC, MARK = "salaries", "confidential-7f3a"
METADATA, SNAPSHOT_BYTES = "__cluster_metadata", "metadata.log.max.record.bytes.between.snapshots"
TOPIC_READS, LOG_READS, SNAPSHOT_READS = "topic reads", "metadata log reads", "snapshot reads"
OF_BROKERS, OF_CONTROLLERS = {TOPIC_READS}, {LOG_READS, SNAPSHOT_READS}
CONSUMER, OTHER_NODE = -1, 99


@dataclasses.dataclass
class Planted:
    """Offsets and epochs come from the node's files, so that no probe fails only because an earlier one was refused."""

    metadata_directory: Path
    snapshot_end: int
    snapshot_epoch: int

    def read_by(self, connect):
        """The kinds of read that return the marked text, to a consumer or to a client that claims to be a node."""
        epoch = json.loads((self.metadata_directory / "quorum-state").read_text())["leaderEpoch"]
        probes = [
            (TOPIC_READS, "Fetch", FETCH_VERSION, messages.fetch(TOPIC)),
            (LOG_READS, "Fetch", FETCH_VERSION, self._log_request(epoch)),
            (SNAPSHOT_READS, "FetchSnapshot", 0, self._snapshot_request(epoch)),
        ]
        return {
            kind
            for kind, api, version, request in probes
            for replica in (CONSUMER, OTHER_NODE)
            if _returns_mark(connect, api, version, request | {"replica_id": replica})
        }

    def _log_request(self, epoch):
        partition = {
            "current_leader_epoch": epoch,
            "fetch_offset": self.snapshot_end,
            "last_fetched_epoch": self.snapshot_epoch,
            "partition_max_bytes": MIB,
        }
        return {"max_bytes": MIB, "topics": [{"topic": METADATA, "partitions": [partition]}]}

    def _snapshot_request(self, epoch):
        snapshot = {"end_offset": self.snapshot_end, "epoch": self.snapshot_epoch}
        partition = {"current_leader_epoch": epoch, "snapshot_id": snapshot}
        return {"max_bytes": MIB, "topics": [{"name": METADATA, "partitions": [partition]}]}


def plant(node, connect, start):
    """`start` starts the stopped node, and `connect` opens a connection that may do anything. The node ends stopped.

    Topic names carry the mark into the metadata: one before the last snapshot, one after it."""
    node.settings[SNAPSHOT_BYTES] = 1
    start()
    with connect() as admin:
        _create_topic(admin, TOPIC)
        admin.checked_call("Produce", 9, messages.produce(TOPIC, MARK.encode()))
        _create_topic(admin, f"{MARK}-snapshot")
    node.stop()
    del node.settings[SNAPSHOT_BYTES]
    start()
    with connect() as admin:
        _create_topic(admin, f"{MARK}-log")
    node.stop()
    directory = node.data / f"{METADATA}-0"
    end, epoch = max(directory.glob("*.checkpoint")).stem.split("-")
    return Planted(directory, int(end), int(epoch))


def _create_topic(admin, name):
    admin.checked_call("CreateTopics", 7, messages.create_topics(name))
    request = messages.list_offsets(name)
    wait_until(lambda: not error_codes(admin.call("ListOffsets", 7, request)), f"{name} has a leader")


def _returns_mark(connect, api, version, request):
    try:
        with connect() as connection:
            return _has_mark(connection.call(api, version, request))
    except REFUSALS:
        return False


def _has_mark(response):
    if isinstance(response, dict):
        return _has_mark(list(response.values()))
    if isinstance(response, list):
        return any(map(_has_mark, response))
    return isinstance(response, bytes) and MARK.encode() in response
