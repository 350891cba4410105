"""A coordinator logs why a group rebalances."""

import pytest

from harness.admin import call_until_accepted
from tests.logging.node_log import NodeLog, expect

MEMBER = "bWVtYmVyLW9mLWEtZ3JvdQ"
JOIN_EPOCH, LEAVE_EPOCH = 0, -1
SUBSCRIPTION = {"subscribed_topic_names": ["orders"]}
JOINS = {
    "consumer": SUBSCRIPTION | {"rebalance_timeout_ms": 60_000, "topic_partitions": []},
    "share": SUBSCRIPTION,
    "streams": {
        "topology": {"epoch": 0, "subtopologies": [{"subtopology_id": "0", "source_topics": ["orders"]}]},
        "rebalance_timeout_ms": 60_000,
        "process_id": "process",
        "active_tasks": [],
        "standby_tasks": [],
        "warmup_tasks": [],
    },
}


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    cluster = new_module_cluster()
    cluster.start(3)
    cluster.admin.create_topic("orders", 3)
    return cluster


@pytest.mark.parametrize("group_type", JOINS)
def test_a_member_that_joins_and_leaves_is_logged(cluster, group_type):
    coordinator = cluster.admin.coordinator(group_type)
    log = NodeLog(coordinator)
    api, member = f"{group_type.title()}GroupHeartbeat", {"group_id": group_type, "member_id": MEMBER}
    call_until_accepted(coordinator, api, 1, member | {"member_epoch": JOIN_EPOCH} | JOINS[group_type])
    call_until_accepted(coordinator, api, 1, member | {"member_epoch": LEAVE_EPOCH})
    for reason in ("member joined", "member left"):
        expect([log], "group is rebalancing", group=group_type, group_type=group_type, reason=reason, member=MEMBER)


@pytest.mark.long
def test_a_classic_member_that_misses_a_rebalance_is_logged(cluster):
    """The first member does not rejoin when a second one joins, which then leaves."""
    coordinator = cluster.admin.coordinator("slow")
    log = NodeLog(coordinator)

    def join_and_sync():
        join = {
            "group_id": "slow",
            "session_timeout_ms": 60_000,
            "rebalance_timeout_ms": 5000,
            "protocol_type": "test",
            "protocols": [{"name": "test", "metadata": b""}],
        }
        joined = call_until_accepted(coordinator, "JoinGroup", 3, join)
        sync = {"group_id": "slow", "generation_id": joined["generation_id"], "member_id": joined["member_id"]}
        call_until_accepted(coordinator, "SyncGroup", 2, sync)
        return joined["member_id"]

    first, second = join_and_sync(), join_and_sync()
    expect([log], "removed group member", group="slow", member=first)
    call_until_accepted(coordinator, "LeaveGroup", 2, {"group_id": "slow", "member_id": second})
    expect([log], "group is rebalancing", group="slow", group_type="classic", reason="member left")
