"""Whether millrace-bench loads a broker as the Java producer does. Exits with 1 if a figure differs by more than 20 %.

Both send the same JSON events with uniformly distributed keys and lz4, at a fixed rate and with the same settings, in turn to one Millrace
broker. All figures come from the broker's metrics and CPU time, in a window in the middle of each run. One JVM serves all Java runs, after
a warm-up. In one variant linger.ms ends the batches; in the other they fill, which tests the estimate of their compressed size."""
from __future__ import annotations

import argparse
import contextlib
import dataclasses
import shutil
import statistics
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator

import paths
import tables
from caller import Caller
from paced_producer import KEYS, PacedProducer

from broker import Broker, fresh_directory

TOLERANCE = 0.2
RECORD_BYTES, BATCH_SIZE = 500, 16_384
CONTENT = ["--content", "json", "--record-size", str(RECORD_BYTES)]
SETTINGS = ["acks=all", "enable.idempotence=true", "compression.type=lz4", f"batch.size={BATCH_SIZE}"]
# Each run lasts longer than its window: the compression estimate settles before it, and the producer must not end within it.
SECONDS_BEFORE, SECONDS_AFTER = 2, 1
START_TIMEOUT_SECONDS = 60
HTTP_PORT = paths.FIRST_PORT + 1
JAVA, BENCH = "Java", "millrace-bench"
RECORDS_PER_BATCH = "records per batch"


@dataclasses.dataclass(frozen=True)
class Variant:
    name: str
    partitions: int
    linger_ms: int
    fills_batches: bool

    @property
    def settings(self) -> list[str]:
        return [*SETTINGS, f"linger.ms={self.linger_ms}"]


VARIANTS = [Variant("lingering", 12, 5, fills_batches=False), Variant("full", 4, 100, fills_batches=True)]


@dataclasses.dataclass(frozen=True)
class Counters:
    seconds: float
    cpu_seconds: float
    records: float
    batches: float
    batch_bytes: float
    requests: float

    @classmethod
    def of(cls, broker: Broker) -> Counters:
        with urllib.request.urlopen(f"http://127.0.0.1:{HTTP_PORT}/metrics", timeout=30) as response:
            samples = dict(line.rsplit(" ", 1) for line in response.read().decode().splitlines() if line and not line.startswith("#"))
        records, batches, batch_bytes = (float(samples[f"kafka_server_brokertopicmetrics_{name}_total"])
                                         for name in ("messagesin", "totalproducerequests", "bytesin"))
        requests = float(samples.get('kafka_network_requestmetrics_requests_total{request="Produce"}', 0))
        return cls(time.monotonic(), broker.cpu_seconds(), records, batches, batch_bytes, requests)

    def figures_since(self, earlier: Counters) -> dict[str, float]:
        window = Counters(*(now - then for now, then in zip(dataclasses.astuple(self), dataclasses.astuple(earlier), strict=True)))
        if not window.records:
            sys.exit("the broker received no records during the measurement")
        return {
            "records/s": window.records / window.seconds,
            RECORDS_PER_BATCH: window.records / window.batches,
            "bytes per batch": window.batch_bytes / window.batches,
            "Produce requests/s": window.requests / window.seconds,
            "broker CPU per record, µs": window.cpu_seconds / window.records * 1e6,
        }


class Producers:
    """Starts runs of either producer. Each has one topic for each variant."""

    def __init__(self, broker: Broker, java: PacedProducer, rate: int) -> None:
        self.broker, self.java, self.rate = broker, java, rate
        topics = [{"name": f"{kind}-{variant.name}", "num_partitions": variant.partitions, "replication_factor": 1}
                  for kind in (JAVA, BENCH) for variant in VARIANTS]
        Caller(broker.port).must("CreateTopics", 7, {"topics": topics, "timeout_ms": 30_000})

    def of_java(self, variant: Variant, seconds: int) -> contextlib.AbstractContextManager[None]:
        return self.java.running(self.broker.bootstrap, f"{JAVA}-{variant.name}", seconds, variant.settings)

    @contextlib.contextmanager
    def of_bench(self, variant: Variant, seconds: int) -> Iterator[None]:
        command = [str(paths.BENCH), "run", "--quiet", "--bootstrap", self.broker.bootstrap, "--topic", f"{BENCH}-{variant.name}", *CONTENT,
                   "--keys", f"uniform {KEYS}", "--rate", str(self.rate), "--warm-up", "0s", "--duration", f"{seconds}s"]
        command += [f"--producer-config={setting}" for setting in variant.settings]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as bench:
            yield
        if bench.returncode:
            sys.exit("millrace-bench failed")

    def measure(self, kind: str, variant: Variant, seconds: int) -> dict[str, float]:
        stored = Counters.of(self.broker).records
        run = self.of_java if kind == JAVA else self.of_bench
        with run(variant, SECONDS_BEFORE + seconds + SECONDS_AFTER):
            deadline = time.monotonic() + START_TIMEOUT_SECONDS
            while Counters.of(self.broker).records == stored:
                if time.monotonic() > deadline or self.java.process.poll() is not None:
                    sys.exit(f"{kind} has sent no records")
                time.sleep(0.1)
            time.sleep(SECONDS_BEFORE)
            before = Counters.of(self.broker)
            time.sleep(seconds)
            figures = Counters.of(self.broker).figures_since(before)
        print(f"{variant.name}, {kind}:", ", ".join(f"{name} {value:.1f}" for name, value in figures.items()), file=sys.stderr, flush=True)
        return figures


def compare(producers: Producers, variant: Variant, options: argparse.Namespace) -> tuple[list[list[str]], list[str]]:
    """The rows of a variant, and its failures."""
    with producers.of_java(variant, options.warm_up):
        pass
    runs = [{kind: producers.measure(kind, variant, options.seconds) for kind in (JAVA, BENCH)} for _ in range(options.runs)]
    rows, failures = [], []
    for figure in runs[0][JAVA]:
        java, bench = ([run[kind][figure] for run in runs] for kind in (JAVA, BENCH))
        difference = statistics.median(bench) / statistics.median(java) - 1
        rows.append([variant.name, figure, tables.spread(java), tables.spread(bench), f"{difference:+.1%}"])
        if abs(difference) > TOLERANCE:
            failures.append(f"{variant.name}: {figure} differs by {difference:+.1%}")
    uncompressed_bytes = statistics.median(run[JAVA][RECORDS_PER_BATCH] for run in runs) * RECORD_BYTES
    if variant.fills_batches and uncompressed_bytes <= BATCH_SIZE:
        failures.append(f"{variant.name}: Java's batches do not exceed batch.size uncompressed; raise --rate")
    return rows, failures


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=positive, default=5, help="of each producer in each variant")
    parser.add_argument("--seconds", type=positive, default=6, help="measured in each run")
    parser.add_argument("--warm-up", type=positive, default=10, help="seconds of the Java producer before each variant")
    parser.add_argument("--rate", type=positive, default=20_000, help="records per second")
    parser.add_argument("--shards", type=positive, default=2)
    options = parser.parse_args()
    directory = fresh_directory("compare-producers")
    broker = Broker("millrace", paths.FIRST_PORT, directory / "data", options.shards, {"millrace.http.listener": f"127.0.0.1:{HTTP_PORT}"})
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, directory)
        stack.callback(broker.kill)
        broker.start()
        java = stack.enter_context(contextlib.closing(PacedProducer(directory, CONTENT, options.rate)))
        producers = Producers(broker, java, options.rate)
        results = [compare(producers, variant, options) for variant in VARIANTS]
    print(tables.text([["batches", "figure", JAVA, BENCH, "difference"], *(row for rows, _ in results for row in rows)]))
    sys.exit("\n".join(failure for _, failures in results for failure in failures) or 0)


main()
