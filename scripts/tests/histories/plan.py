"""Which faults a run has, and which of them may come together."""

import dataclasses

from tests.histories.cluster_faults import (
    Bridge,
    Clock,
    Deafness,
    Dismissal,
    Fault,
    Full,
    Isolation,
    Kill,
    Maintenance,
    Move,
    Pause,
    Power,
    Quota,
    Reserve,
    Stall,
)
from tests.histories.gray_faults import BlockedPort, DeadConnections, HungVolume, SlowDisk, Stutter
from tests.histories.operator_faults import (
    Corruption,
    Deletion,
    Failure,
    Flip,
    Hang,
    Indexes,
    Recovery,
    Repair,
    Replacement,
    Restore,
)
from tests.histories.setups import Setup

# Simultaneous faults begin in this order and end in the opposite one: the first need a running, reachable node.
ALL = [
    *(Maintenance, Quota, Move, Dismissal, Clock, Full, Reserve, DeadConnections, SlowDisk, HungVolume, Stutter),
    *(Kill, Pause, Isolation, Deafness, Bridge, BlockedPort, Power),
    *(Stall, Deletion, Corruption, Flip, Indexes, Repair, Failure, Hang, Restore, Replacement, Recovery),
]
# Every run has so many kinds, however long they take. One that comes alone takes about twice as long, and counts twice.
MIN_KINDS = 3
MAX_SETUP_DRAWS = 1000


def name_of(kind):
    return kind.__name__.lower()


KINDS = {name_of(kind): kind for kind in ALL}


@dataclasses.dataclass(frozen=True)
class Plan:
    """Faults of these kinds follow each other for at least `seconds`."""

    seed: int
    setup: Setup
    kinds: list[type[Fault]]
    seconds: float
    needs_every_kind: bool = False

    def has_enough_kinds(self, drawn, interrupted_repairs):
        if self.needs_every_kind:
            return drawn >= set(self.kinds)
        return sum(1 + kind.alone for kind in drawn) + interrupted_repairs >= min(MIN_KINDS, len(self.kinds))


def possible(kinds, setup):
    return [kind for kind in ALL if kind in kinds and kind.is_possible(setup)]


def with_second_fault(kinds, setup):
    """None with Apache Kafka, whose acknowledged records are not durable."""
    return [kind for kind in kinds if kind.repair_steps and not setup.is_kafka]


def draw_setup(is_kafka, kinds, seed, chance):
    """One in which some of these kinds are possible."""
    for _ in range(MAX_SETUP_DRAWS):
        setup = Setup.draw(seed, chance)
        if is_kafka:
            setup = setup.for_kafka()
        if possible(kinds, setup):
            return setup
    raise ValueError(f"none of {[name_of(kind) for kind in kinds]} is possible with this broker")


def draw_period(kinds, drawn, chance):
    """One node's faults for one period: mostly one, sometimes two or three at once.

    The first is of a new kind while there is one. A run with slow failover begins with the fault that it is for."""
    new = [kind for kind in kinds if kind not in drawn]
    first = Stall if Stall in new else chance.choice(new or kinds)
    if first.alone:
        return [first]
    more = chance.choices([kind for kind in kinds if not kind.alone], k=chance.choice([0, 0, 0, 1, 1, 2]))
    by_area = {kind.area: kind for kind in [*more, first]}
    return [kind for kind in ALL if kind in by_area.values()]
