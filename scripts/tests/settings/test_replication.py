"""The settings of replication have the effect that they have in Apache Kafka."""

import itertools
import socket
import time

import pytest

from harness import BROKER, CONTROLLER, TIMEOUT, error_codes, record_batch, wait_until
from harness.connection import HOST

HOUR_MS = 3_600_000
RACK_AWARE = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
NO_REPLICA = -1


def produce(node, topic="events", acks=-1):
    with node.connect() as connection:
        assert not error_codes(connection.produce(topic, 0, record_batch([b"value"]), acks=acks))


def test_a_lagging_follower_leaves_the_isr(cluster):
    leader, follower = cluster.add(), cluster.add(BROKER)
    lag = {"replica.lag.time.max.ms": 1000, "replica.fetch.wait.max.ms": 100}
    cluster.start(settings=lag | {"broker.session.timeout.ms": HOUR_MS})
    cluster.admin.create_topic("events", assignment=[[1, 2]])
    produce(leader)
    with follower.paused():
        produce(leader, acks=1)
        wait_until(lambda: cluster.admin.isr("events") == {1}, "the ISR shrinks before the default time", timeout=25)
    wait_until(lambda: cluster.admin.isr("events") == {1, 2}, "the follower returns")


def test_only_a_leader_with_a_selector_redirects_a_consumer(cluster):
    one = cluster.add(settings={"broker.rack": "r1", "replica.selector.class": RACK_AWARE})
    two = cluster.add(BROKER, settings={"broker.rack": "r2"})
    cluster.start()

    def preferred_replica(leader, follower, rack):
        topic = f"led-by-{leader.id}"
        if not cluster.admin.partitions(topic):
            cluster.admin.create_topic(topic, assignment=[[leader.id, follower.id]])
            produce(leader, topic)
        with leader.connect() as connection:
            return connection.fetch(topic, {0: 0}, rack_id=rack)[0]["preferred_read_replica"]

    assert preferred_replica(one, two, "r2") == two.id
    assert preferred_replica(one, two, "r1") == NO_REPLICA
    assert preferred_replica(two, one, "r1") == NO_REPLICA


def test_high_watermarks_are_written_at_their_interval(cluster):
    frequent = cluster.add(settings={"replica.high.watermark.checkpoint.interval.ms": 100})
    rare = cluster.add(BROKER, settings={"replica.high.watermark.checkpoint.interval.ms": HOUR_MS})
    cluster.start()
    cluster.admin.create_topic("events", assignment=[[1, 2]])

    def checkpoints(node):
        return [file.read_bytes() for file in sorted(node.data.glob("high-watermarks.?"))]

    def seconds_until_checkpoint():
        before, began = checkpoints(frequent), time.monotonic()
        produce(frequent)
        wait_until(lambda: checkpoints(frequent) != before, "a checkpoint is written")
        return time.monotonic() - began

    seconds_until_checkpoint()
    wait_until(lambda: seconds_until_checkpoint() < 2, "the next one follows before the default interval")
    assert not checkpoints(rare)


def test_a_follower_backs_off_after_a_failed_fetch(cluster):
    """The leader advertises a socket of this test, which closes each connection."""
    cluster.add(CONTROLLER)
    leader, follower = cluster.add(BROKER), cluster.add(BROKER)
    with socket.create_server((HOST, 0)) as server:
        server.settimeout(TIMEOUT)
        for node in leader, follower:
            port = cluster.reserve_port()
            advertised_port = server.getsockname()[1] if node is leader else port
            node.settings |= {
                "listeners": f"PLAINTEXT://{node.address},INTERNAL://{HOST}:{port}",
                "advertised.listeners": f"PLAINTEXT://{node.address},INTERNAL://{HOST}:{advertised_port}",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
                "inter.broker.listener.name": "INTERNAL",
            }
        cluster.start(settings={"replica.fetch.backoff.ms": 200})
        cluster.admin.create_topic("events", assignment=[[leader.id, follower.id]])
        attempts = []

        def shortest_pause():
            with server.accept()[0]:
                attempts.append(time.monotonic())
            return min((later - earlier for earlier, later in itertools.pairwise(attempts)), default=TIMEOUT)

        wait_until(lambda: shortest_pause() < 1, "the follower retries before the default backoff", backoff=0)
        assert shortest_pause() >= 0.2


@pytest.mark.long
def test_a_voter_waits_for_a_slow_leader_until_the_request_timeout(cluster):
    """Other requests to a controller time out after 4 s."""
    timeouts = dict.fromkeys(["controller.quorum.request.timeout.ms", "controller.quorum.fetch.timeout.ms"], HOUR_MS)
    nodes = cluster.start(2, settings=timeouts | {"millrace.log.level": "info,millrace::quorum=debug"})
    request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
    leader_id = cluster.admin.checked_call("DescribeQuorum", 0, request)["topics"][0]["partitions"][0]["leader_id"]
    follower, leader = sorted(nodes, key=lambda node: node.id == leader_id)
    failure = "request to the controller at .* failed"
    before = len(follower.log_lines(failure))
    with leader.paused():
        time.sleep(10)
        assert len(follower.log_lines(failure)) == before
    leader.kill()
    wait_until(lambda: len(follower.log_lines(failure)) > before, "a failure is logged")
