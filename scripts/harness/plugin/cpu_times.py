"""The option `--cpu-times`: records the CPU time of each test, with that of the processes that it uses."""

import collections
import contextlib
import os
import time
from collections.abc import Generator
from pathlib import Path

import pytest

from process import TICKS

# These are fields of /proc/PID/stat, counted after the name. The times include the children that were waited for.
PARENT, TIMES = 1, slice(11, 15)


def pytest_addoption(parser: pytest.Parser) -> None:
    description = "append each test's CPU seconds, elapsed seconds and name to this file"
    parser.addoption("--cpu-times", type=Path, metavar="FILE", help=description)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """The setup of a shared fixture is charged to the first test that uses it."""
    if not (file := item.config.getoption("--cpu-times")):
        return (yield)
    cpu_before, began = _cpu_seconds_with_descendants(), time.monotonic()
    result = yield
    cpu, elapsed = _cpu_seconds_with_descendants() - cpu_before, time.monotonic() - began
    with file.open("a") as times:
        times.write(f"{cpu:.2f}\t{elapsed:.2f}\t{item.nodeid}\n")
    return result


def _cpu_seconds_with_descendants() -> float:
    """A process that outlives its parent is no descendant, and is not counted."""
    ticks: dict[int, int] = {}
    children: dict[int, list[int]] = collections.defaultdict(list)
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):  # the process has ended
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            ticks[pid] = sum(map(int, fields[TIMES]))
            children[int(fields[PARENT])].append(pid)

    def with_descendants(pid: int) -> int:
        return ticks[pid] + sum(map(with_descendants, children[pid]))

    return with_descendants(os.getpid()) / TICKS
