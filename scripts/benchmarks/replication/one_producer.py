"""The rate of one producer with Kafka's default settings on one partition. Its requests in flight are the limit."""

import contextlib
import dataclasses
import subprocess
import time

import paths
from benchmarks.replication.row import Row, Site
from benchmarks.volumes import figures
from benchmarks.volumes.rows import RATE
from benchmarks.volumes.runner import LOAD_SECONDS_MAX, generating, running
from benchmarks.volumes.samples import sample_run
from harness import KIB, Cluster, Fields, wait_until

TOPIC, RECORD_BYTES = "load", KIB
# As in the Java producer, full batches wait behind the five that are in flight.
LOAD = f"--closed --producers 1 --record-size {RECORD_BYTES} --outstanding 16 --content zeros".split()
# The optimizing compiler would take a core for longer than a run.
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", paths.JARS]
JAVA_RECORDS_MAX = 10**9


@dataclasses.dataclass(frozen=True, kw_only=True)
class OneProducer(Row):
    figures: tuple[str, ...] = (RATE,)
    write_ms: int = 2
    volume_bytes_per_second: int | None = 250 * 10**6
    round_trip_ms: int = 0
    warm_up_seconds: int = 2
    replicas: int
    uses_kafkas_tool: bool = False

    def measure(self, site: Site) -> Fields:
        cluster = site.cluster
        leader, *_ = [site.add_node() for _ in range(self.replicas)]
        site.start()
        cluster.admin.create_topic(TOPIC, assignment=[[node.id for node in cluster.nodes]])
        with self._producing(cluster) as producer:
            wait_until(lambda: cluster.admin.end_offsets(TOPIC)[0] or producer.poll() is not None, "the load begins")
            time.sleep(self.warm_up_seconds)
            series, core_samples = sample_run(cluster, [TOPIC], periods=self.seconds)
            assert producer.poll() is None, f"the producer has exited with status {producer.returncode}"
            metrics = leader.metrics()
        [records] = metrics.values("kafka_server_brokertopicmetrics_messagesin_total", topic=TOPIC)
        [batch_bytes] = metrics.values("kafka_server_brokertopicmetrics_bytesin_total", topic=TOPIC)
        [requests] = metrics.values("kafka_network_requestmetrics_requests_total", request="Produce")
        # Both clients count only the values of the records.
        value_share = records * RECORD_BYTES / batch_bytes
        rate = figures.produced_bytes_per_second(series[0], series[-1]) * value_share
        return {
            "figures": {RATE: rate / 1e6, "records per request": records / requests},
            "brokers": figures.of_brokers(series[0], series[-1]),
            "cores": figures.of_cores(*core_samples),
            **figures.of_each_second(series),
        }

    def _producing(self, cluster: Cluster) -> contextlib.AbstractContextManager[subprocess.Popen[bytes]]:
        if self.uses_kafkas_tool:
            return running(_producer_performance(cluster))
        return generating(cluster, TOPIC, 0, LOAD_SECONDS_MAX, LOAD)


def _producer_performance(cluster: Cluster) -> list[str]:
    target = ["--bootstrap-server", cluster.bootstrap, "--topic", TOPIC]
    load = f"--num-records {JAVA_RECORDS_MAX} --record-size {RECORD_BYTES} --throughput -1".split()
    return [*JAVA, "org.apache.kafka.tools.ProducerPerformance", *target, *load]
