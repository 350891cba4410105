"""A node whose disk is not mounted acknowledges nothing, and the command that it prints formats a new one."""

import itertools
import re
import shlex
import shutil

import pytest

import paths
from harness import BROKER, kcat, millrace, run, wait_until
from harness.kcat import numbers
from harness.lifecycle import assert_does_not_start, start, stop
from harness.node import CLUSTER_ID
from harness.quorum import voter_ids
from harness.startup import add_standalone, minimal_settings

NOT_FORMATTED = "is not formatted"
IDS = (1, 2, 3)
EVERY_CHOICE = [chosen for count in IDS for chosen in itertools.combinations(IDS, count)]
BATCH = 10


def unmount(directory):
    """Leaves an empty mount point."""
    directory.rename(f"{directory}.disk")
    directory.mkdir()


def mount(directory):
    """Fails if anything was written to the mount point."""
    directory.rmdir()
    directory.with_name(f"{directory.name}.disk").rename(directory)


def printed_commands(node):
    """Those of the last refusal."""
    refusal = node.log.read_text().rpartition(NOT_FORMATTED)[2]
    return [shlex.split(line) for line in re.findall(r"(?m)^millrace: +millrace (storage format.*)$", refusal)]


@pytest.mark.long
@pytest.mark.parametrize("is_dynamic", [False, True], ids=["static", "dynamic"])
@pytest.mark.parametrize(
    ("choices", "shards"),
    [([(1, 2)], 4), (EVERY_CHOICE, 1)],
    ids=["two", "every-choice"],
)
def test_nodes_without_their_disks_exit_and_no_record_is_lost(cluster, is_dynamic, choices, shards):
    nodes = cluster.start(3, shards=shards, dynamic_quorum=is_dynamic)
    cluster.admin.create_topic("orders", assignment=[list(IDS)])
    count = BATCH
    kcat.produce(nodes[0], "orders", numbers(count))
    for chosen in choices:
        empty = [node for node in nodes if node.id in chosen]
        intact = [node for node in nodes if node not in empty]
        for node in empty:
            node.kill()
            unmount(node.data)
        for node in empty:
            assert_does_not_start(node, NOT_FORMATTED)
        if len(intact) > len(empty):
            kcat.produce(intact[0], "orders", numbers(count, count + BATCH), *kcat.IDEMPOTENT)
            count += BATCH
        for node in intact:
            node.kill()
        for node in empty:
            mount(node.data)
        cluster.launch(*nodes)
        cluster.admin.wait_for_isr("orders", set(IDS))
        wait_until(lambda count=count: kcat.consume(nodes[0], "orders") == numbers(count), "every record is read")


def test_a_standalone_node_with_a_file_starts_only_after_the_printed_command(cluster):
    node = cluster.add()
    node.settings = minimal_settings(node)
    assert_does_not_start(node, NOT_FORMATTED)
    assert not node.data.exists()
    [command] = printed_commands(node)
    millrace(*command)
    start(node)
    kcat.produce(node, "orders", numbers(BATCH))
    stop(node)
    unmount(node.data)
    assert_does_not_start(node, NOT_FORMATTED)
    mount(node.data)
    start(node)
    assert kcat.consume(node, "orders") == numbers(BATCH)


def test_a_node_without_a_file_formats_itself_unless_it_has_a_controller_listener(cluster):
    node = add_standalone(cluster)
    node.data = node.settings["log.dirs"] = node.data.with_name("it's $data")
    start(node)
    stop(node)
    shutil.rmtree(node.data)
    node.settings |= {
        "listeners": f"PLAINTEXT://{node.address},CONTROLLER://{node.controller_address}",
        "controller.listener.names": "CONTROLLER",
        "ssl.key.password": "hidden",
    }
    assert_does_not_start(node, NOT_FORMATTED)
    assert not node.log_lines("hidden")
    create, _ = printed_commands(node)
    millrace(*create)
    start(node)
    assert voter_ids(node) == {node.id}


@pytest.mark.parametrize("has_own_metadata_directory", [False, True])
def test_a_broker_joins_after_the_printed_command_and_keeps_its_directory_id(cluster, has_own_metadata_directory):
    cluster.start()
    broker = cluster.add(BROKER)
    if has_own_metadata_directory:
        broker.settings["metadata.log.dir"] = broker.data.with_name("metadata")
    cluster.configure()
    assert_does_not_start(broker, NOT_FORMATTED)
    [command] = printed_commands(broker)
    millrace(*command)
    identity = (broker.data / "meta.properties").read_text()
    broker.start()
    assert (broker.data / "meta.properties").read_text() == identity


@pytest.mark.parametrize("has_file", [True, False], ids=["file", "no-file"])
def test_one_empty_log_directory_among_others_stops_the_node_until_it_is_back_or_formatted(cluster, has_file):
    node = cluster.add() if has_file else add_standalone(cluster)
    second = node.data.with_name("second")
    node.settings = minimal_settings(node) | {"log.dirs": f"{node.data},{second}"}
    start(node)
    cluster.admin.create_topic("orders", partitions=2)
    for partition in (0, 1):
        kcat.produce(node, "orders", numbers(BATCH), partition=partition)
    stop(node)
    assert list(second.glob("orders-*"))

    unmount(second)
    assert_does_not_start(node, f'second" {NOT_FORMATTED}')
    as_in_the_image = ["storage", "format-if-new", "--any-with-cluster-id", node.write_settings()]
    assert NOT_FORMATTED in millrace(*as_in_the_image, status=1, environment={"CLUSTER_ID": CLUSTER_ID}).stderr
    mount(second)

    node.settings["log.dirs"] += f",{node.data.with_name('third')}"
    assert_does_not_start(node, f'third" {NOT_FORMATTED}')
    [command] = printed_commands(node)
    millrace(*command)
    start(node)
    assert [kcat.consume(node, "orders", partition=partition) for partition in (0, 1)] == [numbers(BATCH)] * 2


def test_a_comment_after_a_log_directory_creates_nothing(cluster):
    node = cluster.add()
    node.settings = minimal_settings(node) | {"log.dirs": f"{node.data} # big disk"}
    assert_does_not_start(node, "its name includes a comment")
    for command in (["format", "--config"], ["format-if-new"]):
        assert "includes a comment" in millrace("storage", *command, node.write_settings(), status=1).stderr
    assert not list(node.data.parent.iterdir())


def test_static_voters_get_no_cluster_id_of_their_own(cluster):
    node, _ = cluster.add(), cluster.add()
    cluster.configure(settings={"cluster.id": None})
    assert "--cluster-id is missing" in millrace("storage", "format", "-c", node.write_settings(), status=1).stderr
    assert not node.data.exists()


STANDALONE = {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093"}
STATIC = {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093,2@localhost:9193"}
DYNAMIC = {"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "localhost:9093,localhost:9193"}
BROKER_ONLY = {"KAFKA_PROCESS_ROLES": BROKER, "KAFKA_LISTENERS": "PLAINTEXT://localhost:9092", **DYNAMIC}


@pytest.mark.parametrize(
    "quorum", [STANDALONE, STATIC, DYNAMIC, BROKER_ONLY], ids=["standalone", "static", "dynamic", "broker"]
)
def test_the_image_formats_a_standalone_node_and_any_other_with_a_cluster_id(directory, quorum):
    """The script's `millrace start` is replaced with a command that does nothing."""
    stand_in = directory / "millrace"
    stand_in.write_text(f'#!/bin/sh\n[ "$1" = start ] || exec {shlex.quote(str(paths.MILLRACE))} "$@"\n')
    stand_in.chmod(0o755)
    data = directory / "data"
    variables = {
        "PATH": f"{directory}:/usr/bin:/bin",
        "KAFKA_NODE_ID": "1",
        "KAFKA_LISTENERS": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_LOG_DIRS": str(data),
        **quorum,
    }
    script = paths.ROOT / "deploy/image/run"
    run(script, environment=variables, status=0 if quorum is STANDALONE else 1)
    assert data.exists() == (quorum is STANDALONE)
    shutil.rmtree(data, ignore_errors=True)
    for _ in range(2):
        run(script, environment=variables | {"CLUSTER_ID": CLUSTER_ID})
    assert f"cluster.id={CLUSTER_ID}" in (data / "meta.properties").read_text()
    assert (data / "formatted-to-join").exists() == (quorum is DYNAMIC)
