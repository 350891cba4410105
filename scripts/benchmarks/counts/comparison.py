"""Compares the counts of a load with its baseline. It has no I/O."""

from typing import NamedTuple

from benchmarks.counts.profile import (
    ALLOCATIONS,
    EPOLL_CALLS,
    FIRST_LEVEL_MISSES,
    INSTRUCTIONS,
    LAST_LEVEL_MISSES,
    RING_CALLS,
    RING_OPERATIONS,
    Profile,
)

# Functions below this share of a load's instructions are left out, to keep the baseline small.
FUNCTION_SHARE_MIN = 0.001
SHOWN_FUNCTIONS = 8


class Tolerance(NamedTuple):
    """A figure may rise by this share and this amount, in addition to the noise of its load."""

    share: float = 0
    amount: float = 0


TOLERANCES = {
    INSTRUCTIONS: Tolerance(),
    ALLOCATIONS: Tolerance(amount=0.25),
    # These depend on where the linker and the allocator put things, and on the order in which the threads run.
    FIRST_LEVEL_MISSES: Tolerance(0.1),
    LAST_LEVEL_MISSES: Tolerance(0.25, 50),
    # These depend on how many disk writes complete together, and on how often glommio wakes up in real time.
    EPOLL_CALLS: Tolerance(0.1, 0.25),
    RING_CALLS: Tolerance(0.25, 0.5),
    RING_OPERATIONS: Tolerance(0.15, 0.25),
}


class Counts(NamedTuple):
    """The figures of one operation, and the instructions of its functions."""

    figures: dict[str, float]
    functions: dict[str, int]


def per_operation(profile: Profile, operations: int) -> Counts:
    least = profile.totals[INSTRUCTIONS] * FUNCTION_SHARE_MIN
    return Counts(
        {figure: round(total / operations, 2) for figure, total in profile.totals.items()},
        {name: round(total / operations) for name, total in sorted(profile.functions.items()) if total >= least},
    )


def risen_figures(counts: Counts, baseline: Counts, noise: float) -> list[str]:
    limits = {
        figure: before * (1 + noise + TOLERANCES[figure].share) + TOLERANCES[figure].amount
        for figure, before in baseline.figures.items()
    }
    return [figure for figure, value in counts.figures.items() if value > limits.get(figure, value)]


def problems(counts: Counts, baseline: Counts, noise: float) -> list[str]:
    missing = [f"the baseline has no {figure}" for figure in counts.figures if figure not in baseline.figures]
    return missing + [f"more {figure}" for figure in risen_figures(counts, baseline, noise)]


def report(counts: Counts, baseline: Counts, noise: float) -> list[str]:
    risen = risen_figures(counts, baseline, noise)
    lines = []
    for figure, value in counts.figures.items():
        line = f"  {figure:26}{value:14,.2f}"
        if before := baseline.figures.get(figure):
            line += f"{value / before - 1:+9.1%}"
        lines.append(line + ("  above the noise" if figure in risen else ""))
    if counts.figures[INSTRUCTIONS] < baseline.figures.get(INSTRUCTIONS, 0) * (1 - noise):
        lines.append("  The instructions have fallen. Unless --save records that, it hides a later rise.")
    names = sorted(counts.functions.keys() | baseline.functions.keys())
    changes = {name: counts.functions.get(name, 0) - baseline.functions.get(name, 0) for name in names}
    largest = sorted(names, key=lambda name: -abs(changes[name]))[:SHOWN_FUNCTIONS]
    return lines + [f"  {changes[name]:+10,} instructions in {name}" for name in largest if changes[name]]
