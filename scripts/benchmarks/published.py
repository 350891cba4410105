"""The sections that bench/RESULTS.md has. Each ends with a line that names its machine and its build."""

import dataclasses
import re

METHOD_HEADING = "## Method"
SECTION = re.compile(
    rf"^(?!{METHOD_HEADING}$)## .*?^Machine: [^\n]*, checksum (\w+); `scripts/benchmark (\S+)`\.\n",
    re.MULTILINE | re.DOTALL,
)


@dataclasses.dataclass(frozen=True)
class Origin:
    machine: str
    kafka_version: str
    version: str
    # The checksum of the broker, as scripts/release prints it.
    checksum: str


@dataclasses.dataclass(frozen=True)
class Section:
    text: str
    checksum: str


def section(name: str, body: str, origin: Origin) -> Section:
    """The generator reads the machine of the first section, up to the semicolon."""
    brokers = f"Apache Kafka {origin.kafka_version}; Millrace {origin.version}, checksum {origin.checksum}"
    return Section(
        f"{body.rstrip()}\n\nMachine: {origin.machine}; {brokers}; `scripts/benchmark {name}`.\n", origin.checksum
    )


def sections_of(page: str) -> dict[str, Section]:
    return {found[2]: Section(found[0], found[1]) for found in SECTION.finditer(page)}
