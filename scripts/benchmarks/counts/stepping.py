"""Runs the nodes of a cluster in steps, so that they group their work alike on a busy and on an idle machine."""

import contextlib
import functools
import os
import select
import signal
import struct
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from harness import Connection, Node, run, wait_until
from harness.c_programs import GCC
from pausing import pause

# More frequent polls would take CPU time from the nodes.
POLL_SECONDS = 0.004
# This is about the time that a real shard needs for a round, and the longest that a commit waits for more appends.
STEP_NANOS = 2_000_000
CLOCK_SOURCE = Path(__file__).with_name("stepped_clock.c")


class Stepper:
    """Inside `holding`, the nodes are paused. Clients send their requests, and `run` then lets the nodes work.

    From the first `holding` on, the nodes' monotonic clock advances only with the steps. Timers and time slices would
    otherwise add work in proportion to the slowness of callgrind and of the machine."""

    def __init__(self, nodes: Sequence[Node], directory: Path) -> None:
        """The nodes must not have started yet."""
        self._nodes = nodes
        self._clock, library = directory / "clock", directory / "stepped_clock.so"
        self._clock.touch()
        self._set_clock(0)
        run(*GCC, "-shared", "-fPIC", "-o", library, CLOCK_SOURCE, "-ldl")
        for node in nodes:
            node.prefix = ["env", f"LD_PRELOAD={library}", f"STEPPED_CLOCK={self._clock}", *node.prefix]

    def _set_clock(self, nanos: int) -> None:
        self._nanos = nanos
        with self._clock.open("r+b") as file:
            file.write(struct.pack("q", nanos))

    @contextlib.contextmanager
    def holding(self) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for node in self._nodes:
                stack.enter_context(node.paused())
            self._set_clock(self._nanos or time.monotonic_ns())
            yield

    @contextlib.contextmanager
    def released(self) -> Iterator[None]:
        """Suspends `holding`."""
        with contextlib.ExitStack() as stack:
            for node in self._nodes:
                stack.enter_context(_running(node))
            yield

    def run(self, awaited: Sequence[Connection] = ()) -> None:
        """Runs one node after the other until it is idle, and repeats that until these connections have a response."""

        def step() -> bool:
            self._set_clock(self._nanos + STEP_NANOS)
            for node in self._nodes:
                with _running(node):
                    wait_until(functools.partial(_is_idle, node.pid), f"{node.name} is idle", backoff=POLL_SECONDS)
            readable, _, _ = select.select([connection.socket for connection in awaited], [], [], 0)
            return len(readable) == len(awaited)

        wait_until(step, "every request has its response", backoff=0)


@contextlib.contextmanager
def _running(node: Node) -> Iterator[None]:
    os.kill(node.pid, signal.SIGCONT)
    yield
    pause(node.pid)


def _is_idle(pid: int) -> bool:
    """One pass over the threads could miss work that moves from a later thread to an earlier one."""
    before = _sleeping_threads(pid)
    return before is not None and before == _sleeping_threads(pid)


def _sleeping_threads(pid: int) -> list[bytes] | None:
    """Returns each thread's context switches, or None if a thread runs or waits for a core or the disk."""
    switches = []
    try:
        for thread in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{thread}/status", "rb", buffering=0) as file:
                status = file.read()
            if b"(sleeping)" not in status:
                return None
            switches.append(status.partition(b"voluntary_ctxt_switches")[2])
    except FileNotFoundError, ProcessLookupError:  # the thread has just ended
        return None
    return switches
