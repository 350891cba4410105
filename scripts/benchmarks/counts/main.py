"""Counts what one operation costs the release build, and fails if that has risen beyond the load's noise.

The machine need not be idle. TEST_BINARY names another binary. bench/COUNTS.md describes the method."""

import argparse
import fcntl
import shutil
import sys
import time
import traceback
from pathlib import Path

import paths
from benchmarks.counts import comparison, counters, measurement
from benchmarks.counts.baseline import COMMITTED_BASELINE, read_baseline, save_counts
from benchmarks.counts.comparison import Counts
from benchmarks.counts.loads import LOADS
from skips import skip_script

NO_COUNTS = Counts({}, {})


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("scripts/benchmark counts", description=__doc__)
    parser.add_argument("loads", nargs="*", metavar="LOAD", help=f"by default all of: {', '.join(LOADS)}")
    parser.add_argument(
        "--baseline", type=Path, default=COMMITTED_BASELINE, metavar="FILE", help="by default bench/counts.json"
    )
    parser.add_argument("--save", action="store_true", help="write the counts to the baseline, and accept any rise")
    arguments = parser.parse_args(words)
    arguments.loads = arguments.loads or list(LOADS)
    if unknown := [name for name in arguments.loads if name not in LOADS]:
        parser.error(f"unknown load '{unknown[0]}'; choose from {', '.join(LOADS)}")
    if not arguments.baseline.parent.is_dir():
        parser.error(f"there is no directory {arguments.baseline.parent}")
    try:
        baseline = read_baseline(arguments.baseline)
    except (OSError, ValueError) as error:
        parser.error(f"{arguments.baseline} is not a baseline: {error}")
    if not arguments.save and (missing := [name for name in arguments.loads if name not in baseline]):
        parser.error(f"{arguments.baseline} has no counts of '{missing[0]}'; --save records them")
    return arguments


def count(arguments: argparse.Namespace) -> None:
    if not shutil.which("valgrind"):
        sys.exit("valgrind is not installed; run `scripts/install counters` as root")
    has_tracepoints = counters.has_tracepoints()
    measurement.PROFILES.mkdir(parents=True, exist_ok=True)
    with (measurement.PROFILES / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"another run uses {paths.SCRATCH}; give this one its own TEST_DIR and TEST_PORT")
        failures = [
            f"FAILED {name}: {problem}"
            for name in arguments.loads
            for problem in _count_load(name, arguments, has_tracepoints)
        ]
    print(f"The profiles for callgrind_annotate are in {measurement.PROFILES}")
    if failures:
        sys.exit("\n".join(failures))
    if not has_tracepoints:
        skip_script("nothing was counted on io_uring, which needs perf, root and the tracepoints of Linux 6.4")


def _count_load(name: str, arguments: argparse.Namespace, has_tracepoints: bool) -> list[str]:
    """Prints the counts, and returns the problems."""
    load, began = LOADS[name], time.monotonic()
    try:
        counts = measurement.count_under_callgrind(name, load)
        if has_tracepoints:
            counts.figures.update(measurement.count_on_io_uring(name, load).figures)
    except AssertionError, OSError:
        traceback.print_exc()
        return [f"the load did not complete; the nodes' logs are in {measurement.directory_of(name)}"]
    before = read_baseline(arguments.baseline).get(name, NO_COUNTS)
    print(f"{name}: {load.operation} (counted in {time.monotonic() - began:.0f} s)")
    print(*comparison.report(counts, before, load.noise), sep="\n", flush=True)
    if not arguments.save:
        return comparison.problems(counts, before, load.noise)
    # A figure that this machine cannot count keeps its value.
    save_counts(arguments.baseline, name, Counts(before.figures | counts.figures, counts.functions))
    return []
