"""A leader that gives way by its own decision loses nothing that it has acknowledged with `acks=1`."""

import contextlib
import signal

import pytest

from harness import KIB, TIMEOUT, Admin, lifecycle, topologies, wait_until
from harness.leader_acks import LeaderAcks
from harness.partition_state import leader_id
from harness.waiting import assert_holds

REQUEST_TIMED_OUT = 7
# More than the fetches of a paused follower can have in flight.
RECORDS = 30
LOSS_WARNING = "WARN.*giving up leadership although a follower lacks records"


def start(cluster, settings=None):
    brokers = topologies.start_brokers(cluster, 3, {**topologies.KEEP_IN_ISR, **(settings or {})})
    cluster.admin = Admin(brokers)
    cluster.admin.create_topic("t", assignment=[[1, 2, 3]])
    return brokers


@contextlib.contextmanager
def paused(nodes):
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.enter_context(node.paused())
        yield


def test_a_shutdown_waits_until_the_followers_have_what_was_acknowledged(cluster):
    leader, *followers = start(cluster, {"millrace.shutdown.timeout.ms": 600_000})
    records = LeaderAcks("t", 100 * KIB)
    leader.expect_exit(0)
    with paused(followers), leader.connect() as connection:
        records.write_all(leader, RECORDS)
        leader.process.send_signal(signal.SIGTERM)
        error = wait_until(lambda: records.write(connection, timeout=0.1), "the leader stops acknowledging")
        assert error == REQUEST_TIMED_OUT
    assert leader.status_at_end(TIMEOUT) == 0
    records.assert_survive(Admin(followers))
    assert not leader.log_lines(LOSS_WARNING)


@pytest.mark.long
def test_a_broker_in_maintenance_serves_until_its_followers_have_what_was_acknowledged(cluster):
    leader, *followers = start(cluster)
    records = LeaderAcks("t", 100 * KIB)
    with paused(followers), leader.connect() as connection:
        records.write_all(leader, RECORDS)
        Admin([leader]).alter_brokers({"millrace.maintenance.brokers": leader.id})
        assert_holds(lambda: records.write(connection) == 0, "the leader acknowledges", 3)
    wait_until(lambda: leader_id(followers[0], "t") != leader.id, "another broker leads")
    records.assert_survive(Admin(followers))
    assert not leader.log_lines(LOSS_WARNING)


def test_the_last_leader_warns_of_what_a_stopped_eligible_replica_lacks(cluster):
    leader, *followers = start(cluster, topologies.MIN_ISR_2)
    lifecycle.stop(*followers)
    LeaderAcks("t").write_all(leader, RECORDS)
    leader.stop()
    assert leader.log_lines(f"{LOSS_WARNING}.* records={RECORDS} ")


def test_a_shutdown_waits_a_bounded_time_and_the_loss_is_logged_with_its_count(cluster):
    leader, *followers = start(cluster, {"millrace.shutdown.timeout.ms": 3000})
    with paused(followers):
        LeaderAcks("t").write_all(leader, RECORDS)
        assert leader.stop()[0] == 0
    assert leader.log_lines(f"{LOSS_WARNING}.* records={RECORDS} ")
    kept = Admin(followers).end_offsets("t")[0]
    leader.start()
    assert leader.wait_for_log(f"WARN.*truncated diverging log.* records={RECORDS - kept} ")
