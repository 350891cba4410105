"""A node of Apache Kafka, for a `Cluster` that Millrace is compared with."""

import signal
import subprocess

import paths
from harness.admin import Admin
from harness.connection import Fields
from harness.node import Node
from harness.waiting import TIMEOUT, wait_until

JVM_STATUS_AFTER_SIGTERM = 128 + signal.SIGTERM


class KafkaNode(Node):
    # These options use the least CPU time in a short life.
    java: tuple[str, ...] = ("java", "-Xmx512M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")

    def command(self) -> list[str]:
        java, file = [*self.java, "-cp", paths.JARS], self.write_settings()
        if not (self.data / "meta.properties").exists():
            formatting = ["kafka.tools.StorageTool", "format", "-t", str(self.settings["cluster.id"]), "-c", file]
            subprocess.run([*java, *formatting], check=True, stdout=subprocess.DEVNULL)
        return [*java, "kafka.Kafka", file]

    def wait_until_ready(self, timeout: float = TIMEOUT) -> None:
        def brokers() -> list[Fields]:
            return Admin([self]).call("Metadata", 12, {"topics": []})["brokers"]

        wait_until(brokers, f"{self.name} is ready", timeout, retry_on=(OSError,))

    def stop(self, seconds: float = TIMEOUT) -> tuple[int, float]:
        self.expect_exit(JVM_STATUS_AFTER_SIGTERM)
        return super().stop(seconds)
