"""Which results of scripts/release count, and which cases it runs. The build and the packages are stand-ins."""

import fcntl
import os
import shutil

import pytest

import paths
from harness import run
from release_check import results
from release_check.source import Source

COPIED = ["release", "release_check", "harness", "lib", "differential", "clients/java", "pyproject.toml", "tests/run"]
# A case logs its name, and fails or skips if the environment says so.
CASE = """
import os, pytest
pytestmark = [pytest.mark.alone, {markers}]

def test_{name}():
    with open(os.environ["STARTED_CASES"], "a") as log:
        print("{name}", file=log)
    exec(os.environ.get("IN_{name}", ""))
"""
DEFAULT, SOAK, OUTAGE, MUTATION = "default", "soak", "outage", "mutations_are_caught"
FILES = {
    ".gitignore": ".cache\n__pycache__\n/target",
    "Cargo.toml": 'workspace.package.version = "1.0.0"',
    "bin/cargo": "#!/bin/sh",
    "bin/dpkg-deb": '#!/bin/sh\ninstall -D /dev/null "$3/usr/bin/millrace"',
    "deploy/package": '#!/bin/sh\ninstall -D /dev/null "$2/a.deb"',
    "scripts/install": f'#!/bin/sh\nln -sfn "{paths.CACHE}" "$(dirname "$0")/.cache"',
    "scripts/tests/manual/test_a.py": CASE.format(name=DEFAULT, markers="") + 'PAGE = "README.md"',
    "scripts/tests/soak/test_a.py": CASE.format(name=SOAK, markers="pytest.mark.long"),
    "scripts/tests/healing/test_a.py": CASE.format(name=OUTAGE, markers="pytest.mark.long"),
    "scripts/tests/source/test_a.py": CASE.format(name=MUTATION, markers="pytest.mark.release"),
}
GIT = ["git", "-c", "user.name=test", "-c", "user.email=test@millrace.example", "-c", "commit.gpgsign=false"]
FAIL = "assert False"


class Checkout:
    def __init__(self, directory):
        self.root, self._log = directory / "checkout", directory / "started"
        (self.root / "scripts").mkdir(parents=True)
        run("cp", "-r", "--parents", *COPIED, self.root / "scripts", directory=paths.SCRIPTS)
        shutil.rmtree(self.root / results.DIRECTORY, ignore_errors=True)
        run(*GIT, "init", directory=self.root)
        self.commit(FILES)

    def commit(self, files):
        for name, text in files.items():
            run("install", "-D", "/dev/stdin", self.root / name, data=f"{text}\n")
        for command in (["add", "."], ["commit", "-m", "Change the source"]):
            run(*GIT, *command, directory=self.root)

    def release(self, *arguments, status=0, faults=None, script="scripts/release"):
        """Returns the cases that have started."""
        self._log.write_text("")
        variables = {f"IN_{name}": code for name, code in (faults or {}).items()}
        variables |= {"STARTED_CASES": str(self._log), "PATH": f"{self.root}/bin:{os.environ['PATH']}"}
        command = ["env", "-u", "CARGO_TARGET_DIR", self.root / script, *arguments]
        result = run(*command, status=status, environment=variables, directory=self.root)
        self.output = result.stdout + result.stderr
        return set(self._log.read_text().split())

    def has_packages(self):
        return any(self.root.glob("target/releases/*/packages/a.deb"))


@pytest.fixture
def checkout(directory):
    return Checkout(directory)


def test_another_machine_continues_and_a_fix_repeats_the_default_and_the_failed_cases(checkout):
    assert checkout.release("run", "packages", "soak") == {DEFAULT, SOAK}
    checkout.commit({})
    shutil.rmtree(checkout.root / "target")
    assert checkout.release(status=1, faults={OUTAGE: FAIL}) == {OUTAGE, MUTATION}
    assert "test_outage: failed\n" in checkout.output
    assert not checkout.has_packages()

    checkout.commit({"broker/main.rs": "fixed"})
    assert checkout.release() == {DEFAULT, OUTAGE}
    assert "test_soak: passed on an earlier source\n" in checkout.output
    assert "test_outage: passed, but only in attempt 2\n" in checkout.output, "the broker's checksum is the same"
    assert checkout.has_packages()
    assert checkout.release("run", "mutations", "--repeat", "source/", status=1, faults={MUTATION: FAIL}) == {MUTATION}
    checkout.release("status")

    checkout.commit({"Cargo.toml": 'workspace.package.version = "1.1.0"'})
    checkout.release("status", status=1)
    assert "test_soak: not run\n" in checkout.output


def test_a_skip_and_a_kill_are_no_pass_and_a_failure_is_repeated_only_on_request(checkout):
    assert not checkout.release("run", "soak", "--minutes", 0, status=1)
    for fault in ("os.kill(os.getpid(), 9)", "pytest.skip()", FAIL):
        assert checkout.release("run", "soak", status=1, faults={SOAK: fault}) == {SOAK}
    assert not checkout.release("run", "soak", status=1)
    assert checkout.release("run", "soak", "--repeat", "test_soak") == {SOAK}
    assert "test_soak: passed, but only in attempt 2\n" in checkout.output


def test_a_change_outdates_only_the_folders_that_depend_on_it(checkout):
    for file, folders in {
        f"{results.DIRECTORY}/soak.jsonl": set(),
        "README.md": {"manual", "source"},
        "scripts/benchmarks/capacity.py": {"source"},
        "scripts/tests/healing/data": {"healing", "source"},
        "scripts/tests/soak/data": {"soak", "source"},
        "Cargo.lock": {"manual", "soak", "healing", "source"},
    }.items():
        before = Source(checkout.root).inputs
        checkout.commit({file: "changed"})
        assert {folder for folder, _ in Source(checkout.root).inputs.items() - before.items()} == folders, file


def test_the_first_share_has_the_case_that_has_waited_longest(checkout):
    checkout.release("run", "outages")
    assert checkout.release("scripts/tests", "--share", 0, script="scripts/tests/run") == {DEFAULT, SOAK}


def test_nothing_runs_beside_another_run_or_with_uncommitted_changes(checkout):
    (releases := checkout.root / "target/releases").mkdir(parents=True)
    with (releases / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert not checkout.release(status=1)
    assert "still running" in checkout.output
    (checkout.root / "notes").touch()
    assert not checkout.release(status=1)
    assert "?? notes" in checkout.output
