"""Histories whose seed chooses the setup and the faults. It does not repeat their timing.

To repeat a run: `scripts/tests/run scripts/tests/histories/test_random_faults.py --history-seeds SEED`."""

import random

import pytest

from tests.histories.machines import Machines
from tests.histories.plan import KINDS, Plan, draw_setup, possible
from tests.histories.run import Run

pytestmark = [pytest.mark.isolated, pytest.mark.alone]

MAX_SEED = 1 << 31


def test_history_is_consistent(request, new_cluster, node_type, options, given_seed):
    seed = random.randrange(MAX_SEED) if given_seed is None else given_seed
    chance = random.Random(seed)
    chosen = [KINDS[name] for name in request.config.getoption("--history-kinds")]
    setup = draw_setup(node_type.is_kafka, chosen, seed, chance)
    plan = Plan(seed, setup, possible(chosen, setup), request.config.getoption("--history-seconds"))
    Run(new_cluster(Machines), plan, chance, options).execute()
