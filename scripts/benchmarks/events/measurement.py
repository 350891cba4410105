"""Runs the events on a cluster, beside a steady load and the probes."""

import contextlib
import os
import re
import ssl
import subprocess
import sys
import time
from collections.abc import Iterator

from benchmarks.events import probes
from benchmarks.events.phases import STEADY, TLS_LISTENER, Events
from benchmarks.rivals import CORES, GENERATOR_CORE, Rival
from certificates import Authority
from harness import Cluster, Fields, Node

STEADY_LOAD = ["--topic", STEADY, "--record-size", 1024, "--producers", 4, "--subscriptions", 1, "--consumers", 2]
# All replicas together write 20 MB/s.
STEADY_RECORDS_PER_SECOND, STEADY_PARTITIONS = 20_000, 100
WARM_UP_SECONDS, KAFKA_WARM_UP_SECONDS = 10, 40
PHASE_SECONDS_MIN = 6
STALL_LINE = r"event loop stall.* task=\"([^\"]+)\".* cpu_ms=([\d.]+)"
SETTINGS = {"log.cleaner.backoff.ms": 1000, "auto.leader.rebalance.enable": False, "ssl.keystore.type": "PEM"}


class ProbedRival(Rival):
    """It also has a TLS listener, and logs short stalls."""

    def add_node(self) -> Node:
        if not self.cluster.nodes:
            self.authority = Authority(self.cluster.directory / "tls")
        node = super().add_node()
        node.add_listener(TLS_LISTENER, "SSL")
        node.settings |= SETTINGS | {"ssl.keystore.location": self.authority.sign(node.name, f"/CN={node.name}")}
        if not self.is_kafka:
            node.settings["millrace.log.level"] = "info,millrace::stall=debug"
        return node


def measure(rival: ProbedRival, partitions: int) -> Fields:
    """For each event the probes' latencies in milliseconds, and the turn with the most CPU time."""
    if rival.is_kafka:
        rival.warm_up("sparse", "--rate", "3k")
        assert not rival.warm_up_warnings["sparse"], "Apache Kafka's compiler has not become idle"
    events = Events(rival.cluster, partitions, ssl.create_default_context(cafile=rival.authority.certificate))
    rival.cluster.admin.create_topic(probes.TOPIC, assignment=[[node.id for node in rival.cluster.nodes]])
    spans, figures = {}, {}
    with on_generator_core(), steady_load(rival.cluster), probes.probing(events.node) as samples:
        time.sleep(KAFKA_WARM_UP_SECONDS if rival.is_kafka else WARM_UP_SECONDS)
        for name, event in events.all().items():
            print(f"{rival.name}: {name}", file=sys.stderr, flush=True)
            known, begin = len(stalls(events.node)), time.monotonic()
            event()
            time.sleep(max(0, begin + PHASE_SECONDS_MIN - time.monotonic()))
            spans[name] = (begin, time.monotonic())
            figures[name] = dict[str, object](longest_turn=max(stalls(events.node)[known:], default=None))
    for name, span in spans.items():
        figures[name] |= {probe: quantiles(of_probe, *span) for probe, of_probe in samples.items()}
    return {"events": figures, "bulk_megabytes_per_second": events.bulk_megabytes_per_second}


def stalls(node: Node) -> list[tuple[float, str]]:
    return [(float(cpu_ms), task) for task, cpu_ms in re.findall(STALL_LINE, node.log.read_text())]


def quantiles(samples: probes.Samples, begin: float, end: float) -> dict[str, float]:
    latencies = sorted(latency for due, latency in samples if begin <= due < end)
    return {f"p{percent}": latencies[len(latencies) * percent // 100] for percent in (50, 99)}


@contextlib.contextmanager
def on_generator_core() -> Iterator[None]:
    os.sched_setaffinity(0, {GENERATOR_CORE})
    try:
        yield
    finally:
        os.sched_setaffinity(0, CORES)


@contextlib.contextmanager
def steady_load(cluster: Cluster) -> Iterator[None]:
    cluster.admin.create_topic(STEADY, STEADY_PARTITIONS)
    rate = STEADY_RECORDS_PER_SECOND // len(cluster.nodes)
    command = cluster.bench_command(*STEADY_LOAD, "--rate", rate, "--duration", "1200s")
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as generator:
        try:
            yield
            assert generator.poll() is None, "the steady load has ended early"
        finally:
            generator.kill()
