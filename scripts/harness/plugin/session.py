"""The processes of a run: their signals and limits, the ports and directories of workers, and status 77 for skips."""

import resource
import shlex
import subprocess
import sys
from collections.abc import Sequence

import execnet
import pytest

import paths
from harness.interrupts import interrupt_on_termination
from harness.ports import PORTS_PER_PROCESS
from skips import SKIPPED_STATUS

OWN_MOUNTS = ["unshare", "--mount"]


def pytest_configure() -> None:
    interrupt_on_termination()
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes(specs: Sequence[execnet.XSpec]) -> None:
    """A new mount namespace keeps every file system alive that it saw, so a worker must not see those of another."""
    may_mount = subprocess.run([*OWN_MOUNTS, "true"], capture_output=True).returncode == 0
    for index, spec in enumerate(specs):
        spec.env["TEST_PORT"] = str(paths.FIRST_PORT + index * PORTS_PER_PROCESS)
        spec.env["TEST_DIR"] = str(paths.SCRATCH / f"worker-{index}")
        if may_mount:
            spec.python = shlex.join([*OWN_MOUNTS, sys.executable])


def pytest_sessionfinish(session: pytest.Session) -> None:
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter and reporter.stats.get("skipped") and session.exitstatus == pytest.ExitCode.OK:
        session.exitstatus = SKIPPED_STATUS
