"""Followers and commands re-authenticate in time, so no broker closes their connections for an expired session."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import BROKER, Limits, SlowVolume, VerifiedLoad, error_codes, record_batch, wait_until
from harness.commands import millrace
from harness.secured_cluster import BRIEF_SECONDS
from harness.topologies import KEEP_IN_ISR

SETTINGS = KEEP_IN_ISR | {
    "listener.name.nodes.connections.max.reauth.ms": BRIEF_SECONDS * 1000,
    "replica.fetch.wait.max.ms": 5 * BRIEF_SECONDS * 1000,
    "min.insync.replicas": 2,
}
AUTHENTICATIONS = "kafka_server_socketservermetrics_successful_authentication_total"


def produce_record(leader, topic):
    with leader.connect() as producer:
        assert not error_codes(producer.produce(topic, 0, record_batch([b"value"])))


def outlast_a_session():
    time.sleep(BRIEF_SECONDS + 0.5)


def expired_sessions(cluster):
    return [line for node in cluster.nodes for line in node.log_lines("session expired")]


@pytest.mark.long
def test_a_partition_is_added_to_a_fetch_that_may_wait_longer_than_the_session(secured_cluster):
    cluster = secured_cluster
    leader, *_ = cluster.start(3, shards=1, settings=SETTINGS)
    cluster.admin.create_topic("idle", assignment=[[1, 2, 3]])
    produce_record(leader, "idle")
    outlast_a_session()
    cluster.admin.create_topic("added", assignment=[[1, 2, 3]])
    produce_record(leader, "added")
    outlast_a_session()
    produce_record(leader, "idle")
    assert not expired_sessions(cluster)


@pytest.mark.long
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


@pytest.mark.long
def test_a_command_waits_for_one_broker_longer_than_its_session_at_another(secured_cluster):
    cluster = secured_cluster
    first, second = cluster.add(), cluster.add(BROKER)
    cluster.start(shards=1)
    cluster.admin.create_topic("events", assignment=[[first.id], [second.id]])
    produce_record(first, "events")
    address, config = cluster.address("BRIEF", first), cluster.command_config(listener="BRIEF")
    command = ["consume", "events", "--from", "start", "--count", 1, "-b", address, "--command-config", config]
    with ThreadPoolExecutor() as pool, second.paused():
        consuming = pool.submit(millrace, *command)
        wait_until(lambda: first.metric(AUTHENTICATIONS, listener="BRIEF"), "the command has authenticated")
        outlast_a_session()
        assert not consuming.done()
    assert consuming.result().stdout == "value\n"
    assert not expired_sessions(cluster)
