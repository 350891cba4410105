"""Reads a node's log in the text format: its events, their fields, and the partitions that they name."""

import dataclasses
import re

from harness import wait_until

LINE = re.compile(
    r"\d{4}-\S+Z +(?P<level>[A-Z]+) \S+: (?P<message>.*?)(?P<fields>(?: \w+=(?:\"(?:[^\"\\]|\\.)*\"|[^\s\"]*))*)"
)
FIELD = re.compile(r" (\w+)=(?:\"((?:[^\"\\]|\\.)*)\"|(\S*))")


@dataclasses.dataclass
class Event:
    level: str
    message: str
    fields: dict[str, str]

    def partitions(self):
        """As in `orders-3`, from a single event or from a summary."""
        if "partition" in self.fields:
            return {self.fields["partition"]}
        named = set()
        for topic, ranges in re.findall(r"([\w.-]+)\[(.*?)]", self.fields.get("partitions", "")):
            for bounds in (text.split("-") for text in ranges.split(",")):
                named |= {f"{topic}-{index}" for index in range(int(bounds[0]), int(bounds[-1]) + 1)}
        return named


class NodeLog:
    """What the node logs from the creation of this object on, or with `whole` everything."""

    def __init__(self, node, whole=False):
        self.node = node
        self._start = 0 if whole else node.log.stat().st_size

    def lines(self):
        """Without a last line that is still being written, and without stalls, which depend on the machine's load."""
        lines = self.node.log.read_bytes()[self._start :].decode().split("\n")[:-1]
        return [line for line in lines if "millrace::stall:" not in line]

    def find(self, message, **fields):
        """The events whose message begins so, and that have these fields."""
        wanted = {(name, str(value)) for name, value in fields.items()}
        matches = filter(None, (LINE.fullmatch(line) for line in self.lines() if message in line))
        events = [Event(match["level"], match["message"], _parse_fields(match["fields"])) for match in matches]
        return [event for event in events if event.message.startswith(message) and wanted <= event.fields.items()]

    def partitions(self, message, **fields):
        return {partition for event in self.find(message, **fields) for partition in event.partitions()}

    def elected_leaders(self):
        """The last leader that the log reports for each partition."""
        elections = self.find("leader elected")
        return {partition: int(event.fields["leader"]) for event in elections for partition in event.partitions()}


def expect(logs, message, **fields):
    """Waits until each of the logs has the event."""
    for log in logs:
        wait_until(lambda log=log: log.find(message, **fields), f"{log.node.name} logs '{message}' with {fields}")


def expect_in_any(logs, message, **fields):
    wait_until(lambda: any(log.find(message, **fields) for log in logs), f"a node logs '{message}' with {fields}")


def expect_partitions(logs, partitions, message, **fields):
    """Waits until each of the logs has the event for all of these partitions."""
    assert partitions, f"no partition is affected by '{message}'"
    for log in logs:
        what = f"{log.node.name} logs '{message}' with {fields} for {len(partitions)} partitions"
        wait_until(lambda log=log: partitions <= log.partitions(message, **fields), what, backoff=0.2)


def _parse_fields(text):
    return {name: quoted or plain for name, quoted, plain in FIELD.findall(text)}
