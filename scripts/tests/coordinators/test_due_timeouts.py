"""A request to a coordinator never sees a member whose session has expired."""

import time

import pytest

from harness import error_codes, messages, wait_until

SESSION_SECONDS = 1
SETTINGS = {"group.min.session.timeout.ms": 1, "group.initial.rebalance.delay.ms": 0}


@pytest.mark.parametrize("shards", [1, 4])
def test_a_group_can_be_deleted_as_soon_as_its_last_session_has_expired(cluster, shards):
    """The node is paused across the deadline, so that the requests race with the timers."""
    [node] = cluster.start(shards=shards, settings=SETTINGS | {"offsets.topic.num.partitions": 20})
    groups = [f"group-{number}" for number in range(20)]
    cluster.admin.coordinator("any")
    wait_until(lambda: not error_codes(cluster.admin.call("ListGroups", 4, {})), "the coordinators are loaded")
    with node.connect() as connection:
        for group in groups:
            join = messages.join_group(group) | {"session_timeout_ms": 1000 * SESSION_SECONDS}
            connection.checked_call("JoinGroup", 3, join)
        with node.paused():
            time.sleep(SESSION_SECONDS)
            connection.send("DeleteGroups", 2, {"groups_names": groups})
        assert not error_codes(connection.receive())
