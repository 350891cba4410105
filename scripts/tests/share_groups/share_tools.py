"""Apache Kafka's tools on one share group. Each step continues with the state that the one before it left."""

import json
import re

from harness import wait_until
from harness.share_clients import ACCEPT, REJECT, RELEASE, Client, Consumer

SHARE_GROUP_COMMAND = "consumer.group.ShareGroupCommand"
AVAILABLE, ACKNOWLEDGED, ARCHIVED = 0, 2, 4
SNAPSHOT_RECORD, UPDATE_RECORD = 0, 1
SHARE_GROUP_RECORDS = range(10, 16)
TOMBSTONE = {}


def describe(tools, queue):
    name = queue.name
    queue.write(range(4))
    with Client("franz-go", queue.cluster.bootstrap) as client:
        consumer = Consumer(client, queue)
        consumer.expect(range(4))
        _expect_description(tools, queue, "--state", rf"{name} .* Stable +1\b")
        _expect_description(tools, queue, "--members", rf"{name} .*127\.0\.0\.1 +kgo .*{name}:0")
        assert re.search(rf"{name} +Share +share", tools.run("GroupsCommand", "--list"))
        assert "not EMPTY" in _run_for_group(tools, queue, "--delete", status=None)
        consumer.commit([RELEASE, ACCEPT, REJECT, ACCEPT])
        consumer.close()
    _expect_description(tools, queue, "--offsets", rf"{name} +{name} +0 +0 +1\b")
    _expect_description(tools, queue, "--state", rf"{name} .* Empty +0\b")


def reset_offsets(tools, queue):
    for target, start_offset, lag in (("--to-latest", 4, 0), ("--to-earliest", 0, 4)):
        _run_for_group(tools, queue, "--reset-offsets", "--topic", queue.name, target, "--execute")
        _expect_description(tools, queue, "--offsets", rf"{queue.name} +0 +{start_offset} +{lag}\b")


def consume(tools, queue):
    options = ["--max-messages", "4", "--formatter-property", "print.delivery=true"]
    output = tools.run("consumer.ConsoleShareConsumer", "--topic", queue.name, "--group", queue.name, *options)
    assert re.findall(r"Delivery:(\d+)\t(\d+)", output) == [("1", value) for value in "0123"], output
    queue.wait_until_done()


def delete(tools, queue):
    assert "Successful" in _run_for_group(tools, queue, "--delete-offsets", "--topic", queue.name)
    wait_until(lambda: queue.lags() == [], "the group has no offsets")
    assert queue.name in tools.run(SHARE_GROUP_COMMAND, "--list").split()
    _run_for_group(tools, queue, "--delete")
    assert queue.name not in tools.run(SHARE_GROUP_COMMAND, "--list").split()


def dump_logs(tools, queue):
    """The broker must be stopped, or its last records may be only in its journal."""
    records = _dump(tools, queue, "__share_group_state", "--share-group-state-decoder")
    assert {record_type for record_type, _ in records} == {SNAPSHOT_RECORD, UPDATE_RECORD}
    assert records[-1] == (SNAPSHOT_RECORD, TOMBSTONE)
    states = {
        (offset, batch["deliveryState"], batch["deliveryCount"])
        for _, value in records
        for batch in value.get("stateBatches", [])
        for offset in range(batch["firstOffset"], batch["lastOffset"] + 1)
    }
    assert states >= {(0, AVAILABLE, 1), (1, ACKNOWLEDGED, 1), (2, ARCHIVED, 1), (3, ACKNOWLEDGED, 1)}
    last_values = dict(_dump(tools, queue, "__consumer_offsets", "--offsets-decoder"))
    assert last_values == dict.fromkeys(SHARE_GROUP_RECORDS, TOMBSTONE)


def _run_for_group(tools, queue, *arguments, status=0):
    group = ["--bootstrap-server", tools.bootstrap, "--group", queue.name]
    return "".join(tools.outcome(SHARE_GROUP_COMMAND, *group, *arguments, status=status))


def _expect_description(tools, queue, option, pattern):
    output = _run_for_group(tools, queue, "--describe", option)
    assert re.search(pattern, output), f"no {pattern} in {output}"


def _dump(tools, queue, topic, decoder):
    """The type and the value of each of the group's records. Those of all other groups must be readable too."""
    segments = sorted(map(str, queue.cluster.nodes[0].data.glob(f"{topic}-*/*.log")))
    assert segments, f"{topic} has no segment"
    output, errors = tools.outcome("DumpLogSegments", decoder, "--files", ",".join(segments))
    assert not errors
    assert not re.search("isvalid: false|Error at offset|Unknown record type", output), output[-500:]
    found = re.findall(rf'key: {{"type":"(\d+)","data":{{"groupId":"{queue.name}".* payload: (.*)', output)
    return [
        (int(record_type), TOMBSTONE if value == "<DELETE>" else json.loads(value)["data"])
        for record_type, value in found
    ]
