"""A rolling restart of combined nodes, the active controller among them."""

import contextlib
import subprocess

from confluent_kafka import Consumer

import paths
from harness import TIMEOUT, Background, VerifiedLoad, wait_until
from tests.quorum.cluster_status import wait_for_full_isrs
from tests.replication.clusters import start, stop

PARTITIONS = 3
# These produce until they read a line, and fail if a record did.
IDEMPOTENT_LOADS = {
    "java": ["java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", paths.JARS, "IdempotentLoad"],
    "librdkafka": [paths.VENV_PYTHON, paths.SCRIPTS / "clients/python/idempotent_load.py"],
}


@contextlib.contextmanager
def running(*command):
    with subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def idempotent_load(cluster, client):
    with running(*IDEMPOTENT_LOADS[client], cluster.bootstrap, client, PARTITIONS) as process:
        yield
        output, _ = process.communicate("\n", timeout=TIMEOUT)
        assert process.returncode == 0, f"{client}: {output}"


@contextlib.contextmanager
def franz_go_load(cluster):
    history = cluster.directory / "history.txt"
    options = ["-bootstrap", cluster.bootstrap, "-topic", "franz-go", "-partitions", PARTITIONS, "-history", history]
    with running(paths.GO_BIN / "load", *options) as process:
        yield
        process.terminate()
        output, _ = process.communicate(timeout=TIMEOUT)
        assert process.returncode == 0, f"franz-go did not get everything acknowledged: {output}"
    events = history.read_text().splitlines()
    assert events and not [event for event in events if event.startswith("F ")]


@contextlib.contextmanager
def consumer_group(cluster, topic):
    """Yields the set of the values that it has read."""
    values = set()
    consumer = Consumer(cluster.client_config() | {"group.id": "steady", "auto.offset.reset": "earliest"})

    def poll():
        for message in consumer.consume(10_000, 0):
            assert not message.error(), f"the consumer failed: {message.error()}"
            values.add(message.value())

    with contextlib.closing(consumer):
        consumer.subscribe([topic])
        with Background(poll, 0.2):
            yield values


def test_producers_of_three_clients_and_a_consumer_group_see_no_error(cluster):
    nodes = cluster.start(3, dynamic_quorum=True)
    topics = [*IDEMPOTENT_LOADS, "franz-go", "steady"]
    for topic in topics:
        cluster.admin.create_topic(topic, PARTITIONS)

    def all_have_records():
        return all(any(cluster.admin.end_offsets(topic).values()) for topic in topics)

    with consumer_group(cluster, "steady") as consumed:
        with (
            VerifiedLoad(cluster, "steady", record_bytes=16) as load,
            idempotent_load(cluster, "java"),
            idempotent_load(cluster, "librdkafka"),
            franz_go_load(cluster),
        ):
            wait_until(lambda: consumed and all_have_records(), "all clients have started", backoff=0.5)
            for node in nodes:
                stop(node)
                start(node)
                wait_for_full_isrs(cluster)
        print(f"the longest wait for an acknowledgement was {load.highest_latency:.2f} s")
        wait_until(lambda: len(consumed) == load.sent, "the group has read everything")
