"""Each setting of automatic balancing takes effect after a dynamic change."""

import time

import pytest

from harness import BROKER, KIB, MIB, wait_until

COMPLETED = "automatic balancing completed"
# The balancer checks its settings every two seconds.
TWO_CHECKS_SECONDS = 4


def replicas_on(cluster, node, topic):
    return sum(node.id in partition["replica_nodes"] for partition in cluster.admin.partitions(topic).values())


def wait_for_lines(node, pattern, count=1):
    wait_until(lambda: len(node.log_lines(pattern)) >= count, f"{pattern} is logged")


@pytest.mark.long
def test_a_new_broker_gets_replicas_as_the_settings_permit(cluster):
    """The disk of the test must be more than 1 % full."""
    old, new = cluster.add(), cluster.add(BROKER)
    cluster.start()
    for topic in "moving", "pinned":
        cluster.admin.create_topic(topic, assignment=[[old.id]] * 4)
        cluster.fill(topic, 3 * MIB)
    alter = cluster.admin.alter_brokers
    alter({"millrace.auto.balance.delay.ms": 0, "millrace.auto.balance.disk.limit.percent": 1})
    time.sleep(TWO_CHECKS_SECONDS)
    assert not old.log_lines("automatic balancing")

    cluster.admin.alter_broker("millrace.auto.balance.enable", True, old.id)
    wait_for_lines(old, COMPLETED)
    assert old.log_lines("disk limit") and not replicas_on(cluster, new, "moving")

    # The broker is new again when it is removed from the list.
    alter(
        {
            "millrace.auto.balance.brokers": old.id,
            "millrace.auto.balance.delay.ms": "1h",
            "millrace.auto.balance.disk.limit.percent": 100,
            "millrace.auto.balance.exclude.topics": "pin*",
            "millrace.auto.balance.throttle.bytes.per.second": KIB,
        }
    )
    wait_for_lines(old, "found new brokers", 2)
    time.sleep(TWO_CHECKS_SECONDS)
    assert not replicas_on(cluster, new, "moving")

    alter({"millrace.auto.balance.delay.ms": 0})
    wait_until(lambda: replicas_on(cluster, new, "moving"), "reassignments start")
    time.sleep(TWO_CHECKS_SECONDS)
    assert replicas_on(cluster, old, "moving") == 4

    alter({"millrace.auto.balance.throttle.bytes.per.second": "1GiB"})
    wait_for_lines(old, COMPLETED, 2)
    assert replicas_on(cluster, old, "moving") < 4
    assert not replicas_on(cluster, new, "pinned")
