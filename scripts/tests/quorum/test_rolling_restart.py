"""A rolling restart of combined nodes, the active controller among them."""

import contextlib
import json
import re
import subprocess

import pytest

import paths
from harness import TIMEOUT, KafkaNode, VerifiedLoad, wait_until
from harness.lifecycle import start, stop
from tests.quorum.cluster_status import wait_for_full_isrs

PARTITIONS = 3
# A closed loop would fill the clients' queues on a slow machine, until records expire in them.
RECORDS_PER_SECOND = 200


@contextlib.contextmanager
def running(*command, stdout=subprocess.PIPE):
    with subprocess.Popen(list(map(str, command)), stdout=stdout, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def wait_for_records(cluster, topic, process):
    def has_records():
        assert process.poll() is None, f"the producer of {topic} has exited"
        return all(cluster.admin.end_offsets(topic).values())

    wait_until(has_records, f"every partition of {topic} has records", backoff=0.5)


@contextlib.contextmanager
def java_load(cluster):
    config, output = cluster.directory / "java.properties", cluster.directory / "java.jsonl"
    config.write_text(f"enable.idempotence=true\nretries={2**31 - 1}\n")  # the client's defaults, but not the tool's
    tool = [*KafkaNode.java, "-cp", paths.JARS, "org.apache.kafka.tools.VerifiableProducer", "--command-config", config]
    options = ["--bootstrap-server", cluster.bootstrap, "--topic", "java", "--repeating-keys", 100]
    with (
        output.open("w") as file,
        running(*tool, *options, "--throughput", RECORDS_PER_SECOND, stdout=file) as process,
    ):
        wait_for_records(cluster, "java", process)
        yield
        process.terminate()
        process.wait(TIMEOUT)
    events = [json.loads(line) for line in output.read_text().splitlines() if line.startswith("{")]
    errors = [event for event in events if event["name"] == "producer_send_error"]
    # The tool closes its producer while it may be in its last send.
    assert [error for error in errors if not re.search("(?i)producer (has been )?closed", error["message"])] == []
    [summary] = [event for event in events if event["name"] == "tool_data"]
    assert summary["acked"] >= summary["sent"] - 1 > 0


@contextlib.contextmanager
def franz_go_load(cluster):
    history = cluster.directory / "history.txt"
    options = ["-bootstrap", cluster.bootstrap, "-topic", "franz-go", "-partitions", PARTITIONS, "-history", history]
    with running(paths.GO_BIN / "load", *options, "-rate", RECORDS_PER_SECOND) as process:
        wait_for_records(cluster, "franz-go", process)
        yield
        process.terminate()
        output, _ = process.communicate(timeout=TIMEOUT)
        assert process.returncode == 0, f"franz-go did not get everything acknowledged: {output}"
    events = history.read_text().splitlines()
    assert events and not [event for event in events if event.startswith("F ")]


@pytest.mark.long
def test_producers_of_three_clients_and_a_consumer_group_see_no_error(cluster):
    nodes = cluster.start(3, dynamic_quorum=True)
    for topic in ("java", "franz-go", "librdkafka"):
        cluster.admin.create_topic(topic, PARTITIONS)
    with (
        java_load(cluster),
        franz_go_load(cluster),
        VerifiedLoad(cluster, "librdkafka", RECORDS_PER_SECOND, record_bytes=16, group="steady") as load,
    ):
        load.wait_for_progress()
        for node in nodes:
            stop(node)
            start(node)
            wait_for_full_isrs(cluster)
    print(f"the longest wait for an acknowledgement was {load.highest_latency:.2f} s")
