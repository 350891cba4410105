"""The simulations pass many more seeds than `cargo test` runs."""

import pytest

from harness.cargo import BUILD_AND_RUN_SECONDS, OPTIMIZED, run_rust_tests
from harness.commands import run_script

SEEDS, SEEDS_OF_LONG_TESTS, SEEDS_PER_TEST = 10_000, 2000, 1000
# Their time is simulated, so they can take the CPU time that other tests leave.
IDLE_PRIORITY = ("nice", "-n", "19")
RANGES = [
    pytest.param(
        f"{first}..{first + SEEDS_PER_TEST}",
        id=str(first),
        marks=[pytest.mark.on_demand] if first >= SEEDS_OF_LONG_TESTS else [],
    )
    for first in range(0, SEEDS, SEEDS_PER_TEST)
]

pytestmark = [pytest.mark.long, pytest.mark.early, pytest.mark.timeout(BUILD_AND_RUN_SECONDS)]


@pytest.mark.parametrize("seeds", RANGES)
@pytest.mark.parametrize(("crate", "example"), [("storage", "simulate"), ("raft", "simulate_cluster")])
def test_many_seeds_of_a_crate(crate, example, seeds):
    run_script(*IDLE_PRIORITY, "cargo", "run", "-p", f"millrace-{crate}", "--example", example, "--", "--seeds", seeds)


@pytest.mark.parametrize(
    ("test", "seeds"),
    [
        *(pytest.param("fixed", *seeds.values, id=seeds.id, marks=seeds.marks) for seeds in RANGES),
        pytest.param("the_rule", f"0..{SEEDS_PER_TEST}", id="sick-replicas"),
    ],
)
def test_many_seeds_of_the_cluster(test, seeds):
    environment = {"MILLRACE_CLUSTER_SEEDS": seeds}
    selection = ["--bin", "millrace", f"simulation::tests::{test}"]
    run_rust_tests(*OPTIMIZED, *selection, environment=environment, launcher=IDLE_PRIORITY)
