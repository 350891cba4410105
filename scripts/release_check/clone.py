"""The clone in which the release check builds and tests, so that the working tree may change meanwhile."""

import fcntl
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from release_check.plan import Plan
from release_check.source import digest, git
from skips import SKIPPED_STATUS

# Tests use these without a `needs` marker.
COMMON_COMPONENTS = {"clients", "disks", "network"}
# These say where the tests run. Any other such variable could change what they test.
KEPT_VARIABLES = {"TEST_DIR", "TEST_PORT"}
REMOVED_PREFIXES = ("TEST_", "PYTEST_", "PYTHONPATH", "MILLRACE_", "CARGO_TARGET_DIR", "CARGO_PROFILE_", "RUSTFLAGS")


def plain_environment() -> dict[str, str]:
    variables = os.environ.items()
    return {name: value for name, value in variables if name in KEPT_VARIABLES or not name.startswith(REMOVED_PREFIXES)}


class Clone:
    """It keeps its builds and its installed components for the next run."""

    def __init__(self, repository: Path, directory: Path, commit: str) -> None:
        self._directory, self._root = directory, directory / "clone"
        self._environment = plain_environment()
        self._root.mkdir(parents=True, exist_ok=True)
        self._lock = os.open(directory / "lock", os.O_CREAT | os.O_WRONLY)
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"scripts/release: another one, or one of its tests, is still running and holds {directory}/lock")
        git(self._root, "init", "--quiet")
        git(self._root, "fetch", "--quiet", "--update-shallow", repository, commit)
        git(self._root, "checkout", "--quiet", "--force", "-B", "main", commit)
        git(self._root, "clean", "--quiet", "--force", "-d")
        self.packages = directory / "candidate"

    def install(self, components: set[str]) -> None:
        self._run("scripts/install", *sorted(COMMON_COMPONENTS | components), accepted={SKIPPED_STATUS})

    def build_packages(self) -> str:
        """Later tests use the packaged binaries. Returns the checksum of the broker."""
        installed = self._directory / "installed"
        for directory in (self.packages, installed):
            shutil.rmtree(directory, ignore_errors=True)
        self._run("cargo", "build", "--release", "--locked")
        self._run("deploy/package", "target/release", self.packages)
        self._run("dpkg-deb", "--extract", *self.packages.glob("*.deb"), installed)
        broker = installed / "usr/bin/millrace"
        variables = {"TEST_PACKAGES": self.packages, "TEST_BINARY": broker, "TEST_BENCH": f"{broker}-bench"}
        self._environment |= {name: str(path) for name, path in variables.items()}
        return digest(broker.read_bytes())

    def test(self, plan: Plan, workers: int) -> None:
        plan.write(file := self._directory / "plan.json")
        options = ["-v", "--long", "-n", workers, f"--release-plan={file}"]
        accepted = {pytest.ExitCode.TESTS_FAILED, SKIPPED_STATUS}
        self._run("scripts/tests/run", "scripts/tests", *options, accepted=accepted)

    def _run(self, *command: object, accepted: set[int] | None = None) -> None:
        words = list(map(str, command))
        process = subprocess.Popen(
            words, stdin=subprocess.DEVNULL, cwd=self._root, env=self._environment, pass_fds=[self._lock]
        )
        try:
            status = process.wait()
        except KeyboardInterrupt:
            process.wait()  # It has got Ctrl-C too, and stops its brokers.
            raise
        if status and status not in (accepted or ()):
            raise subprocess.CalledProcessError(status, " ".join(words))
