"""What scripts/release keeps when it is continued. The build, the packages and the tests are stand-ins."""

import fcntl
import shutil

import pytest

import paths
from harness import run

STAND_INS = {
    "bin/cargo": "",
    "bin/dpkg-deb": "",
    "deploy/package": 'mkdir "$2" && cd "$2" && touch a.deb && sha256sum a.deb >SHA256SUMS',
    "scripts/test": 'grep -q first "${@: -1}" || echo first | tee -a "${@: -1}"; eval "$AFTER_FIRST_TEST"',
}
# File times advance in ticks of the kernel.
EDIT_AND_REVERT = "sleep 0.1; echo >>bin/cargo; git checkout -q bin/cargo"
KILL_RELEASE = "kill -KILL $PPID"


@pytest.fixture
def release(directory):
    checkout = directory / "checkout"
    for name, body in STAND_INS.items():
        file = checkout / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"#!/usr/bin/env bash\n{body}\n")
        file.chmod(0o755)
    shutil.copy(paths.SCRIPTS / "release", checkout / "scripts")
    author = ["-c", "user.name=test", "-c", "user.email=test@millrace.example", "-c", "commit.gpgsign=false"]
    for command in (["init"], ["add", "."], ["commit", "-m", "Add the stand-ins"]):
        run("git", *author, *command, directory=checkout)

    def run_release(after_first_test="", status=0):
        variables = {"CARGO_TARGET_DIR": str(directory), "AFTER_FIRST_TEST": after_first_test}
        command = "PATH=$PWD/bin:$PATH exec env --default-signal scripts/release"
        return run("bash", "-c", command, status=status, environment=variables, directory=checkout)

    return run_release


@pytest.mark.parametrize(
    ("fault", "status", "is_repeated"),
    [
        pytest.param("exit 1", 1, False, id="failed"),
        pytest.param(KILL_RELEASE, -9, False, id="killed"),
        pytest.param("touch notes", 1, False, id="untracked-file"),
        pytest.param(EDIT_AND_REVERT, 1, True, id="edited"),
        pytest.param(f"{EDIT_AND_REVERT}; {KILL_RELEASE}", -9, True, id="edited-and-killed"),
    ],
)
def test_a_passed_test_is_repeated_only_if_the_source_changed(directory, release, fault, status, is_repeated):
    assert "first" in release(fault, status).stdout.split()
    assert not list(directory.glob("releases/*/packages"))
    run("git", "clean", "--force", directory=directory / "checkout")
    assert ("first" in release().stdout.split()) == is_repeated
    assert list(directory.glob("releases/*/packages/a.deb"))


def test_an_edit_keeps_the_results_of_earlier_runs(release):
    release("exit 1", status=1)
    release(EDIT_AND_REVERT, status=1)
    assert "first" not in release().stdout.split()


def test_an_edit_after_ctrl_c_keeps_the_results(directory, release):
    release("kill -INT $PPID $$", status=130)
    run("bash", "-c", EDIT_AND_REVERT, directory=directory / "checkout")
    assert "first" not in release().stdout.split()


def test_nothing_is_released_if_git_cannot_check_the_source(directory, release):
    release("echo corrupt >.git/index", status=1)
    assert not list(directory.glob("releases/*/packages"))


def test_no_release_starts_beside_the_tests_of_a_killed_one(directory, release):
    with (directory / "gate").open("w") as gate:
        fcntl.flock(gate, fcntl.LOCK_EX)
        release(f"exec >&- 2>&-; {KILL_RELEASE}; flock 3 3<../gate", status=-9)
        assert "still running" in release(status=1).stderr
