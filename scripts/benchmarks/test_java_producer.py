"""Prints how millrace-bench and the Java producer load a broker, and fails if a figure differs by more than 20 %.
Run it on a release build: `scripts/benchmark java-producer`.

Both send the same JSON events with uniformly distributed keys and lz4, at a fixed rate and with the same settings, in
turn to one broker. All figures come from the broker's metrics and CPU time, in a window in the middle of each run.
In one variant linger.ms ends the batches. In the other they fill, which tests the estimate of their compressed size."""

import contextlib
import dataclasses
import statistics
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

import paths
from benchmarks.rivals import SETTINGS, Rival, in_turn
from benchmarks.summary import spread, table
from harness import TIMEOUT, Cluster, Fields, Node, run, wait_until

RUNS = 5
RATE = 20_000
JAVA_WARM_UP_SECONDS, SECONDS = 10, 6
# Each run is longer than its window: the compression estimate settles before it, and the producer must outlast it.
SECONDS_BEFORE, SECONDS_AFTER = 2, 1
TOLERANCE = 0.2
KEYS, VALUES = 100_000, 20_000
RECORD_BYTES, BATCH_SIZE = 500, 16_384
CONTENT = ("--content", "json", "--record-size", RECORD_BYTES)
PRODUCER_CONFIGS = ["acks=all", "enable.idempotence=true", "compression.type=lz4", f"batch.size={BATCH_SIZE}"]
JAVA, GENERATOR = "Java", "millrace-bench"
RECORDS_PER_BATCH = "records per batch"
TOPIC_METRIC = "kafka_server_brokertopicmetrics_{}_total"


@dataclasses.dataclass(frozen=True)
class Variant:
    partitions: int
    linger_ms: int
    fills_batches: bool

    @property
    def configs(self) -> list[str]:
        return [*PRODUCER_CONFIGS, f"linger.ms={self.linger_ms}"]


VARIANTS = {"lingering": Variant(12, 5, fills_batches=False), "full": Variant(4, 100, fills_batches=True)}


class JavaProducer:
    """One JVM serves all runs. It sends the generator's values."""

    def __init__(self, directory: Path) -> None:
        values = directory / "values.jsonl"
        values.write_text(run(paths.BENCH, "payloads", *CONTENT, "--count", VALUES).stdout)
        logging = f"-Dlog4j2.configurationFile={paths.SCRIPTS}/clients/java/log4j2.properties"
        command = ["java", "-Xmx512M", logging, "-cp", paths.JARS, "PacedProducer", str(values), str(RATE), str(KEYS)]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    @contextlib.contextmanager
    def sending(self, cluster: Cluster, variant: Variant, seconds: int) -> Iterator[None]:
        """Starts a run, and waits for its end after the block."""
        assert self._process.stdin and self._process.stdout
        configs = [f"bootstrap.servers={cluster.bootstrap}", *variant.configs]
        print(JAVA, seconds, *configs, file=self._process.stdin, flush=True)
        yield
        if "done\n" not in self._process.stdout:
            raise RuntimeError("the Java producer failed")

    def close(self) -> None:
        self._process.kill()
        self._process.wait()


@contextlib.contextmanager
def generator_sending(cluster: Cluster, variant: Variant, seconds: int) -> Iterator[None]:
    load = ["--topic", GENERATOR, *CONTENT, "--keys", f"uniform {KEYS}", "--rate", RATE]
    configs = [f"--producer-config={config}" for config in variant.configs]
    command = cluster.bench_command(*load, *configs, "--warm-up", "0s", "--duration", f"{seconds}s")
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as generator:
        try:
            yield
            assert generator.wait(TIMEOUT) == 0, "millrace-bench failed"
        finally:
            generator.kill()


def stored_records(cluster: Cluster, topic: str) -> int:
    return sum(cluster.admin.end_offsets(topic).values())


def counters(node: Node, topic: str) -> list[float]:
    metrics = node.metrics()
    names = ("messagesin", "totalproducerequests", "bytesin")
    of_topic = [sum(metrics.values(TOPIC_METRIC.format(name), topic=topic)) for name in names]
    requests = sum(metrics.values("kafka_network_requestmetrics_requests_total", request="Produce"))
    return [time.monotonic(), node.cpu_seconds(), requests, *of_topic]


def measure_window(node: Node, topic: str) -> Fields:
    before = counters(node, topic)
    time.sleep(SECONDS)
    differences = (now - then for now, then in zip(counters(node, topic), before, strict=True))
    seconds, cpu_seconds, requests, records, batches, batch_bytes = differences
    assert records, "the broker received no records during the measurement"
    return {
        "records/s": records / seconds,
        RECORDS_PER_BATCH: records / batches,
        "bytes per batch": batch_bytes / batches,
        "Produce requests/s": requests / seconds,
        "broker CPU per record, µs": cpu_seconds / records * 1e6,
    }


@pytest.mark.parametrize("variant", VARIANTS.values(), ids=list(VARIANTS))
def test_the_generator_loads_a_broker_as_the_java_producer_does(cluster: Cluster, variant: Variant) -> None:
    [node] = cluster.start(settings=SETTINGS)
    for topic in (JAVA, GENERATOR):
        cluster.admin.create_topic(topic, variant.partitions)

    def measure(rival: Rival) -> Fields:
        stored = stored_records(cluster, rival.name)
        sending = java.sending if rival.name == JAVA else generator_sending
        with sending(cluster, variant, SECONDS_BEFORE + SECONDS + SECONDS_AFTER):
            wait_until(lambda: stored_records(cluster, rival.name) > stored, f"{rival.name} sends records")
            time.sleep(SECONDS_BEFORE)
            return measure_window(node, rival.name)

    with contextlib.closing(JavaProducer(cluster.directory)) as java:
        with java.sending(cluster, variant, JAVA_WARM_UP_SECONDS):
            pass
        runs = in_turn([Rival(JAVA), Rival(GENERATOR)], RUNS, measure)

    def median(producer: str, figure: str) -> float:
        return statistics.median(each[figure] for each in runs[producer])

    differences = {figure: median(GENERATOR, figure) / median(JAVA, figure) - 1 for figure in runs[JAVA][0]}
    rows = [
        [figure, *(spread(each[figure] for each in results) for results in runs.values()), f"{difference:+.1%}"]
        for figure, difference in differences.items()
    ]
    print("", table(["figure", *runs, "difference"], rows), sep="\n")
    if variant.fills_batches:
        uncompressed_bytes = median(JAVA, RECORDS_PER_BATCH) * RECORD_BYTES
        assert uncompressed_bytes > BATCH_SIZE, "Java's batches do not exceed batch.size uncompressed; raise RATE"
    assert not {figure for figure, difference in differences.items() if abs(difference) > TOLERANCE}
