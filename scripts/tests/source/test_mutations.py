"""The Rust tests catch each fault in the crates' mutations/list.txt."""

import runpy

import pytest

import paths
from harness import TIMEOUT, run
from harness.commands import run_script

MUTATE = paths.SCRIPTS / "mutate"
CRATES = ["storage", "broker", "raft"]
# scripts/mutate first times the tests without a mutation, so a test has several.
MUTATIONS_PER_TEST = 15
HOUR = 3600

mutate = runpy.run_path(str(MUTATE))
mutations_of = mutate["mutations"]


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


@pytest.mark.on_demand
@pytest.mark.alone  # a test that is slowed down would reach its time limit
@pytest.mark.timeout(3 * HOUR)
@pytest.mark.parametrize(("crate", "names"), list(groups_of_mutations()))
def test_mutations_are_caught(crate, names):
    run_script(MUTATE, crate, *names)


@pytest.mark.parametrize(
    ("body", "limit_seconds"), [("kill -KILL $$", TIMEOUT), ("exec sleep 60", 0.1)], ids=["signal", "limit"]
)
def test_a_killed_test_catches_no_mutation(directory, body, limit_seconds):
    program = directory / "tests"
    program.write_text(f"#!/bin/sh\n{body}\n")
    program.chmod(0o755)
    with pytest.raises(mutate["KilledError"]):
        mutate["failure"](program, directory, mutate["Tests"]("unit tests", ""), limit_seconds)
