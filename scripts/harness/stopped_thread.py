"""Stops one thread of a node, as a deadlock or a blocking system call does. The other threads keep running."""

import contextlib
import ctypes
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.node import Node

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
# The option __WALL of waitpid, without which it ignores threads.
WAIT_FOR_THREADS = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


@contextlib.contextmanager
def stopped_thread(node: Node, name: str) -> Iterator[None]:
    """Skips the test where ptrace is not permitted."""
    threads = Path(f"/proc/{node.pid}/task").iterdir()
    # A thread that the named one has started may have inherited its name.
    thread_id = min(int(thread.name) for thread in threads if _name_of(thread) == name)
    try:
        _ptrace(PTRACE_SEIZE, thread_id)
    except PermissionError as error:
        pytest.skip(f"cannot trace a thread: {error}")
    _ptrace(PTRACE_INTERRUPT, thread_id)
    os.waitpid(thread_id, WAIT_FOR_THREADS)
    try:
        yield
    finally:
        try:
            _ptrace(PTRACE_DETACH, thread_id)
        except ProcessLookupError:  # the node has exited, and its process remains until the tracer reaps the thread
            os.waitpid(thread_id, WAIT_FOR_THREADS)


def _name_of(thread: Path) -> str | None:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
        return (thread / "comm").read_text().strip()
    return None


def _ptrace(request: int, thread_id: int) -> None:
    if LIBC.ptrace(ctypes.c_long(request), ctypes.c_long(thread_id), None, None) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
