"""How the output of Millrace's kafka-*.sh differs from Apache Kafka's.

The compatibility page lists these, and the comparison accepts no other."""
import re
from collections.abc import Callable
from dataclasses import dataclass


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


def sorted_lists(text: str) -> str:
    """Sorts lists of settings, of partitions, and of the JSON objects of partitions."""
    lists = [(r"(?<=Configs: ).*|(?<=on topics ).*", ","), (r"(?<= are ).*=.*|(?<=for partitions ).*|(?<=groups \().*(?=\))", ", "),
             (r'(?<="partitions":\[\{)"partition":.*?(?=\}\])', "},{")]
    for pattern, separator in lists:
        text = re.sub(pattern, lambda match, separator=separator: separator.join(sorted(match[0].split(separator))), text)  # type: ignore[misc]
    return text


def sorted_lines(text: str) -> str:
    return "\n".join(sorted(sorted_lists(text).replace(": \n \t", ":\n\t").replace(":\n \t", ":\n\t").split("\n")))


DIFFERENCES = [
    Difference("padding", (), "Rows of tables have no trailing spaces or tabs.", replacing(r"[ \t]+$")),
    Difference("deprecation", (), "No notice is printed for a deprecated option such as `--property` or `--producer.config`.",
               replacing(r"^(Option --|Warning: --| `metadata` flag).* deprecated.*\n")),
    Difference("stack trace", ("reassign-partitions",), "An error has no Java stack trace.",
               replacing(r"^(\tat |\t\.\.\. |Caused by: |org\.apache\.\S+: |java\.\S+: ).*\n\n?")),
    Difference("error text", ("consumer-groups",),
               "Where the broker sends only an error code, the text after the exception's name is our own.",
               replacing(r"(could not be deleted due to: \S+Exception): .*", r"\1")),
    Difference("line break", ("reassign-partitions",), "A line break follows `None of the specified partition moves are active.`",
               replacing(r"(partition moves are active\.)\n", r"\1")),
    Difference("bootstrap metadata", ("storage",), "`format` does not print the line `Bootstrap metadata:` with the Java objects.",
               replacing(r"^Bootstrap metadata: .*\n")),
    Difference("order", ("acls", "client-metrics", "configs", "consumer-groups", "groups", "leader-election", "log-dirs", "topics",
                         "share-groups", "streams-application-reset", "streams-groups", "transactions"),
               "Rows and list items that Kafka prints in the order of a hash table are sorted, or in the broker's order.", sorted_lines),
]
