"""Prints the state of the release check."""

import collections

from release_check.parts import Case, Part, part_of
from release_check.results import Result
from release_check.source import Source
from release_check.states import State, state_of


def report(parts: list[Part], cases: list[Case], results: dict[str, Result], source: Source) -> list[Part]:
    """Names every case that has no plain pass, and returns the parts in which a case has no pass at all."""
    summaries, incomplete, binaries = [], [], set()
    for part in parts:
        states = {case.name: state_of(case, results.get(case.name), source) for case in cases if part_of(case) == part}
        for name, state in states.items():
            failures = results[name].failures if state.is_pass else 0
            if failures:
                print(f"{part.name}: {name}: {state.value}, but only in attempt {failures + 1}")
            elif state != State.PASSED:
                print(f"{part.name}: {name}: {state.value}")
        binaries |= {results[name].binary for name, state in states.items() if state == State.PASSED}
        if not all(state.is_pass for state in states.values()):
            incomplete.append(part)
        if states:
            summaries.append(summary(part, states, results))
    print(f"\nversion {source.version}", *summaries, sep="\n")
    if checksums := sorted(binaries - {""}):
        print(f"checksums of the brokers that passed on this source: {', '.join(checksums)}")
    return incomplete


def summary(part: Part, states: dict[str, State], results: dict[str, Result]) -> str:
    counts = ", ".join(f"{count} {state.value}" for state, count in collections.Counter(states.values()).items())
    minutes = sum(results[name].seconds for name in states if name in results) / 60
    remark = "" if part.blocks_release else " (blocks no release)"
    return f"{part.name:14} {len(states):5} cases {minutes:4.0f} min  {counts}{remark}"
