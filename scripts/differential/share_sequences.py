"""Share groups, step by step: members, sessions, acknowledgements, offsets, and the state that brokers keep for each other."""
from __future__ import annotations

import base64
import itertools
from typing import Any

from sequences import TOPIC, Run, commit, describe, offsets, produce
from side import Ref
from values import QUEUE, UNKNOWN_ID, batch

Fields = dict[str, Any]
Verdicts = tuple[int, int, list[int]]  # first offset, last offset, types
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
QUEUE_ID = Ref(f"topic {QUEUE}")
SURELY_MS = 8000  # for a fetch that is to bring records
RENEWING = {"is_renew_ack": True, "max_bytes": 0, "min_bytes": 0, "max_records": 0, "max_wait_ms": 0}
NUMBERS = itertools.count()


class Session:
    def __init__(self, run: Run, group: str, member: str = "first") -> None:
        self.run, self.who, self.epochs = run, {"group_id": group, "member_id": member}, itertools.count()

    def fetch(self, *verdicts: Verdicts, **fields: object) -> None:
        self._ask("ShareFetch", verdicts, {"max_wait_ms": SURELY_MS, "min_bytes": 1, "max_records": 500, "batch_size": 500, **fields})

    def acknowledge(self, *verdicts: Verdicts, **fields: object) -> None:
        self._ask("ShareAcknowledge", verdicts, fields)

    def close(self) -> None:
        self.acknowledge(share_session_epoch=-1, topics=[])

    def _ask(self, api: str, verdicts: tuple[Verdicts, ...], fields: Fields) -> None:
        batches = [{"first_offset": first, "last_offset": last, "acknowledge_types": types} for first, last, types in verdicts]
        epoch = {} if "share_session_epoch" in fields else {"share_session_epoch": next(self.epochs)}
        request = {**self.who, **epoch, "topics": [{"topic_id": QUEUE_ID, "partitions": [{"acknowledgement_batches": batches}]}], **fields}
        self.run.ask(api, request, version_min=2 if fields.keys() & {"is_renew_ack", "share_acquire_mode"} else 1)


def fixture(run: Run) -> None:
    """A queue of three batches of four records, and the coordinators."""
    answers = run.ask("CreateTopics", {"topics": [{"name": QUEUE, "num_partitions": 1, "replication_factor": 1}], "timeout_ms": 5000})
    run.note(QUEUE_ID.variable, answers, lambda answer: answer["topics"][0]["topic_id"])
    for _ in range(3):
        produce(run, QUEUE, records=batch((b"one", b"two", b"three", b"four")))
    key = f"any:{base64.urlsafe_b64encode(UNKNOWN_ID.bytes).decode().rstrip('=')}:0"
    for key_type in (0, 2):
        request = {"key_type": key_type, "coordinator_keys": [key]}
        run.judge.until("FindCoordinator", request, lambda answer: answer["coordinators"][0]["error_code"] == 0)
        run.ask("FindCoordinator", request)


def begin(run: Run, offset: int = 0, name: str = "share") -> str:
    """A new group with state for the queue; made-up requests are about the latest one."""
    group = f"{name}-{next(NUMBERS)}"
    run.note("new group", None, lambda _: group, is_id=False)
    alter(run, group, offset)
    run.judge.until("DescribeShareGroupOffsets", {"groups": [{"group_id": group, "topics": None}]},
                    lambda answer: answer["groups"][0]["topics"])
    return group


def take_all(run: Run) -> None:
    Session(run, begin(run)).fetch()


def alter(run: Run, group: str, offset: int) -> None:
    run.ask("AlterShareGroupOffsets", {"group_id": group, "topics": [{"topic_name": QUEUE, "partitions": [{"start_offset": offset}]}]})


def look(run: Run, group: str) -> None:
    run.ask("ShareGroupDescribe", {"group_ids": [group, "missing"], "include_authorized_operations": True})
    for topics in (None, [{"topic_name": name, "partitions": [0]} for name in (QUEUE, "missing")]):
        run.ask("DescribeShareGroupOffsets", {"groups": [{"group_id": group, "topics": topics}]})


def share_members(run: Run) -> None:
    group, epoch = run.name("joined"), Ref("share epoch")
    me = {"group_id": group, "member_id": "first"}
    joining = {**me, "rack_id": "rack", "subscribed_topic_names": [TOPIC, "missing"]}
    run.ask("ShareGroupHeartbeat", {**me, "member_epoch": 1})
    # Apache Kafka assigns with a later heartbeat than Millrace
    answers = run.judge.until("ShareGroupHeartbeat", joining, lambda answer: (answer["assignment"] or {}).get("topic_partitions"))
    run.note(epoch.variable, answers, lambda answer: answer["member_epoch"], is_id=False)
    for request in (joining, {**me, "member_epoch": epoch}, {**me, "member_epoch": 99}, {**me, "member_id": "nobody", "member_epoch": 1}):
        run.ask("ShareGroupHeartbeat", request)
    run.ask("ListGroups", {"types_filter": ["share"]}, version_min=5)
    run.ask("ConsumerGroupHeartbeat", {**joining, "rebalance_timeout_ms": 30_000, "topic_partitions": []})
    for api in ("ConsumerGroupDescribe", "StreamsGroupDescribe"):
        run.ask(api, {"group_ids": [group]})
    commit(run, group, -1, "")
    offsets(run, group)
    for _ in ("with its member", "empty", "deleted"):
        look(run, group)
        describe(run, group)
        run.ask("DeleteShareGroupOffsets", {"group_id": group, "topics": [{"topic_name": name} for name in (TOPIC, QUEUE, "missing")]})
        alter(run, group, 3)
        look(run, group)
        run.ask("DeleteGroups", {"groups_names": [group]})
        run.ask("ShareGroupHeartbeat", {**me, "member_epoch": -1})


def share_sessions(run: Run) -> None:
    session = Session(run, begin(run, offset=2))
    for epoch in (0, 1, -1):
        session.fetch((2, 2, [ACCEPT]), share_session_epoch=epoch)
        session.acknowledge((2, 2, [ACCEPT]), share_session_epoch=epoch)
    session.fetch(max_records=1)
    session.fetch(share_session_epoch=9)
    session.acknowledge(share_session_epoch=9)
    session.fetch((2, 3, [ACCEPT]), max_records=0)
    session.fetch(topics=[], max_wait_ms=20, forgotten_topics_data=[{"topic_id": QUEUE_ID, "partitions": [0]}])
    session.fetch(batch_size=4)
    session.fetch(topics=[], max_wait_ms=20)
    again = Session(run, session.who["group_id"])
    again.fetch(max_wait_ms=20)
    again.acknowledge((4, 7, [ACCEPT]))
    heir = Session(run, session.who["group_id"], "second")
    heir.fetch(max_wait_ms=20)
    again.close()
    heir.fetch()
    heir.fetch((8, 11, [ACCEPT]), share_session_epoch=-1)


def share_acknowledgements(run: Run) -> None:
    session = Session(run, begin(run, name="moving"))
    session.fetch()
    other = Session(run, session.who["group_id"], "second")
    other.fetch(max_wait_ms=20)
    other.acknowledge((0, 0, [ACCEPT]))
    for wrong in ((3, 1, [ACCEPT]), (0, 1, []), (0, 2, [ACCEPT] * 2), (0, 0, [9]), (0, 0, [RENEW]), (50, 51, [ACCEPT]), (10, 20, [ACCEPT])):
        session.acknowledge(wrong)
    session.acknowledge((4, 5, [ACCEPT]), (0, 1, [ACCEPT]))
    session.acknowledge((0, 11, [RENEW]), is_renew_ack=True)
    session.fetch((0, 11, [RENEW]), **RENEWING)
    session.acknowledge((0, 5, [ACCEPT, GAP, RELEASE, REJECT, RELEASE, RELEASE]), (8, 8, [ACCEPT]))
    look(run, session.who["group_id"])
    session.acknowledge((6, 6, [ACCEPT]), (8, 8, [ACCEPT]))
    for offset in (2, 3, 6):
        session.acknowledge((offset, offset, [ACCEPT]))
    other.fetch()
    other.acknowledge((2, 2, [ACCEPT]), (4, 5, [ACCEPT]))
    session.acknowledge((7, 7, [REJECT]), (9, 11, [ACCEPT]))
    session.acknowledge((0, 3, [RELEASE]))
    look(run, session.who["group_id"])
    for ending in (session, other):
        ending.close()


def share_limits(run: Run) -> None:
    session = Session(run, begin(run))
    session.fetch(max_bytes=1)
    for _ in range(5):
        session.fetch(max_records=1, share_acquire_mode=1)
        session.acknowledge((4, 4, [RELEASE]))
    session.fetch(max_records=5, share_acquire_mode=1)
    look(run, session.who["group_id"])
    session.close()


def share_state(run: Run) -> None:
    def ask(verb: str, **partition: object) -> None:
        for api, fields in ((f"{verb}ShareGroupState", partition), ("ReadShareGroupStateSummary", {})):
            run.ask(api, {"group_id": run.name("state"), "topics": [{"topic_id": QUEUE_ID, "partitions": [fields]}]})

    def write(start: int, *batches: tuple[int, int, int, int], state_epoch: int = 3, leader_epoch: int = 2) -> None:
        names = "first_offset", "last_offset", "delivery_state", "delivery_count"
        ask("Write", start_offset=start, state_epoch=state_epoch, leader_epoch=leader_epoch, delivery_complete_count=len(batches),
            state_batches=[dict(zip(names, one, strict=True)) for one in batches])
        ask("Read", leader_epoch=2)

    write(0)
    for state_epoch in (3, 2):
        ask("Initialize", state_epoch=state_epoch, start_offset=1)
    ask("Read", leader_epoch=2)
    write(1, (1, 9, 0, 1))
    write(-1, (3, 4, 2, 1), (5, 5, 2, 1), (8, 12, 0, 2))
    write(4, (9, 9, 4, 1), (20, 21, 4, 5))
    write(5, state_epoch=2)
    write(5, leader_epoch=1)
    ask("Read", leader_epoch=1)
    ask("Initialize", state_epoch=4, start_offset=7)
    for verb in ("Read", "Delete", "Delete", "Read"):
        ask(verb, leader_epoch=3)


ALL = (share_members, share_sessions, share_acknowledgements, share_limits, share_state)
# What is done before each made-up request of an API.
BEFORE = {"ShareFetch": take_all, "ShareAcknowledge": take_all,
          **dict.fromkeys(["ShareGroupHeartbeat", "ShareGroupDescribe", "InitializeShareGroupState", "ReadShareGroupState",
                           "WriteShareGroupState", "DeleteShareGroupState", "ReadShareGroupStateSummary", "DescribeShareGroupOffsets",
                           "AlterShareGroupOffsets", "DeleteShareGroupOffsets"], begin)}
