"""The cases of share groups and streams groups. `case_requests` says how to read a case."""

from harness import error_codes, wait_until
from side import resolved
from tests.authorization.case_requests import (
    SHARE_KEY,
    TOPICS,
    Case,
    coordinators,
    since,
    subscription,
    topics,
)
from tests.authorization.cases import ALL_TOPICS

SHARED, RESTING, STREAMING = "club-shared", "club-resting", "club-streaming"
# The brokers differ in when a new member gets its partitions, so these topics have none.
MISSING = ["one-missing", "two-missing"]
STATE_KEY = coordinators(SHARE_KEY, [f"club:{'m' * 21}g:0"])
STATE_APIS = [
    "InitializeShareGroupState",
    "WriteShareGroupState",
    "ReadShareGroupState",
    "ReadShareGroupStateSummary",
    "DeleteShareGroupState",
]


def in_session(number, epoch, **partition):
    return {
        "group_id": SHARED,
        "member_id": f"{number:021}g",
        "share_session_epoch": epoch,
        "max_records": 10,
        "batch_size": 10,
        "topics": topics(TOPICS, partitions=[partition]),
    }


def acknowledgement(number):
    return in_session(
        number, 1, acknowledgement_batches=[{"first_offset": 9999, "last_offset": 9999, "acknowledge_types": [1]}]
    )


def starts(offset):
    return {"group_id": RESTING, "topics": topics(partitions=[{"start_offset": offset}])}


def starts_of(named):
    return {"groups": [{"group_id": group, "topics": named} for group in (RESTING, "team-missing")]}


def streaming(group, **part):
    return {
        "group_id": group,
        "member_id": "first",
        "process_id": "first",
        "rebalance_timeout_ms": 600_000,
        "client_tags": [],
        "active_tasks": [],
        "standby_tasks": [],
        "warmup_tasks": [],
        "topology": {"subtopologies": [{"subtopology_id": "0", **part}]},
    }


def open_session(pair, number):
    pair.ask("ShareFetch", 1, in_session(number, 0))


def set_starts(pair, _number):
    pair.ask("AlterShareGroupOffsets", 0, starts(0))


def share_both_topics(admin):
    wait_until(lambda: not error_codes(admin.call("FindCoordinator", 6, STATE_KEY)), "there is a share coordinator")
    heartbeat = subscription(SHARED, TOPICS)

    def has_both():
        response = admin.checked_call("ShareGroupHeartbeat", 1, heartbeat)
        heartbeat["member_epoch"] = response["member_epoch"]
        return len((response["assignment"] or {}).get("topic_partitions", [])) == len(TOPICS)

    wait_until(has_both, "the member has both topics")


def stay_in_session(admin, request):
    """Kafka unloads the partitions of a group with its last session, and a response omits those that it is loading."""
    wait_until(
        lambda: len(admin.checked_call("ShareFetch", 1, request)["responses"]) == len(TOPICS),
        "the partitions are loaded",
    )


def create_groups(pair):
    for admin, side in zip(pair.admins, pair.sides, strict=True):
        share_both_topics(admin)
        stay_in_session(admin, resolved(in_session(0, 0), side))
    set_starts(pair, 0)
    pair.ask("StreamsGroupHeartbeat", 0, streaming(STREAMING, source_topics=TOPICS))


STARTS = "DescribeShareGroupOffsets", 0, starts_of(topics(TOPICS, partitions=[0]))
CASES = [
    Case("FindCoordinator", "CLUSTER_ACTION cluster, DESCRIBE club", STATE_KEY, since(6)),
    *(
        Case(
            api,
            "DESCRIBE club, DESCRIBE one, DESCRIBE two",
            {"group_ids": [group, "club-missing", "team-missing"], "include_authorized_operations": True},
        )
        for api, group in (("ShareGroupDescribe", SHARED), ("StreamsGroupDescribe", STREAMING))
    ),
    Case(
        "ShareGroupHeartbeat",
        "READ club, DESCRIBE one, DESCRIBE two",
        lambda number: subscription(f"club-{number}", MISSING),
    ),
    Case("ShareFetch", "READ club, READ one, READ two", lambda number: in_session(number, 0)),
    *(
        Case(api, "READ club, READ one", acknowledgement, begin=open_session)
        for api in ("ShareFetch", "ShareAcknowledge")
    ),
    *(
        Case("DescribeShareGroupOffsets", "DESCRIBE club, DESCRIBE one", starts_of(named))
        for named in (None, topics(partitions=[0]))
    ),
    Case("AlterShareGroupOffsets", "READ club, READ one", starts, effect=STARTS),
    Case("DeleteShareGroupOffsets", "DELETE club, READ one", starts(0), prepare=set_starts, effect=STARTS),
    *(
        Case(api, "CLUSTER_ACTION cluster", {"group_id": "club-state", "topics": topics(TOPICS, partitions=[{}])})
        for api in STATE_APIS
    ),
    Case(
        "StreamsGroupHeartbeat",
        "READ club, DESCRIBE one, DESCRIBE two",
        lambda number: streaming(f"club-{number}", source_topics=TOPICS),
    ),
    Case(
        "StreamsGroupHeartbeat",
        "READ club, DESCRIBE one, CREATE one, CREATE cluster",
        lambda number: streaming(
            f"club-{number}", source_topics=["one"], state_changelog_topics=[{"name": f"one-{number}"}]
        ),
        effect=ALL_TOPICS,
    ),
]
