"""Puts a marked text into a topic, the metadata log and its snapshot, and tries each way to read it back."""
import dataclasses
import json
import pathlib
from collections.abc import Callable

import usual
from caller import PATIENCE, Caller, Fields
from cluster import Node
from servers import ask

TOPIC, MARK = "salaries", "confidential-7f3a"
METADATA, SNAPSHOT_BYTES = "__cluster_metadata", "metadata.log.max.record.bytes.between.snapshots"
TOPIC_READS, LOG_READS, SNAPSHOT_READS = "topic reads", "metadata log reads", "snapshot reads"
OF_BROKERS, OF_CONTROLLERS = {TOPIC_READS}, {LOG_READS, SNAPSHOT_READS}
# The newest version that names topics.
FETCH_VERSION = 12
CONSUMER, OTHER_NODE = -1, 99
BYTES_MAX = 1 << 20


@dataclasses.dataclass
class Planted:
    """Offsets and epochs come from the node's files, so that no probe fails only because an earlier one was refused."""
    metadata_directory: pathlib.Path
    snapshot_end: int
    snapshot_epoch: int

    def read_by(self, caller: Caller) -> set[str]:
        """The kinds of read that return the marked text, to a consumer or to a caller that claims to be a node."""
        epoch = json.loads((self.metadata_directory / "quorum-state").read_text())["leaderEpoch"]
        probes = [
            (TOPIC_READS, "Fetch", FETCH_VERSION, usual.fetch(TOPIC)),
            (LOG_READS, "Fetch", FETCH_VERSION, self.log_request(epoch)),
            (SNAPSHOT_READS, "FetchSnapshot", 0, self.snapshot_request(epoch)),
        ]
        read = {kind for kind, api, version, request in probes for replica in (CONSUMER, OTHER_NODE)
                if has_mark(caller.call(api, version, request | {"replica_id": replica}))}
        caller.close()
        return read

    def log_request(self, epoch: int) -> Fields:
        partition = {"current_leader_epoch": epoch, "fetch_offset": self.snapshot_end, "last_fetched_epoch": self.snapshot_epoch,
                     "partition_max_bytes": BYTES_MAX}
        return {"max_bytes": BYTES_MAX, "topics": [{"topic": METADATA, "partitions": [partition]}]}

    def snapshot_request(self, epoch: int) -> Fields:
        partition = {"current_leader_epoch": epoch, "snapshot_id": {"end_offset": self.snapshot_end, "epoch": self.snapshot_epoch}}
        return {"max_bytes": BYTES_MAX, "topics": [{"name": METADATA, "partitions": [partition]}]}


def has_mark(response: object) -> bool:
    if isinstance(response, dict):
        return has_mark(list(response.values()))
    if isinstance(response, list):
        return any(map(has_mark, response))
    return isinstance(response, bytes) and MARK.encode() in response


def plant(node: Node, admin: Caller, starts: Callable[[Node], bool]) -> Planted:
    """Starts a node that serves `admin`. Topic names carry the mark into the metadata: one before the last snapshot, one after it."""
    directory = node.data / f"{METADATA}-0"
    node.settings[SNAPSHOT_BYTES] = 1
    assert starts(node)
    usual.create_topic(admin, TOPIC)
    admin.must("Produce", 9, usual.produce(TOPIC, MARK.encode()))
    usual.create_topic(admin, f"{MARK}-snapshot")
    admin.close()
    node.stop(PATIENCE)
    del node.settings[SNAPSHOT_BYTES]
    assert starts(node)
    usual.create_topic(admin, f"{MARK}-log")
    node.stop(PATIENCE)
    end, epoch = max(directory.glob("*.checkpoint")).stem.split("-")
    return Planted(directory, int(end), int(epoch))


def console_shows_record(http_port: int, topic: str = TOPIC) -> bool:
    search = {"topic": topic, "from": "start", "text": "", "live": False}
    try:
        return bool(ask("POST", f"http://127.0.0.1:{http_port}/api", {"call": {"messages": search}})["records"])
    except OSError:
        return False
