"""Any file of a log directory is deleted, truncated, replaced by an older copy, or has a flipped bit."""

import contextlib
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

import error_lines
import paths
from harness import (
    BROKER,
    CONTROLLER,
    Admin,
    Cluster,
    Node,
    batches,
    error_codes,
    produce_request,
    record_batch,
    wait_until,
)
from harness.file_faults import (
    DELETED,
    DIRECTORY_FILES,
    OLDER,
    PARTITION_FILES,
    TRUNCATED,
    Fault,
    downgrade_snapshot,
    faults_of,
)
from harness.records import TRANSACTIONAL

PLAIN, COMPACTED = "plain", "compacted"
# Partition N of each topic gets fault N.
Faults = dict[str, list[Fault]]
SAMPLE = {
    PLAIN: [
        Fault("sealed segment", "base offset"),
        Fault("sealed segment", OLDER),
        Fault("active segment", "high leader epoch"),
        Fault("active segment", "record"),
        Fault("all indexes", DELETED),
        Fault("sealed txnindex", TRUNCATED),
        Fault("sealed txnindex", "producer id"),
        Fault("active txnindex", "first offset"),
        Fault("epochs", OLDER),
    ],
    COMPACTED: [Fault("sealed segment", DELETED), Fault("first segment", DELETED)],
}
ALL = list(faults_of(PARTITION_FILES))
# The others do not depend on compaction, or cannot be detected among gaps.
WITH_COMPACTION = [
    fault
    for fault in ALL
    if fault.change in (DELETED, TRUNCATED, OLDER, "high base offset", "record") and "active" not in fault.kind
]
MATRIX = [
    pytest.param(SAMPLE, 4, id="sample"),
    *(
        pytest.param(faults, shards, marks=[pytest.mark.long, pytest.mark.timeout(3600)], id=f"{name}-{shards}")
        for name, faults in [(PLAIN, {PLAIN: ALL}), (COMPACTED, {PLAIN: ALL[:1], COMPACTED: WITH_COMPACTION})]
        for shards in (4, 1)
    ),
]

HOUR_MS = 3_600_000
START_OFFSET = 1
READ_COMMITTED = 1
CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR = 2, 56
# The last version in which a transaction's partitions are not added implicitly.
PRODUCE_VERSION = 11
SETTINGS = {
    "log.initial.task.delay.ms": 0,
    "log.cleaner.backoff.ms": 100,
    "millrace.scrub.interval.ms": 1000,
    "millrace.scrub.bytes.per.second": 0,
    "transaction.partition.verification.enable": False,
}
# Timestamps roll the segments, and the size of the index keeps compaction from merging them.
CONFIGS = {
    "segment.ms": HOUR_MS // 2,
    "index.interval.bytes": 1,
    "segment.index.bytes": 52 * 12,
    "min.cleanable.dirty.ratio": 0,
    "message.timestamp.after.max.ms": 24 * HOUR_MS,
}


class Logs:
    """Equal partitions with four segments, aborted transactions and several leader epochs."""

    def __init__(self, cluster: Cluster, faults: Faults, shards: int, replicas: int) -> None:
        cluster.expect_errors(*error_lines.CORRUPT_REPLICA, *error_lines.FAILED_MAINTENANCE)
        cluster.add(CONTROLLER)
        cluster.start(replicas, roles=BROKER, shards=shards, settings=SETTINGS)
        self.cluster, self.faults, self.node = cluster, faults, cluster.brokers[0]
        self.partitions = {(topic, index): fault for topic in faults for index, fault in enumerate(faults[topic])}
        self.committed: list[tuple[int, bytes | None]] = []
        self.end_offset = 0
        self.backups: list[Path] = []
        for topic, listed in faults.items():
            assignment = [[node.id for node in cluster.brokers]] * len(listed)
            configs = CONFIGS | {"min.insync.replicas": min(2, replicas)}
            cluster.admin.create_topic(topic, assignment=assignment, configs=configs)
        self.append(0, 1)
        self._delete_first_record()
        self._back_up()
        self.append(1, 2)
        active_base = self.end_offset
        self.append(3)
        if COMPACTED in faults:
            self._compact(active_base)
        self._back_up()
        self.append(3)

    def append(self, *segments: int) -> None:
        """Appends a committed transaction, an aborted one and a plain batch to each of these segments."""
        self.wait_for_isr()
        led = [(topic, *leader) for topic in self.faults for leader in self.cluster.admin.leaders(topic).items()]
        for segment in segments:
            for commits in (True, False, None):
                offsets = range(self.end_offset, self.end_offset + 2)
                values = [b"%500d" % offset for offset in offsets]
                for topic, node, partitions in led:
                    self._write(node, {"name": topic, "partition_indexes": partitions}, values, segment, commits)
                if commits is not False:
                    self.committed += zip(offsets, values, strict=True)
                self.end_offset = offsets.stop + (commits is not None)

    def _write(self, node: Node, topic: dict, values: list[bytes], segment: int, commits: bool | None) -> None:
        # A marker has the broker's time, and must not roll the segment.
        timestamp = time.time_ns() // 1_000_000 + segment * HOUR_MS
        producer_id = 2 * self.end_offset
        batch = record_batch(
            values, values, producer_id=producer_id, transactional=commits is not None, timestamp=timestamp
        )
        request = produce_request(topic["name"], dict.fromkeys(topic["partition_indexes"], batch))
        marker = {"producer_id": producer_id, "transaction_result": commits, "topics": [topic]}
        with node.connect() as connection:
            assert not error_codes(connection.call("Produce", PRODUCE_VERSION, request | {"transactional_id": "id"}))
            if commits is not None:
                assert not error_codes(connection.call("WriteTxnMarkers", 1, {"markers": [marker]}))

    def _delete_first_record(self) -> None:
        for topic, listed in self.faults.items():
            partitions = [{"partition_index": index, "offset": START_OFFSET} for index in range(len(listed))]
            request = {"topics": [{"name": topic, "partitions": partitions}], "timeout_ms": 60_000}
            self.cluster.admin.checked_call("DeleteRecords", 2, request)
        del self.committed[:START_OFFSET]

    def _compact(self, end_offset: int) -> None:
        def is_compacted(directory: Path) -> bool:
            return f"first_dirty_offset: {end_offset}\n" in (directory / "partition.offsets").read_text()

        self.cluster.admin.alter_topic(COMPACTED, {"cleanup.policy": "compact"})
        # The cleaner has the lowest priority, so on a busy machine each log takes seconds.
        logs = [self.node.data / f"{COMPACTED}-{index}" for index in range(len(self.faults[COMPACTED]))]
        while logs := [log for log in logs if not is_compacted(log)]:
            wait_until(lambda: any(map(is_compacted, logs)), "another log is compacted")

    def _back_up(self) -> None:
        self.node.stop()
        self.backups.append(self.cluster.directory / f"backup-{len(self.backups)}")
        shutil.copytree(self.node.data, self.backups[-1], ignore=shutil.ignore_patterns("reserve-*"))
        self.node.start()

    def wait_for_isr(self) -> None:
        def is_complete(topic: str) -> bool:
            # A follower may see the ISR before the leader, which rejects appends until then.
            views = (Admin([node]).partitions(topic).values() for node in self.cluster.brokers)
            return all({len(each["isr_nodes"]) for each in view} == {len(self.cluster.brokers)} for view in views)

        wait_until(lambda: all(map(is_complete, self.faults)), "all replicas are in the ISR", retry_on=(OSError,))
        for topic in self.faults:
            self.cluster.admin.end_offsets(topic)

    def stop_as_last_leader(self) -> None:
        for node in reversed(self.cluster.brokers):
            node.stop()

    def start_as_first_leader(self) -> None:
        self.node.spawn()
        wait_until(lambda: self.cluster.admin.partitions(PLAIN), "the broker is up", retry_on=(OSError,))
        for node in self.cluster.brokers[1:]:
            node.spawn()

    def apply_faults(self) -> dict[tuple[str, int], list[Path]]:
        changed = {}
        for (topic, index), fault in self.partitions.items():
            changed[topic, index] = fault.files(self.node.data / f"{topic}-{index}")
            for file in changed[topic, index]:
                fault.apply(file, [backup / file.parent.name for backup in self.backups])
        return changed

    def consume(self, node: Node, topic: str, index: int) -> int | None:
        """Fails on any record that is not the next committed one. Returns the last error code, or None to retry."""
        offset, records = START_OFFSET, []
        with contextlib.suppress(ConnectionError), node.connect() as connection:
            while offset < self.end_offset:
                part = connection.fetch(topic, {index: offset}, isolation_level=READ_COMMITTED, max_wait_ms=0)[index]
                if not (found := batches(part["records"] or b"")):
                    return part["error_code"] or None
                aborted = {entry["producer_id"]: entry["first_offset"] for entry in part["aborted_transactions"] or []}
                for batch in found:
                    is_aborted = batch.attributes & TRANSACTIONAL and batch.base_offset >= aborted.get(
                        batch.producer_id, self.end_offset
                    )
                    if not batch.is_control and not is_aborted:
                        records += [
                            (record.offset, record.value) for record in batch.records() if record.offset >= offset
                        ]
                offset = found[-1].next_offset
                is_right = records == [record for record in self.committed if record[0] < offset]
                assert is_right, f"{topic}-{index}, {self.partitions[topic, index]}: {[at for at, _ in records]}"
            return 0
        return None

    def outcome(self, topic: str, index: int) -> int:
        """The error code with which a consumer of the only replica ends."""
        final = {0, CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR}
        return wait_until(lambda: final & {self.consume(self.node, topic, index)}, f"{topic}-{index} responds").pop()

    def wait_until_served(self, nodes: list[Node]) -> None:
        # The first pass starts all repairs.
        replicas = [(node, *partition) for node in nodes for partition in self.partitions]
        for replica in [replica for replica in replicas if self.consume(*replica) != 0]:
            what = f"{replica[0].name} serves {replica[1:]} after {self.partitions[replica[1:]]}"
            wait_until(lambda replica=replica: self.consume(*replica) == 0, what)

    def stored(self, node: Node, index: int) -> bytes:
        return b"".join(file.read_bytes() for file in sorted((node.data / f"{PLAIN}-{index}").glob("*.log")))

    def wait_until_stored(self, intact: list[bytes]) -> None:
        def are_restored() -> bool:
            for index, fault in enumerate(self.faults[PLAIN]):
                if not self.stored(self.node, index).startswith(intact[index]):
                    raise LookupError(index, fault)
            return True

        wait_until(are_restored, "the segments are as they were written", retry_on=(LookupError, FileNotFoundError))


def log_tool(*arguments: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([paths.MILLRACE, "log", *map(str, arguments)], capture_output=True, text=True)


@pytest.mark.long
@pytest.mark.parametrize("role", ["leader", "follower"])
@pytest.mark.parametrize(("faults", "shards"), MATRIX)
def test_three_replicas_serve_the_committed_records_and_end_equal(cluster, faults, shards, role):
    logs = Logs(cluster, faults, shards, replicas=3)
    node = logs.node
    if role == "leader":
        logs.stop_as_last_leader()
    else:
        node.stop()
    intact = [logs.stored(node, index) for index in range(len(faults[PLAIN]))]
    logs.apply_faults()
    if role == "leader":
        logs.start_as_first_leader()
        logs.wait_until_served(cluster.brokers)
    else:
        node.spawn()
    logs.append(4)  # the scrubber reads only sealed segments
    node.settings["millrace.scrub.bytes.per.second"] = 1 << 30
    node.restart()
    logs.wait_until_stored(intact)
    logs.wait_until_served(cluster.brokers)
    logs.wait_for_isr()
    logs.stop_as_last_leader()
    for index, fault in enumerate(faults[PLAIN]):
        assert len({logs.stored(broker, index) for broker in cluster.brokers}) == 1, fault


@pytest.mark.long
@pytest.mark.parametrize(("faults", "shards"), MATRIX)
def test_the_only_replica_rebuilds_the_file_or_names_it(cluster, faults, shards):
    logs = Logs(cluster, faults, shards, replicas=1)
    node = logs.node
    node.stop()
    changed = logs.apply_faults()
    logs.start_as_first_leader()
    failed = [partition for partition in logs.partitions if logs.outcome(*partition)]
    node.stop()
    for (topic, index), fault in logs.partitions.items():
        files = changed[topic, index]
        is_derived = re.search("index|snapshot|epochs", fault.kind)
        if is_derived and fault.change == DELETED:
            assert (topic, index) not in failed and files[-1].exists(), (topic, fault)
        if (topic, index) in failed:
            names = [file.name for file in files] + [
                rf"segment {int(file.stem)}\b" for file in files if file.stem.isdigit()
            ]
            if fault == ("first segment", DELETED):  # only the log start offset is known of it
                names = [rf"segment {START_OFFSET} .there is no such segment"]
            if fault.kind == "active segment" and fault.change == DELETED:
                names = [f"valid batches end at offset {int(files[0].stem)},"]
            verified = log_tool("verify", files[0].parent)
            assert verified.returncode != 0, (topic, fault)
            errors = "\n".join(node.log_lines(rf"ERROR.*\b{topic}-{index}\b"))
            if not errors:
                assert node.log_lines(rf"suppressed repeated log lines.*{topic}"), (topic, fault)
            assert re.search("|".join(names), errors or verified.stdout), (topic, fault, errors, verified.stdout)


@pytest.mark.long
def test_files_of_an_earlier_version_are_rebuilt_as_they_were(cluster):
    lost = [Fault("all indexes", DELETED), Fault("epochs", DELETED), Fault("epochs", TRUNCATED)]
    logs = Logs(cluster, {PLAIN: lost, COMPACTED: lost}, shards=4, replicas=1)
    node = logs.node
    node.stop()
    for snapshot in node.data.glob("[a-z]*/*.snapshot"):
        downgrade_snapshot(snapshot)
    intact = {file: file.read_bytes() for file in node.data.glob("[a-z]*/*")}
    changed = logs.apply_faults()
    node.start()
    logs.wait_until_served([node])
    assert [file for files in changed.values() for file in files if file.read_bytes() != intact[file]] == []


@pytest.mark.long
def test_a_corrupt_segment_is_neither_indexed_nor_truncated(cluster):
    logs = Logs(cluster, {PLAIN: [Fault("sealed segment", "base offset")] * 2}, shards=4, replicas=1)
    node = logs.node
    node.stop()
    [unindexed], [uncovered] = logs.apply_faults().values()
    for file in (unindexed.with_suffix(".index"), *uncovered.parent.glob("*.snapshot")):
        file.unlink()
    before = logs.stored(node, 1)
    logs.start_as_first_leader()
    assert [logs.outcome(PLAIN, index) for index in (0, 1)] == [CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR]
    assert not unindexed.with_suffix(".index").exists()
    assert logs.stored(node, 1) == before


@pytest.mark.long
def test_a_repair_makes_the_only_replica_readable(cluster):
    logs = Logs(cluster, SAMPLE, shards=4, replicas=1)
    logs.node.stop()
    logs.apply_faults()
    repaired = log_tool("repair", "--execute", logs.node.data)
    assert repaired.returncode == 0, repaired
    logs.node.start()
    for (topic, index), fault in logs.partitions.items():
        if "segment" not in fault.kind or "epoch" in fault.change:
            assert logs.consume(logs.node, topic, index) == 0, fault
        with logs.node.connect() as connection:
            for offset in range(cluster.admin.start_offsets(topic)[index], logs.end_offset):
                assert batches(connection.fetch(topic, {index: offset})[index]["records"]), (fault, offset)
    logs.node.stop()
    verified = log_tool("verify", logs.node.data)
    assert verified.returncode == 0, verified


@pytest.mark.long
@pytest.mark.parametrize("shards", [4, 1])
def test_a_log_below_its_checkpoint_does_not_lead(cluster, shards):
    logs = Logs(cluster, {PLAIN: [Fault("directory", OLDER)]}, shards, replicas=2)
    logs.stop_as_last_leader()
    shutil.rmtree(logs.node.data / f"{PLAIN}-0")
    shutil.copytree(logs.backups[0] / f"{PLAIN}-0", logs.node.data / f"{PLAIN}-0")
    logs.start_as_first_leader()
    logs.wait_for_isr()
    assert cluster.admin.end_offsets(PLAIN) == {0: logs.end_offset}
    logs.wait_until_served(cluster.brokers)


@pytest.mark.long
def test_a_crash_after_a_truncation_of_committed_records_is_no_loss(cluster):
    logs = Logs(cluster, {PLAIN: [Fault("directory", OLDER)]}, shards=4, replicas=2)
    restored, complete = cluster.brokers
    cluster.admin.alter_topic(PLAIN, {"unclean.leader.election.enable": True})
    logs.stop_as_last_leader()
    shutil.rmtree(restored.data / f"{PLAIN}-0")
    shutil.copytree(logs.backups[0] / f"{PLAIN}-0", restored.data / f"{PLAIN}-0")
    restored.spawn()
    wait_until(lambda: restored.log_lines("incomplete replica leads"), "the unclean election accepts the loss")
    complete.settings["replica.high.watermark.checkpoint.interval.ms"] = HOUR_MS
    complete.start()
    wait_until(lambda: complete.log_lines("truncated committed records"), "the follower truncates")
    complete.restart(clean=False)
    logs.wait_for_isr()
    assert [len(node.log_lines("below its high watermark checkpoint")) for node in cluster.brokers] == [1, 0]


@pytest.mark.long
@pytest.mark.parametrize("replicas", [3, 1])
def test_a_node_serves_all_records_or_names_the_file_of_its_directory(cluster, replicas):
    logs = Logs(cluster, {PLAIN: [Fault("none", "none")]}, shards=1, replicas=replicas)
    node = logs.node
    node.expect_exit(*error_lines.REFUSED_START)
    for fault in faults_of(DIRECTORY_FILES):
        if replicas == 1 and fault.kind == "high watermarks":
            continue
        node.stop()
        [file] = fault.files(node.data)
        intact, mentions = file.read_bytes(), len(node.log_lines(file.name))
        node.expect_errors(file.name)
        fault.apply(file, logs.backups)
        node.spawn()
        if replicas == 1 and fault in (Fault("identity", DELETED), Fault("identity", "value")):
            wait_until(lambda name=file.name, count=mentions: node.log_lines(name)[count:], "the log names the file")
            node.kill()
        wait_until(lambda: not node.alive() or logs.consume(node, PLAIN, 0) == 0, f"it serves or exits after {fault}")
        if not node.alive():
            assert len(node.log_lines(file.name)) > mentions, fault
            file.write_bytes(intact)
            node.start()
        logs.wait_until_served(cluster.brokers)
