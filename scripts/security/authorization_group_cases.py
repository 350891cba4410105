"""The cases of share groups and streams groups; `authorization_cases` says how to read them."""
from authorization_cases import ALL_TOPICS, TOPICS, Case, coordinators, since, subscription, topics
from caller import Caller, Fields, errors, soon
from pair import Pair
from side import resolved

SHARED, RESTING, STREAMING = "club-shared", "club-resting", "club-streaming"
# When a new member gets its partitions is each broker's affair, so these have none.
MISSING = ["one-missing", "two-missing"]
STATE_KEY = coordinators(2, [f"club:{'m' * 21}g:0"])
STATE_APIS = ["InitializeShareGroupState", "WriteShareGroupState", "ReadShareGroupState", "ReadShareGroupStateSummary",
              "DeleteShareGroupState"]


def in_session(number: int, epoch: int, **partition: object) -> Fields:
    return {"group_id": SHARED, "member_id": f"{number:021}g", "share_session_epoch": epoch, "max_records": 10, "batch_size": 10,
            "topics": topics(TOPICS, partitions=[partition])}


def acknowledgement(number: int) -> Fields:
    return in_session(number, 1, acknowledgement_batches=[{"first_offset": 9999, "last_offset": 9999, "acknowledge_types": [1]}])


def starts(offset: int) -> Fields:
    return {"group_id": RESTING, "topics": topics(partitions=[{"start_offset": offset}])}


def starts_of(named: list[Fields] | None) -> Fields:
    return {"groups": [{"group_id": group, "topics": named} for group in (RESTING, "team-missing")]}


def streaming(group: str, **part: object) -> Fields:
    return {"group_id": group, "member_id": "first", "process_id": "first", "rebalance_timeout_ms": 600_000, "client_tags": [],
            "active_tasks": [], "standby_tasks": [], "warmup_tasks": [], "topology": {"subtopologies": [{"subtopology_id": "0", **part}]}}


def open_session(pair: Pair, number: int) -> None:
    pair.ask("ShareFetch", 1, in_session(number, 0))


def set_starts(pair: Pair, _number: int) -> None:
    pair.ask("AlterShareGroupOffsets", 0, starts(0))


def share_both_topics(admin: Caller) -> None:
    soon("a share coordinator", lambda: not errors(admin.call("FindCoordinator", 6, STATE_KEY)))
    beat = subscription(SHARED, TOPICS)

    def has_both() -> bool:
        answer = admin.must("ShareGroupHeartbeat", 1, beat)
        beat["member_epoch"] = answer["member_epoch"]
        return len((answer["assignment"] or {}).get("topic_partitions", [])) == len(TOPICS)
    soon("the member has both topics", has_both)


def stay_in_session(admin: Caller, request: Fields) -> None:
    """Apache Kafka unloads the partitions of a group with its last session, and leaves out of a response what it is still loading."""
    soon("the partitions are loaded", lambda: len(admin.must("ShareFetch", 1, request)["responses"]) == len(TOPICS))


def furnish(pair: Pair) -> None:
    for admin, side in zip(pair.admins, pair.sides, strict=True):
        share_both_topics(admin)
        stay_in_session(admin, resolved(in_session(0, 0), side))
    set_starts(pair, 0)
    pair.ask("StreamsGroupHeartbeat", 0, streaming(STREAMING, source_topics=TOPICS))


STARTS = "DescribeShareGroupOffsets", 0, starts_of(topics(TOPICS, partitions=[0]))
CASES = [
    Case("FindCoordinator", "CLUSTER_ACTION cluster, DESCRIBE club", STATE_KEY, since(6)),
    *(Case(api, "DESCRIBE club, DESCRIBE one, DESCRIBE two",
           {"group_ids": [group, "club-missing", "team-missing"], "include_authorized_operations": True})
      for api, group in (("ShareGroupDescribe", SHARED), ("StreamsGroupDescribe", STREAMING))),
    Case("ShareGroupHeartbeat", "READ club, DESCRIBE one, DESCRIBE two", lambda number: subscription(f"club-{number}", MISSING)),
    Case("ShareFetch", "READ club, READ one, READ two", lambda number: in_session(number, 0)),
    *(Case(api, "READ club, READ one", acknowledgement, begin=open_session) for api in ("ShareFetch", "ShareAcknowledge")),
    *(Case("DescribeShareGroupOffsets", "DESCRIBE club, DESCRIBE one", starts_of(named)) for named in (None, topics(partitions=[0]))),
    Case("AlterShareGroupOffsets", "READ club, READ one", starts, effect=STARTS),
    Case("DeleteShareGroupOffsets", "DELETE club, READ one", starts(0), prepare=set_starts, effect=STARTS),
    *(Case(api, "CLUSTER_ACTION cluster", {"group_id": "club-state", "topics": topics(TOPICS, partitions=[{}])}) for api in STATE_APIS),
    Case("StreamsGroupHeartbeat", "READ club, DESCRIBE one, DESCRIBE two",
         lambda number: streaming(f"club-{number}", source_topics=TOPICS)),
    Case("StreamsGroupHeartbeat", "READ club, DESCRIBE one, CREATE one, CREATE cluster",
         lambda number: streaming(f"club-{number}", source_topics=["one"], state_changelog_topics=[{"name": f"one-{number}"}]),
         effect=ALL_TOPICS),
]
