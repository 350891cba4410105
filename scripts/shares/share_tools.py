"""Apache Kafka's tools on one share group, from its first record to its deletion; each step goes on where the last one was."""
import json
import re

from caller import Fields, soon
from queues import Queue
from servers import ToolRunner
from share_clients import Client, Consumer, Verdict

from broker import Broker

AVAILABLE, ACKNOWLEDGED, ARCHIVED = 0, 2, 4


class Tools:
    def __init__(self, runner: ToolRunner, broker: Broker, queue: Queue) -> None:
        self.runner, self.broker, self.queue = runner, broker, queue
        self.steps = [self.describe, self.reset_offsets, self.console_share_consumer, self.delete, self.dump_log]

    def describe(self) -> None:
        name = self.queue.name
        self.queue.write(range(4))
        with Client("franz-go", self.queue.bootstrap) as client:
            consumer = Consumer(client, self.queue)
            consumer.expect(range(4))
            self._shows("--state", rf"{name} .* Stable +1\b")
            self._shows("--members", rf"{name} .*127\.0\.0\.1 +kgo .*{name}:0")
            assert re.search(rf"{name} +Share +share", self.runner.run("GroupsCommand", "--list"))
            refusal = self._groups("--delete", status=None)
            assert "not EMPTY" in refusal, refusal
            consumer.commit([Verdict.RELEASE, Verdict.ACCEPT, Verdict.REJECT, Verdict.ACCEPT])
            consumer.close()
        self._shows("--offsets", rf"{name} +{name} +0 +0 +1\b")
        self._shows("--state", rf"{name} .* Empty +0\b")

    def reset_offsets(self) -> None:
        for where, start, lag in (("--to-latest", 4, 0), ("--to-earliest", 0, 4)):
            self._groups("--reset-offsets", "--topic", self.queue.name, where, "--execute")
            self._shows("--offsets", rf"{self.queue.name} +0 +{start} +{lag}\b")

    def console_share_consumer(self) -> None:
        shown = self.runner.run("consumer.ConsoleShareConsumer", "--topic", self.queue.name, "--group", self.queue.name,
                                "--max-messages", "4", "--formatter-property", "print.delivery=true")
        assert re.findall(r"Delivery:(\d+)\t(\d+)", shown) == [("1", value) for value in "0123"], shown
        self.queue.wait_until_done()

    def delete(self) -> None:
        shown = self._groups("--delete-offsets", "--topic", self.queue.name)
        assert "Successful" in shown, shown
        soon("the group has no offsets", lambda: not self.queue.lags())
        assert self.queue.name in self._listed()
        self._groups("--delete")
        assert self.queue.name not in self._listed()

    def dump_log(self) -> None:
        """Stops the broker, whose last records may be in its journal alone."""
        self.broker.stop(90)
        records = self._dump("__share_group_state", "--share-group-state-decoder")
        assert {kind for kind, _ in records} == {0, 1} and records[-1] == (0, {}), records
        states = {(offset, part["deliveryState"], part["deliveryCount"]) for _, value in records for part in value.get("stateBatches", [])
                  for offset in range(part["firstOffset"], part["lastOffset"] + 1)}
        assert states >= {(0, AVAILABLE, 1), (1, ACKNOWLEDGED, 1), (2, ARCHIVED, 1), (3, ACKNOWLEDGED, 1)}, records
        last = dict(self._dump("__consumer_offsets", "--offsets-decoder"))
        assert last == {kind: {} for kind in range(10, 16)}, last

    def _groups(self, *arguments: str, status: int | None = 0) -> str:
        where = ["--bootstrap-server", self.queue.bootstrap, "--group", self.queue.name]
        return "".join(self.runner.outcome("consumer.group.ShareGroupCommand", *where, *arguments, status=status))

    def _listed(self) -> list[str]:
        return self.runner.run("consumer.group.ShareGroupCommand", "--list").split()

    def _shows(self, what: str, pattern: str) -> None:
        shown = self._groups("--describe", what)
        assert re.search(pattern, shown), f"no {pattern} in {shown}"

    def _dump(self, topic: str, decoder: str) -> list[tuple[int, Fields]]:
        """Types and values of the group's records; a tombstone has no fields. Those of all other groups must be readable too."""
        files = ",".join(sorted(map(str, self.broker.directory.glob(f"{topic}-*/*.log"))))
        out, err = self.runner.outcome("DumpLogSegments", decoder, "--files", files)
        assert not err and not re.search("isvalid: false|Error at offset|Unknown record type", out), f"{out[-500:]} {err[-500:]}"
        found = re.findall(rf'key: {{"type":"(\d+)","data":{{"groupId":"{self.queue.name}".* payload: (.*)', out)
        return [(int(kind), {} if value == "<DELETE>" else json.loads(value)["data"]) for kind, value in found]
