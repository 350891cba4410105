"""An independent check of the generator: Kafka's own tools send and read the same load."""

import contextlib
import json
import re
import subprocess
import time
from collections.abc import Iterator

import paths
from benchmarks.rivals import MILLRACE, ON_GENERATOR_CORE, Options, Rival, Runs, running
from benchmarks.summary import spread, table
from harness import TIMEOUT, Cluster, Fields, Node, wait_until

RATE, RECORD_BYTES, PARTITIONS = 10_000, 1024, 12
JAVA_WARM_UP_SECONDS, WARM_UP_SECONDS, SECONDS = 14, 2, 5
# The producer must not end within the measurement, even if it is catching up.
SPARE_SECONDS = 3
RECORDS_IN = "kafka_server_brokertopicmetrics_messagesin_total"
TOOLS, GENERATOR = "Kafka's tools", "`millrace-bench`"
P50, P99 = "producer's p50, ms", "producer's p99, ms"


def measure(options: Options) -> Runs:
    rival = Rival(MILLRACE)
    results: Runs = {TOOLS: [], GENERATOR: []}
    with running(rival):
        with rival.topic("default"):
            rival.warm_up("default", "--topic", "default")
        for run in range(options.long_runs):
            for name, clients in ((TOOLS, with_tools), (GENERATOR, with_generator)):
                topic = f"{clients.__name__}-{run}"
                rival.cluster.admin.create_topic(topic, PARTITIONS)
                results[name].append(clients(rival.cluster, topic))
    return results


@contextlib.contextmanager
def client(*command: object) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen([*ON_GENERATOR_CORE, *map(str, command)], stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def output_of(process: subprocess.Popen[str]) -> str:
    output, _ = process.communicate(timeout=TIMEOUT)
    assert process.returncode == 0, output
    return output


def broker_cost(node: Node, topic: str, warm_up_seconds: int) -> Fields:
    def records() -> float:
        return node.metric(RECORDS_IN, topic=topic)

    wait_until(lambda: records() >= RATE * warm_up_seconds, "the warm-up ends", retry_on=(LookupError,), backoff=0.2)
    records_before, cpu_before, began = records(), node.cpu_seconds(), time.monotonic()
    time.sleep(SECONDS - 1)
    count, cpu, seconds = records() - records_before, node.cpu_seconds() - cpu_before, time.monotonic() - began
    return {"records/s": count / seconds, "broker CPU µs per record": cpu / count * 1e6}


def with_tools(cluster: Cluster, topic: str) -> Fields:
    records = RATE * (JAVA_WARM_UP_SECONDS + SECONDS + SPARE_SECONDS)
    # The optimizing compiler would take the clients' core for longer than a run.
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", paths.JARS]
    common = ["--bootstrap-server", cluster.bootstrap, "--topic", topic, "--num-records", records]
    sending = ["--record-size", RECORD_BYTES, "--throughput", RATE, "--warmup-records", RATE * JAVA_WARM_UP_SECONDS]
    with (
        client(*java, "org.apache.kafka.tools.ConsumerPerformance", *common) as consumer,
        client(*java, "org.apache.kafka.tools.ProducerPerformance", *common, *sending) as producer,
    ):
        cost = broker_cost(cluster.nodes[0], topic, JAVA_WARM_UP_SECONDS)
        p50, p99 = re.findall(r"(\d+) ms 50th.* (\d+) ms 99th", output_of(producer))[-1]
        assert f", {records}, " in output_of(consumer), "ConsumerPerformance did not read every record"
    return cost | {P50: float(p50), P99: float(p99)}


def with_generator(cluster: Cluster, topic: str) -> Fields:
    load = ["--topic", topic, "--rate", RATE, "--record-size", RECORD_BYTES, "--consumers", 1, "--groups"]
    times = ["--warm-up", f"{WARM_UP_SECONDS}s", "--duration", f"{SECONDS}s"]
    with client(*cluster.bench_command(*load, *times)) as generator:
        cost = broker_cost(cluster.nodes[0], topic, WARM_UP_SECONDS)
        latency = json.loads(output_of(generator))["latency_us"]["response"]
    return cost | {P50: latency["p50"] / 1000, P99: latency["p99"] / 1000}


def render(results: Runs) -> str:
    rows = [[name, *(spread(run[name] for run in runs) for runs in results.values())] for name in results[TOOLS][0]]
    return f"""## Kafka's own tools

`ProducerPerformance` and `ConsumerPerformance`, in turn with the generator, against one Millrace broker: records of
1 KiB to {PARTITIONS} partitions, with the clients' defaults. The limit is the offered rate. The rate and the CPU time
are those of the broker's process, on its own core.
Java reports whole milliseconds, and its two JVMs share the generator's core.

{table(["figure", *results], rows)}
"""
