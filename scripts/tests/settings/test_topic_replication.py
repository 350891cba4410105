"""The topic settings of replication."""

import pytest

from harness import BROKER, MIB
from harness.topic_settings import Topic, aged, alter_brokers, alter_topic, eventually, from_each_source, settles_at

NOT_ENOUGH_REPLICAS, NO_LEADER = 19, -1
HEARTBEATS = {"broker.heartbeat.interval.ms": 50}


def wait_for_isr(cluster, topic, isr):
    eventually(lambda: cluster.admin.isr(topic.name) == isr, f"the ISR is {isr}")


def test_min_insync_replicas(cluster):
    name = "min.insync.replicas"
    cluster.add()
    follower = cluster.add(BROKER)
    for topic, minimum in from_each_source(cluster, (name, name), (2, 1, 2), {}, HEARTBEATS, assignment=[[1, 2]]):
        wait_for_isr(cluster, topic, {1, 2})
        topic.append(aged())
        follower.stop()
        wait_for_isr(cluster, topic, {1})
        assert topic.produce(aged())["error_code"] == (NOT_ENOUGH_REPLICAS if minimum == 2 else 0)
        follower.start()


@pytest.mark.long
def test_unclean_leader_election(cluster):
    name, values = "unclean.leader.election.enable", (True, False, True)
    cluster.add()
    leader, follower = cluster.add(BROKER), cluster.add(BROKER)
    for topic, is_enabled in from_each_source(cluster, (name, name), values, {}, HEARTBEATS, assignment=[[2, 3]]):
        wait_for_isr(cluster, topic, {2, 3})
        follower.stop()
        wait_for_isr(cluster, topic, {2})
        leader.stop()
        follower.start()
        expected = follower.id if is_enabled else NO_LEADER
        settles_at(lambda topic=topic: cluster.admin.partitions(topic.name)[0]["leader_id"], expected)
        leader.start()


@pytest.mark.parametrize(
    ("name", "rate", "own", "other"),
    [
        ("leader.replication.throttled.replicas", "leader.replication.throttled.rate", "0:1", "0:2,1:1"),
        ("follower.replication.throttled.replicas", "follower.replication.throttled.rate", "0:2", "0:1,1:2"),
    ],
)
def test_throttled_replicas(cluster, name, rate, own, other):
    cluster.add()
    cluster.add(BROKER)
    cluster.start(settings=HEARTBEATS | {"replica.fetch.max.bytes": MIB // 8})
    alter_brokers(cluster, {rate: 1000})
    listed, unlisted = (
        Topic(cluster, f"t{index}", {name: replicas}, assignment=[[1]]) for index, replicas in enumerate((own, other))
    )
    for topic in (listed, unlisted):
        cluster.fill(topic.name, MIB)
        cluster.admin.reassign(topic.name, [1, 2])
    wait_for_isr(cluster, unlisted, {1, 2})
    settles_at(lambda: cluster.admin.isr(listed.name), {1})
    alter_topic(cluster, listed, {name: ""})
    wait_for_isr(cluster, listed, {1, 2})
