"""Segments with message formats v0 and v1, for the directory of an Apache Kafka broker."""

import functools
import itertools
import struct

from harness.message_sets import CODECS, LOG_APPEND_TIME, message, now_ms, nullable, replace_log, wrapper
from tests.old_formats.broker_client import OFFSETS_TOPIC, BrokerClient, Record

DAY_MS = 86_400_000
NOW = now_ms()
# The topics whose logs start inside a wrapper, with the magic of the wrapper.
STARTS_INSIDE = {"inside-v0": 0, "inside-v1": 1}
CORRUPT_VALUE = b"to-be-corrupted"


class OldLog:
    """The bytes of a segment, and the records that a consumer reads from it."""

    def __init__(self) -> None:
        self.data = bytearray()
        self.records: list[Record] = []
        self.end = 0

    def add(self, magic: int, codec: str, deltas: list[int], attributes: int = 0) -> None:
        """Adds messages at these distances from the log end offset; a gap is what compaction leaves."""
        inner = bytearray()
        is_relative = magic == 1 and codec != "none"
        for delta in deltas:
            offset = self.end + delta
            timestamp = -1 if magic == 0 else NOW if attributes else NOW - offset
            record = Record(offset, timestamp, f"key-{offset}", f"v{magic}-{codec}-{offset}")
            inner += message(
                magic, record.key.encode(), record.value.encode(), delta if is_relative else offset, NOW - offset
            )
            self.records.append(record)
        self.end += deltas[-1] + 1
        self.data += wrapper(magic, codec, bytes(inner), self.end - 1, NOW, attributes)


@functools.cache
def old_logs() -> dict[str, OldLog]:
    logs = {topic: OldLog() for topic in ("old", "corrupt", "late-epoch", "two-epochs", *STARTS_INSIDE)}
    for magic, codec in itertools.product((0, 1), CODECS):
        logs["old"].add(magic, codec, list(range(5)))
        logs["old"].add(magic, codec, [2, 3, 7])
    logs["old"].add(1, "gzip", [0, 1, 2], LOG_APPEND_TIME)
    logs["old"].add(0, "none", list(range(30_000)))  # more than one fetch response
    for topic, magic in STARTS_INSIDE.items():
        logs[topic].add(magic, "gzip", list(range(50)))
    logs["late-epoch"].add(1, "none", [0, 1, 2])
    logs["two-epochs"].add(1, "none", [0, 1, 5, 6])  # the second epoch begins in the gap
    logs["corrupt"].add(1, "none", [0, 1, 2])
    logs["corrupt"].data += message(1, b"key", CORRUPT_VALUE, 3, NOW)
    logs["corrupt"].records.append(Record(3, NOW, "key", CORRUPT_VALUE.decode()))
    return logs


def text(value: str) -> bytes:
    return struct.pack(">h", len(value)) + value.encode()


def offset_commit(group: str, version: int, offset: int) -> tuple[bytes, bytes]:
    """The key and the value in version 0 (Kafka 0.8.2) or 1 (until Kafka 2.0)."""
    key = struct.pack(">h", version) + text(group) + text("old") + struct.pack(">i", 0)
    times = struct.pack(">qq", NOW, NOW + DAY_MS) if version else struct.pack(">q", NOW)
    return key, struct.pack(">hq", version, offset) + text(f"at {offset}") + times


def group_metadata(group: str, version: int) -> tuple[bytes, bytes]:
    """A group with one member, in version 0 (Kafka 0.9) or 1."""
    timeouts = struct.pack(">i", 1_800_000) * (1 + version)
    subscription = struct.pack(">hi", 0, 1) + text("old") + nullable(b"")
    member = (
        text("member") + text("client") + text("/127.0.0.1") + timeouts + nullable(subscription) + nullable(b"assigned")
    )
    value = struct.pack(">h", version) + text("consumer") + struct.pack(">i", 5) + text("range") + text("member")
    return struct.pack(">h", 2) + text(group), value + struct.pack(">i", 1) + member


def old_offsets_log() -> bytes:
    deleted_key, deleted_value = offset_commit("deleted", 1, 3)
    plain = [
        offset_commit("group-0", 0, 7),
        group_metadata("group-0", 0),
        (deleted_key, deleted_value),
        (deleted_key, None),
    ]
    wrapped = [offset_commit("group-1", 0, 8), offset_commit("group-1", 1, 9), group_metadata("group-1", 1)]
    inner = b"".join(message(1, key, value, offset, NOW) for offset, (key, value) in enumerate(wrapped))
    return b"".join(message(0, key, value, offset) for offset, (key, value) in enumerate(plain)) + wrapper(
        1, "gzip", inner, 6, NOW
    )


def install_old_logs(kafka: BrokerClient) -> None:
    """Creates the topics, and restarts the broker with their segments."""
    segments = {topic: bytes(log.data) for topic, log in old_logs().items()}
    for topic in segments:
        kafka.create(topic)
    kafka.create_offsets_topic()
    kafka.wait_until_leader(OFFSETS_TOPIC)
    kafka.node.stop()
    for topic, data in (segments | {OFFSETS_TOPIC: old_offsets_log()}).items():
        replace_log(kafka.node, topic, data)
    # What remains when a topic went back to an old format in epoch 1, and the batches before that were deleted.
    (kafka.node.data / "late-epoch-0/leader-epoch-checkpoint").write_text("0\n1\n1 0\n")
    (kafka.node.data / "two-epochs-0/leader-epoch-checkpoint").write_text("0\n2\n0 0\n1 3\n")
    kafka.node.start()
    for topic in segments:
        kafka.wait_until_leader(topic)
