"""A replica that delays its partitions leaves the ISR and stays out, whatever the cause and whatever its role."""

import contextlib
import time

import pytest

from harness import KIB, SlowVolume
from harness.sick_broker import Layout, SickBroker
from harness.waiting import Background, assert_holds

# With the rate of the load, that is twice what a throttled disk or link carries.
RECORD_BYTES = 10 * KIB
THROTTLED_BYTES_PER_SECOND = 200 * KIB
QUIET_SECONDS = 15


@contextlib.contextmanager
def limited(sick, **limits):
    sick.node.volume.set_limits(SlowVolume(**limits))
    yield
    sick.node.volume.set_limits(SlowVolume())


@contextlib.contextmanager
def lossy(sick):
    sick.network.lose(sick.node.id, 15)
    yield
    sick.network.heal()


def repeated(stopped, seconds, every):
    def stop_once():
        with stopped():
            time.sleep(seconds)

    return Background(stop_once, every)


# Each with the cause that the broker reports.
FAULTS = {
    "slow-disk": (lambda sick: limited(sick, latency_seconds=0.3), "slow_disk"),
    "throttled-disk": (lambda sick: limited(sick, bytes_per_second=THROTTLED_BYTES_PER_SECOND), "slow_disk"),
    "stalling-disk": (lambda sick: repeated(sick.node.volume.stopped, 3, 6), "slow_disk"),
    "slow-link": (lambda sick: sick.network.throttled(sick.node.id, THROTTLED_BYTES_PER_SECOND), "slow_link"),
    "lossy-link": (lossy, "slow_link"),
    "short-pauses": (lambda sick: repeated(sick.node.paused, 0.3, 1.5), "pauses"),
    "long-pauses": (lambda sick: repeated(sick.node.paused, 12, 16), "pauses"),
}


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.parametrize("role", ["leader", "follower"])
@pytest.mark.parametrize("fault", FAULTS)
def test_the_replica_is_out_for_as_long_as_its_fault_lasts(cluster, fault, role):
    sick = SickBroker(cluster, Layout.SEPARATE_CONTROLLER, file_system="xfs", has_network=True)
    sick.start(shards=2, leads=role == "leader")
    during_fault, cause = FAULTS[fault]
    with sick.load(RECORD_BYTES):
        with during_fault(sick):
            sick.wait_for_log_line("this broker is sick")
            sick.wait_until_out()
            assert_holds(lambda: sick.are_isrs(*sick.peers), "it stays out", QUIET_SECONDS + 5)
        assert sick.node.metric("millrace_log_dir_sick", cause=cause) == 1
    assert not any(peer.log_lines("this broker is sick") for peer in sick.peers)
