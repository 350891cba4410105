"""How the output of Millrace's kafka-*.sh differs from Apache Kafka's.

The compatibility page lists these, and the comparison accepts no other."""

import functools
import re
from collections.abc import Callable
from dataclasses import dataclass

TABLE_HEADING = re.compile(r"(GROUP|TOPIC) |(Topic|TransactionalId|ProducerId) *\t")


@dataclass(frozen=True)
class Difference:
    name: str
    # Without `kafka-` and `.sh`; none means all.
    scripts: tuple[str, ...]
    description: str
    # Rewrites the output of either tool so that this difference is gone.
    remove: Callable[[str], str]

    def applies_to(self, script: str) -> bool:
        return not self.scripts or script in self.scripts


def replacing(pattern: str, replacement: str = "") -> Callable[[str], str]:
    return lambda text: re.sub(pattern, replacement, text, flags=re.MULTILINE)


def sorted_list(separator: str, match: re.Match[str]) -> str:
    return separator.join(sorted(match[0].split(separator)))


def sorted_lists(text: str) -> str:
    """Sorts lists of settings, of partitions, and of the JSON objects of partitions."""
    lists = [
        (r"(?<=Configs: ).*|(?<=on topics ).*", ","),
        (r"(?<= are ).*=.*|(?<=for partitions ).*|(?<=groups \().*(?=\))", ", "),
        (r'(?<="partitions":\[\{)"partition":.*?(?=\}\])', "},{"),
    ]
    for pattern, separator in lists:
        text = re.sub(pattern, functools.partial(sorted_list, separator), text)
    return text


def sorted_entries(text: str) -> str:
    """Sorts the lines, but keeps rows and indented lines under their heading, and a topic's partitions in order."""
    entries: list[list[str]] = []
    # In a list of ACLs, a space precedes whichever is first.
    for line in sorted_lists(text).replace("\n \t", "\n \n\t").split("\n"):
        is_row = entries and TABLE_HEADING.match(entries[-1][0]) and line and not TABLE_HEADING.match(line)
        if is_row or (entries and line.startswith((" ", "\t"))):
            entries[-1].append(line)
        else:
            entries.append([line])
    ordered = ([head, *(rows if head.startswith("Topic: ") else sorted(rows))] for head, *rows in entries)
    return "\n".join(sorted("\n".join(entry) for entry in ordered))


DIFFERENCES = [
    Difference(
        "padding",
        (
            "cluster",
            "consumer-groups",
            "delegation-tokens",
            "groups",
            "metadata-quorum",
            "share-groups",
            "streams-groups",
        ),
        "Rows of tables have no trailing spaces or tabs.",
        replacing(r"(?<=\S)[ \t]+$"),
    ),
    Difference(
        "deprecation",
        (),
        "No notice is printed for a deprecated option such as `--property` or `--producer.config`.",
        replacing(r"^(Option --|Warning: --| `metadata` flag).* deprecated.*\n"),
    ),
    Difference(
        "stack trace",
        ("reassign-partitions",),
        "An error has no Java stack trace.",
        replacing(r"^(\tat |\t\.\.\. |Caused by: |org\.apache\.\S+: |java\.\S+: ).*\n\n?"),
    ),
    Difference(
        "line break",
        ("reassign-partitions",),
        "A line break follows `None of the specified partition moves are active.`",
        replacing(r"(partition moves are active\.)\n", r"\1"),
    ),
    Difference(
        "bootstrap metadata",
        ("storage",),
        "`format` does not print the line `Bootstrap metadata:` with the Java objects.",
        replacing(r"^Bootstrap metadata: .*\n"),
    ),
    Difference(
        "order",
        (
            "acls",
            "client-metrics",
            "configs",
            "consumer-groups",
            "groups",
            "leader-election",
            "log-dirs",
            "topics",
            "share-groups",
            "streams-application-reset",
            "streams-groups",
            "transactions",
        ),
        "Rows and list items that Kafka prints in the order of a hash table are sorted, or in the broker's order.",
        sorted_entries,
    ),
]
