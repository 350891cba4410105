"""The two ways to count: callgrind for a node on epoll, and the kernel's tracepoints for a node on io_uring."""

import contextlib
import errno
import re
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from benchmarks.counts.profile import RING_CALLS, RING_OPERATIONS, Profile
from harness import KIB, MIB, TIMEOUT, Node, run

CALL_EVENT, SUBMISSION_EVENT = "raw_syscalls:sys_exit", "io_uring:io_uring_submit_req"
TRACEPOINTS = {CALL_EVENT: RING_CALLS, SUBMISSION_EVENT: RING_OPERATIONS}
# From this error number on, the kernel restarts an interrupted call.
ERESTARTSYS = 512
# The pauses interrupt every waiting thread, and let its timeout expire. Those calls are not the load's.
COMPLETED = f"ret > -{ERESTARTSYS} && ret != -{errno.EINTR} && ret != -{errno.ETIME} && ret != -{errno.ETIMEDOUT}"
PERF = ["perf", "stat", "--field-separator=,", "-e", CALL_EVENT, "--filter", COMPLETED, "-e", SUBMISSION_EVENT]
CALLGRIND = [
    *["valgrind", "--tool=callgrind", "--quiet", "--instr-atstart=no", "--fair-sched=yes"],
    *["--collect-systime=yes", "--compress-strings=no"],
    # The simulated caches are the same on every machine. The last level is about one core's share of a server's.
    *["--cache-sim=yes", f"--I1={32 * KIB},8,64", f"--D1={32 * KIB},8,64", f"--LL={2 * MIB},16,64"],
]


def callgrind_prefix(node: Node) -> list[str]:
    return [*CALLGRIND, f"--callgrind-out-file={node.log.with_suffix('.callgrind')}", _pipes_option(node)]


def control_callgrind(nodes: Sequence[Node], *command: str) -> None:
    for node in nodes:
        run("vgdb", _pipes_option(node), f"--pid={node.pid}", *command)


def first_dump(node: Node) -> Path:
    return node.log.with_suffix(".callgrind.1")


def _pipes_option(node: Node) -> str:
    """A killed valgrind leaves its pipes behind, so they are in the cluster's directory."""
    return f"--vgdb-prefix={node.log.with_suffix('.vgdb')}"


def has_tracepoints() -> bool:
    try:
        return run(*PERF, "true", status=None).returncode == 0
    except FileNotFoundError:
        return False


@contextlib.contextmanager
def counting_tracepoints(nodes: Sequence[Node], profile: Profile) -> Iterator[None]:
    """Adds the events of these processes during the block."""
    # perf starts its command once the counters are open, and prints them when the command has ended.
    command = [*PERF, "--pid", ",".join(str(node.pid) for node in nodes), "--", "sh", "-c", "echo && cat"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as perf:
        assert perf.stdout
        perf.stdout.readline()
        yield
        _, report = perf.communicate(timeout=TIMEOUT)
    for event, figure in TRACEPOINTS.items():
        counted = re.search(rf"^(\d+),,{event},", report, re.MULTILINE)
        assert counted, f"perf has not counted {event}: {report}"
        profile.totals[figure] += int(counted[1])
