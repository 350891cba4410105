"""Reads a node's log in the text format: its events, their fields, and the partitions that they name."""
import dataclasses
import re

from cluster import Node

LINE = re.compile(r"\d{4}-\S+Z +(?P<level>[A-Z]+) \S+: (?P<message>.*?)(?P<fields>(?: \w+=(?:\"(?:[^\"\\]|\\.)*\"|[^\s\"]*))*)")
FIELD = re.compile(r" (\w+)=(?:\"((?:[^\"\\]|\\.)*)\"|(\S*))")


@dataclasses.dataclass
class Event:
    level: str
    message: str
    fields: dict[str, str]

    def partitions(self) -> set[str]:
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

    def __init__(self, node: Node, whole: bool = False) -> None:
        self.node = node
        self.start = 0 if whole else node.log.stat().st_size

    def lines(self) -> list[str]:
        """Without a last line that is still being written."""
        return self.node.log.read_bytes()[self.start:].decode().split("\n")[:-1]

    def events(self) -> list[Event]:
        matches = filter(None, map(LINE.fullmatch, self.lines()))
        return [Event(match["level"], match["message"], {name: quoted or plain for name, quoted, plain in FIELD.findall(match["fields"])})
                for match in matches]

    def find(self, message: str, **fields: object) -> list[Event]:
        """The events whose message begins so, and that have these fields."""
        wanted = {(name, str(value)) for name, value in fields.items()}
        return [event for event in self.events() if event.message.startswith(message) and wanted <= event.fields.items()]

    def partitions(self, message: str, **fields: object) -> set[str]:
        return {partition for event in self.find(message, **fields) for partition in event.partitions()}

    def elected_leaders(self) -> dict[str, int]:
        """The last leader that the log reports for each partition."""
        return {partition: int(event.fields["leader"]) for event in self.find("leader elected") for partition in event.partitions()}

    def errors(self) -> list[str]:
        return [line for line in self.lines() if " ERROR " in line or "panicked" in line]
