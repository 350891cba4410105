"""Runs one load on a new cluster, and counts what its operations cost."""

import contextlib
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import paths
from benchmarks.counts import counters
from benchmarks.counts.comparison import Counts, per_operation
from benchmarks.counts.loads import Load
from benchmarks.counts.profile import ALLOCATIONS, Profile
from benchmarks.counts.stepping import Stepper
from harness import BROKER, COMBINED, GIB, MIB, Cluster
from harness.interrupts import reclaim_directory

PROFILES = paths.SCRATCH / "profiles"
LONGER_THAN_A_RUN_MS = 600_000
SETTINGS = {
    "millrace.journal.bytes": 64 * MIB,  # the default, which the tests lower
    # Without these, the broker adapts to the machine's memory, to its disk and to the load of its cores.
    "millrace.memory.bytes": 8 * GIB,
    "millrace.disk.writes.per.second": 1_000_000,
    "millrace.shard.balance.enable": False,
    # A node starts slowly under callgrind.
    "broker.session.timeout.ms": LONGER_THAN_A_RUN_MS,
    "log.initial.task.delay.ms": LONGER_THAN_A_RUN_MS,
}


def directory_of(name: str) -> Path:
    return paths.SCRATCH / f"counts-{name}"


def count_under_callgrind(name: str, load: Load) -> Counts:
    """Keeps each node's profile in PROFILES."""
    profile = Profile()
    with _warm_cluster(name, load, uses_callgrind=True) as (cluster, run_rounds):
        counters.control_callgrind(cluster.nodes, "instrumentation", "on")
        run_rounds(1)  # callgrind translates the code, and fills its caches
        counters.control_callgrind(cluster.nodes, "zero")
        operations = run_rounds(load.rounds)
        counters.control_callgrind(cluster.nodes, "dump")
        PROFILES.mkdir(exist_ok=True)
        for node in cluster.nodes:
            dump = counters.first_dump(node).replace(PROFILES / f"{name}.{node.name}")
            profile.add(dump.read_text().splitlines())
    assert profile.totals[ALLOCATIONS], "the profile names no allocation; the binary needs its symbols"
    return per_operation(profile, operations)


def count_on_io_uring(name: str, load: Load) -> Counts:
    profile = Profile()
    with (
        _warm_cluster(name, load, uses_callgrind=False) as (cluster, run_rounds),
        counters.counting_tracepoints(cluster.nodes, profile),
    ):
        operations = run_rounds(load.rounds)
    return per_operation(profile, operations)


@contextlib.contextmanager
def _warm_cluster(name: str, load: Load, uses_callgrind: bool) -> Iterator[tuple[Cluster, Callable[[int], int]]]:
    """Also yields a function that runs rounds and returns their operations. The directory is kept after a failure."""
    directory = reclaim_directory(directory_of(name).name)
    with load.cluster_type(directory) as cluster:
        for index in range(load.nodes):
            node = cluster.add(BROKER if index else COMBINED)
            node.prefix = counters.callgrind_prefix(node) if uses_callgrind else []
        stepper = Stepper(cluster.nodes, directory)
        # Under valgrind, a thread that waits on a ring would stop all other threads.
        driver = {"millrace.io": "epoll" if uses_callgrind else "io_uring"}
        cluster.start(shards=load.shards, settings={**SETTINGS, **driver, **load.settings})
        run_round = load.prepare(cluster)

        def run_rounds(rounds: int) -> int:
            with stepper.holding():
                return sum(run_round(stepper) for _ in range(rounds))

        run_rounds(load.warm_up_rounds)
        yield cluster, run_rounds
        cluster.check()
    shutil.rmtree(directory)
