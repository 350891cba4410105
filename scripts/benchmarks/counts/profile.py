"""Reads callgrind's output. It has no I/O."""

import collections
import dataclasses
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

INSTRUCTIONS, ALLOCATIONS, EPOLL_CALLS = "instructions", "allocations", "system calls on epoll"
FIRST_LEVEL_MISSES, LAST_LEVEL_MISSES = "first-level cache misses", "last-level cache misses"
RING_CALLS, RING_OPERATIONS = "system calls on io_uring", "ring operations"
EVENTS = {
    INSTRUCTIONS: ["Ir"],
    FIRST_LEVEL_MISSES: ["I1mr", "D1mr", "D1mw"],
    LAST_LEVEL_MISSES: ["ILmr", "DLmr", "DLmw"],
    EPOLL_CALLS: ["sysCount"],
}
# These are the entry points of mimalloc that Rust's allocations and reallocations reach.
ALLOCATES = re.compile(r"mi_w?(m|z|re)alloc(_aligned|_small)?")
IN_MIMALLOC = re.compile(r"_?mi_")
# A copy or a comparison is charged to its caller, since a rise of `memcpy` alone would not say where to look.
MEMORY_ROUTINE = re.compile(r"_*(mem(cpy|move|set|cmp)|bcmp)")
# Outside valgrind, the clock is read without a system call.
CLOCK = re.compile(r"_*clock_gettime")


class Cost(NamedTuple):
    """The function's own events or, with a callee, those of its calls to that callee."""

    function: str
    callee: str | None
    calls: int
    events: dict[str, int]


@dataclasses.dataclass
class Profile:
    totals: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    # Each function's name maps to its instructions.
    functions: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)

    def add(self, lines: Iterable[str]) -> None:
        """Adds the output of one process, which ran with `--compress-strings=no`."""
        for cost in _costs(lines):
            if cost.callee is None:
                self._add_own(cost)
            elif ALLOCATES.fullmatch(cost.callee) and not IN_MIMALLOC.match(cost.function):
                self.totals[ALLOCATIONS] += cost.calls
            elif MEMORY_ROUTINE.match(cost.callee) and not MEMORY_ROUTINE.match(cost.function):
                self.functions[cost.function] += cost.events.get("Ir", 0)

    def _add_own(self, cost: Cost) -> None:
        for figure, events in EVENTS.items():
            if figure != EPOLL_CALLS or not CLOCK.match(cost.function):
                self.totals[figure] += sum(cost.events.get(event, 0) for event in events)
        if not MEMORY_ROUTINE.match(cost.function):
            self.functions[cost.function] += cost.events.get("Ir", 0)


def _costs(lines: Iterable[str]) -> Iterator[Cost]:
    names: list[str] = []
    function, callee, calls = "", None, 0
    for line in lines:
        key, _, value = line.rstrip("\n").partition("=")
        if line.startswith("events:"):
            names = line.split()[1:]
        elif key == "fn":
            function = _stable_name(value)
        elif key == "cfn":
            callee = _stable_name(value)
        elif key == "calls":
            calls = int(value.split()[0])
        elif re.match(r"[\d+*-]", line):
            _position, *counts = line.split()
            # Zeros at the end of a line are omitted.
            yield Cost(function, callee, calls, dict(zip(names, map(int, counts), strict=False)))
            callee, calls = None, 0


def _stable_name(symbol: str) -> str:
    """Removes what differs between builds and runs: addresses, hashes, LLVM's suffixes and the depth of recursion."""
    if symbol.startswith("0x"):
        return "(without a symbol)"
    return re.sub(r"::h[0-9a-f]{16}|\[[0-9a-f]{8,16}\]|\.llvm\.\d+|'\d+$", "", symbol)
