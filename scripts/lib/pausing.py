"""Pauses a process with SIGSTOP."""
import contextlib
import os
import pathlib
import signal
import time

TIMEOUT_SECONDS = 30
POLL_SECONDS = 0.002
# Running, or in a sleep that a request can end. A thread that waits for a disk stops when its call returns.
ACTIVE_STATES = {"R", "S"}


def pause(pid: int) -> None:
    """Returns when the process serves no request. The signal goes to one thread, and the others run until that one gets a core."""
    os.kill(pid, signal.SIGSTOP)
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while _thread_states(pid) & ACTIVE_STATES:
        assert time.monotonic() < deadline, f"process {pid} has not stopped"
        time.sleep(POLL_SECONDS)


def _thread_states(pid: int) -> set[str]:
    states = set()
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            name, _, fields = (thread / "stat").read_text().rpartition(") ")
            if "(iou-" not in name:  # the kernel's workers serve no request
                states.add(fields[0])
    return states
