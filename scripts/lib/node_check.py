"""The check of every node after a test: an unexpected exit, a panic or an unlisted ERROR line fails the test."""
import atexit
import collections
import os
import pathlib
import re
import signal
import subprocess
from collections.abc import Iterable
from typing import BinaryIO

from process import Process
from skips import Skipped

ERROR_LINE = re.compile(r'^\S+Z +ERROR |^\{.*?"level":"ERROR"')
PANIC_LINE = re.compile(r"^thread .* panicked at |^fatal runtime error|^memory allocation of \d+ bytes failed")
TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z *")


class Expectations:
    """What a test provokes on purpose. A panic cannot be listed."""

    def __init__(self) -> None:
        self.expected_errors: list[str] = []
        self.expected_exits: set[int] = set()

    def expect_errors(self, *patterns: str) -> None:
        """Allows the ERROR lines in which one of these regular expressions is found."""
        self.expected_errors += patterns

    def expect_exit(self, *statuses: int) -> None:
        """Allows exits with these statuses. A signal is negative."""
        self.expected_exits.update(statuses)


class CheckedProcess(Process, Expectations):
    """Remembers the exit and the log of every start, also when the test deletes the log."""

    def __init__(self, name: str, log: pathlib.Path, is_millrace: bool = True) -> None:
        Process.__init__(self, name, log)
        Expectations.__init__(self)
        self._is_millrace = is_millrace
        self._started: list[subprocess.Popen[bytes]] = []
        self._requested_exits: set[tuple[object, int]] = set()
        self._open_log: BinaryIO | None = None
        self._output = b""

    def spawn(self) -> None:
        if not self._is_millrace:
            return super().spawn()
        self._close_log()
        self._open_log = self.log.open("a+b")
        super().spawn()
        assert self.process
        self._started.append(self.process)
        _unchecked.add(self)

    def stop(self, seconds: float = 30) -> tuple[int, float]:
        if self.alive():
            self._requested_exits.add((self.process, 0))
        return super().stop(seconds)

    def kill(self) -> None:
        if self.alive():
            self._requested_exits.add((self.process, -signal.SIGKILL))
        super().kill()
        self._close_log()

    def status_at_end(self, seconds: float | None = None) -> int:
        """Waits for an exit that the test has provoked. The caller checks the status."""
        assert self.process
        status = self.process.wait(seconds)
        self._requested_exits.add((self.process, status))
        return status

    def unexpected_exits(self, shared: Expectations) -> list[int]:
        expected = self.expected_exits | shared.expected_exits
        exits = [(process, process.returncode) for process in self._started if process.poll() is not None]
        return [status for process, status in exits if status not in expected and (process, status) not in self._requested_exits]

    def problems(self, shared: Expectations) -> list[str]:
        """What neither this node nor `shared` expects, since the first start."""
        self._read_log()
        complete_lines = self._output.decode(errors="replace").rpartition("\n")[0]
        found = [f"unexpected exit with status {status}" for status in self.unexpected_exits(shared)]
        found += log_problems(complete_lines, self.expected_errors + shared.expected_errors)
        return [f"{self.name}: {problem}" for problem in found]

    def _read_log(self) -> None:
        if self._open_log:
            self._output += self._open_log.read()

    def _close_log(self) -> None:
        self._read_log()
        if self._open_log:
            self._open_log.close()
            self._open_log = None


_unchecked: set[CheckedProcess] = set()


def log_problems(log: str, expected_errors: list[str]) -> list[str]:
    """Lines that differ only in their time are reported once."""
    found: collections.Counter[str] = collections.Counter()
    lines = log.splitlines()
    for number, line in enumerate(lines):
        if PANIC_LINE.search(line):
            found["panic: " + " ".join(lines[number:number + 2])] += 1
        elif ERROR_LINE.search(line) and not any(re.search(pattern, line) for pattern in expected_errors):
            found["unlisted " + TIMESTAMP.sub("", line, count=1)] += 1
    return [problem if count == 1 else f"{problem} ({count} times)" for problem, count in found.items()]


def check_nodes(processes: Iterable[Process], shared: Expectations) -> None:
    nodes = [process for process in dict.fromkeys(processes) if isinstance(process, CheckedProcess)]
    _unchecked.difference_update(nodes)
    if problems := [problem for node in nodes for problem in node.problems(shared)]:
        advice = 'If the test provokes these, list them with expect_errors("pattern") or expect_exit(status).'
        raise AssertionError("\n".join(["the check of the nodes failed:", *problems, advice]))


def check_after_block(processes: Iterable[Process], shared: Expectations, failure: object) -> None:
    """For `__exit__`. After a failure of the block it only prints, so that the failure is still reported."""
    try:
        check_nodes(processes, shared)
    except AssertionError as problems:
        if failure is None or isinstance(failure, Skipped):
            raise
        print(problems, flush=True)


def check_remaining_nodes() -> None:
    """Checks the nodes that were started after their last check, or belong to no cluster."""
    check_nodes(_unchecked, Expectations())


@atexit.register
def _check_at_exit() -> None:
    try:
        check_remaining_nodes()
    except AssertionError as problems:
        print(f"FAIL: {problems}", flush=True)
        os._exit(1)  # an exception would not change the exit status
