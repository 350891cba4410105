"""The simulations pass many more seeds than `cargo test` runs."""

import pytest

from harness.cargo import BUILD_AND_RUN_SECONDS, run_rust_tests
from harness.commands import run_script

SEEDS, SEEDS_PER_TEST = 10_000, 1000

# The optimized build and the simulations use every core.
pytestmark = [pytest.mark.long, pytest.mark.alone, pytest.mark.timeout(BUILD_AND_RUN_SECONDS)]


@pytest.mark.parametrize(("crate", "example"), [("storage", "simulate"), ("raft", "simulate_cluster")])
def test_many_seeds_of_a_crate(crate, example):
    target = ["-p", f"millrace-{crate}", "--example", example]
    run_script("cargo", "run", "--profile", "checked", *target, "--", "--seeds", f"0..{SEEDS}")


@pytest.mark.parametrize("first", range(0, SEEDS, SEEDS_PER_TEST))
def test_many_seeds_of_the_cluster(first):
    seeds = {"MILLRACE_CLUSTER_SEEDS": f"{first}..{first + SEEDS_PER_TEST}"}
    run_rust_tests("--profile", "checked", "--bin", "millrace", "simulation::tests::fixed", environment=seeds)
