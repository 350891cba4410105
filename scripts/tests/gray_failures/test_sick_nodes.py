"""A broker runs, but its disk is slow or hangs, a shard is blocked, or its process keeps pausing.

Its replicas leave the ISR for as long as that lasts, unless that would do harm."""

import subprocess

import pytest

import error_lines
from harness import MIB, SlowVolume, VerifiedLoad, wait_until
from harness.health import status
from harness.log_directories import directories_of
from harness.mixed_cluster import MixedCluster
from harness.random_pauses import random_pauses
from harness.sick_broker import RECORDS_PER_SECOND, TOPIC, Layout, SickBroker
from harness.stopped_thread import stopped_thread
from harness.waiting import assert_holds

STANDBY_ENABLE = "millrace.sick.replica.standby.enable"
SLOW, FAST = SlowVolume(latency_seconds=0.3), SlowVolume()
# The first quiet period is half of `replica.lag.time.max.ms`.
QUIET_SECONDS = 6
SHORT_QUIET_PERIOD = {"replica.lag.time.max.ms": 2 * QUIET_SECONDS * 1000}
# A slow disk goes on standby within this time, if nothing speaks against it.
DETECTION_SECONDS = 8
SLOW_DISK_LINE = "writes to its log directory are slow"


def long(*values):
    return pytest.param(*values, marks=pytest.mark.long)


def start(new_cluster, layout, shards=4, file_system="ext4", settings=SHORT_QUIET_PERIOD):
    sick = SickBroker(new_cluster(MixedCluster), layout, file_system=file_system)
    sick.start(shards, settings)
    return sick


def wait_for_sick_broker_problem(sick):
    def is_reported():
        problems = status(sick.peers[0].address).of("problem")
        messages = [problem["message"] for problem in problems if problem["name"] == "sick_broker"]
        return any(f"broker {sick.node.id}" in message.lower() for message in messages)

    wait_until(is_reported, "health names the sick broker", backoff=0.5)


@pytest.mark.long
@pytest.mark.parametrize(
    ("layout", "shards", "file_system"),
    [
        (Layout.VOTER, 4, "ext4"),
        long(Layout.ACTIVE_CONTROLLER, 1, "xfs"),
        long(Layout.SEPARATE_CONTROLLER, 4, "xfs"),
        long(Layout.KAFKA_CONTROLLER, 4, "ext4"),
    ],
)
def test_a_slow_disk_is_on_standby_while_the_isr_can_spare_it(new_cluster, layout, shards, file_system):
    sick = start(new_cluster, layout, shards, file_system)
    admin = sick.cluster.admin
    remaining, stopped = sick.peers
    admin.create_topic("pair", assignment=[[sick.node.id, remaining.id]], configs={"min.insync.replicas": 1})
    admin.create_topic("strict", replicas=3, configs={"min.insync.replicas": 3})

    def is_only_spare_replica_out():
        return sick.are_isrs(*sick.peers) and len(admin.isr("pair")) == 2 and len(admin.isr("strict")) == 3

    with sick.load() as load:
        sick.node.volume.set_limits(SLOW)
        sick.wait_until_out()
        sick.wait_for_log_line(SLOW_DISK_LINE)
        assert not sick.is_fenced()
        load.wait_for_every_partition()
        assert_holds(is_only_spare_replica_out, "only the replicas that the ISR can spare are out", QUIET_SECONDS + 2)
        wait_for_sick_broker_problem(sick)

        stopped.stop()
        wait_until(lambda: sick.are_isrs(remaining, sick.node), "the slow replicas replace the stopped ones")
        load.wait_for_every_partition()
        assert not sick.node.log_lines("quiet period has ended")

        stopped.start()
        sick.wait_until_out()
        sick.node.volume.set_limits(FAST)
        sick.wait_until_back()
        sick.wait_for_log_line("quiet period has ended")


@pytest.mark.long
def test_a_slow_disk_gives_up_leadership_to_kafkas_brokers(new_cluster):
    """They add any follower that keeps up to the ISR, whatever its directory."""
    sick = start(new_cluster, Layout.KAFKA_BROKERS)
    with sick.load() as load:
        sick.node.volume.set_limits(SLOW)
        wait_until(lambda: not sick.leads(), "Kafka's brokers lead")
        load.wait_for_every_partition()
        assert_holds(lambda: not sick.leads(), "the slow broker is not elected", QUIET_SECONDS + 2)
        sick.node.volume.set_limits(FAST)
        sick.wait_for_log_line("quiet period has ended")
        sick.wait_until_back()


@pytest.mark.long
def test_a_broker_that_saturates_its_disk_to_catch_up_is_not_sick(new_cluster):
    sick = start(new_cluster, Layout.SEPARATE_CONTROLLER, file_system="xfs", settings={})
    sick.node.stop()
    sick.cluster.fill(TOPIC, 16 * MIB)
    sick.node.volume.set_limits(SlowVolume(bytes_per_second=5 * MIB))
    sick.node.spawn()
    sick.wait_until_back()
    assert not sick.node.log_lines("is sick")


@pytest.mark.long
def test_no_replica_goes_on_standby_if_all_disks_are_slow_or_the_setting_is_off(new_cluster):
    sick = start(new_cluster, Layout.SEPARATE_CONTROLLER, settings={})
    admin = sick.cluster.admin
    with sick.load() as load:
        for broker in sick.cluster.brokers:
            broker.volume.set_limits(SLOW)
        sick.assert_stays(DETECTION_SECONDS)
        load.wait_for_every_partition()
        assert load.highest_latency >= SLOW.latency_seconds

        admin.alter_brokers({STANDBY_ENABLE: False})
        load.wait_for_every_partition()
        for peer in sick.peers:
            peer.volume.set_limits(FAST)
        sick.assert_stays(DETECTION_SECONDS)

        admin.alter_brokers({STANDBY_ENABLE: True})
        sick.wait_until_out()
        admin.alter_brokers({STANDBY_ENABLE: False})
        sick.wait_until_back()
        sick.node.volume.set_limits(FAST)


@pytest.mark.long
@pytest.mark.parametrize(
    ("layout", "shards", "file_system"),
    [
        (Layout.ACTIVE_CONTROLLER, 4, "ext4"),
        long(Layout.ACTIVE_CONTROLLER, 1, "xfs"),
        long(Layout.VOTER, 4, "xfs"),
        long(Layout.SEPARATE_CONTROLLER, 1, "ext4"),
        long(Layout.KAFKA_CONTROLLER, 4, "ext4"),
    ],
)
def test_a_hung_disk_is_left_before_its_timeouts(new_cluster, layout, shards, file_system):
    """The broker stays in service, so it returns without a restart."""
    timeouts = {"log.dir.failure.timeout.ms": 600_000}
    sick = start(new_cluster, layout, shards, file_system, SHORT_QUIET_PERIOD | timeouts)
    sick.node.expect_errors(*error_lines.HUNG_DISK)
    with sick.load() as load, sick.node.volume.stopped():
        sick.wait_until_out()
        load.wait_for_every_partition()
        sick.wait_for_log_line(f"{SLOW_DISK_LINE}|is blocked")


@pytest.mark.long
@pytest.mark.parametrize(
    ("layout", "shards", "blocked"),
    [
        (Layout.VOTER, 4, 1),
        long(Layout.ACTIVE_CONTROLLER, 4, 0),
        long(Layout.SEPARATE_CONTROLLER, 1, 0),
        long(Layout.KAFKA_CONTROLLER, 4, 3),
    ],
)
def test_a_blocked_shard_gets_its_broker_fenced(new_cluster, layout, shards, blocked):
    sick = start(new_cluster, layout, shards, file_system=None, settings={})
    sick.node.expect_errors(*error_lines.BLOCKED_SHARD)
    with sick.load() as load:
        with stopped_thread(sick.node, f"shard-{blocked}"):
            wait_until(sick.is_fenced, "the broker is fenced")
            sick.wait_for_log_line(f"a shard is blocked.* shard={blocked}")
            wait_until(sick.refuses_connections, "the broker refuses connections")
            load.wait_for_every_partition()
        sick.node.wait_until_ready()


@pytest.mark.long
def test_a_controller_with_a_blocked_shard_resigns_rarely_if_the_quorum_needs_it(new_cluster):
    sick = start(new_cluster, Layout.ACTIVE_CONTROLLER, 2, file_system=None, settings={})
    sick.node.expect_errors(*error_lines.BLOCKED_SHARD)
    sick.peers[1].stop()
    with stopped_thread(sick.node, "shard-0"):
        sick.wait_for_log_line("a shard is blocked")
        assert_holds(lambda: len(sick.node.log_lines("controller resigns")) <= 2, "it rarely resigns", 25)
        sick.peers[1].start()
        sick.wait_until_out()
    sick.node.wait_until_ready()


@pytest.mark.long
def test_one_hung_disk_of_two_stops_no_partition(cluster):
    """On ext4, a write updates the time of its file, and waits if the commit of the previous update hangs.

    That blocks a shard of the io_uring driver, with its replicas on both disks. Otherwise the disk goes on standby."""
    sick = SickBroker(cluster, Layout.SEPARATE_CONTROLLER, file_system="ext4")
    node = cluster.brokers[-1]
    healthy = cluster.directory / "healthy"
    node.settings["log.dirs"] = f"{healthy},{node.data}"
    node.expect_errors(*error_lines.HUNG_DISK)
    sick.start(shards=2, settings=SHORT_QUIET_PERIOD | {"log.dir.failure.timeout.ms": 600_000})
    assert set(directories_of(node, TOPIC).values()) == {healthy, node.data}
    cluster.admin.coordinator("verified-load")

    cluster.fill(TOPIC, 1, batch_bytes=1)
    for journal in node.data.rglob("*journal*"):
        journal.touch()
    with node.volume.stopped():
        commit = subprocess.Popen(["sync", "--file-system", node.data])
        with VerifiedLoad(cluster, TOPIC, RECORDS_PER_SECOND) as load:
            load.wait_for_every_partition()
            sick.wait_for_log_line(f"a shard is blocked|{SLOW_DISK_LINE}")
    commit.wait()
    sick.wait_until_back()


@pytest.mark.long
@pytest.mark.parametrize(
    ("layout", "shards"), [(Layout.VOTER, 4), long(Layout.ACTIVE_CONTROLLER, 1), long(Layout.KAFKA_CONTROLLER, 4)]
)
def test_a_node_that_keeps_pausing_goes_on_standby(new_cluster, layout, shards):
    sick = start(new_cluster, layout, shards)
    with sick.load() as load, random_pauses(sick.node, mean_interval_seconds=0.3, pause_seconds_max=1.5):
        sick.wait_until_out()
        sick.wait_for_log_line("its process keeps pausing")
        assert not sick.is_fenced()
        load.wait_for_every_partition()
