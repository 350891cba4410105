"""Waiting for a condition, and repeating a step in the background."""

import threading
import time
from collections.abc import Callable
from typing import Self

# Seconds for what is sure to happen, on a busy machine.
TIMEOUT = 120.0
# Each raises when waiting has become pointless: a node has died, or a background step has failed.
WATCHDOGS: list[Callable[[], None]] = []


class WaitTimeoutError(AssertionError):
    pass


def wait_until[T](
    condition: Callable[[], T | None],
    what: str,
    timeout: float = TIMEOUT,
    backoff: float = 0.1,
    retry_on: tuple[type[Exception], ...] = (),
) -> T:
    """Returns the first true value of `condition`. Fails after the timeout, or as soon as a node exits unexpectedly."""
    deadline = time.monotonic() + timeout
    while True:
        for watchdog in list(WATCHDOGS):
            watchdog()
        try:
            if value := condition():
                return value
            last = repr(value)
        except retry_on as error:
            last = repr(error)
        if time.monotonic() > deadline:
            raise WaitTimeoutError(f"not within {timeout:g} s: {what} (last result: {last})")
        time.sleep(backoff)


def assert_holds(condition: Callable[[], object], what: str, seconds: float, backoff: float = 0.2) -> None:
    """For what must not change. A slow machine can only make this miss a change."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        assert condition(), f"not for {seconds:g} s: {what}"
        time.sleep(backoff)


class Background:
    """Repeats `step` on a thread, at most once per `interval` seconds, inside a `with` block.

    An exception ends the thread. It is raised by the next `wait_until`, or at the end of the block."""

    def __init__(self, step: Callable[[], object], interval: float = 0) -> None:
        self._step = step
        self._interval = interval
        self._failure: Exception | None = None
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> Self:
        WATCHDOGS.append(self._raise_failure)
        self._thread.start()
        return self

    def __exit__(self, kind: object, failure: object, trace: object) -> None:
        self._stopping.set()
        self._thread.join()
        WATCHDOGS.remove(self._raise_failure)
        if failure is None:
            self._raise_failure()

    def _run(self) -> None:
        try:
            while not self._stopping.is_set():
                due = time.monotonic() + self._interval
                self._step()
                self._stopping.wait(due - time.monotonic())
        except Exception as failure:
            self._failure = failure

    def _raise_failure(self) -> None:
        if self._failure:
            raise self._failure
