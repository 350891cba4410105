"""The Rust tests catch each fault in the crates' mutations/list.txt, and the simulations pass many more seeds."""

import runpy

import pytest

import paths
from harness import run
from harness.commands import run_script

MUTATE = paths.SCRIPTS / "mutate"
CRATES = ["raft", "storage", "broker"]
# scripts/mutate first times the tests without a mutation, so a test has several.
MUTATIONS_PER_TEST = 15
SEEDS, SEEDS_PER_TEST = 10_000, 2000
HOUR = 3600

mutations_of = runpy.run_path(str(MUTATE))["mutations"]


def groups_of_mutations():
    for crate in CRATES:
        names = [mutation.name for mutation in mutations_of(crate)]
        for first in range(0, len(names), MUTATIONS_PER_TEST):
            yield pytest.param(crate, names[first : first + MUTATIONS_PER_TEST], id=f"{crate}-from-{first}")


@pytest.mark.parametrize("crate", CRATES)
def test_every_mutation_has_one_place_in_the_source(crate):
    counts = {each.name: (paths.ROOT / each.file).read_text().count(each.original) for each in mutations_of(crate)}
    assert counts
    assert {name: count for name, count in counts.items() if count != 1} == {}


def test_an_unknown_mutation_is_rejected():
    assert "no-such-fault" in run(MUTATE, "raft", "no-such-fault", status=1).stderr


@pytest.mark.release
@pytest.mark.alone  # a test that is slowed down would count as catching its mutation
@pytest.mark.timeout(3 * HOUR)
@pytest.mark.parametrize(("crate", "names"), list(groups_of_mutations()))
def test_mutations_are_caught(crate, names):
    run_script(MUTATE, crate, *names)


@pytest.mark.release
@pytest.mark.timeout(2 * HOUR)
@pytest.mark.parametrize(("crate", "example"), [("storage", "simulate"), ("raft", "simulate_cluster")])
def test_many_seeds_of_a_crate(crate, example):
    target = ["-p", f"millrace-{crate}", "--example", example]
    run_script("cargo", "run", "--profile", "checked", *target, "--", "--seeds", f"0..{SEEDS}")


@pytest.mark.release
@pytest.mark.alone  # the optimized build and the simulation use every core
@pytest.mark.timeout(3 * HOUR)
@pytest.mark.parametrize("first", range(0, SEEDS, SEEDS_PER_TEST))
def test_many_seeds_of_the_cluster(first):
    simulation = run(MUTATE, "broker", "--build", timeout=2 * HOUR).stdout.strip()
    seeds = {"MILLRACE_CLUSTER_SEEDS": f"{first}..{first + SEEDS_PER_TEST}"}
    result = run(
        simulation, "simulation::tests::fixed", environment=seeds, timeout=HOUR, directory=paths.ROOT / "broker"
    )
    assert "test result: ok. 1 passed" in result.stdout
