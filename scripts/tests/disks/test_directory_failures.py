"""One of a broker's two log directories fails or hangs."""

import contextlib
import shutil
import time

import pytest

import error_lines
from harness import BROKER, KIB, MIB, Node, VerifiedLoad, error_codes, kcat, lifecycle, wait_until
from harness.lockstep_writer import Writer
from harness.log_directories import describe_log_dirs, directories_of, frozen, move, request_move

STORAGE_ERROR = 56
NO_LEADER = -1
PARTITIONS = 4
RECORDS_PER_SECOND = 100
FAILURE_TIMEOUT = "log.dir.failure.timeout.ms"
ADVICE = "Repair the disk and restart"


def start_with_disk(cluster, disk, node):
    node.settings["log.dirs"] = f"{node.data},{disk.directory}"
    cluster.start()


def of_partitions(cluster, field):
    return [partition[field] for _, partition in sorted(cluster.admin.partitions("t").items())]


def isr_sizes(cluster):
    return [len(isr) for isr in of_partitions(cluster, "isr_nodes")]


def create_replicated_topic(cluster, node, disk):
    """Broker 2 leads it, and broker 1 follows. Returns for each partition whether it is on the disk."""
    cluster.admin.create_topic("t", assignment=[[2, 1]] * PARTITIONS)
    is_on_disk = [log_dir == disk.directory for _, log_dir in sorted(directories_of(node, "t").items())]
    assert len(is_on_disk) == PARTITIONS and set(is_on_disk) == {True, False}
    return is_on_disk


def wait_for_failover(cluster, is_on_disk):
    leaders = [1 if has_failed else 2 for has_failed in is_on_disk]
    wait_until(lambda: of_partitions(cluster, "leader_id") == leaders, "the disk's leaders move, and no others")


@pytest.mark.long
def test_a_disk_fails_under_load_stays_away_is_repaired_and_is_replaced(cluster, disk):
    admin = cluster.admin
    first, node = cluster.add(), cluster.add(BROKER)
    start_with_disk(cluster, disk, node)
    is_on_disk = create_replicated_topic(cluster, node, disk)
    shrunk, full = [1 if has_failed else 2 for has_failed in is_on_disk], [2] * PARTITIONS
    admin.create_topic("single", configs={"flush.messages": 1}, assignment=[[node.id]])
    values = [f"value {number}" for number in range(10)]
    kcat.produce(first, "single", values, *kcat.IDEMPOTENT)
    move(node, "single", disk.directory)

    def leads_again():
        admin.call("ElectLeaders", 2, {"topic_partitions": None})
        return of_partitions(cluster, "leader_id") == [node.id] * PARTITIONS

    with VerifiedLoad(cluster, "t", RECORDS_PER_SECOND) as load:
        load.wait_for_progress()
        node.expect_errors(*error_lines.FAILED_DISK)
        disk.cut_power()
        wait_for_failover(cluster, is_on_disk)
        wait_until(lambda: isr_sizes(cluster) == shrunk, "only the disk's replicas leave the ISR")
        load.wait_for_progress(PARTITIONS)
        load.verify()
        assert node.is_kafka or len(node.log_lines(ADVICE)) == 1

        node.stop()
        lifecycle.start(node)
        wait_until(lambda: isr_sizes(cluster) == shrunk, "the broker runs without the disk")
        assert error_codes(describe_log_dirs(node)) == {STORAGE_ERROR}
        assert admin.partitions("single")[0]["leader_id"] == NO_LEADER

        node.stop()
        disk.unmount()
        disk.mount()
        lifecycle.start(node)
        wait_until(lambda: isr_sizes(cluster) == full, "the repaired disk catches up")
        assert kcat.consume(first, "single") == values

        node.stop()
        shutil.rmtree(disk.directory)
        lifecycle.start(node)
        wait_until(lambda: isr_sizes(cluster) == full, "the new disk is filled")
        wait_until(leads_again, "the broker leads again")
        assert admin.partitions("single")[0]["leader_id"] == NO_LEADER
    assert admin.start_offsets("t") == dict.fromkeys(range(PARTITIONS), 0)


@pytest.mark.long
def test_a_frozen_disk_goes_offline_and_the_other_continues(cluster, disk):
    cluster.expect_errors(*error_lines.HUNG_DISK)
    cluster.add(node_type=Node)
    node = cluster.add(BROKER, node_type=Node, settings={FAILURE_TIMEOUT: 3000})
    start_with_disk(cluster, disk, node)
    is_on_disk = create_replicated_topic(cluster, node, disk)
    cluster.admin.coordinator("group")  # the load would create the offsets topic during the freeze
    with VerifiedLoad(cluster, "t", RECORDS_PER_SECOND) as load:
        load.wait_for_progress(40)
        with frozen(disk):
            wait_for_failover(cluster, is_on_disk)
            load.wait_for_progress(40)
            assert len(node.log_lines(ADVICE)) == 1


@pytest.mark.long
def test_a_frozen_disk_with_the_only_replicas_stays_online(cluster, disk):
    timeout_ms = 1000
    cluster.expect_errors("log directory hangs")
    node = cluster.add(node_type=Node, settings={FAILURE_TIMEOUT: timeout_ms})
    start_with_disk(cluster, disk, node)
    cluster.admin.create_topic("t", PARTITIONS)
    assert disk.directory in directories_of(node, "t").values()
    with VerifiedLoad(cluster, "t", RECORDS_PER_SECOND) as load:
        load.wait_for_progress(40)
        with frozen(disk):
            wait_until(lambda: node.log_lines("log directory hangs"), "the broker logs the hang")
            time.sleep(1.5 * timeout_ms / 1000)
        described = describe_log_dirs(node)
        assert len(described["results"]) == 2 and not error_codes(described), "the directory is offline"


@pytest.mark.long
def test_a_round_of_compaction_in_a_directory_that_goes_offline_frees_the_cleaner(cluster, disk):
    cluster.expect_errors(*error_lines.HUNG_DISK)
    cluster.add(node_type=Node)
    cleaner = {"log.initial.task.delay.ms": 0, "log.cleaner.backoff.ms": 100}
    slow = {"log.cleaner.io.max.bytes.per.second": 20 * KIB}
    node = cluster.add(BROKER, node_type=Node, settings={FAILURE_TIMEOUT: 2000} | cleaner | slow)
    start_with_disk(cluster, disk, node)
    cluster.admin.create_topic("t", assignment=[[2, 1]], configs={"segment.bytes": 4 * MIB})
    cluster.admin.create_topic("table", assignment=[[2]], configs={"cleanup.policy": "compact", "segment.ms": 1})
    move(node, "t", disk.directory)
    move(node, "table", node.data)
    writer, table = Writer(cluster, "t", 40 * KIB), Writer(cluster, "table", KIB)
    assert all(writer.write() for _ in range(110))
    cluster.admin.alter_topic("t", {"cleanup.policy": "compact"})
    wait_until(lambda: node.metric("kafka_log_logcleanermanager_max_dirty_percent") > 50, "the slow round begins")
    with frozen(disk):
        writer.write()
        wait_until(lambda: node.log_lines(ADVICE), "the directory goes offline")
        wait_until(lambda: table.write() and node.log_lines("compacted partition=table"), "another log is compacted")


@pytest.mark.long
def test_a_move_whose_last_step_hangs_releases_the_appends_of_its_shard(cluster, disk):
    cluster.expect_errors(*error_lines.HUNG_DISK)
    controller = cluster.add(node_type=Node)
    node = cluster.add(BROKER, node_type=Node, settings={"millrace.shards": 1})
    start_with_disk(cluster, disk, node)
    writers = moved, other = Writer(cluster, "t", KIB), Writer(cluster, "other", KIB)
    for writer in writers:
        cluster.admin.create_topic(writer.topic, assignment=[[2]])
        move(node, writer.topic, node.data)
        writer.wait_for_write()
    with contextlib.ExitStack() as hang:
        with controller.paused():  # the last step waits until the controller has recorded the directory
            assert not request_move(node, "t", disk.directory)
            time.sleep(1)
            hang.enter_context(frozen(disk))
        wait_until(lambda: not moved.write(), "the last step begins")
        other.wait_for_write()
    wait_until(lambda: directories_of(node, "t") == {0: disk.directory}, "the move completes")
    for writer in writers:
        writer.wait_for_write()
        writer.verify()
