"""One run of a row. It has namespaces of its own, so its link, its mounts and its processes end with it in any case."""

import contextlib
import dataclasses
import json
import pickle
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

import paths
from benchmarks.loads import options_of
from benchmarks.summary import p50_ms, p99_ms
from benchmarks.volumes import figures
from benchmarks.volumes.rows import PAUSE_INTERVAL_SECONDS, PAUSE_SECONDS_MAX, ROUND_TRIP_SECONDS, SMALL_P50, Row
from benchmarks.volumes.samples import sample_broker, sample_cores
from harness import MIB, TIMEOUT, Cluster, Fields, Limits, SlowVolume
from harness.commands import run_group
from harness.interrupts import interrupt_on_termination, reclaim_directory
from harness.long_link import long_link, replicate_over_link
from harness.plugin.isolation import NAMESPACES, WITH_LOOPBACK
from harness.random_pauses import random_pauses

TOPIC, PARTITIONS = "load", 100
LOAD_SECONDS_MAX = 3600
SMALL_TOPIC, SMALL_PARTITIONS = "small", 12
SMALL_RECORDS_PER_SECOND = 100
# With this many connections, a record rarely waits for an earlier one.
SMALL_LOAD = f"--rate {SMALL_RECORDS_PER_SECOND} --arrivals poisson --record-size 1024 --producers 20 -P linger.ms=0"
# In total over all shards. A smaller journal would grow during the run, which takes seconds of a volume's bandwidth.
JOURNALS_BYTES, TAIL_BYTES = 256 * MIB, 256 * MIB
# Stalls are left out, because pauses and a busy machine cause many.
WARNING, WARNINGS_MAX = " WARN (?!millrace::stall)", 3
REQUEST_FILE, RESULT_FILE = "request.pickle", "result.json"


@dataclasses.dataclass(frozen=True)
class Run:
    row: Row
    file_system: str
    binary: Path
    settings: dict[str, str] = dataclasses.field(default_factory=dict)


def measure(run: Run) -> Fields:
    directory = reclaim_directory("benchmark-volumes")
    try:
        (directory / REQUEST_FILE).write_bytes(pickle.dumps(run))
        command = [*NAMESPACES, *WITH_LOOPBACK, sys.executable, "-P", "-m", __name__, str(directory)]
        if status := run_group(command, {}, Path.cwd()):
            raise RuntimeError(f"the run exited with status {status}")
        return json.loads((directory / RESULT_FILE).read_text())
    finally:
        shutil.rmtree(directory)


def _measure_in_namespaces(run: Run, directory: Path) -> Fields:
    with long_link(ROUND_TRIP_SECONDS), Cluster(directory) as cluster:
        try:
            _start(cluster, run)
            result = _apply_load(cluster, run.row)
        except Exception:
            for node in cluster.nodes:
                print(f"{node.name}:\n{node.log_tail()}", file=sys.stderr)
            raise
        cluster.check()
        return result


def _start(cluster: Cluster, run: Run) -> None:
    """The volumes get their limits last, which shortens the setup."""
    row = run.row
    for _ in range(row.replicas):
        disk = row.volume and SlowVolume(size=row.volume.size, file_system=run.file_system)
        node = cluster.add(limits=Limits(disk=disk))
        node.binary = run.binary
        replicate_over_link(node)
    sizes = {"millrace.journal.bytes": JOURNALS_BYTES // row.shards, "millrace.tail.bytes": TAIL_BYTES}
    cluster.start(shards=row.shards, settings={**sizes, **run.settings})
    cluster.admin.create_topic(TOPIC, PARTITIONS)
    if row.has_small_producer:
        cluster.admin.create_topic(SMALL_TOPIC, SMALL_PARTITIONS)
    if row.volume:
        for node in cluster.nodes:
            node.volume.set_limits(row.volume)


def _apply_load(cluster: Cluster, row: Row) -> Fields:
    with contextlib.ExitStack() as stack:

        def start_generator(topic: str, seconds: int, options: list[str]) -> subprocess.Popen[bytes]:
            times = ["--warm-up", f"{row.warm_up_seconds}s", "--duration", f"{seconds}s", "--give-up", "60s"]
            command = cluster.bench_command(*options, "--topic", topic, "--threads", 1, *times)
            generator = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
            stack.callback(generator.kill)
            return generator

        options = options_of(row.load)
        options[options.index("--producers") + 1] = str(row.producers)
        if row.volume:  # it needs little memory for zeros, and nothing compresses them
            options += ["--content", "zeros"]
        load = start_generator(TOPIC, LOAD_SECONDS_MAX, options)
        small = start_generator(SMALL_TOPIC, row.seconds, SMALL_LOAD.split()) if row.has_small_producer else None
        if row.has_pauses:
            for node in cluster.nodes:
                stack.enter_context(random_pauses(node, PAUSE_INTERVAL_SECONDS, PAUSE_SECONDS_MAX))
        time.sleep(row.warm_up_seconds)
        if row.changed_volume:
            for node in cluster.nodes:
                node.volume.set_limits(row.changed_volume)
        result = _observe(cluster, row)
        if small:
            report = _report_of(small)
            result["figures"] |= {SMALL_P50: p50_ms(report), "small producer's p99, ms": p99_ms(report)}
        assert load.poll() is None, f"the load has ended early: {_report_of(load)}"
        return result


def _observe(cluster: Cluster, row: Row) -> Fields:
    cores_before = sample_cores()
    series = []
    due = cores_before.time
    for _ in range(row.seconds + 1):
        time.sleep(max(0, due - time.monotonic()))
        due = time.monotonic() + 1  # after a late sample, the next period is no shorter
        series.append([sample_broker(node, TOPIC) for node in cluster.nodes])
    cores = figures.of_cores(cores_before, sample_cores())
    warnings = [f"{node.name}: {line}" for node in cluster.nodes for line in node.log_lines(WARNING)[-WARNINGS_MAX:]]
    return {**figures.of_load(row, series), "cores": cores, "warnings": warnings}


def _report_of(generator: subprocess.Popen[bytes]) -> Fields:
    """Fails if a record was not acknowledged."""
    output, _ = generator.communicate(timeout=TIMEOUT)
    report = json.loads(output or "{}")
    assert generator.returncode == 0, f"{paths.BENCH.name} failed: {report.get('complaints')} {report.get('failures')}"
    return report


def _main(directory: Path) -> None:
    interrupt_on_termination()
    run = pickle.loads((directory / REQUEST_FILE).read_bytes())
    try:
        (directory / RESULT_FILE).write_text(json.dumps(_measure_in_namespaces(run, directory)))
    except pytest.skip.Exception as reason:
        sys.exit(str(reason))


if __name__ == "__main__":
    _main(Path(sys.argv[1]))
