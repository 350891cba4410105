"""Apache Kafka's tools and librdkafka at a secured cluster."""

import contextlib
import re

from confluent_kafka import Consumer

from harness.connection import Fields
from harness.secured_cluster import SecuredCluster
from harness.waiting import TIMEOUT, wait_until
from logins import Login
from own_scripts import OwnScripts
from tool_runner import ToolRunner

TOOL_BACKOFF_SECONDS = 0.5


class Tools:
    """`runner` is the fixture `kafka_tools`. A line is the class of a tool and its arguments."""

    def __init__(self, runner: ToolRunner | OwnScripts, cluster: SecuredCluster, listener: str = "SECURED") -> None:
        self._runner = runner
        self._cluster = cluster
        self._listener = listener

    def run(self, login: Login, line: str, status: int = 0, data: str = "") -> str:
        """Standard output and standard error."""
        tool, *arguments = line.split()
        server = ["--bootstrap-server", self._cluster.address(self._listener)]
        config = ["--command-config", self._cluster.command_config(login, self._listener)]
        return "".join(self._runner.outcome(tool, *server, *config, *arguments, status=status, data=data))

    def shows(self, login: Login, line: str, *texts: str, status: int = 0) -> None:
        """Repeats the tool until it prints all of the texts."""

        def check() -> bool:
            printed = self.run(login, line, status)
            if not all(text in printed for text in texts):
                raise LookupError(printed)
            return True

        wait_until(check, f"{line} prints {texts}", backoff=TOOL_BACKOFF_SECONDS, retry_on=(LookupError,))


def metric(printed: str, name: str) -> float:
    """From the output of `ProducerPerformance --print-metrics`."""
    found = re.search(rf"^producer-metrics:{name}:.*: (\S+)$", printed, re.MULTILINE)
    assert found, f"no {name} in {printed}"
    return float(found[1])


def read(client_config: Fields, topic: str, count: int) -> list[bytes]:
    """The first committed values of a topic, read by the group of the same name."""
    config = {**client_config, "group.id": topic, "auto.offset.reset": "earliest"}
    with contextlib.closing(Consumer(config)) as consumer:
        consumer.subscribe([topic])
        records = consumer.consume(count, TIMEOUT)
    assert not [record.error() for record in records if record.error()]
    assert len(records) == count
    return [record.value() for record in records]
