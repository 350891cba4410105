"""A leader that gives way by its own decision loses nothing that it has acknowledged with `acks=1`."""

import contextlib
import signal

import pytest

from harness import KIB, TIMEOUT, Admin, topologies, wait_until
from harness.leader_acks import LeaderAcks
from harness.partition_state import leader_id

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


def begin_shutdown(leader):
    leader.process.send_signal(signal.SIGTERM)


def begin_maintenance(leader):
    Admin([leader]).alter_brokers({"millrace.maintenance.brokers": leader.id})


@pytest.mark.parametrize("begin", [begin_shutdown, begin_maintenance])
def test_a_leader_gives_way_when_its_followers_have_what_it_has_acknowledged(cluster, begin):
    leader, *followers = start(cluster, {"millrace.shutdown.timeout.ms": 600_000})
    records = LeaderAcks("t", 100 * KIB)
    if begin is begin_shutdown:
        leader.expect_exit(0)
    with paused(followers), leader.connect() as connection:
        records.write_all(leader, RECORDS)
        begin(leader)
        error = wait_until(lambda: records.write(connection, timeout=0.1), "the leader stops acknowledging")
        assert error == REQUEST_TIMED_OUT
    wait_until(lambda: leader_id(followers[0], "t") != leader.id, "another broker leads")
    if begin is begin_shutdown:
        assert leader.status_at_end(TIMEOUT) == 0
    records.assert_survive(Admin(followers))
    assert not leader.log_lines(LOSS_WARNING)


def test_a_shutdown_waits_a_bounded_time_and_the_loss_is_logged_with_its_count(cluster):
    leader, *followers = start(cluster, {"millrace.shutdown.timeout.ms": 3000})
    with paused(followers):
        LeaderAcks("t").write_all(leader, RECORDS)
        assert leader.stop()[0] == 0
    assert leader.log_lines(f"{LOSS_WARNING}.* records={RECORDS} ")
    kept = Admin(followers).end_offsets("t")[0]
    leader.start()
    assert leader.wait_for_log(f"WARN.*truncated diverging log.* records={RECORDS - kept} ")
