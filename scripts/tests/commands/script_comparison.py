"""Runs command lines with Millrace's kafka-*.sh and with Apache Kafka's, and compares their output and exit status."""

import difflib
import re
import shlex
import time
from dataclasses import dataclass

from own_scripts import CLASSES
from pages.script_differences import DIFFERENCES

# `$X` in a line. Each tool changes its own topics, groups and users, so that both find the same state.
OUR_SUFFIX, KAFKAS_SUFFIX = SUFFIXES = "zq1", "zq2"
SHOWN_CHARACTERS = 2500
SETTLE_SECONDS = 20


@dataclass(frozen=True)
class Line:
    """A command line, such as `topics $B --list`, without `kafka-` and `.sh`. `$NAME` is a variable."""

    text: str
    # A line that changes something runs once. The others are repeated until the outputs agree, because brokers apply
    # changes in turn.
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
    """`ours` is `own_scripts`, and `kafkas` is `kafka_tools`. `after_change` waits until all brokers have a change."""

    def __init__(self, ours, kafkas, variables, after_change=lambda: None):
        self._ours, self._kafkas = ours, kafkas
        self._variables = variables
        self._after_change = after_change

    def check(self, lines):
        """Fails on every difference that pages/script_differences.py does not list."""
        failures = [f"\n--- kafka-{line.text}\n{found}" for line in lines if (found := self._lasting_difference(line))]
        assert not failures, f"{len(failures)} of {len(lines)} command lines differ:{''.join(failures)}"

    def _lasting_difference(self, line):
        deadline = time.monotonic() + SETTLE_SECONDS
        while True:
            ours, kafkas = self._run(self._ours, line, OUR_SUFFIX), self._run(self._kafkas, line, KAFKAS_SUFFIX)
            found = unlisted_difference(line, ours, kafkas)
            if not found or line.changes or time.monotonic() > deadline:
                return found[:SHOWN_CHARACTERS]
            time.sleep(0.5)

    def _run(self, runner, line, suffix):
        variables = {**self._variables, "X": suffix}
        text = re.sub(r"\$([A-Z]+)", lambda match: str(variables[match[1]]), line.text)
        script, *arguments = shlex.split(text)
        status, out, err = runner.finished(CLASSES[script], *arguments, data=line.stdin)
        if line.changes:
            self._after_change()
        out = re.sub("|".join(SUFFIXES), "$X", out)
        return Outcome(status, re.sub(line.varies, "#", out) if line.varies else out, err)


def unlisted_difference(line, ours, kafkas):
    """A description, or an empty string."""
    if not ours.status == kafkas.status == line.status:
        return f"expected the exit status {line.status}\nours: {ours}\nKafka's: {kafkas}"
    if line.contains not in kafkas.out:
        return f"the output of Kafka's script lacks {line.contains!r}: {kafkas}"
    texts = [kafkas.out, ours.out]
    for difference in DIFFERENCES:
        if difference.applies_to(line.text.split()[0]):
            texts = [difference.remove(text) for text in texts]
    return "".join(difflib.unified_diff(*(text.splitlines(keepends=True) for text in texts), "Kafka's", "ours", n=1))
