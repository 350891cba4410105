"""A follower re-authenticates in time, so the leader never closes its connection for an expired SASL session."""

import time

from harness import BROKER, Limits, SlowVolume, VerifiedLoad, error_codes, record_batch
from harness.topologies import KEEP_IN_ISR

# A follower's last fetch has a fifth of this time to reach the leader, which must be enough on a busy machine.
SESSION_SECONDS = 4
SETTINGS = KEEP_IN_ISR | {
    "listener.name.nodes.connections.max.reauth.ms": SESSION_SECONDS * 1000,
    "replica.fetch.wait.max.ms": 5 * SESSION_SECONDS * 1000,
    "min.insync.replicas": 2,
}


def replicate_record(leader, topic):
    with leader.connect() as producer:
        assert not error_codes(producer.produce(topic, 0, record_batch([b"value"])))


def outlast_a_session():
    time.sleep(SESSION_SECONDS + 0.5)


def expired_sessions(cluster):
    return [line for node in cluster.nodes for line in node.log_lines("session expired")]


def test_a_partition_is_added_to_a_fetch_that_may_wait_longer_than_the_session(secured_cluster):
    cluster = secured_cluster
    leader, *_ = cluster.start(3, shards=1, settings=SETTINGS)
    cluster.admin.create_topic("idle", assignment=[[1, 2, 3]])
    replicate_record(leader, "idle")
    outlast_a_session()
    cluster.admin.create_topic("added", assignment=[[1, 2, 3]])
    replicate_record(leader, "added")
    outlast_a_session()
    replicate_record(leader, "idle")
    assert not expired_sessions(cluster)


def test_followers_reauthenticate_under_load(secured_cluster):
    """Their volumes are slow, so they have several fetches in flight."""
    cluster = secured_cluster
    cluster.add()
    for _ in range(2):
        cluster.add(BROKER, limits=Limits(disk=SlowVolume(latency_seconds=0.005)))
    cluster.start(shards=4, settings=SETTINGS)
    cluster.admin.create_topic("events", assignment=[[1, 2, 3]] * 8)
    with VerifiedLoad(cluster, "events") as load:
        for _ in range(2):
            outlast_a_session()
            load.wait_for_progress()
    assert not expired_sessions(cluster)
