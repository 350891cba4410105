"""Builds the packages of the current commit and runs every test, in a clone below target/releases.

Without a command it runs all parts, and copies the packages to target/releases/COMMIT/packages if they pass. A run
continues where the last one stopped. Commit scripts/release_check/results to continue on another machine."""

import argparse
import dataclasses
import json
import math
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import paths
from release_check import results, status
from release_check.clone import Clone, plain_environment
from release_check.parts import PARTS, Case, Part, part_of
from release_check.plan import Plan
from release_check.source import Source, uncommitted_changes
from release_check.states import state_of

RELEASES = paths.ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "releases"
PARTS_BY_NAME = {part.name: part for part in PARTS}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("scripts/release", description=__doc__)
    commands = parser.add_subparsers(dest="command")
    commands.add_parser("status", help="name every case without a pass, and exit with 0 if there is none")
    run = commands.add_parser("run", help="run the cases of some parts that have no result yet")
    run.add_argument("parts", nargs="+", choices=PARTS_BY_NAME, metavar="PART", help=", ".join(PARTS_BY_NAME))
    run.add_argument(
        "--minutes", type=float, default=math.inf, help="start no case that would end later, by its last duration"
    )
    run.add_argument(
        "--repeat",
        action="append",
        default=[],
        metavar="TEXT",
        help="also run the cases with this text in their names that have failed, or passed on an earlier source",
    )
    return parser.parse_args()


def collect_cases() -> list[Case]:
    with tempfile.NamedTemporaryFile() as file:
        tests = paths.SCRIPTS / "tests"
        command = [str(tests / "run"), str(tests), "--long", "--collect-only", "-qq", f"--list-cases={file.name}"]
        subprocess.check_output(command, env=plain_environment(), text=True)
        return [Case(**fields) for fields in json.load(file)]


@dataclasses.dataclass
class Check:
    source: Source
    cases: list[Case]

    def run(self, clone: Clone, part: Part, deadline: float, repeated: list[str]) -> None:
        known, file = results.read_all(paths.ROOT), results.file_of(paths.ROOT, part.name)
        cases = [case for case in self.cases if part_of(case) == part]
        start_before = {case.name: deadline - (known[case.name].seconds if case.name in known else 0) for case in cases}

        def is_due(case: Case) -> bool:
            is_requested = any(text in case.name for text in repeated)
            state = state_of(case, known.get(case.name), self.source)
            return state.is_due(is_requested) and time.time() < start_before[case.name]

        if not (due := list(filter(is_due, cases))):
            return
        began = time.monotonic()
        results.write(file, {case.name: known[case.name] for case in cases if case.name in known})
        clone.install({component for case in due for component in case.components})
        binary = clone.build_packages() if part.needs_packages else ""
        for runs_alone, workers in ((True, 0), (False, part.workers)):
            if inputs := {case.name: self.source.inputs[case.folder] for case in due if case.runs_alone == runs_alone}:
                clone.test(Plan(str(file), self.source.version, binary, inputs, start_before), workers)
        print(f"{part.name}: this run took {(time.monotonic() - began) / 60:.0f} min with its builds", flush=True)

    def report(self, parts: list[Part]) -> list[Part]:
        return status.report(parts, self.cases, results.read_all(paths.ROOT), self.source)

    def report_all(self) -> bool:
        """Returns whether the source may be released."""
        return not any(part.blocks_release for part in self.report(PARTS))


def release(check: Check, clone: Clone) -> bool:
    for part in sorted(PARTS, key=lambda part: (not part.follows_changes, not part.blocks_release)):
        check.run(clone, part, math.inf, [])
    if not check.report_all():
        return False
    checksum = clone.build_packages()
    packages = shutil.copytree(clone.packages, RELEASES / check.source.commit / "packages", dirs_exist_ok=True)
    print(f"the broker has the checksum {checksum}; the packages are in {packages}")
    return True


def main() -> bool:
    arguments, began = parse_arguments(), time.time()
    if changes := uncommitted_changes(paths.ROOT):
        sys.exit(f"scripts/release: commit or remove these changes:\n{changes}")
    check = Check(Source(paths.ROOT), collect_cases())
    if arguments.command == "status":
        return check.report_all()
    clone = Clone(paths.ROOT, RELEASES, check.source.commit)
    if arguments.command is None:
        return release(check, clone)
    parts = [PARTS_BY_NAME[name] for name in arguments.parts]
    for text in arguments.repeat:
        if not any(text in case.name and part_of(case) in parts for case in check.cases):
            sys.exit(f"scripts/release: no case of these parts has '{text}' in its name")
    for part in parts:
        check.run(clone, part, began + arguments.minutes * 60, arguments.repeat)
    return not check.report(parts)


if __name__ == "__main__":
    try:
        sys.exit(0 if main() else 1)
    except subprocess.CalledProcessError as error:
        sys.exit(f"{error.output or ''}scripts/release: {error}")
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
