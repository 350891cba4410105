"""A sick leader goes on standby without losing what it has acknowledged with `acks=1`."""

import pytest

from harness import KIB, Admin, SlowVolume, VerifiedLoad, wait_until
from harness.leader_acks import LeaderAcks
from harness.mixed_cluster import MixedCluster
from harness.sick_broker import TOPIC, Layout, SickBroker

NOT_LEADER_OR_FOLLOWER = 6
SHORT_LAG_TIME = {"replica.lag.time.max.ms": 6000}


def start_unreachable(new_cluster, layout, shards, settings):
    sick = SickBroker(new_cluster(MixedCluster), layout, has_network=True)
    sick.start(shards, settings)
    records = LeaderAcks(TOPIC, 20 * KIB)
    with sick.load():
        pass
    sick.network.block((peer.id, sick.node.id, sick.node.port) for peer in sick.peers)
    return sick, records


def write_until_replaced(sick, records):
    with sick.node.connect() as connection:
        wait_until(lambda: records.write(connection) == NOT_LEADER_OR_FOLLOWER, "the broker hands over", backoff=0.02)


@pytest.mark.isolated
@pytest.mark.parametrize(
    ("layout", "shards"), [(Layout.VOTER, 4), pytest.param(Layout.KAFKA_CONTROLLER, 1, marks=pytest.mark.long)]
)
def test_an_unreachable_leader_sends_its_followers_what_it_has_acknowledged(new_cluster, layout, shards):
    sick, records = start_unreachable(new_cluster, layout, shards, SHORT_LAG_TIME)
    write_until_replaced(sick, records)
    records.assert_survive(Admin(sick.peers))
    assert not sick.node.log_lines("WARN.*truncated")


@pytest.mark.isolated
@pytest.mark.long
def test_an_unreachable_leader_stays_beside_kafkas_followers(new_cluster):
    sick, records = start_unreachable(new_cluster, Layout.KAFKA_BROKERS, 4, SHORT_LAG_TIME)
    with sick.node.connect() as connection:

        def is_alone():
            assert records.write(connection, timeout=1) == 0
            return Admin([sick.node]).isr(TOPIC) == {sick.node.id}

        wait_until(is_alone, "the followers leave the ISR")
    sick.network.heal()
    sick.wait_until_back()
    records.assert_survive(sick.cluster.admin)


@pytest.mark.isolated
@pytest.mark.long
def test_an_unreachable_leader_that_is_alone_in_the_isr_sends_its_records_before_it_stops(new_cluster):
    settings = {**SHORT_LAG_TIME, "millrace.sick.replica.standby.enable": False}
    sick, records = start_unreachable(new_cluster, Layout.SEPARATE_CONTROLLER, 4, settings)
    records.write_all(sick.node, 100)
    sick.cluster.admin.wait_for_isr(TOPIC, {sick.node.id})
    records.write_all(sick.node, 100)
    sick.node.stop()
    sick.cluster.admin.wait_for_isr(TOPIC, {peer.id for peer in sick.peers})
    records.assert_survive(sick.cluster.admin)


@pytest.mark.long
@pytest.mark.parametrize("durability", ["durable", "relaxed"])
def test_a_leader_that_learns_late_of_its_successor_acknowledges_only_what_is_replicated(new_cluster, durability):
    sick = SickBroker(new_cluster(MixedCluster), Layout.VOTER, file_system="ext4")
    sick.start()
    sick.cluster.admin.alter_topic(TOPIC, {"millrace.durability": durability})
    records = LeaderAcks(TOPIC)
    # A relaxed partition does not wait for the disk, but follows its neighbour.
    sick.cluster.admin.create_topic("neighbour", assignment=[[node.id for node in (sick.node, *sick.peers)]])
    with VerifiedLoad(sick.cluster, "neighbour", 10, 100):
        sick.node.volume.set_limits(SlowVolume(latency_seconds=0.5))
        write_until_replaced(sick, records)
        sick.node.volume.set_limits(SlowVolume())
    records.assert_survive(Admin(sick.peers))
