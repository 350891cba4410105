"""Millrace as the follower of an Apache Kafka 3.9 broker whose logs have message formats v0 and v1.

A KRaft broker cannot write these formats, so their segments are put into its directory. `from_zookeeper` has those that Kafka writes."""
import itertools
import struct

from broker_client import OFFSETS_TOPIC, TIMEOUT, BrokerClient, Record, now_ms
from message_sets import CODECS, LOG_APPEND_TIME, message, nullable, wrapper
from servers import until

SEGMENT = "00000000000000000000.log"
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
        inner = b""
        is_relative = magic == 1 and codec != "none"
        for delta in deltas:
            offset = self.end + delta
            timestamp = -1 if magic == 0 else NOW if attributes else NOW - offset
            record = Record(offset, timestamp, f"key-{offset}", f"v{magic}-{codec}-{offset}")
            inner += message(magic, record.key.encode(), record.value.encode(), delta if is_relative else offset, NOW - offset)
            self.records.append(record)
        self.end += deltas[-1] + 1
        self.data += wrapper(magic, codec, inner, self.end - 1, NOW, attributes)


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
    member = text("member") + text("client") + text("/127.0.0.1") + timeouts + nullable(subscription) + nullable(b"assigned")
    value = struct.pack(">h", version) + text("consumer") + struct.pack(">i", 5) + text("range") + text("member")
    return struct.pack(">h", 2) + text(group), value + struct.pack(">i", 1) + member


def old_offsets_log() -> bytes:
    deleted_key, deleted_value = offset_commit("deleted", 1, 3)
    plain = [offset_commit("group-0", 0, 7), group_metadata("group-0", 0), (deleted_key, deleted_value), (deleted_key, None)]
    wrapped = [offset_commit("group-1", 0, 8), offset_commit("group-1", 1, 9), group_metadata("group-1", 1)]
    inner = b"".join(message(1, key, value, offset, NOW) for offset, (key, value) in enumerate(wrapped))
    return b"".join(message(0, key, value, offset) for offset, (key, value) in enumerate(plain)) + wrapper(1, "gzip", inner, 6, NOW)


def install_old_logs(kafka: BrokerClient) -> None:
    """Creates the topics, and restarts the broker with their segments."""
    segments = {topic: bytes(log.data) for topic, log in old_logs().items()}
    for topic in segments:
        kafka.create(topic)
    kafka.create_offsets_topic()
    kafka.wait_until_leader(OFFSETS_TOPIC)
    kafka.node.stop(TIMEOUT)
    kafka.close()
    for topic, data in (segments | {OFFSETS_TOPIC: old_offsets_log()}).items():
        directory = kafka.node.data / f"{topic}-0"
        # Logs of these formats have no leader epochs.
        for file in [*directory.glob("0*"), directory / "leader-epoch-checkpoint"]:
            file.unlink(missing_ok=True)
        (directory / SEGMENT).write_bytes(data)
    # What remains when a topic went back to an old format in epoch 1, and the batches before that were deleted.
    (kafka.node.data / "late-epoch-0/leader-epoch-checkpoint").write_text("0\n1\n1 0\n")
    (kafka.node.data / "two-epochs-0/leader-epoch-checkpoint").write_text("0\n2\n0 0\n1 3\n")
    kafka.node.start(3 * TIMEOUT)
    for topic in segments:
        kafka.wait_until_leader(topic)


def append_current(broker: BrokerClient, topic: str, expected: list[Record]) -> None:
    broker.append(topic, message(1, b"key", b"current", 0, NOW))
    expected.append(Record(expected[-1].offset + 1, NOW, "key", "current"))


def follower(kafka: BrokerClient, millrace: BrokerClient) -> str:
    """The partition moves to Millrace and back."""
    expected = old_logs()["old"].records
    converted = len(expected)
    append_current(kafka, "old", expected)
    assert kafka.read("old") == expected, "Kafka does not serve the segment"
    both = [millrace.node.node_id, kafka.node.node_id]
    kafka.reassign(["old"], both)
    until("Millrace joins the ISR", lambda: kafka.isr("old") == set(both), TIMEOUT, millrace.node)
    assert millrace.metric("millrace_replica_message_conversions_total") >= converted

    # Kafka follows with the old formats in its own log.
    election = {"election_type": 0, "topic_partitions": [{"topic": "old", "partitions": [0]}], "timeout_ms": 60_000}
    kafka.must("ElectLeaders", 1, election)
    millrace.wait_until_leader("old")
    append_current(millrace, "old", expected)
    assert millrace.isr("old") == set(both)
    assert millrace.read("old") == expected, "the records differ on Millrace"

    millrace.take_over(["old"])
    until("Kafka deletes its replica", lambda: not (kafka.node.data / "old-0").exists(), TIMEOUT, kafka.node)
    millrace.node.stop(TIMEOUT)
    millrace.close()
    millrace.node.start(TIMEOUT)
    millrace.wait_until_leader("old")
    kafka.take_over(["old"])
    assert kafka.read("old") == expected, "the records differ after the move back"
    return f"{len(expected)} records keep their offsets, timestamps, keys and values on Millrace, and back on Kafka"


def log_start(kafka: BrokerClient, millrace: BrokerClient) -> str:
    """`DeleteRecords` has put the log start offset inside a wrapper, or inside a batch."""
    kafka.create("inside-v2")
    kafka.append("inside-v2", bytes(old_logs()["inside-v1"].data))
    topics = [*STARTS_INSIDE, "inside-v2"]
    expected = {}
    for topic in topics:
        kafka.delete_records(topic, 17)
        expected[topic] = kafka.read(topic)
        assert [record.offset for record in expected[topic]] == list(range(17, 50))
    for broker in (millrace, kafka):
        broker.take_over(topics)
        for topic in topics:
            assert (broker.offset(topic, -2), broker.read(topic)) == (17, expected[topic]), f"{topic} on {broker.node.name}"
    return "formats v0, v1 and v2 move to Millrace and back"


def late_epoch(kafka: BrokerClient, millrace: BrokerClient) -> str:
    """The leader counts its first or its later messages to an epoch above 0, and would report any lower one as diverging."""
    checkpoint = (kafka.node.data / "late-epoch-0/leader-epoch-checkpoint").read_text()
    assert checkpoint.splitlines()[2] == "1 0", checkpoint
    checkpoint = (kafka.node.data / "two-epochs-0/leader-epoch-checkpoint").read_text()
    assert checkpoint.splitlines()[2:4] == ["0 0", "1 3"], checkpoint
    topics = ["late-epoch", "two-epochs"]
    millrace.take_over(topics)
    for topic in topics:
        assert millrace.read(topic) == old_logs()[topic].records, topic
    return "the partitions move"


def group_offsets(kafka: BrokerClient, millrace: BrokerClient) -> str:
    """The coordinator loads the old versions of keys and values."""
    expected = {"group-0": (7, "at 7"), "group-1": (9, "at 9"), "deleted": (-1, "")}
    for broker in (kafka, millrace):
        if broker is millrace:
            broker.take_over([OFFSETS_TOPIC])
        assert {group: broker.committed(group, "old") for group in expected} == expected, broker.node.name
        for group in ("group-0", "group-1"):
            broker.must("Heartbeat", 0, {"group_id": group, "generation_id": 5, "member_id": "member"})
    return "offsets of versions 0 and 1, a tombstone, and the members of groups of versions 0 and 1 are loaded"


def corrupt_leader(kafka: BrokerClient, millrace: BrokerClient) -> str:
    """A response with bytes but no batch is logged, and followed by a pause. The follower continues once it is valid."""
    segment = kafka.node.data / "corrupt-0" / SEGMENT
    position = segment.read_bytes().index(CORRUPT_VALUE)

    def overwrite(value: bytes) -> None:
        with segment.open("r+b") as file:
            file.seek(position)
            file.write(value)

    overwrite(CORRUPT_VALUE.upper())
    kafka.reassign(["corrupt"], [millrace.node.node_id])
    cause = "cannot convert the leader's message of format v0 or v1 at offset 3: the stored crc"
    until("the log line", lambda: millrace.node.said(cause), TIMEOUT, millrace.node)
    rate = until("a fetch rate", lambda: millrace.metric("kafka_server_replicafetchermanager_minfetchrate"), TIMEOUT, millrace.node)
    assert rate < 5, f"{rate} fetches a second"
    overwrite(CORRUPT_VALUE)
    millrace.wait_until_leader("corrupt")
    assert millrace.read("corrupt") == old_logs()["corrupt"].records
    return f"the offset and the cause are logged; {rate:.1f} fetches a second"
