"""Histories with fixed setups, which together have every kind of fault."""

import dataclasses
import random

import pytest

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
from tests.histories.machines import Machines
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
from tests.histories.plan import ALL, Plan, name_of, possible
from tests.histories.run import Run
from tests.histories.setups import Burst, Setup

SECONDS = 10


def fixed_plan(seed, kinds, **setup):
    return Plan(seed, Setup(**setup), kinds, SECONDS, needs_every_kind=True)


PLANS = [
    fixed_plan(
        3056,
        [Dismissal, Deafness, DeadConnections, Repair, Failure],
        file_system="ext4",
        shards=3,
        mailbox_messages=64,
        burst=Burst(200, 5),
        write_budget=1000,
        header_validation=True,
    ),
    fixed_plan(
        3057,
        [Isolation, Power, Hang, Replacement],
        file_system="xfs",
        shards=2,
        mailbox_messages=1024,
        burst=Burst(200, 20),
        separate_controller=True,
        write_budget=200,
    ),
    fixed_plan(
        3058,
        [Kill, Bridge, Stutter, Deletion, Flip],
        file_system="xfs",
        shards=2,
        mailbox_messages=1024,
        burst=Burst(200, 20),
        separate_controller=True,
        header_validation=True,
        shard_moves=True,
    ),
    fixed_plan(
        3010,
        [Quota, Pause, SlowDisk, Indexes, Recovery],
        slow_volumes=True,
        file_system="xfs",
        shards=4,
        mailbox_messages=64,
        burst=Burst(100, 10),
        header_validation=True,
        shard_moves=True,
    ),
    fixed_plan(
        3011,
        [Maintenance, Move, Full, Reserve, BlockedPort, Restore],
        lossy_topics=True,
        file_system="ext4",
        shards=4,
        mailbox_messages=16,
        burst=Burst(100, 10),
        separate_controller=True,
        write_budget=1000,
    ),
    fixed_plan(
        3012,
        [Clock, HungVolume, Stall, Corruption],
        slow_volumes=True,
        file_system="ext4",
        shards=1,
        mailbox_messages=16,
        burst=Burst(300, 3),
        slow_failover=True,
        write_budget=200,
    ),
]


@pytest.mark.isolated
@pytest.mark.alone
@pytest.mark.parametrize(
    "plan",
    [pytest.param(plan, marks=[] if Kill in plan.kinds else pytest.mark.long) for plan in PLANS],
    ids=lambda plan: "-".join(map(name_of, plan.kinds)),
)
def test_history_is_consistent(new_cluster, node_type, options, plan):
    if node_type.is_kafka:
        setup = plan.setup.for_kafka()
        plan = dataclasses.replace(plan, setup=setup, kinds=possible(plan.kinds, setup))
    effective = Run(new_cluster(Machines), plan, random.Random(plan.seed), options).execute()
    assert effective == set(plan.kinds)


def subclasses(base):
    return {descendant for child in base.__subclasses__() for descendant in (child, *subclasses(child))}


def test_the_plans_have_every_kind_of_fault():
    assert {kind for kind in subclasses(Fault) if not kind.__subclasses__()} <= set(ALL)
    assert {kind for plan in PLANS for kind in possible(plan.kinds, plan.setup)} == set(ALL)


def test_the_plans_have_every_variant_of_the_setup():
    setups = [plan.setup for plan in PLANS]
    assert {setup.file_system for setup in setups} == {"ext4", "xfs"}
    assert {setup.shards for setup in setups} >= {1, 2, 4}
    flags = ("separate_controller", "shard_moves", "slow_failover", "lossy_topics", "header_validation", "slow_volumes")
    for flag in flags:
        assert {getattr(setup, flag) for setup in setups} == {False, True}, flag
