"""The counted benchmarks read callgrind's output correctly, and fail on a rise."""

import dataclasses
import json
import os
from pathlib import Path

import pytest

import paths
from benchmarks.counts import comparison, measurement
from benchmarks.counts.baseline import COMMITTED_BASELINE, read_baseline
from benchmarks.counts.comparison import Counts
from benchmarks.counts.loads import LOADS
from benchmarks.counts.profile import ALLOCATIONS, EPOLL_CALLS, INSTRUCTIONS, RING_OPERATIONS, Profile
from harness import run

OUTPUT = """
events: Ir Dr Dw I1mr D1mr D1mw ILmr DLmr DLmw sysCount sysTime
fn=append::h0123456789abcdef'2
0 1000 0 0 1 2 3 0 0 4 2
cfn=__memcpy_avx_unaligned_erms
calls=4 0
0 600
cfn=mi_realloc_aligned
calls=6 0
0 50
fn=__memcpy_avx_unaligned_erms
+3 600
fn=mi_realloc_aligned
0 50
cfn=mi_malloc_aligned
calls=6 0
* 0
fn=clock_gettime@@GLIBC_2.17
-1 10 0 0 0 0 0 0 0 0 8
totals: 1660
"""


def test_a_copy_is_charged_to_its_caller_and_nothing_is_counted_twice():
    profile = Profile()
    profile.add(OUTPUT.splitlines())
    counts = comparison.per_operation(profile, 2)
    assert [counts.figures[name] for name in (INSTRUCTIONS, ALLOCATIONS, EPOLL_CALLS)] == [830, 3, 1]
    assert counts.functions == {"append": 800, "mi_realloc_aligned": 25, "clock_gettime@@GLIBC_2.17": 5}


@pytest.mark.parametrize(
    ("figure", "value", "has_risen"),
    [(INSTRUCTIONS, 1009, False), (INSTRUCTIONS, 1011, True), (ALLOCATIONS, 16, True), (RING_OPERATIONS, 2, True)],
)
def test_only_a_rise_beyond_the_noise_fails(figure, value, has_risen):
    baseline = Counts({INSTRUCTIONS: 1000, ALLOCATIONS: 15, RING_OPERATIONS: 1}, {})
    counts = Counts(baseline.figures | {figure: value}, {})
    assert comparison.risen_figures(counts, baseline, 0.01) == ([figure] if has_risen else [])
    assert comparison.risen_figures(baseline, counts, 0.01) == []


def test_the_committed_baseline_has_every_figure_of_every_load():
    figures = {name: set(counts.figures) for name, counts in read_baseline(COMMITTED_BASELINE).items()}
    assert figures == {name: set(comparison.TOLERANCES) for name in LOADS}


def test_a_figure_without_a_baseline_is_a_problem():
    assert comparison.problems(Counts({INSTRUCTIONS: 1}, {}), Counts({}, {}), 0) == ["the baseline has no instructions"]


@pytest.mark.parametrize("figures", [None, {INSTRUCTIONS: float("nan")}, {INSTRUCTIONS: "1"}, {"cycles": 1}])
def test_an_invalid_baseline_is_rejected(directory, figures):
    file = directory / "baseline.json"
    file.write_text(json.dumps({"tiny": {"figures": figures, "functions": {}}}))
    with pytest.raises(ValueError, match="'tiny'"):
        read_baseline(file)


@pytest.fixture
def broker_with_symbols(monkeypatch):
    """The packaged broker is stripped, so the release check counts the build from which it was made."""
    if installed := os.environ.get("TEST_INSTALLED"):
        monkeypatch.setattr(paths, "MILLRACE", Path(installed) / "millrace")


@pytest.mark.long
@pytest.mark.needs("counters")
@pytest.mark.usefixtures("broker_with_symbols")
@pytest.mark.parametrize("name", LOADS)
def test_a_load_runs_on_real_nodes(name):
    counts = measurement.count_under_callgrind(name, dataclasses.replace(LOADS[name], warm_up_rounds=1, rounds=1))
    assert counts.figures[ALLOCATIONS] >= 1
    assert any("millrace::" in function for function in counts.functions)


@pytest.mark.long
@pytest.mark.needs("counters")
@pytest.mark.usefixtures("broker_with_symbols")
def test_the_command_fails_on_a_rise_and_names_the_function(directory):
    file = directory / "baseline.json"
    command = [paths.SCRIPTS / "benchmark", "counts", "tiny", "--baseline", file]
    options = {"environment": {"TEST_BINARY": str(paths.MILLRACE), "TEST_DIR": str(directory)}, "timeout": 400}
    run(*command, "--save", **options)
    saved = json.loads(file.read_text())
    functions = saved["tiny"]["functions"]
    largest = max(functions, key=functions.get)
    saved["tiny"]["figures"][INSTRUCTIONS] -= functions.pop(largest)
    file.write_text(json.dumps(saved))
    result = run(*command, status=1, **options)
    assert "FAILED tiny: more instructions" in result.stderr
    assert f"instructions in {largest}" in result.stdout
