"""Streams groups, step by step: topologies, the topics that the broker makes, tasks that move, commits."""
import itertools
from typing import Any

from sequences import COMPACTED, TOPIC, Run, commit, describe, join, offsets
from side import Ref

Fields = dict[str, Any]
NO_TASKS: Fields = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
PLAIN = {"source_topics": [TOPIC]}
NUMBERS = itertools.count()


class Member:
    def __init__(self, run: Run, group: str, name: str = "first") -> None:
        self.run, self.who, self.epoch = run, {"group_id": group, "member_id": name}, Ref(f"epoch of {name}")

    def join(self, *parts: Fields, topology_epoch: int = 0, **fields: object) -> None:
        numbered = [{"subtopology_id": str(number), **part} for number, part in enumerate(parts)]
        self.beat(**{"member_epoch": 0, "rebalance_timeout_ms": 600_000, "process_id": self.who["member_id"], "client_tags": [], **NO_TASKS,
                     "topology": {"epoch": topology_epoch, "subtopologies": numbered}, **fields})

    def beat(self, **fields: object) -> None:
        answers = self.run.ask("StreamsGroupHeartbeat", {**self.who, "member_epoch": self.epoch, **fields})
        if answers[1]["error_code"] == 0:
            self.run.note(self.epoch.variable, answers, lambda answer: answer["member_epoch"], is_id=False)

    def wait_for_tasks(self) -> None:
        """Apache Kafka may take a heartbeat more than Millrace."""
        request = {**self.who, "member_epoch": self.epoch, **NO_TASKS}
        answers = self.run.judge.until("StreamsGroupHeartbeat", request, lambda answer: answer["active_tasks"])
        self.run.note(self.epoch.variable, answers, lambda answer: answer["member_epoch"], is_id=False)

    def look(self) -> None:
        self.run.ask("StreamsGroupDescribe", {"group_ids": [self.who["group_id"], "missing"], "include_authorized_operations": True,
                                              "include_topology_description": True})

    def leave(self) -> None:
        self.beat(member_epoch=-1)


def name_a_group(run: Run) -> str:
    """Made-up requests are about the latest one."""
    group = f"streams-{next(NUMBERS)}"
    run.note("new group", None, lambda _: group, is_id=False)
    return group


def begin(run: Run) -> None:
    Member(run, name_a_group(run)).join(PLAIN)


def owning(*partitions: int, part: str = "0") -> Fields:
    return NO_TASKS | {"active_tasks": [{"subtopology_id": part, "partitions": list(partitions)}]}


def streams_members(run: Run) -> None:
    group = name_a_group(run)
    commit(run, group, -1, "")
    first, second = Member(run, group), Member(run, group, "second")
    first.join(PLAIN, client_tags=[{"key": "zone", "value": "a"}])
    first.join(PLAIN, user_endpoint={"host": "first", "port": 1})
    beats: list[Fields] = [owning(0, 1, 2), {}, owning(7), owning(0, part="9"), {"active_tasks": []}, {"member_epoch": 99},
                           {"member_id": "nobody"}]
    for fields in beats:
        first.beat(**fields)
    for epoch in (first.epoch, Ref(first.epoch.variable, -1), Ref(first.epoch.variable, 1), -1):
        commit(run, group, epoch, "first")
    join(run, group, "")
    describe(run, group)
    run.ask("DeleteGroups", {"groups_names": [group]})
    first.look()
    second.join({"source_topics": [COMPACTED]})
    second.join(PLAIN, topology_epoch=1)
    second.join(PLAIN)
    run.ask("ListGroups", {"types_filter": ["streams"]}, version_min=5)
    first.beat(member_epoch=-1, shutdown_application=True)
    second.beat()
    second.look()
    second.leave()
    second.look()
    offsets(run, group)
    run.ask("DeleteGroups", {"groups_names": [group]})
    second.look()


def streams_static_members(run: Run) -> None:
    group = name_a_group(run)
    settings = {"streams.rack.aware.assignment.tags": "zone", "streams.task.offset.interval.ms": "20000",
                "streams.acceptable.recovery.lag": "5"}
    configs = [{"name": name, "value": value} for name, value in settings.items()]
    resources = {"resources": [{"resource_type": 32, "resource_name": group, "configs": configs, "configuration_keys": None}]}
    run.ask("IncrementalAlterConfigs", resources)
    run.ask("DescribeConfigs", resources)
    first, second = Member(run, group), Member(run, group, "second")
    instance: Fields = {"instance_id": "instance", "process_id": "process"}
    first.join(PLAIN, **instance)
    reported = [{"subtopology_id": "0", "partition": 1, "offset": 5}]
    first.beat(task_offsets=reported, task_end_offsets=reported, **instance, **owning(0, 1, 2))
    first.beat(task_offsets=[], **instance)
    first.look()
    second.join(PLAIN, **instance)
    for fields in ({"instance_id": "unknown"}, {"instance_id": ""}, {"member_epoch": -2}, {"member_epoch": -2, **instance}):
        first.beat(**fields)
    first.look()
    second.join(PLAIN, **instance)
    first.beat(member_epoch=2, **instance)
    commit(run, group, second.epoch, "second")
    second.look()
    second.beat(client_tags=[{"key": "zone", "value": "a"}], **instance)
    second.beat(member_epoch=-1, **instance)
    second.look()


def streams_topics(run: Run) -> None:
    """One task for each part, so that there is one way only to place them and their standbys."""
    group = name_a_group(run)
    between, changelog = f"{group}-repartition", f"{group}-changelog"
    standby = {"resources": [{"resource_type": 32, "resource_name": group, "configuration_keys": None,
                              "configs": [{"name": "streams.num.standby.replicas", "value": "1"}]}]}
    run.ask("IncrementalAlterConfigs", standby)
    run.ask("DescribeConfigs", standby)
    store = {"state_changelog_topics": [{"name": changelog, "topic_configs": [{"key": "cleanup.policy", "value": "compact"}]}]}
    maker = Member(run, name_a_group(run))
    maker.join({"source_topics": [COMPACTED], "repartition_sink_topics": [between]},
               {"repartition_source_topics": [{"name": between}], **store})
    made = {"topics": [{"name": between}, {"name": changelog}], "allow_auto_topic_creation": False}
    run.judge.until("Metadata", made, lambda answer: all(topic["partitions"] for topic in answer["topics"]))
    run.ask("Metadata", made)
    run.ask("DescribeConfigs", {"resources": [{"resource_type": 2, "resource_name": changelog, "configuration_keys": None}]})
    maker.wait_for_tasks()
    maker.look()
    first, second = Member(run, group), Member(run, group, "second")
    for member in (first, second):
        member.join({"source_topics": [COMPACTED], **store})
    first.beat(**owning(0))
    first.look()
    first.leave()
    second.beat()
    second.look()


def streams_topologies(run: Run) -> None:
    """Those that are refused, and those that get a status instead of tasks."""
    parts: list[Fields] = [
        *({"source_topics": [name]} for name in ("never-made", "bad name!", "__consumer_offsets")),
        {"source_topic_regex": ["a.*"]},
        {"source_topics": [TOPIC, COMPACTED], "copartition_groups": [{"source_topics": [0, 1]}]},
        {**PLAIN, "state_changelog_topics": [{"name": COMPACTED}]},
        {**PLAIN, "state_changelog_topics": [{"name": "counted", "partitions": 3}]},
        {"repartition_source_topics": [{"name": "loop"}], "repartition_sink_topics": ["loop"]},
        {"repartition_source_topics": [{"name": "unwritten"}]},
    ]
    for part in parts:
        member = Member(run, name_a_group(run))
        member.join(part)
        member.look()


ALL = (streams_members, streams_static_members, streams_topics, streams_topologies)
# What is done before each made-up request of an API.
BEFORE = {"StreamsGroupHeartbeat": name_a_group, "StreamsGroupDescribe": begin}
