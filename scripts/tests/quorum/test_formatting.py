"""Whether a node creates a cluster, for each way to format it and each shape of the quorum settings.

`--broker kafka` checks the table of Apache Kafka."""

import time
import uuid

import pytest

from harness import Connection, millrace, network, wait_until
from harness.cluster import NO_INITIAL_CONTROLLERS
from harness.node import CLUSTER_ID
from harness.topologies import BOOTSTRAP_SERVERS, VOTERS

METADATA_TOPIC_ID = uuid.UUID(int=1)
OTHER_MACHINE = 2
OTHER_HOST = f"{network.address_of(OTHER_MACHINE)}:{{port}}"
OWN = "127.0.0.1:{port}"
SHAPES = {
    "no quorum settings": {},
    "itself": {BOOTSTRAP_SERVERS: OWN},
    "itself by name": {BOOTSTRAP_SERVERS: "localhost:{port}"},
    "the sample's address": {BOOTSTRAP_SERVERS: "localhost:9093"},
    "another port": {BOOTSTRAP_SERVERS: "127.0.0.1:9193"},
    "another host": {BOOTSTRAP_SERVERS: OTHER_HOST},
    "itself and another": {BOOTSTRAP_SERVERS: f"{OWN},{OTHER_HOST}"},
    "static, itself": {VOTERS: f"1@{OWN}"},
    "static, itself and another": {VOTERS: f"1@{OWN},2@{OTHER_HOST}"},
    "static, and another server": {VOTERS: f"1@{OWN}", BOOTSTRAP_SERVERS: OTHER_HOST},
}
WAYS = {
    "unformatted": None,
    "no-option": [],
    "standalone": ["--standalone"],
    "two-initial": ["--initial-controllers", f"1@{OWN}:JEXY6aqzQY-32P5TStzaFg,2@{OTHER_HOST}:MvDxzVmcRsaTz33bUuRU6A"],
    "no-initial": [NO_INITIAL_CONTROLLERS],
}
# The columns are the ways. `fails`: the format command fails. `exits`: the node does not start. `waits`: it runs
# without a leader, since no other node exists. `leads`: it has created a cluster.
MILLRACE = {
    "no quorum settings":         "exits leads leads waits exits",
    "itself":                     "exits leads leads waits exits",
    "itself by name":             "exits leads leads waits exits",
    "the sample's address":       "exits fails leads waits waits",
    "another port":               "exits fails leads waits waits",
    "another host":               "exits fails leads waits waits",
    "itself and another":         "exits fails leads waits waits",
    "static, itself":             "exits leads fails fails exits",
    "static, itself and another": "exits waits fails fails waits",
    "static, and another server": "exits leads fails fails waits",
}  # fmt: skip
KAFKA = {
    "no quorum settings":         "exits fails fails fails fails",
    "itself":                     "exits fails leads waits waits",
    "itself by name":             "exits fails leads waits waits",
    "the sample's address":       "exits fails leads waits waits",
    "another port":               "exits fails leads waits waits",
    "another host":               "exits fails leads waits waits",
    "itself and another":         "exits fails leads waits waits",
    "static, itself":             "exits leads fails fails leads",
    "static, itself and another": "exits leads fails fails waits",
    "static, and another server": "exits leads fails fails leads",
}  # fmt: skip
# A sole voter elects itself before it responds to a request. The repeats only make a mistake in that more visible.
REPEATS = 3
REPEAT_SECONDS = 0.05


def is_leader(node):
    """A controller responds to a fetch of the metadata log even before it has joined a cluster."""
    partition = {"partition": 0, "current_leader_epoch": 0}
    request = {"topics": [{"topic_id": METADATA_TOPIC_ID, "partitions": [partition]}]}
    with Connection(node.controller_port) as connection:
        [topic] = connection.call("Fetch", 13, request)["responses"]
    return topic["partitions"][0]["current_leader"]["leader_id"] == node.id


def state_of(node):
    if not node.alive():
        return "exits"
    for _ in range(REPEATS):
        if is_leader(node):
            return "leads"
        time.sleep(REPEAT_SECONDS)
    return "waits"


def outcome(node, options, storage_tool):
    if options is not None:
        arguments = [option.format(port=node.controller_port) for option in options]
        status = storage_tool("format", "-t", CLUSTER_ID, "-c", node.write_settings(), *arguments)
        assert (status == 0) == (node.data / "meta.properties").exists(), f"the exit code is {status}"
        if status != 0:
            return "fails"
    node.expect_exit(1)
    node.spawn()
    state = wait_until(lambda: state_of(node), f"{node.name} responds or exits", backoff=0.05, retry_on=(OSError,))
    node.kill()
    return state


@pytest.mark.isolated
@pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])
@pytest.mark.parametrize("way", WAYS)
def test_table(request, cluster, node_type, way, shards):
    class ManuallyFormatted(node_type):
        def is_formatted(self):
            return True

        def format_empty_directories(self):
            pass

    def storage_tool(*arguments):
        if node_type.is_kafka:
            return request.getfixturevalue("kafka_tools").finished("kafka.tools.StorageTool", *arguments)[0]
        return millrace("storage", *arguments, status=None).returncode

    network.Network([OTHER_MACHINE])
    cluster.expect_errors("is not formatted", "formatted to join")
    found = {}
    for shape, quorum in SHAPES.items():
        node = cluster.add(node_type=ManuallyFormatted, node_id=1)
        settings = {name: value.format(port=node.controller_port) for name, value in quorum.items()}
        cluster.configure(shards=shards, settings={VOTERS: None, **settings})
        found[shape] = outcome(node, WAYS[way], storage_tool)
    table = KAFKA if node_type.is_kafka else MILLRACE
    column = list(WAYS).index(way)
    assert found == {shape: row.split()[column] for shape, row in table.items()}
