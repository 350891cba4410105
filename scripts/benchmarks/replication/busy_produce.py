"""The latency of small records on three replicas whose volumes always have a write in flight."""

import contextlib
import dataclasses
import os
import subprocess
import time

from benchmarks.replication.row import ROTATIONS, Row, Site
from benchmarks.volumes import figures
from benchmarks.volumes.runner import LOAD_SECONDS_MAX, generating, report_of
from benchmarks.volumes.samples import sample_run
from harness import KIB, Cluster, Fields, error_codes, produce_request, record_batch
from harness.connection import PRODUCE_VERSION

P50, P99 = "p50, units", "p99, units"
SMALL_TOPIC, SMALL_PARTITIONS, SMALL_BYTES = "small", 12, KIB
LARGE_TOPIC, LARGE_PARTITIONS, LARGE_BYTES = "large", 3, 96 * KIB
# With this many connections to each broker, a record rarely waits for an earlier one.
SMALL_PRODUCERS, LARGE_PRODUCERS = 100, 20
SINGLE_RECORDS = "--arrivals poisson --content zeros -P linger.ms=0 -P enable.idempotence=false".split()
RANDOM_PARTITIONS = ["--keys", "uniform 1000000"]
# The batches stay below 512 KiB, above which version 1.1 treats a partition as having a backlog for ten seconds.
PRELOAD_BATCHES, PRELOAD_BATCH_BYTES = 6, 400_000


@dataclasses.dataclass(frozen=True, kw_only=True)
class BusyProduce(Row):
    """A unit is the time of one write. A round trip takes as long."""

    figures: tuple[str, ...] = (P50, P99)
    records_per_second: int
    acks: str = "all"
    large_batches_per_second: int = 0

    def measure(self, site: Site) -> Fields:
        cluster = site.cluster
        for _ in ROTATIONS:
            site.add_node()
        site.start()
        topics = {SMALL_TOPIC: SMALL_PARTITIONS}
        if self.large_batches_per_second:
            topics[LARGE_TOPIC] = LARGE_PARTITIONS
        for topic, partitions in topics.items():
            cluster.admin.create_topic(topic, assignment=ROTATIONS * (partitions // len(ROTATIONS)))
        _preload(cluster, list(topics))

        with contextlib.ExitStack() as stack:

            def start_generator(topic: str, seconds: int, options: str) -> subprocess.Popen[bytes]:
                all_options = [*options.split(), *SINGLE_RECORDS, *RANDOM_PARTITIONS]
                return stack.enter_context(generating(cluster, topic, self.warm_up_seconds, seconds, all_options))

            large = None
            if rate := self.large_batches_per_second:
                load = f"--rate {rate} --record-size {LARGE_BYTES} --producers {LARGE_PRODUCERS}"
                large = start_generator(LARGE_TOPIC, LOAD_SECONDS_MAX, load)
            load = f"--rate {self.records_per_second} --record-size {SMALL_BYTES} --producers {SMALL_PRODUCERS}"
            small = start_generator(SMALL_TOPIC, self.seconds, f"{load} -P acks={self.acks}")
            time.sleep(self.warm_up_seconds)
            # There is a single period, because a scrape delays the requests beside it.
            series, core_samples = sample_run(cluster, list(topics), periods=1, period_seconds=self.seconds)
            latencies = report_of(small)["latency_us"]
            assert not large or large.poll() is None, f"the large batches have ended early: {report_of(large)}"

        unit_micros = self.write_ms * 1000
        return {
            "figures": {
                P50: latencies["service"]["p50"] / unit_micros,
                P99: latencies["service"]["p99"] / unit_micros,
                "p99 with the waits in the client, units": latencies["response"]["p99"] / unit_micros,
            },
            "brokers": figures.of_brokers(*series),
            "cores": figures.of_cores(*core_samples),
        }


def _preload(cluster: Cluster, topics: list[str]) -> None:
    """Creates the files of all partitions, and lets their preallocation grow."""
    batch = record_batch([os.urandom(KIB).ljust(PRELOAD_BATCH_BYTES, b"\0")])
    with contextlib.ExitStack() as stack:
        requests = {
            stack.enter_context(leader.connect()): produce_request(topic, dict.fromkeys(led, batch))
            for topic in topics
            for leader, led in cluster.admin.leaders(topic).items()
        }
        for _ in range(PRELOAD_BATCHES):
            for connection, request in requests.items():
                connection.send("Produce", PRODUCE_VERSION, request)
            errors = error_codes([connection.receive() for connection in requests])
            assert not errors, f"producing failed with the errors {errors}"
