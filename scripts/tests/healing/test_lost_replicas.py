"""Replicas that are missing, corrupt, incomplete or on a failed disk give up their role and are replicated again."""

import resource
import shutil
import time

import pytest

import error_lines
from harness import MIB, Admin, VerifiedLoad, http_client, kcat, millrace, wait_until
from harness.admin import PREFERRED, UNCLEAN
from harness.kcat import SINGLE_RECORD_BATCHES, numbers
from harness.lifecycle import start, stop
from harness.messages import delete_records_request
from harness.node import SURVIVES_FILE_LIMIT
from harness.partition_state import NO_LEADER, leader_id, wait_until_leaderless
from harness.segments import corrupt_batch, stop_and_compare, wait_for_segment
from harness.topologies import MIN_ISR_2, add_broker, spawn_controller, start_brokers

SET_ASIDE, PUT_BACK = "set replica directory aside", "put replica directory back"
CANNOT_SERVE = "replica cannot serve"
SEGMENT_BYTES = MIB
LARGE = [f"{number:01000}" for number in range(3000)]  # three segments
SMALL = numbers(100)
BATCHES_OF_50_KB = ("-X", "batch.size=50000")
SCRUB_OFTEN = {
    "log.initial.task.delay.ms": 0,
    "millrace.scrub.interval.ms": 500,
    "millrace.scrub.bytes.per.second": 1024 * MIB,
}
NO_SCRUBBER = {"millrace.scrub.bytes.per.second": 0}


def start_with_records(cluster, count, values, settings=None):
    """Broker 1 leads `t-0`, which has a replica with these records on every broker."""
    brokers = start_brokers(cluster, count, settings)
    configs = MIN_ISR_2 | {"segment.bytes": SEGMENT_BYTES}
    cluster.admin.create_topic("t", assignment=[[node.id for node in brokers]], configs=configs)
    kcat.produce(brokers[0], "t", values, *BATCHES_OF_50_KB)
    return brokers


def corrupt_first_segment(node, position=SEGMENT_BYTES // 2):
    node.expect_errors(*error_lines.CORRUPT_REPLICA)
    segment = node.data / "t-0" / f"{0:020}.log"
    wait_until(lambda: len(list(segment.parent.glob("*.log"))) > 2, "the first segment is sealed")
    corrupt_record(segment, position)


def corrupt_record(segment, position):
    """Changes a byte of a record, so that only the checksum shows it."""
    position = segment.read_bytes().index(b"0" * 500, position) + 250
    with segment.open("r+b") as file:
        file.seek(position)
        file.write(b"x")


def set_aside(node):
    return list(node.data.glob("t-0.*-aside"))


def wait_until_copied_again(node, isr):
    node.wait_for_log(SET_ASIDE)
    Admin([node]).wait_for_isr("t", isr)
    wait_until(lambda: not set_aside(node), "the old directory is deleted")


def wait_until_segment_is_replaced(node, isr):
    node.wait_for_log("replaced corrupt segment")
    Admin([node]).wait_for_isr("t", isr)
    assert not node.log_lines(SET_ASIDE)


def elect(node, election=PREFERRED):
    """Repeats an election until this broker leads `t-0`."""

    def is_elected():
        request = {"election_type": election, "topic_partitions": [{"topic": "t", "partitions": [0]}]}
        Admin([node]).call("ElectLeaders", 2, request)
        return leader_id(node, "t") == node.id

    wait_until(is_elected, f"{node.name} is elected")


def test_journal_entries_of_a_lost_directory_do_not_return_at_a_later_restart(cluster):
    cluster.expect_errors(*error_lines.OFFLINE_REPLICA)
    one, two = start_with_records(cluster, 2, LARGE)
    wait_for_segment(one.data / "t-0")
    one.kill()
    shutil.rmtree(one.data / "t-0")
    start(one)
    Admin([two]).wait_for_isr("t", {1, 2}, leader=2)
    wait_until(lambda: not list(one.data.glob("salvage-*")), "the salvaged entries are dropped")
    one.kill()
    start(one)
    elect(one)
    # After a kill, a new leader's high watermark may be behind until its followers have fetched.
    wait_until(lambda: kcat.consume(one, "t") == LARGE, "the leader serves all records")
    stop_and_compare([one, two], "t-0")


def test_journal_entries_of_an_offline_replica_are_dropped_when_it_is_reassigned(cluster):
    """A restart would replay them into the replica that has been assigned to the broker since."""
    one, two = start_brokers(cluster, 2)
    two.expect_errors(*error_lines.OFFLINE_REPLICA, "fenced and offline", "replays its journal entries")
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs={"segment.bytes": SEGMENT_BYTES})
    batch_bytes = SEGMENT_BYTES * 2 // 3
    cluster.fill("t", batch_bytes, batch_bytes)
    wait_for_segment(two.data / "t-0")
    second_segment = two.data / "t-0" / f"{1:020}.log"
    second_segment.mkdir()  # so that the file cannot be created
    cluster.fill("t", batch_bytes, batch_bytes)
    two.wait_for_log("fenced and offline")
    second_segment.rmdir()

    cluster.admin.reassign("t", [1])
    two.wait_for_log("replays its journal entries")
    wait_until(lambda: not (two.data / "t-0").exists(), "the replica is deleted")
    cluster.admin.reassign("t", [1, 2])
    cluster.admin.wait_for_isr("t", {1, 2})

    assert not list(two.data.glob("salvage-*"))
    stop_and_compare([one, two], "t-0")


def test_a_leader_without_its_log_yields_to_the_complete_replica(cluster):
    """The broker that has lost the log starts first, and is elected."""
    cluster.expect_errors(*error_lines.OFFLINE_REPLICA)
    one, two = start_with_records(cluster, 2, SMALL)
    stop(two, one)
    shutil.rmtree(one.data / "t-0")
    start(one)
    one.wait_for_log(CANNOT_SERVE)
    wait_until_leaderless(one, "t")
    start(two)
    Admin([two]).wait_for_isr("t", {1, 2}, leader=2)
    assert kcat.consume(two, "t") == SMALL
    stop_and_compare([one, two], "t-0")


@pytest.mark.long
def test_the_scrubber_finds_a_corrupt_leader(cluster):
    one, _, _ = brokers = start_with_records(cluster, 3, LARGE, SCRUB_OFTEN)
    with VerifiedLoad(cluster, "t", record_bytes=10) as load:
        load.wait_for_progress(10)
        corrupt_first_segment(one)
        wait_until_segment_is_replaced(one, {1, 2, 3})
        elect(one)
    assert kcat.consume(one, "t", "-X", "check.crcs=true", "-c", str(len(LARGE))) == LARGE
    stop_and_compare(brokers, "t-0")


@pytest.mark.long
def test_one_scrub_finds_a_corrupt_segment_during_the_repair_of_another(cluster):
    _, two = brokers = start_with_records(cluster, 2, LARGE, NO_SCRUBBER)
    corrupt_first_segment(two)
    stop(two)
    corrupt_record(sorted(two.data.glob("t-0/*.log"))[1], SEGMENT_BYTES // 2)
    two.settings |= {"log.initial.task.delay.ms": 0, "millrace.scrub.bytes.per.second": SEGMENT_BYTES // 4}
    start(two)
    wait_until(lambda: len(two.log_lines("replaced corrupt segment")) == 2, "both segments are replaced")
    stop_and_compare(brokers, "t-0")


@pytest.mark.long
def test_a_new_follower_finds_a_corrupt_leader(cluster):
    """Without the scrubber, only the follower's checksums show the corruption."""
    one, _, _ = brokers = start_brokers(cluster, 3, NO_SCRUBBER)
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs={"segment.bytes": SEGMENT_BYTES})
    kcat.produce(one, "t", LARGE, *BATCHES_OF_50_KB)
    stop(one)
    corrupt_first_segment(one)
    start(one)
    elect(one)
    cluster.admin.reassign("t", [1, 2, 3])
    wait_until_segment_is_replaced(one, {1, 2, 3})
    stop_and_compare(brokers, "t-0")


def test_a_large_batch_is_not_corruption(cluster):
    """A timestamp lookup decompresses as much of a batch as a producer may send."""
    one, _ = start_brokers(cluster, 2)
    cluster.admin.create_topic("t", assignment=[[1, 2]])
    value = cluster.directory / "value"
    value.write_bytes(bytes(65 * MIB))
    kcat.produce(one, "t", [], "-z", "zstd", "-X", f"message.max.bytes={80 * MIB}", str(value))
    lookup = {"replica_id": -1, "topics": [{"name": "t", "partitions": [{"partition_index": 0, "timestamp": 0}]}]}
    assert cluster.admin.checked_call("ListOffsets", 1, lookup)["topics"][0]["partitions"][0]["offset"] == 0
    time.sleep(2)  # corruption is acted on once a second
    assert not one.log_lines(f"{CANNOT_SERVE}|corrupt segment")


@pytest.mark.long
def test_a_corrupt_follower_stays_while_the_minimum_isr_needs_it(cluster):
    """It remembers the corruption across a restart."""
    one, two, three = start_with_records(cluster, 3, LARGE, SCRUB_OFTEN)
    stop(three)
    cluster.admin.wait_for_isr("t", {1, 2})
    # Only a copy of the whole replica helps, because the leader no longer returns the corrupt batch.
    log_start = 700
    cluster.admin.checked_call("DeleteRecords", 1, delete_records_request("t", log_start))
    corrupt_first_segment(two)
    two.wait_for_log(f"min.insync.replicas needs it|{SET_ASIDE}")
    assert not two.log_lines(SET_ASIDE)
    kcat.produce(one, "t", SMALL)
    stop(two)
    two.settings |= NO_SCRUBBER
    start(two, three)
    wait_until_copied_again(two, {1, 2, 3})
    cluster.admin.reassign("t", [2, 1, 3])
    elect(two)
    assert kcat.consume(two, "t") == LARGE[log_start:] + SMALL


def start_with_corrupt_replicas(cluster):
    """Two replicas are marked to be copied whole, and do not know where they are corrupt. Returns the leader, and the
    broker that has set its replica aside."""
    brokers = start_with_records(cluster, 2, LARGE, NO_SCRUBBER)
    # The follower learns that LARGE is committed. Below the minimum ISR a new leader's high watermark does not advance.
    kcat.produce(brokers[0], "t", ["last"])
    for node in brokers:
        stop(node)  # or the leader would serve the records from memory
        corrupt_first_segment(node, node.id * SEGMENT_BYTES // 4)
        (node.data / "t-0" / "corrupt-replica").touch()
    start(*brokers)
    follower = wait_until(lambda: next(filter(set_aside, brokers), None), "a replica is set aside")
    return next(node for node in brokers if node is not follower), follower


@pytest.mark.long
def test_two_corrupt_replicas_repair_each_other(cluster):
    """The copy stops at the leader's corrupt batch, and the former copy returns."""
    leader, follower = start_with_corrupt_replicas(cluster)
    follower.wait_for_log(PUT_BACK)
    markers = [node.data / "t-0" / "corrupt-replica" for node in (leader, follower)]
    wait_until(lambda: not any(marker.exists() for marker in markers), "both are replicated again")
    Admin([leader]).wait_for_isr("t", {1, 2})
    assert kcat.consume(leader, "t") == [*LARGE, "last"]


@pytest.mark.long
def test_a_replica_that_was_set_aside_returns_when_the_leader_is_lost(cluster):
    """It wins an unclean election."""
    leader, follower = start_with_corrupt_replicas(cluster)
    stop(leader)
    shutil.rmtree(leader.data / "t-0")
    follower.wait_for_log(PUT_BACK)
    elect(follower, UNCLEAN)
    request = {"replica_id": -1, "topics": [{"topic": "t", "partitions": [{"partition": 0, "leader_epoch": 0}]}]}

    def end_of_first_epoch():
        return Admin([follower]).call("OffsetForLeaderEpoch", 3, request)["topics"][0]["partitions"][0]["end_offset"]

    wait_until(lambda: end_of_first_epoch() > len(LARGE), "it has all offsets")


@pytest.mark.long
def test_the_last_copy_stays_aside_when_an_empty_replica_wins_an_unclean_election(cluster):
    """The corrupt leader is lost and replaced."""
    leader, follower = start_with_corrupt_replicas(cluster)
    stop(leader)
    wait_until_leaderless(follower, "t")
    (new,) = start(add_broker(cluster, 3))
    Admin([follower]).reassign("t", [new.id, follower.id])
    elect(new, UNCLEAN)
    Admin([follower]).wait_for_isr("t", {new.id, follower.id})
    time.sleep(2.5)  # two rounds of deletion
    assert any(LARGE[-1].encode() in segment.read_bytes() for segment in follower.data.glob("t-0.*-aside/*.log"))


@pytest.mark.long
def test_an_incomplete_replica_is_replicated_again_and_leads_only_after_an_unclean_election(cluster):
    one, two = brokers = start_with_records(cluster, 2, SMALL)
    stop(one)
    (one.data / "t-0" / "incomplete-replica").touch()
    start(one)
    wait_until_copied_again(one, {1, 2})
    for node in brokers:
        stop(node)
        (node.data / "t-0" / "incomplete-replica").touch()
    start(one)
    wait_until(lambda: len(one.log_lines(CANNOT_SERVE)) == 2, "the broker reports the replica again")
    wait_until_leaderless(one, "t")
    elect(one, UNCLEAN)
    start(two)
    wait_until_copied_again(two, {1, 2})
    assert kcat.consume(one, "t") == SMALL
    stop_and_compare(brokers, "t-0")


def test_repaired_replicas_are_replicated_again(cluster):
    """One repair drops a corrupt batch, another begins a lost partition at its former end. Both replicas lead later."""
    repaired, healthy = start_brokers(cluster, 2)
    topics = ("corrupt", "lost")
    for topic in topics:
        cluster.admin.create_topic(topic, assignment=[[1, 2]])
        kcat.produce(repaired, topic, range(30), *SINGLE_RECORD_BATCHES)
    stop(repaired)
    corrupt_batch(repaired.data / "corrupt-0", 10)
    shutil.rmtree(repaired.data / "lost-0")
    clean_shutdown = repaired.data / "clean-shutdown"
    assert clean_shutdown.exists()
    for options in ("--partition", "corrupt-0"), ("--partition", "lost-0", "--log-start-offset", 30):
        output = millrace("log", "repair", "--execute", *options, repaired.data).stdout
        assert "in a cluster the broker replicates an incomplete replica again" in output
    assert not clean_shutdown.exists()
    start(repaired)
    for topic in topics:
        cluster.admin.wait_for_isr(topic, {1, 2})
        cluster.admin.elect_leader(topic)
        cluster.admin.wait_for_isr(topic, {1, 2}, leader=1)
        assert kcat.consume(repaired, topic) == numbers(30), topic
    stop_and_compare([repaired, healthy], "corrupt-0", "lost-0")


@pytest.mark.long
def test_a_broker_whose_only_disk_failed_keeps_its_replica_after_a_restart(cluster):
    cluster.expect_errors(*error_lines.FAILED_DISK)
    spawn_controller(cluster)
    one, two, _ = brokers = [add_broker(cluster, node_id) for node_id in (1, 2, 3)]
    one.prefix = SURVIVES_FILE_LIMIT
    start(*brokers)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs=MIN_ISR_2)
    kcat.produce(one, "t", SMALL)
    with VerifiedLoad(cluster, "t", record_bytes=10) as load:
        load.wait_for_progress(10)
        resource.prlimit(one.pid, resource.RLIMIT_FSIZE, (0, 0))
        Admin([two]).wait_for_isr("t", {2, 3})
        load.wait_for_progress(10)
        wait_until(lambda: http_client.request(one.http_address, "/readyz").status == 503, "the broker is not ready")
        assert one.metric("kafka_log_logmanager_offlinelogdirectorycount") == 1
        one.kill()
        start(one)
        elect(one)
        assert not one.log_lines(SET_ASIDE)
    assert kcat.consume(one, "t", "-c", str(len(SMALL))) == SMALL
    cluster.admin.wait_for_isr("t", {1, 2, 3})
    stop_and_compare(brokers, "t-0")


@pytest.mark.long
def test_a_broker_with_a_full_disk_hands_over_leadership_and_leaves_the_isr_at_the_next_write(cluster):
    cluster.expect_errors(*error_lines.FULL_DISK)
    spawn_controller(cluster)
    full, other = start(add_broker(cluster, 1, {"millrace.disk.reserve.bytes": 1 << 60}), add_broker(cluster, 2))
    cluster.admin.create_topic("t", assignment=[[1, 2]])
    Admin([other]).wait_for_isr("t", {1, 2}, leader=2)
    kcat.produce(other, "t", SMALL)
    Admin([other]).wait_for_isr("t", {2})
    wait_until(lambda: full.log_lines("stalled: the disk is below"), "the follower logs the cause")


def test_a_replica_that_moved_while_its_broker_was_down_is_set_aside(cluster):
    one, two = start_with_records(cluster, 2, SMALL)
    stop(two)
    cluster.admin.reassign("t", [1])
    start(two)
    wait_until(lambda: set_aside(two) and not (two.data / "t-0").exists(), "the stale directory is set aside")
    cluster.admin.reassign("t", [1, 2])
    wait_until_copied_again(two, {1, 2})
    stop_and_compare([one, two], "t-0")


def test_an_only_replica_starts_on_an_empty_disk_only_after_an_unclean_election(cluster):
    """The disk may only be unmounted."""
    (node,) = start_brokers(cluster, 1)
    cluster.admin.create_topic("t")
    kcat.produce(node, "t", SMALL)
    stop(node)
    shutil.rmtree(node.data)
    start(node)
    assert leader_id(node, "t") == NO_LEADER
    cluster.admin.elect_leader("t", election=UNCLEAN)
    assert cluster.controllers[0].metric("kafka_controller_controllerstats_uncleanleaderelections_total") == 1
    kcat.produce(node, "t", ["new"])
    stop(node)
    start(node)
    cluster.admin.wait_for_isr("t", {1})
    assert kcat.consume(node, "t") == ["new"]
