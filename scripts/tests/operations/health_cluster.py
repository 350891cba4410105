"""The clusters of the tests of health, and the faults that keep their replicas behind."""

import random

from harness import BROKER, COMBINED, CONTROLLER, millrace, wait_until
from harness.health import wait_for_status

SLOW_RATE = 10_000
BACKLOG_RECORDS, BACKLOG_RECORD_BYTES = 200, 50_000
BACKLOG_BYTES = BACKLOG_RECORDS * BACKLOG_RECORD_BYTES


def start(cluster, separate_brokers=0, settings=None):
    """Three voters with the ids 1 to 3. They are brokers too, unless there are `separate_brokers`."""
    for _ in range(3):
        cluster.add(CONTROLLER if separate_brokers else COMBINED)
    cluster.start(separate_brokers, roles=BROKER, settings={"auto.leader.rebalance.enable": True, **(settings or {})})
    wait_for_status(cluster)


def produce_backlog(cluster, topic):
    """Random, so that no compression makes it smaller than what takes minutes at SLOW_RATE."""
    lines = "".join(f"{random.randbytes(BACKLOG_RECORD_BYTES // 2).hex()}\n" for _ in range(BACKLOG_RECORDS))
    running = ",".join(broker.address for broker in cluster.brokers if broker.alive())
    millrace("produce", topic, "-b", running, data=lines)


def throttle(cluster, topic, bytes_per_second):
    """Limits how fast the topic's replicas outside the ISR are copied. None removes the limit."""
    cluster.admin.alter_topic(topic, {"follower.replication.throttled.replicas": bytes_per_second and "*"})
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": bytes_per_second})


def wait_for_missing_voter(voters):
    """Only the leader counts it."""

    def missing():
        return sum(voter.metric("millrace_quorum_missing_voters") for voter in voters)

    wait_until(lambda: missing() == 1, "the leader misses a voter", backoff=0.5, retry_on=(OSError,))
