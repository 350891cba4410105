"""Measures the release build, and writes each finished section to bench/RESULTS.md and its figures to README.md.

Without a name it measures the sections that the page lacks for this version, so an interrupted run continues, also on
another machine. Together those take up to two hours, and need root, two cores, 50 GB of disk and an idle machine.
TEST_BINARY and TEST_BENCH name other binaries. bench/MEASURING.md has the details."""

import argparse
import hashlib
import json
import os
import shutil
import subprocess
import sys
import time
import traceback
from pathlib import Path

import pytest

import paths
from benchmarks import origin, page
from benchmarks.counts import main as counts
from benchmarks.progress import Progress
from benchmarks.replication import command as replication_rows
from benchmarks.rivals import Options
from benchmarks.volumes import command as volume_rows
from harness.interrupts import interrupt_on_termination

PUBLISHED_RUNS, PUBLISHED_LONG_RUNS = 5, 3
SECTIONS = page.SECTIONS | page.UNPUBLISHED_SECTIONS
FREE_GIGABYTES_MIN, VOLUMES_FREE_GIGABYTES_MIN = 50, 20
ON_SIMULATED_VOLUMES = {"volumes", "replication"}
NEED_ROOT = {"limited-disks", "events", *ON_SIMULATED_VOLUMES}
ROW_COMMANDS = {"volume-rows": volume_rows, "replication-rows": replication_rows}
# The generator's reports of each section's last run, and the finished parts of an incomplete one.
REPORTS = paths.CACHE / "benchmarks"
# These print their figures, and take the options of scripts/tests/run.
FEATURES = {
    "java-producer": "test_java_producer.py",
    "many-ids": "test_many_ids.py",
    "stalls": "test_stalls.py",
}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "scripts/benchmark",
        description=__doc__,
        epilog="scripts/benchmark counts [LOAD...] counts the instructions of each operation, also on a busy machine. "
        "scripts/benchmark volume-rows ROW... prints single runs of the section volumes, and replication-rows those "
        "of the section replication. "
        f"scripts/benchmark FEATURE [PYTEST_OPTION...] prints the figures of one feature: {', '.join(FEATURES)}",
    )
    parser.add_argument(
        "sections",
        nargs="*",
        metavar="SECTION",
        help=f"{', '.join(page.SECTIONS)}; these are only printed: {', '.join(page.UNPUBLISHED_SECTIONS)}",
    )
    parser.add_argument(
        "--runs",
        type=int,
        default=PUBLISHED_RUNS,
        help=f"the default is {PUBLISHED_RUNS}, which means {PUBLISHED_LONG_RUNS} in the sections with long runs; "
        "with another number, the page is not written",
    )
    parser.add_argument(
        "--other", type=Path, metavar="BINARY", help="print the ratios over this build, and do not write the page"
    )
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.sections if name not in SECTIONS]:
        parser.error(f"unknown section '{unknown[0]}'; choose from {', '.join(SECTIONS)}")
    if arguments.runs < 1:
        parser.error("--runs must be at least 1")
    if arguments.other and not arguments.other.is_file():
        parser.error(f"--other: there is no file {arguments.other}")
    if len(os.sched_getaffinity(0)) < 2:
        parser.error("the brokers and the generator need a core each")
    sections = set(arguments.sections or page.SECTIONS)
    if os.geteuid() != 0 and sections & NEED_ROOT:
        parser.error("limited-disks, volumes, replication and events need root; without it, name the other sections")
    if arguments.other and not arguments.sections:
        parser.error("--other needs a section: one-broker, three-brokers, volumes or replication")
    paths.SCRATCH.mkdir(parents=True, exist_ok=True)
    gigabytes = VOLUMES_FREE_GIGABYTES_MIN if sections <= ON_SIMULATED_VOLUMES else FREE_GIGABYTES_MIN
    if shutil.disk_usage(paths.SCRATCH).free < gigabytes * 10**9:
        parser.error(f"{paths.SCRATCH} needs {gigabytes} GB of free space; TEST_DIR names another directory")
    return arguments


def build(*options: str) -> None:
    if "TEST_BINARY" not in os.environ:
        subprocess.run(["cargo", "build", "--release", "--target-dir", "target", *options], cwd=paths.ROOT, check=True)
    elif not paths.MILLRACE.is_file():
        sys.exit(f"TEST_BINARY: there is no file {paths.MILLRACE}")


def count(options: list[str]) -> None:
    arguments = counts.parse_arguments(options)
    interrupt_on_termination()
    build("--bin", "millrace")
    counts.count(arguments)


def measure_rows(name: str, options: list[str]) -> None:
    command = ROW_COMMANDS[name]
    arguments = command.parse_arguments(options)
    interrupt_on_termination()
    build()
    command.measure(arguments)


def measure_feature(name: str, options: list[str]) -> None:
    build()
    runner = paths.SCRIPTS / "tests/run"
    release_build = {"TEST_BINARY": str(paths.MILLRACE), "TEST_BENCH": str(paths.BENCH)}
    file = Path(__file__).with_name(FEATURES[name])
    os.execve(runner, [str(runner), "-s", "--long", str(file), *options], os.environ | release_build)


def main() -> None:
    if sys.argv[1:2] == ["counts"]:
        return count(sys.argv[2:])
    if sys.argv[1:] and sys.argv[1] in ROW_COMMANDS:
        return measure_rows(sys.argv[1], sys.argv[2:])
    if sys.argv[1:] and sys.argv[1] in FEATURES:
        measure_feature(sys.argv[1], sys.argv[2:])
    arguments = parse_arguments()
    interrupt_on_termination()
    build()
    measured = origin.read()
    is_published = arguments.runs == PUBLISHED_RUNS and not arguments.other
    try:
        missing = page.missing_sections(measured)
    except ValueError as error:
        sys.exit(f"{page.PAGE}: {error}")
    names = arguments.sections or (missing if is_published else list(page.SECTIONS))
    print(f"commit {measured.commit}; sections to measure: {', '.join(names) or 'none'}", flush=True)
    # The finished parts of a section are reused only with the same broker.
    broker_digest = hashlib.sha256(paths.MILLRACE.read_bytes()).hexdigest()[:16]
    reports = REPORTS / f"{broker_digest}-{arguments.runs}-runs"
    reports.mkdir(parents=True, exist_ok=True)
    long_runs = PUBLISHED_LONG_RUNS if arguments.runs == PUBLISHED_RUNS else arguments.runs
    other_build = arguments.other and arguments.other.resolve()
    failed = []
    for name in names:
        options = Options(arguments.runs, long_runs, other_build, Progress(reports / name))
        began = time.monotonic()
        try:
            results = SECTIONS[name].measure(options)
            print(f"the section {name} took {(time.monotonic() - began) / 60:.1f} minutes", flush=True)
            (reports / f"{name}.json").write_text(json.dumps(results))
            print(SECTIONS[name].render(results), flush=True)
            if is_published and name in page.SECTIONS:
                page.write(name, results, measured)
                page.update_readme()
            options.progress.clear()
        except Exception, pytest.skip.Exception:  # the harness skips without a loop device or a cgroup
            traceback.print_exc()
            failed.append(name)
    if failed:
        sys.exit(f"these sections have failed: {', '.join(failed)}")
    if is_published and (missing := page.missing_sections(measured)):
        print(f"bench/RESULTS.md lacks these sections for version {measured.version}: {', '.join(missing)}")


if __name__ == "__main__":
    main()
