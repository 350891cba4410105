"""The streams group of the application in `StreamsApplication.java`, as the broker and kafka-streams-groups show it."""
import contextlib
import re

from caller import Caller, Fields, soon
from servers import ToolRunner, until

TOOL = "streams.StreamsGroupCommand"
TASKS = {(str(part), partition) for part in range(3) for partition in range(3)}  # all of them have stores
MEMBERS = 4  # two instances of two threads
LIMIT = 180  # seconds


class StreamsGroup:
    def __init__(self, port: int, name: str) -> None:
        self.port, self.name = port, name

    def wait_until(self, **shown: str) -> None:
        """Until ListGroups has these fields for it."""
        wanted = {"group_id": self.name, **shown}
        soon(f"a group with {wanted}", lambda: any(wanted.items() <= group.items() for group in self._ask("ListGroups", 5, {})))

    def wait_for_standbys(self) -> None:
        """Each task is active in one instance and a standby in the other."""
        members = until("the group is stable", self._stable_members, LIMIT)
        active, standby = (sorted((tasks["subtopology_id"], partition, member["process_id"]) for member in members
                                  for tasks in member["assignment"][role] for partition in tasks["partitions"])
                           for role in ("active_tasks", "standby_tasks"))
        assert [task[:2] for task in active] == [task[:2] for task in standby] == sorted(TASKS), f"active {active}, standby {standby}"
        assert not set(active) & set(standby), f"both in one process: {set(active) & set(standby)}"

    def describe(self) -> None:
        with self._tools() as tools:
            assert tools.run(TOOL, "--list").split() == [self.name]
            for what, pattern in (("--state", rf"Stable +{MEMBERS}\b"), ("--members", r"ACTIVE: +\d:\[\d.*STANDBY: +\d:\[\d"),
                                  ("--offsets", rf"{self.name}-orders +2 +0\b")):
                shown = tools.run(TOOL, "--describe", "--group", self.name, what)
                assert re.search(pattern, shown), f"no {pattern} in {shown}"

    def reset_and_delete(self) -> None:
        self.wait_until(group_state="Empty")
        with self._tools() as tools:
            assert all(self._offsets_of_orders()), self._offsets_of_orders()
            tools.run(TOOL, "--reset-offsets", "--group", self.name, "--input-topic", f"{self.name}-orders", "--to-earliest", "--execute")
            assert self._offsets_of_orders() == [0, 0, 0], self._offsets_of_orders()
            tools.run(TOOL, "--delete", "--group", self.name, "--delete-all-internal-topics")
            assert not tools.run(TOOL, "--list").split()
            soon("the internal topics are deleted", lambda: not re.search("changelog|repartition", tools.run("TopicCommand", "--list")))

    def _offsets_of_orders(self) -> list[int]:
        asked = {"group_id": self.name, "topics": [{"name": f"{self.name}-orders", "partition_indexes": [0, 1, 2]}]}
        return [part["committed_offset"] for part in self._ask("OffsetFetch", 8, {"groups": [asked]})[0]["topics"][0]["partitions"]]

    def _stable_members(self) -> list[Fields]:
        (group,) = self._ask("StreamsGroupDescribe", 0, {"group_ids": [self.name]})
        return group["members"] if group["group_state"] == "Stable" and len(group["members"]) == MEMBERS else []

    def _ask(self, api: str, version: int, request: Fields) -> list[Fields]:
        return Caller(self.port).call(api, version, request)["groups"]

    def _tools(self) -> contextlib.closing[ToolRunner]:
        return contextlib.closing(ToolRunner(f"127.0.0.1:{self.port}"))
