"""Runs and repeats the rows of the sections `volumes` and `replication`.

Each run has namespaces of its own, so its link, its mounts and its processes end with it in any case."""

import contextlib
import dataclasses
import json
import pickle
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, ClassVar, Protocol

import pytest

import paths
from benchmarks.rivals import OTHER_BUILD, Options
from benchmarks.volumes import report
from harness import TIMEOUT, Cluster, Fields
from harness.commands import run_group
from harness.interrupts import interrupt_on_termination, reclaim_directory
from harness.plugin.isolation import NAMESPACES, WITH_LOOPBACK

LOAD_SECONDS_MAX = 3600
# Stalls are left out, because pauses and a busy machine cause many.
WARNING, WARNINGS_MAX = " WARN (?!millrace::stall)", 3
REQUEST_FILE, RESULT_FILE = "request.pickle", "result.json"


class AnyRow(Protocol):
    __dataclass_fields__: ClassVar[dict[str, Any]]

    @property
    def figures(self) -> tuple[str, ...]: ...

    @property
    def warm_up_seconds(self) -> int: ...

    @property
    def seconds(self) -> int: ...


@dataclasses.dataclass(frozen=True)
class Run[RowType: AnyRow]:
    row: RowType
    file_system: str
    binary: Path
    settings: dict[str, str] = dataclasses.field(default_factory=dict)


# It gets a cluster without nodes, and a stack for what must outlast the nodes, such as their link. Its result has at
# least "figures" and "cores".
type Measure[RowType: AnyRow] = Callable[[Run[RowType], Cluster, contextlib.ExitStack], Fields]


def repeat_for_page[RowType: AnyRow](
    name: str, measure: Measure[RowType], run: Run[RowType], options: Options
) -> Fields:
    measure_row = partial(repeat, name, measure, run, options.long_runs, options.other_build)
    # Saved runs would not alternate with those of the other build.
    part = f"{name} on {run.file_system}"
    measured = measure_row() if options.other_build else options.progress.once(part, measure_row)
    return {"row": name, "file_system": run.file_system, "runs": measured}


def repeat[RowType: AnyRow](
    name: str, measure: Measure[RowType], run: Run[RowType], runs: int, other_build: Path | None
) -> list[Fields]:
    """Another build takes its turns too. Its figures are printed, and not returned."""
    title = f"{name} ({run.file_system})"
    ours, others = [], []
    for _ in range(runs):
        ours.append(_measure_in_namespaces(measure, run))
        report.print_run(title, ours[-1])
        if other_build:
            others.append(_measure_in_namespaces(measure, dataclasses.replace(run, binary=other_build)))
            report.print_run(f"{title}, {OTHER_BUILD}", others[-1])
    if others:
        report.print_comparison(title, run.row.figures, ours, others)
    return ours


@contextlib.contextmanager
def running(command: Sequence[str]) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def generating(
    cluster: Cluster, topic: str, warm_up_seconds: int, seconds: int, options: Sequence[str]
) -> contextlib.AbstractContextManager[subprocess.Popen[bytes]]:
    times = ["--warm-up", f"{warm_up_seconds}s", "--duration", f"{seconds}s", "--give-up", "60s"]
    return running(cluster.bench_command(*options, "--topic", topic, "--threads", 1, *times))


def report_of(generator: subprocess.Popen[bytes]) -> Fields:
    """Fails if a record was not acknowledged."""
    output, _ = generator.communicate(timeout=TIMEOUT)
    result = json.loads(output or "{}")
    assert generator.returncode == 0, f"{paths.BENCH.name} failed: {result.get('complaints')} {result.get('failures')}"
    return result


def _measure_in_namespaces[RowType: AnyRow](measure: Measure[RowType], run: Run[RowType]) -> Fields:
    directory = reclaim_directory("benchmark-volumes")
    try:
        (directory / REQUEST_FILE).write_bytes(pickle.dumps((measure, run)))
        command = [*NAMESPACES, *WITH_LOOPBACK, sys.executable, "-P", "-m", __name__, str(directory)]
        if status := run_group(command, {}, Path.cwd()):
            raise RuntimeError(f"the run exited with status {status}")
        return json.loads((directory / RESULT_FILE).read_text())
    finally:
        shutil.rmtree(directory)


def _measure_and_check[RowType: AnyRow](measure: Measure[RowType], run: Run[RowType], directory: Path) -> Fields:
    with contextlib.ExitStack() as cleanup, Cluster(directory) as cluster:
        try:
            result = measure(run, cluster, cleanup)
        except Exception:
            for node in cluster.nodes:
                print(f"{node.name}:\n{node.log_tail()}", file=sys.stderr)
            raise
        cluster.check()
        nodes = [node for node in cluster.nodes if not node.is_kafka]
        warnings = [f"{node.name}: {line}" for node in nodes for line in node.log_lines(WARNING)[-WARNINGS_MAX:]]
        return {**result, "warnings": warnings}


def _main(directory: Path) -> None:
    interrupt_on_termination()
    measure, run = pickle.loads((directory / REQUEST_FILE).read_bytes())
    try:
        (directory / RESULT_FILE).write_text(json.dumps(_measure_and_check(measure, run, directory)))
    except pytest.skip.Exception as reason:
        sys.exit(str(reason))


if __name__ == "__main__":
    _main(Path(sys.argv[1]))
