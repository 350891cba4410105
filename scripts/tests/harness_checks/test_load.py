"""The verified load passes through a failover, and detects a wrong log."""

import pytest

from harness import BROKER, CONTROLLER, VerifiedLoad


def test_a_failover_over_tls_loses_nothing(cluster):
    cluster.add(CONTROLLER)
    cluster.start(2, roles=BROKER, tls=True)
    cluster.admin.create_topic("events", partitions=4)
    with VerifiedLoad(cluster, "events") as load:
        load.wait_for_progress()
        cluster.admin.leader("events").restart(clean=False)
        load.wait_for_progress()
    assert sum(cluster.admin.end_offsets("events").values()) == load.consumed


def test_a_shifted_record_is_detected(cluster):
    cluster.start()
    cluster.admin.create_topic("events")
    with pytest.raises(AssertionError, match="wrong record"), VerifiedLoad(cluster, "events") as load:
        cluster.fill("events", 1, 1)
        load.wait_for_progress()
