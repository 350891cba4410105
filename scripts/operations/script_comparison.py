"""Runs command lines with Millrace's kafka-*.sh and with Apache Kafka's against one cluster, and compares standard output and exit code."""
import difflib
import re
import shlex
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

import paths
from own_scripts import CLASSES, OwnScripts
from script_differences import DIFFERENCES, Difference

# `$X` in a line. Each tool changes its own topics, groups and users, so that both find the same state.
OUR_SUFFIX, KAFKAS_SUFFIX = "zq1", "zq2"
SETTLE_SECONDS = 20


@dataclass(frozen=True)
class Line:
    """A command line, such as `topics $B --list`, without `kafka-` and `.sh`. `$NAME` is a variable of the comparison."""

    text: str
    # A line that changes something runs once. The others are repeated until the outputs agree, because brokers apply changes in turn.
    changes: bool = False
    stdin: str = ""
    # Matches what differs between any two runs of one tool, such as times and generated ids.
    varies: str = ""
    # The exit code of Kafka's script. It is stated so that a line cannot pass by failing in both.
    status: int = 0
    # Text that the output must have, where both tools could print nothing.
    contains: str = ""
    # Whether it stands between the examples of Kafka's documentation without being one.
    is_variant: bool = False


@dataclass(frozen=True)
class Outcome:
    status: int
    out: str
    err: str


class Comparison:
    """`kafkas` is a `ToolRunner`. `after_change` waits until a change has reached all brokers."""

    def __init__(self, ours: OwnScripts, kafkas: Any, variables: Mapping[str, object],  # noqa: ANN401
                 after_change: Callable[[], object] = lambda: None) -> None:
        self.ours, self.kafkas = ours, kafkas
        self.variables = {"B": f"--bootstrap-server {ours.bootstrap}", **variables}
        self.after_change = after_change

    def check(self, lines: Iterable[Line]) -> dict[str, set[Difference]]:
        """Fails on a difference that script_differences.py does not list. Returns the listed differences of each line."""
        needed: dict[str, set[Difference]] = {}
        failures = []
        for line in lines:
            differences, failure = self.settle(line)
            needed.setdefault(line.text, set()).update(differences)
            failures += [f"\n--- kafka-{line.text}\n{failure}"] if failure else []
        assert not failures, f"{len(failures)} of {len(needed)} command lines differ:{''.join(failures)}"
        return needed

    def settle(self, line: Line) -> tuple[list[Difference], str]:
        deadline = time.monotonic() + SETTLE_SECONDS
        while True:
            ours, kafkas = self.run(self.ours, line, OUR_SUFFIX), self.run(self.kafkas, line, KAFKAS_SUFFIX)
            differences, failure = compare(line, ours, kafkas)
            if not failure or line.changes or time.monotonic() > deadline:
                return differences, failure
            time.sleep(0.5)

    def run(self, runner: Any, line: Line, suffix: str) -> Outcome:  # noqa: ANN401
        variables = {**self.variables, "X": suffix}
        text = re.sub(r"\$([A-Z]+)", lambda match: str(variables[match[1]]), line.text)
        script, *arguments = shlex.split(text)
        status, out, err = runner.finished(CLASSES[script], *arguments, data=line.stdin)
        if line.changes:
            self.after_change()
        out = re.sub(f"{OUR_SUFFIX}|{KAFKAS_SUFFIX}", "$X", out)
        return Outcome(status, re.sub(line.varies, "#", out) if line.varies else out, err)


def summary(needed: Mapping[str, set[Difference]]) -> str:
    counts = Counter(difference.name for differences in needed.values() for difference in differences)
    identical = sum(not differences for differences in needed.values())
    listed = ", ".join(f"{name} {count}" for name, count in counts.most_common())
    return f"{len(needed)} command lines: {identical} identical, {len(needed) - identical} with listed differences ({listed})"


def compare(line: Line, ours: Outcome, kafkas: Outcome) -> tuple[list[Difference], str]:
    """Returns the listed differences that the outputs have, and a description of any other."""
    if not ours.status == kafkas.status == line.status:
        return [], f"exit code {ours.status}, Kafka's {kafkas.status}, expected {line.status}\nours: {ours}\nKafka's: {kafkas}"[:2500]
    if line.contains not in kafkas.out:
        return [], f"the output of Kafka's script lacks {line.contains!r}: {kafkas}"[:2500]

    def without(differences: list[Difference]) -> list[str]:
        texts = [ours.out, kafkas.out]
        for difference in differences:
            texts = [difference.remove(text) for text in texts]
        return texts

    needed = [difference for difference in DIFFERENCES if difference.applies_to(line.text.split()[0])]
    one, other = without(needed)
    if one != other:
        return [], "".join(difflib.unified_diff(other.splitlines(True), one.splitlines(True), "Kafka's", "ours", n=1))[:2500]
    for difference in list(needed):
        others = [kept for kept in needed if kept != difference]
        if len(set(without(others))) == 1:
            needed = others
    return needed, ""


def unknown_options(ours: OwnScripts, kafkas: Any, script: str) -> tuple[int, list[str]]:  # noqa: ANN401
    """Returns the number of options in the help of Kafka's script and its subcommands, and those that our help lacks."""
    def help_text(runner: Any, *subcommand: str) -> str:  # noqa: ANN401
        if runner is kafkas and script in ("cluster", "verifiable-consumer", "verifiable-producer"):  # their help ends the JVM
            java = ["java", "-XX:TieredStopAtLevel=1", "-cp", paths.JARS, f"org.apache.kafka.tools.{CLASSES[script]}"]
            return subprocess.run([*java, *subcommand, "--help"], capture_output=True, text=True, timeout=90).stdout
        named = ["--topic", "t"] if script == "e2e-latency" else []  # or it takes --help for a positional argument
        return "".join(runner.finished(CLASSES[script], *subcommand, *named, "--help")[1:])

    listed = re.search(r"(?m)^  \{([a-z,-]+)\}", top := help_text(kafkas))
    subcommands = listed[1].split(",") if listed else re.findall(r"(?m)^    ([a-z][\w-]+)(?:  |$)", top.partition("COMMANDS")[2])
    count, unknown = 0, []
    for subcommand in [[], *([name] for name in subcommands)]:
        names = set(re.findall(r"(?m)^(?:\* |  )?(?:-\w, )?(--[\w.-]*\w)", help_text(kafkas, *subcommand)))
        assert names, f"no option was found in the help of kafka-{script} {subcommand}"
        known = set(re.findall(r"--[\w.-]*\w", help_text(ours, *subcommand)))
        count += len(names)
        unknown += [" ".join([script, *subcommand, name]) for name in sorted(names - known)]
    return count, unknown
