"""The ISR has the best replicas, and one that is out keeps up without delaying anything."""

import pytest

from harness import KIB, MIB, Admin, SlowVolume, VerifiedLoad, error_codes, produce_request, record_batch, wait_until
from harness.admin import BROKER_RESOURCE
from harness.health import status
from harness.log_directories import directories_of
from harness.mixed_cluster import MixedCluster
from harness.random_pauses import random_pauses
from harness.sick_broker import RECORDS_PER_SECOND, TOPIC, Layout, SickBroker
from harness.waiting import assert_holds

pytestmark = pytest.mark.long

SLOW, SLOWER, FAST = SlowVolume(latency_seconds=0.25), SlowVolume(latency_seconds=2), SlowVolume()
QUIET_SECONDS = 6
SHORT_QUIET_PERIOD = {"replica.lag.time.max.ms": 2 * QUIET_SECONDS * 1000}


def start(cluster, settings=None, leads=False):
    sick = SickBroker(cluster, Layout.SEPARATE_CONTROLLER, file_system="xfs")
    sick.start(2, settings, leads)
    return sick


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_slow_replica_replaces_a_slower_one(cluster, role):
    sick = start(cluster, {"replica.lag.time.max.ms": 600_000})
    worse, well = sick.peers if role == "leader" else reversed(sick.peers)
    cluster.admin.create_topic("t", assignment=[[node.id for node in (*sick.peers, sick.node)]])
    with VerifiedLoad(cluster, "t", RECORDS_PER_SECOND, 100):
        sick.node.volume.set_limits(SLOW)
        cluster.admin.wait_for_isr("t", {well.id, worse.id})
        worse.volume.set_limits(SLOWER)
        cluster.admin.wait_for_isr("t", {well.id, sick.node.id})
        assert_holds(lambda: cluster.admin.isr("t") == {well.id, sick.node.id}, "the ISR stays", 8)
        worse.volume.set_limits(FAST)


def test_a_replica_returns_when_all_are_as_slow(cluster):
    sick = start(cluster)
    with sick.load():
        sick.node.volume.set_limits(SLOW)
        sick.wait_until_out()
        for peer in sick.peers:
            peer.volume.set_limits(SLOW)
        sick.wait_until_back()
        for node in cluster.brokers:
            node.volume.set_limits(FAST)


def test_partitions_with_rare_writes_show_a_slow_disk_together(cluster):
    sick = start(cluster)
    leader, partitions = sick.peers[0], 200
    cluster.admin.create_topic("t", assignment=[[node.id for node in (*sick.peers, sick.node)]] * partitions)
    cluster.fill("t", 1, batch_bytes=1)
    sick.node.volume.set_limits(SLOW)
    with leader.connect() as connection:
        for partition in range(40):
            assert connection.produce("t", partition, record_batch([b"x"]))["error_code"] == 0
    assert leader.log_lines("wait for this follower alone")
    sick.node.volume.set_limits(FAST)


def test_a_restart_does_not_end_standby(cluster):
    sick = start(cluster, SHORT_QUIET_PERIOD)
    with sick.load():
        sick.node.volume.set_limits(SLOW)
        wait_until(lambda: all(found["offline_replicas"] for found in sick.partitions()), "it is on standby")
        sick.node.volume.set_limits(FAST)
        sick.node.stop()
        sick.node.spawn()
        wait_until(lambda: not sick.is_fenced(), "the broker is back")
        sick.node.volume.set_limits(SLOW)
        assert_holds(lambda: sick.are_isrs(*sick.peers), "it stays out", 2 * QUIET_SECONDS)
        assert sick.node.metric("millrace_log_dir_sick", cause="slow_disk") == 1
        sick.node.volume.set_limits(FAST)


def test_a_replica_on_a_disk_with_a_high_latency_keeps_up(cluster):
    sick = start(cluster)
    with sick.load(100 * KIB):
        sick.node.volume.set_limits(SLOW)
        sick.wait_until_out()

        def is_near():
            return sick.node.metric("millrace_log_dir_commit_delay_seconds") < 5

        assert_holds(is_near, "no leader waits for 5 s", 25)
        sick.node.volume.set_limits(FAST)


def test_health_says_that_a_replica_is_too_far_behind_to_take_over(cluster):
    sick = start(cluster)

    def is_reported():
        messages = [problem["message"] for problem in status(sick.peers[0].address).of("problem")]
        return any("the next failure of another broker will stop writes" in message for message in messages)

    with sick.load(10 * KIB):
        sick.node.volume.set_limits(SlowVolume(bytes_per_second=50 * KIB))
        wait_until(is_reported, "health reports the lag", backoff=1)
        sick.node.volume.set_limits(FAST)


def test_a_handover_that_has_not_helped_is_not_repeated(cluster):
    sick = start(cluster, SHORT_QUIET_PERIOD)
    first, second = sick.peers
    cluster.admin.create_topic("t", assignment=[[sick.node.id, first.id, second.id]])

    def leader():
        return cluster.admin.partitions("t")[0]["leader_id"]

    with VerifiedLoad(cluster, "t", RECORDS_PER_SECOND, 100):
        with random_pauses(sick.node, 0.2, 0.8):
            wait_until(lambda: leader() == first.id, "the broker hands over")
        with random_pauses(first, 0.2, 0.8):
            wait_until(lambda: first.log_lines("has not helped"), "its successor has the same symptom")
            cluster.admin.wait_for_isr("t", {sick.node.id, first.id, second.id})
            assert leader() == first.id
        cluster.admin.elect_leader("t")
        wait_until(lambda: leader() == sick.node.id, "the broker leads again")
        with random_pauses(sick.node, 0.2, 0.8):
            assert_holds(lambda: leader() == sick.node.id, "it stays leader", 12)


@pytest.mark.isolated
def test_a_leader_with_a_slow_link_does_not_put_its_only_follower_on_standby(cluster):
    sick = SickBroker(cluster, Layout.SEPARATE_CONTROLLER, has_network=True)
    sick.start(2, leads=False)
    follower = sick.peers[0]
    cluster.admin.create_topic("pair", assignment=[[sick.node.id, follower.id]])
    with VerifiedLoad(cluster, "pair", RECORDS_PER_SECOND, 4 * KIB), sick.network.throttled(sick.node.id, 100 * KIB):
        sick.wait_for_log_line("wait for this follower alone")
        sick.wait_until_back()
        assert_holds(lambda: not follower.log_lines("is sick"), "the follower counts as well", 5)


def test_a_replication_throttle_does_not_keep_a_replica_on_standby(cluster):
    sick = start(cluster, SHORT_QUIET_PERIOD)
    sides = ("leader", "follower")
    cluster.admin.alter_topic(TOPIC, {f"{side}.replication.throttled.replicas": "*" for side in sides})
    for node in cluster.brokers:
        rates = {f"{side}.replication.throttled.rate": 20 * KIB for side in sides}
        Admin([node]).alter_configs(BROKER_RESOURCE, str(node.id), rates)
    with sick.load(5 * KIB):
        sick.node.volume.set_limits(SLOW)
        sick.wait_until_out()
        sick.node.volume.set_limits(FAST)


def test_a_follower_of_apache_kafka_that_keeps_pausing_stays_out(new_cluster):
    sick = SickBroker(new_cluster(MixedCluster), Layout.KAFKA_BROKERS)
    sick.start(2, SHORT_QUIET_PERIOD, leads=True)
    well, pausing = sick.peers
    with sick.load(), random_pauses(pausing, 0.3, 1.5):
        wait_until(lambda: sick.are_isrs(sick.node, well), "it leaves the ISR")
        assert_holds(lambda: sick.are_isrs(sick.node, well), "it stays out", QUIET_SECONDS + 2)


def test_a_full_backlog_in_one_directory_delays_no_append_to_another(cluster):
    sick = SickBroker(cluster, Layout.SEPARATE_CONTROLLER, file_system="xfs")
    node, healthy = cluster.brokers[-1], cluster.directory / "healthy"
    node.settings["log.dirs"] = f"{healthy},{node.data}"
    sick.start(1, {"millrace.tail.bytes": 16 * MIB, "log.dir.failure.timeout.ms": 600_000})
    for topic in "ab":
        cluster.admin.create_topic(topic, assignment=[[node.id]], configs={"millrace.durability": "relaxed"})
        cluster.fill(topic, 1, batch_bytes=1)
    fast, slow = sorted("ab", key=lambda topic: directories_of(node, topic)[0] != healthy)
    assert directories_of(node, slow)[0] == node.data != directories_of(node, fast)[0]

    node.volume.set_limits(SlowVolume(bytes_per_second=100 * KIB))
    with node.connect() as blocked:
        batch = record_batch([bytes(500 * KIB)])
        for _ in range(24):
            blocked.send("Produce", 9, produce_request(slow, {0: batch}))
        cluster.fill(fast, 20 * MIB)
        assert cluster.admin.end_offsets(slow)[0] < 25
        node.volume.set_limits(FAST)
        assert {code for _ in range(24) for code in error_codes(blocked.receive())} <= {0}
