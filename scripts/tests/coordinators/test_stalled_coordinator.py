"""A coordinator whose writes have timed out may have been replaced without knowing it."""

import select

import pytest

from harness import BROKER, error_codes, wait_until

COORDINATOR_NOT_AVAILABLE = 15
FOREVER_MS = 600_000


@pytest.mark.long
def test_offsets_that_are_requested_during_a_stall_are_not_returned_after_it(cluster):
    coordinator, follower = cluster.add(), cluster.add(BROKER)
    cluster.start(settings={"broker.session.timeout.ms": FOREVER_MS, "replica.lag.time.max.ms": FOREVER_MS})
    cluster.admin.create_topic("events")
    group = next(name for name in "abcdef" if cluster.admin.coordinator(name) is coordinator)
    commit = {"group_id": group, "topics": [{"name": "events", "partitions": [{"committed_offset": 7}]}]}
    fetch = {"group_id": group, "topics": None}
    with coordinator.connect() as connection:
        wait_until(lambda: not error_codes(connection.call("OffsetCommit", 8, commit)), "the coordinator is loaded")
        with follower.paused():
            assert error_codes(connection.call("OffsetCommit", 8, commit)) == {COORDINATOR_NOT_AVAILABLE}
            connection.send("OffsetFetch", 7, fetch)
            select.select([connection.socket], [], [], 3)
        assert error_codes(connection.receive()) == {COORDINATOR_NOT_AVAILABLE}
        wait_until(lambda: not error_codes(connection.call("OffsetFetch", 7, fetch)), "the coordinator serves again")
