"""The options of the histories. pytest accepts them only if it is given this folder or one of its files."""

import pytest

from tests.histories.plan import KINDS
from tests.histories.run import Options

RANDOM_RUNS = 6
TIMEOUT_WITHOUT_FAULTS = 900


def seed_range(text):
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


def kind_names(text):
    names = text.split(",")
    if not set(names) <= KINDS.keys():
        raise ValueError(text)
    return names


def override(text):
    name, value = text.split("=", 1)
    return name, value


def pytest_addoption(parser):
    add = parser.getgroup("histories of test_random_faults.py").addoption
    add("--history-seeds", type=seed_range, metavar="FIRST[-LAST]", help="one run for each, also without --long")
    add("--history-kinds", type=kind_names, default=list(KINDS), help=f"of faults: {','.join(KINDS)}")
    add("--history-seconds", type=float, default=20, help="of faults in each run")
    add = parser.getgroup("all histories").addoption
    add("--history-limit", type=float, default=40, help="seconds for a healthy cluster to accept writes and catch up")
    add("--history-acks", type=int, choices=[-1, 1], default=-1, help="of the plain producers")
    add("--history-override", type=override, action="append", default=[], metavar="NAME=VALUE", help="of every node")
    add("--history-shard-moves", action="store_true", help="move replicas between shards in every run")


def pytest_generate_tests(metafunc):
    """A free seed is None here, since every process must collect the same tests."""
    if "given_seed" not in metafunc.fixturenames:
        return
    option = metafunc.config.getoption
    timeout = pytest.mark.timeout(TIMEOUT_WITHOUT_FAULTS + option("--history-seconds"))
    if seeds := option("--history-seeds"):
        runs = [pytest.param(seed, marks=timeout) for seed in seeds]
    else:
        runs = [pytest.param(None, id=f"free-{run}", marks=[timeout, pytest.mark.long]) for run in range(RANDOM_RUNS)]
    metafunc.parametrize("given_seed", runs)


@pytest.fixture
def options(request):
    option = request.config.getoption
    return Options(
        limit=option("--history-limit"),
        acks=option("--history-acks"),
        overrides=dict(option("--history-override")),
        shard_moves=option("--history-shard-moves"),
    )
