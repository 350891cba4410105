"""Apache Kafka's tools and librdkafka at a secured cluster."""

import contextlib
import re

from confluent_kafka import Consumer

from harness import TIMEOUT, wait_until

TOOL_BACKOFF_SECONDS = 0.5


class Tools:
    """`runner` is the fixture `kafka_tools`. A line is the class of a tool and its arguments."""

    def __init__(self, runner, cluster, listener="SECURED"):
        self._runner = runner
        self._cluster = cluster
        self._listener = listener

    def run(self, login, line, status=0, data=""):
        """Standard output and standard error."""
        tool, *arguments = line.split()
        server = ["--bootstrap-server", self._cluster.address(self._listener)]
        config = ["--command-config", self._cluster.command_config(login, self._listener)]
        return "".join(self._runner.outcome(tool, *server, *config, *arguments, status=status, data=data))

    def shows(self, login, line, *texts, status=0):
        """Repeats the tool until it prints all of the texts."""

        def check():
            printed = self.run(login, line, status)
            if not all(text in printed for text in texts):
                raise LookupError(printed)
            return True

        wait_until(check, f"{line} prints {texts}", backoff=TOOL_BACKOFF_SECONDS, retry_on=(LookupError,))


def metric(printed, name):
    """From the output of `ProducerPerformance --print-metrics`."""
    found = re.search(rf"^producer-metrics:{name}:.*: (\S+)$", printed, re.MULTILINE)
    assert found, f"no {name} in {printed}"
    return float(found[1])


def read(client_config, topic, count):
    """The first committed values of a topic, read by the group of the same name."""
    config = {**client_config, "group.id": topic, "auto.offset.reset": "earliest"}
    with contextlib.closing(Consumer(config)) as consumer:
        consumer.subscribe([topic])
        records = consumer.consume(count, TIMEOUT)
    assert not [record.error() for record in records if record.error()]
    assert len(records) == count
    return [record.value() for record in records]
