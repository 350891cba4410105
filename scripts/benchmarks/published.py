"""The sections that bench/RESULTS.md has. Each ends with a line that names its machine and its commit."""

import dataclasses
import itertools
import re

METHOD_HEADING = "## Method"
CLOSING_LINE = re.compile(r"Machine: .*; Millrace (?P<version>\S+), commit \S+; `scripts/benchmark (?P<name>\S+)`\.")


@dataclasses.dataclass(frozen=True)
class Origin:
    machine: str
    # The kernel's settings for writeback, which affect Apache Kafka.
    writeback: str
    kafka_version: str
    version: str
    commit: str


@dataclasses.dataclass(frozen=True)
class Section:
    text: str
    version: str

    def rows(self) -> list[dict[str, str]]:
        """The rows of its table, by the names of the columns. An empty first cell repeats the one above it."""
        lines = [line for line in self.text.splitlines() if line.startswith("| ")]
        head, *body = ([cell.strip() for cell in line.split("|")[1:-1]] for line in lines)
        for above, cells in itertools.pairwise(body):
            cells[0] = cells[0] or above[0]
        return [dict(zip(head, cells, strict=True)) for cells in body]


def section(name: str, body: str, origin: Origin) -> Section:
    """The generator reads the machine of the section `headline`, up to the semicolon."""
    brokers = f"Apache Kafka {origin.kafka_version}; Millrace {origin.version}, commit {origin.commit}"
    closing_line = f"Machine: {origin.machine}; {origin.writeback}; {brokers}; `scripts/benchmark {name}`."
    return Section(f"{body.rstrip()}\n\n{closing_line}\n", origin.version)


def sections_of(page: str) -> dict[str, Section]:
    """Fails for a section without its closing line, which the next write would otherwise drop."""
    sections = {}
    _introduction, *texts = re.split(r"(?m)^(?=## )", page)
    for text in map(str.rstrip, texts):
        lines = text.splitlines()
        if closing := CLOSING_LINE.fullmatch(lines[-1]):
            sections[closing["name"]] = Section(f"{text}\n", closing["version"])
        elif lines[0] != METHOD_HEADING:
            raise ValueError(f"the section '{lines[0]}' does not end with the line that names its machine and commit")
    return sections
