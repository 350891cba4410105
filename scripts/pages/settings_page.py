"""Arranges the tables of `millrace config --doc` by subject, as deploy/docs/configuration.md. Pure."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from pages.page_text import page, table

# A setting belongs to the first subject whose pattern matches the start of its name.
OWN_SUBJECTS = {
    "Shards and I/O": r"millrace\.(shard|pin|mailbox|io)",
    "Memory": r"millrace\.(memory|tail|\w+\.memory)",
    "Durability and storage": r"millrace\.(durability|journal|disk|scrub|remote|compressed)",
    "Failover and balancing": r"millrace\.(shutdown|fast|sick|auto|maintenance)",
    "Security files": r"millrace\.(tls|jaas)",
    "HTTP port and console": r"millrace\.(http|console)",
    "Logging and metrics": r"millrace\.(log|metrics|slow)",
    "Limits": r"millrace\.(unauthenticated|.*\.max$)",
}
KAFKA_SUBJECTS = {
    "Node and listeners": r"node|broker\.(id|rack)|process|cluster|config|listener|advertised|inter\.|security"
    r"|controller\.listener",
    "Connections and requests": r"socket|queued|fetch|max\.(connection|incremental|request)|connections\.max\.idle",
    "Topics and records": r"auto\.create|delete\.topic|num\.partitions|default|(log\.|max\.)?message"
    r"|max\.decompressed|compression",
    "Tiered storage": r"(log\.)?(local|remote)|follower\.fetch",
    "Compaction": r"(log\.|min\.)?clean|delete\.retention|.*compaction",
    "Log directories, segments and retention": r"log|cordoned|segment|retention|index|file|flush",
    "Quotas and throttles": r".*(quota|throttled)|replica\.alter",
    "Replication and leaders": r"replica|min\.insync|auto\.leader|leader|unclean|controlled",
    "Controllers and metadata": r"controller|metadata|broker|initial",
    "Share groups": r"(group\.)?share|errors",
    "Streams groups": r"(group\.)?streams",
    "Consumer groups and offsets": r"group|consumer|offset",
    "Transactions and idempotent producers": r"transaction|add\.partitions|producer",
    "TLS": r"ssl",
    "OAuth": r"sasl\.(oauthbearer|login\.retry)",
    "Authentication and authorization": r"sasl|connection|delegation|authorizer|super|allow",
    "Client metrics": r"telemetry|metrics|interval|match",
}
# A subject has one table for each scope and kind of change. This is the heading of its first column.
TABLES = {
    ("Broker", "read-only"): "broker, read-only",
    ("Broker", "cluster-wide"): "broker, cluster-wide",
    ("Broker", "per-broker"): "broker, per-broker",
    ("Topic", "cluster-wide"): "topic",
    ("Group", "cluster-wide"): "group",
    ("Client metrics", "cluster-wide"): "subscription",
}
EFFECTIVE = ("honoured", "mapped")
WITHOUT_EFFECT = {
    "refused": ("Refused", "Any value other than Kafka's default fails the startup."),
    "later": ("Not implemented", "These are accepted and stored."),
    "ignored": (
        "Ignored",
        "These are accepted. `millrace config --doc` has their defaults, and what they mean in Kafka.",
    ),
}
# The default in the binary's table applies to these only if the machine's memory is unknown.
DERIVED_DEFAULTS = {"millrace.partitions.max": "depends on the memory"}


@dataclass(frozen=True)
class Setting:
    scope: str
    name: str
    type: str
    default: str
    change: str
    treatment: str
    reason: str
    meaning: str

    def description(self) -> tuple[str, str, str]:
        return (
            self.type,
            DERIVED_DEFAULTS.get(self.name, self.default),
            f"{self.meaning} **In Millrace:** {self.reason}." if self.reason else self.meaning,
        )


def parse(doc: str) -> list[Setting]:
    settings = []
    for scope, rows in re.findall(r"(?m)^# (.*) settings\n\n((?:\|.*\n?)+)", doc):
        for row in rows.splitlines()[2:]:
            name, kind, default, change, here, meaning = (cell.strip() for cell in row.split("|")[1:-1])
            treatment, _, reason = here.partition(": ")
            settings.append(Setting(scope, name.strip("`"), kind, default, change, treatment, reason, meaning))
    return settings


def subject_of(setting: Setting) -> str:
    for subject, pattern in (OWN_SUBJECTS | KAFKA_SUBJECTS).items():
        if re.match(pattern, setting.name):
            return subject
    raise LookupError(f"{setting.name} has no subject; give it one in settings_page.py")


def is_twin(setting: Setting, of_broker: Setting) -> bool:
    """Whether it is the broker's setting for one topic or group, with the same values."""
    if setting.scope == "Group":
        return (f"group.{setting.name}", setting.type, setting.default) == (
            of_broker.name,
            of_broker.type,
            of_broker.default,
        )
    return setting.scope == "Topic" and setting.description() == of_broker.description()


def tables(settings: list[Setting]) -> Iterator[str]:
    """A twin shares the row of its broker setting."""
    twins = {each: twin for each in settings if each.scope == "Broker" for twin in settings if is_twin(twin, each)}
    rows = defaultdict(list)
    for setting in settings:
        if setting not in twins.values():
            twin = f" ({twins[setting].scope.lower()}: `{twins[setting].name}`)" if setting in twins else ""
            rows[setting.scope, setting.change].append([f"`{setting.name}`{twin}", *setting.description()])
    return (
        table([heading, "type", "default", "meaning"], rows[kind]) for kind, heading in TABLES.items() if kind in rows
    )


def by_reason(settings: list[Setting]) -> str:
    names: defaultdict[str, list[str]] = defaultdict(list)
    for setting in settings:
        names[setting.reason].append(
            f"`{setting.name}`" + ("" if setting.scope == "Broker" else f" ({setting.scope.lower()})")
        )
    return "\n".join(f"* {reason[0].upper()}{reason[1:]}. {', '.join(listed)}" for reason, listed in names.items())


def settings_page(doc: str) -> str:
    settings = parse(doc)
    effective = [each for each in settings if each.treatment in EFFECTIVE]
    paragraphs = []
    for heading, subjects in (("Millrace's own settings", OWN_SUBJECTS), ("Kafka's settings", KAFKA_SUBJECTS)):
        paragraphs.append(f"## {heading}")
        for subject in subjects:
            paragraphs += [f"### {subject}", *tables([each for each in effective if subject_of(each) == subject])]
    paragraphs.append("## Settings without effect")
    for treatment, (heading, introduction) in WITHOUT_EFFECT.items():
        paragraphs += [
            f"### {heading}",
            introduction,
            by_reason([each for each in settings if each.treatment == treatment]),
        ]
    text = page(
        "Configuration reference",
        "Every setting that Millrace knows: [its own](#millraces-own-settings), [Kafka's](#kafkas-settings), "
        "and those\n"
        "[without effect](#settings-without-effect). [Operating Millrace](README.md) says where settings come from.",
        "A table's first heading says what its settings apply to. A read-only setting changes at a restart. "
        "`kafka-configs` changes the\n"
        "others while the node runs, with a few [exceptions](differences.md). "
        "A name in parentheses is the same setting for one topic\n"
        "or group, which can always be changed.",
        *paragraphs,
    )
    if missing := [name for name in re.findall(r"(?m)^\| (`.*?`)", doc) if name not in text]:
        raise LookupError(f"configuration.md would lack {missing}")
    return text
