"""A node of Apache Kafka, which Millrace is compared with or joins."""

import signal
from typing import Self

import releases
from harness.admin import Admin
from harness.node import BROKER, Node
from harness.waiting import TIMEOUT, wait_until
from listening import has_bound_all

JVM_STATUS_AFTER_SIGTERM = 128 + signal.SIGTERM
# A voter waits for the others, and on a busy machine they take longer to start than the default of a minute.
SETTINGS = {"initial.broker.registration.timeout.ms": 300_000}


class KafkaNode(Node):
    is_kafka = True
    release = releases.REFERENCE
    log_level = "info"
    # These options use the least CPU time in a short life.
    java: tuple[str, ...] = ("java", "-Xmx512M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")

    @classmethod
    def of_release(cls, release: str) -> type[Self]:
        """A test that uses it needs the component `kafka-RELEASE`, such as `kafka-3.9`."""
        return type(f"Kafka-{release}", (cls,), {"release": release})

    def command(self) -> list[str]:
        self.settings = SETTINGS | self.settings
        if not self.is_formatted():
            self.format(*self.format_options or [])
        return [*self.launcher(), *self._jvm(), "kafka.Kafka", self.write_settings()]

    def wait_until_ready(self, timeout: float = 2 * TIMEOUT) -> None:
        def is_ready() -> bool:
            if BROKER in self.roles and self.id not in Admin([self]).broker_ids():
                return False
            return has_bound_all(self.pid, str(self.settings["listeners"]))

        wait_until(is_ready, f"{self.name} is ready", timeout, retry_on=(OSError,))

    def stop(self, seconds: float = TIMEOUT) -> tuple[int, float]:
        self.expect_exit(JVM_STATUS_AFTER_SIGTERM)
        return super().stop(seconds)

    def _storage_tool(self) -> list[str]:
        return [*self._jvm(), "kafka.tools.StorageTool"]

    def _jvm(self) -> list[str]:
        logging = releases.logging_option(self.release, self.log.parent, self.log_level)
        return [*self.java, *self.jvm_options, logging, "-cp", releases.class_path(self.release)]
