"""Running commands and scripts."""

import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

import pytest

import paths
from harness.connection import Fields
from harness.waiting import TIMEOUT
from skips import SKIPPED_STATUS

SHOWN_CHARACTERS = 2000
CLEANUP_SECONDS = 20


def run(
    *command: object,
    data: str = "",
    status: int | None = 0,
    environment: Mapping[str, str] | None = None,
    timeout: float = 2 * TIMEOUT,
    directory: Path | None = None,
) -> subprocess.CompletedProcess[str]:
    """Fails unless the command exits with `status`; None accepts any. `environment` adds to the test's own."""
    result = subprocess.run(
        [str(word) for word in command],
        input=data,
        capture_output=True,
        text=True,
        errors="replace",
        env={**os.environ, **(environment or {})},
        timeout=timeout,
        cwd=directory,
    )
    output = f"{result.stdout[-SHOWN_CHARACTERS:]}\n{result.stderr[-SHOWN_CHARACTERS:]}"
    assert status in (None, result.returncode), f"{result.args} exited with status {result.returncode}:\n{output}"
    return result


def millrace(
    *arguments: object, data: str = "", status: int | None = 0, environment: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    return run(paths.MILLRACE, *arguments, data=data, status=status, environment=environment)


def json_rows(result: subprocess.CompletedProcess[str]) -> list[Fields]:
    """The output of a command with `--json`."""
    return [json.loads(line) for line in result.stdout.split("\n") if line]


def run_script(*command: object, environment: Mapping[str, str] | None = None) -> None:
    """For a script that is a test of its own. Its output is that of the test, and its status 77 is a skip."""
    status = run_group([str(word) for word in command], environment or {}, paths.ROOT)
    if status == SKIPPED_STATUS:
        pytest.skip("this machine cannot run all of the script; -s shows why")
    if status != 0:
        pytest.fail(f"the script exited with status {status}; see its output", pytrace=False)


def run_group(command: Sequence[str], environment: Mapping[str, str], directory: Path) -> int:
    """Returns the exit status. What the command has started ends with it, also after a timeout or an interrupt."""
    variables = {**os.environ, **environment}
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, env=variables, cwd=directory, process_group=0)
    try:
        return process.wait()
    finally:
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(process.pid, signal.SIGTERM)
            process.wait(CLEANUP_SECONDS)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
