"""Which faults a run of test-histories has, and which of them may come together."""
from __future__ import annotations

import random

from cluster_faults import Bridge, Clock, Deafness, Dismissal, Fault, Full, Isolation, Kill, Move, Pause, Power, Stall
from history_setup import Setup
from operator_faults import Corruption, Deletion, Failure, Flip, Hang, Indexes, Recovery, Repair, Replacement, Restore

# Faults at once begin in this order and end in the opposite one: the first need a node that runs and is heard.
ALL: list[type[Fault]] = [
    Move, Dismissal, Clock, Full, Kill, Pause, Isolation, Deafness, Bridge, Power,
    Stall, Deletion, Corruption, Flip, Indexes, Repair, Failure, Hang, Restore, Replacement, Recovery,
]
KINDS = {kind.__name__.lower(): kind for kind in ALL}


def possible(kinds: list[str], setup: Setup) -> list[type[Fault]]:
    return [kind for name, kind in KINDS.items() if name in kinds and kind.is_possible(setup)]


def with_second_fault(kinds: list[type[Fault]], setup: Setup) -> list[type[Fault]]:
    """None with Apache Kafka, whose acknowledged records are not durable."""
    return [kind for kind in kinds if kind.repair_steps and setup.kind == "millrace"]


def draw_setup(side: str, kinds: list[str], seed: int, chance: random.Random) -> Setup:
    """One in which some of these kinds are possible."""
    for _ in range(1000):
        setup = Setup.draw(side, seed, chance)
        if possible(kinds, setup):
            return setup
    raise ValueError(f"none of {kinds} is possible with {side}")


def draw_period(kinds: list[type[Fault]], had: set[type[Fault]], chance: random.Random) -> list[type[Fault]]:
    """One node's faults for one period: mostly one, sometimes two or three at once. The first is of a new kind while there is one, and a
    run with slow failover begins with the fault that it is for."""
    new = [kind for kind in kinds if kind not in had]
    first = Stall if Stall in new else chance.choice(new or kinds)
    if first.alone:
        return [first]
    more = chance.choices([kind for kind in kinds if not kind.alone], k=chance.choice([0, 0, 0, 1, 1, 2]))
    by_area = {kind.area: kind for kind in [*more, first]}
    return [kind for kind in ALL if kind in by_area.values()]
