"""The last leader of a partition starts with an old copy of its files, and truncates no running replica."""

import shutil
import time

import pytest

from harness import MIB, Admin, batches, lifecycle, record_batch, tiering, topologies, wait_until
from harness.partition_state import leader_id, wait_for_checkpoint, wait_until_leaderless

NOT_LEADER_OR_FOLLOWER = 6
OLD = [f"old-{number}".encode() for number in range(10)]
NEW = [f"new-{number}".encode() for number in range(90)]


def start(cluster, settings=None, configs=None):
    """Broker 4 has no replica, and shows the metadata while the others are down."""
    *replicas, witness = topologies.start_brokers(cluster, 4, {**topologies.MIN_ISR_2, **(settings or {})})
    cluster.admin = Admin([witness, *replicas])
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs=configs)
    produce(cluster, OLD)
    return replicas


def produce(cluster, values, acks=-1):
    def is_accepted(value):
        with cluster.admin.leader("t").connect() as connection:
            error = connection.produce("t", 0, record_batch([value]), acks=acks)["error_code"]
        assert error in (0, NOT_LEADER_OR_FOLLOWER)
        return not error

    for value in values:
        wait_until(lambda value=value: is_accepted(value), "the record is accepted")


def back_up(node):
    with node.paused():
        return shutil.copytree(node.data, node.data.with_name("backup"))


def crash_all_and_restore(cluster, last, others, backup):
    remaining = {last.id, *(node.id for node in others)}
    for node in others:
        cluster.admin.wait_for_isr("t", remaining)
        node.kill()
        remaining.remove(node.id)
    cluster.admin.wait_for_isr("t", remaining, leader=last.id)
    last.kill()
    wait_until_leaderless(cluster.node(4), "t")
    shutil.rmtree(last.data)
    backup.rename(last.data)


def start_restored_first(cluster, restored, others):
    """The controller elects it as soon as the others have registered, which is before they are unfenced."""
    lifecycle.start(restored)
    lifecycle.start(*others)
    cluster.admin.wait_for_isr("t", {1, 2, 3}, leader=restored.id)


def paused_after_registration(cluster, node):
    def registrations():
        return len(cluster.node(4).log_lines(f"broker registered broker={node.id} "))

    before = registrations()
    node.spawn()
    wait_until(lambda: registrations() > before, "the broker registers", backoff=0.001)
    return node.paused()


def values_of(cluster, offset=0):
    end = cluster.admin.end_offsets("t")[0]
    values = []
    with cluster.admin.leader("t").connect() as connection:
        while offset + len(values) < end:
            found = batches(connection.fetch("t", {0: offset + len(values)})[0]["records"])
            values += [record.value for batch in found for record in batch.records()]
    return values


@pytest.mark.long
def test_a_restored_leader_copies_what_the_others_have(cluster):
    *others, last = start(cluster)
    backup = back_up(last)
    produce(cluster, NEW)
    crash_all_and_restore(cluster, last, others, backup)
    start_restored_first(cluster, last, others)
    assert values_of(cluster) == OLD + NEW


@pytest.mark.long
@pytest.mark.parametrize("deleted", [5, 40, 100])
def test_what_the_others_have_deleted_stays_deleted(cluster, deleted):
    *others, last = start(cluster)
    backup = back_up(last)
    produce(cluster, NEW)
    deletion = {"name": "t", "partitions": [{"partition_index": 0, "offset": deleted}]}
    with cluster.admin.leader("t").connect() as connection:
        connection.checked_call("DeleteRecords", 2, {"topics": [deletion], "timeout_ms": 30_000})
    crash_all_and_restore(cluster, last, others, backup)
    start_restored_first(cluster, last, others)
    assert (cluster.admin.start_offsets("t"), cluster.admin.end_offsets("t")) == ({0: deleted}, {0: 100})
    assert values_of(cluster, deleted) == (OLD + NEW)[deleted:]


@pytest.mark.long
def test_a_backup_that_ends_in_what_the_others_have_only_in_the_remote_tier(cluster):
    root = cluster.directory / "tier"
    root.mkdir(parents=True)
    tier = {
        "rsm.config.storage.backend.class": f"{tiering.PLUGIN}.storage.filesystem.FileSystemStorage",
        "rsm.config.storage.root": root,
        "rlmm.config.remote.log.metadata.topic.replication.factor": 3,
    }
    *others, last = start(cluster, tiering.SETTINGS | tier, tiering.TIERED)
    backup = back_up(last)
    cluster.fill("t", 8 * MIB, 10_000)
    first_segments = [node.data / "t-0" / f"{0:020}.log" for node in others]
    wait_until(lambda: not any(file.exists() for file in first_segments), "local segments are deleted")
    end_offsets = cluster.admin.end_offsets("t")
    crash_all_and_restore(cluster, last, others, backup)
    for node in others:  # the restored broker leads a partition of that topic only after it has copied the rest
        node.expect_errors("the remote tier cannot be read: __remote_log_metadata.*NOT_LEADER_OR_FOLLOWER")
    lifecycle.start(*others)
    lifecycle.start(last)
    assert cluster.admin.end_offsets("t") == end_offsets
    assert last.log_lines("restarted log after a remote segment")


@pytest.mark.long
def test_a_restored_leader_waits_for_a_broker_that_starts_slowly(cluster):
    dead, slow, last = start(cluster, {"broker.session.timeout.ms": 4000})
    backup = back_up(last)
    produce(cluster, NEW)
    crash_all_and_restore(cluster, last, [dead, slow], backup)
    lifecycle.start(last)
    with paused_after_registration(cluster, slow):
        time.sleep(12)
    cluster.admin.wait_for_isr("t", {slow.id, last.id})
    assert values_of(cluster) == OLD + NEW


@pytest.mark.long
def test_a_backup_with_records_that_its_broker_has_truncated_since(cluster):
    last, *others = start(cluster)
    with others[0].paused(), others[1].paused():
        produce(cluster, [b"diverging"] * 30, acks=1)
        last.kill()
    backup = shutil.copytree(last.data, last.data.with_name("backup"))
    wait_until(lambda: leader_id(cluster.node(4), "t") != last.id, "another broker leads")
    produce(cluster, NEW)
    last.start()
    expected = values_of(cluster)
    for node in others:
        wait_for_checkpoint(node, len(expected))
    crash_all_and_restore(cluster, last, others, backup)
    start_restored_first(cluster, last, others)
    assert values_of(cluster) == expected


@pytest.mark.long
def test_a_crashed_leader_goes_on_without_a_broker_that_hangs_in_its_startup(cluster):
    hung, other, last = start(cluster, {"broker.session.timeout.ms": 4000})
    backup = back_up(last)
    produce(cluster, NEW)
    crash_all_and_restore(cluster, last, [hung, other], backup)
    with paused_after_registration(cluster, hung):
        lifecycle.start(other, last)
        cluster.admin.wait_for_isr("t", {other.id, last.id})
        assert values_of(cluster) == OLD + NEW


@pytest.mark.long
def test_a_restored_leader_waits_for_committed_records_that_its_peer_cannot_read(cluster):
    cluster.expect_errors("corrupt")
    intact, corrupt, last = start(cluster, configs={"segment.bytes": MIB})
    backup = back_up(last)
    values = [value.ljust(40_000) for value in NEW]
    produce(cluster, values)
    wait_for_checkpoint(corrupt, len(OLD + NEW))
    crash_all_and_restore(cluster, last, [intact, corrupt], backup)
    corrupt.spawn()
    lifecycle.wait_until_unfenced(corrupt)
    corrupt.stop()
    segment = corrupt.data / "t-0" / f"{0:020}.log"
    segment.write_bytes(segment.read_bytes().replace(b"new-10 ", b"New-10 "))
    lifecycle.start(corrupt)
    lifecycle.start(last)
    last.wait_for_log("stalled: .*has committed records up to offset 100")
    lifecycle.start(intact)
    wait_until(lambda: cluster.admin.end_offsets("t") == {0: 100}, "the leader has all records")
    assert values_of(cluster) == OLD + values


@pytest.mark.long
def test_a_crashed_leader_does_not_wait_for_a_dead_broker(cluster):
    dead, other, last = start(cluster)
    backup = back_up(last)
    produce(cluster, NEW)
    crash_all_and_restore(cluster, last, [dead, other], backup)
    lifecycle.start(last, other)
    cluster.admin.wait_for_isr("t", {other.id, last.id})
    assert values_of(cluster) == OLD + NEW
    assert not last.log_lines("without the records of a replica")
