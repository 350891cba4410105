"""A node that belongs to a cluster creates no second one, and a format command formats or fails."""

import shutil
from pathlib import Path

import pytest

from harness import BROKER, COMBINED, kcat, millrace, wait_until
from harness.cluster import NO_INITIAL_CONTROLLERS
from harness.kcat import numbers
from harness.lifecycle import assert_does_not_start, start, stop
from harness.node import CLUSTER_ID
from harness.quorum import voter_ids
from harness.topologies import BOOTSTRAP_SERVERS, ONE_REPLICA, VOTERS

SHARDS = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])
UNLISTED = "does not list all voters"
RECORDS = numbers(10)


def add_node(cluster, shards=1, server=None, roles=COMBINED):
    """A new node whose only bootstrap server is `server`, or itself."""
    node = cluster.add(roles)
    quorum = {VOTERS: None, BOOTSTRAP_SERVERS: (server or node).controller_address}
    cluster.configure(shards=shards, settings=ONE_REPLICA | quorum)
    return node


def remove_controller_listener(node):
    node.settings |= {BOOTSTRAP_SERVERS: None, VOTERS: None, "listeners": f"PLAINTEXT://{node.address}"}


def format_status(node, *options):
    return millrace(
        "storage", "format", "-t", CLUSTER_ID, "-c", node.write_settings(), *options, status=None
    ).returncode


def lose_disk(node):
    node.kill()
    shutil.rmtree(node.data)


def join(node, member):
    node.format(NO_INITIAL_CONTROLLERS)
    start(node)
    millrace("controller", "add", "--config", node.write_settings(), "-b", member.address)


@SHARDS
def test_a_node_that_grows_as_in_the_manual_creates_no_second_cluster(cluster, shards):
    first = add_node(cluster, shards)
    clustered = dict(first.settings)
    remove_controller_listener(first)
    start(first)
    cluster.admin.create_topic("orders", assignment=[[1]])
    kcat.produce(first, "orders", RECORDS)
    stop(first)
    first.settings = clustered
    start(first)
    stop(first)

    second, third = (add_node(cluster, shards, first) for _ in range(2))
    for node in cluster.nodes:
        node.settings[BOOTSTRAP_SERVERS] = ",".join(node.controller_address for node in cluster.nodes)
    start(first)
    for node in (second, third):
        join(node, first)
    assert voter_ids(first) == {1, 2, 3}
    assert kcat.consume(third, "orders") == RECORDS
    assert not first.log_lines(UNLISTED)
    lose_disk(first)
    assert_does_not_start(first, "is not formatted")


@pytest.mark.long
@SHARDS
def test_nodes_whose_files_lack_voters_return_to_their_cluster_with_new_disks(cluster, shards):
    first = add_node(cluster, shards)
    start(first)
    second, third = (add_node(cluster, shards, first) for _ in range(2))
    for node in (second, third):
        join(node, first)
    cluster.admin.create_topic("orders", assignment=[[3]])
    kcat.produce(third, "orders", RECORDS)
    first.wait_for_log(f"{UNLISTED}.*{second.controller_address},{third.controller_address}")

    lose_disk(second)
    assert_does_not_start(second, "is not formatted")
    assert not second.data.exists()
    second.format(NO_INITIAL_CONTROLLERS)
    start(second)
    millrace("controller", "remove", second.id, "-b", first.address)
    millrace("controller", "add", "--config", second.write_settings(), "-b", first.address)

    lose_disk(first)
    first.format(NO_INITIAL_CONTROLLERS)
    assert_does_not_start(first, "formatted to join")
    first.settings[BOOTSTRAP_SERVERS] = ",".join(node.controller_address for node in cluster.nodes)
    warnings = first.log_lines(UNLISTED)
    start(first)
    assert voter_ids(first) == {1, 2, 3}
    assert kcat.consume(first, "orders") == RECORDS
    assert first.log_lines(UNLISTED) == warnings


@SHARDS
def test_a_node_that_was_formatted_to_join_does_not_start_without_its_settings(cluster, shards):
    node = add_node(cluster, shards)
    node.format(NO_INITIAL_CONTROLLERS)
    remove_controller_listener(node)
    assert_does_not_start(node, "formatted to join")


@SHARDS
def test_a_node_that_was_formatted_alone_starts_as_its_own_bootstrap_server(cluster, shards):
    node = add_node(cluster, shards)
    clustered = dict(node.settings)
    remove_controller_listener(node)
    without_listener = dict(node.settings)
    static = clustered | {BOOTSTRAP_SERVERS: None, VOTERS: f"{node.id}@{node.controller_address}"}
    for settings, options in ((without_listener, ["--standalone"]), (static, [])):
        node.settings = settings
        assert format_status(node, *options) == 0
        node.settings = clustered
        start(node)
        assert voter_ids(node) == {node.id}
        lose_disk(node)


@SHARDS
def test_a_formatted_sole_static_voter_restarts_whatever_its_bootstrap_server_is(cluster, shards):
    node = add_node(cluster, shards)
    node.settings[VOTERS] = f"{node.id}@{node.controller_address}"
    node.settings[BOOTSTRAP_SERVERS] = f"{node.host}:{cluster.reserve_port()}"
    # With this release the quorum stays static, so the log names no voters.
    assert format_status(node, "--release-version", "3.8") == 0
    for _ in range(2):
        start(node)
        stop(node)


@pytest.mark.long
def test_a_node_that_waits_to_join_keeps_naming_the_controller(cluster):
    node = add_node(cluster)
    node.settings[BOOTSTRAP_SERVERS] = absent = f"{node.host}:{cluster.reserve_port()}"
    node.format(NO_INITIAL_CONTROLLERS)
    node.spawn()
    wait_until(lambda: len(node.log_lines(f"WARN.*has not joined its cluster yet.*{absent}")) > 1, "it warns twice")
    node.kill()


@SHARDS
def test_a_directory_that_kafka_formatted_to_join_creates_no_cluster(cluster, shards):
    """Kafka's tool and earlier releases write no marker."""
    node = add_node(cluster, shards)
    node.format(NO_INITIAL_CONTROLLERS)
    (node.data / "formatted-to-join").unlink(missing_ok=True)
    assert_does_not_start(node, "formatted to join")


@SHARDS
def test_a_controller_that_joins_automatically_needs_formatting_too(cluster, shards):
    other = cluster.add()
    node = add_node(cluster, shards, other)
    node.settings["controller.quorum.auto.join.enable"] = True
    assert_does_not_start(node, "is not formatted")


@SHARDS
def test_a_standalone_node_is_not_pointed_at_another_cluster(cluster, shards):
    node = add_node(cluster, shards)
    clustered = dict(node.settings)
    remove_controller_listener(node)
    start(node)
    stop(node)
    node.settings = clustered | {BOOTSTRAP_SERVERS: f"{node.host}:{cluster.reserve_port()}"}
    assert_does_not_start(node, "metadata of a standalone node")
    node.settings = clustered
    start(node)


@SHARDS
def test_a_static_voter_does_not_continue_alone_without_its_settings(cluster, shards):
    node, other = cluster.start(2, shards=shards)
    other.kill()
    node.kill()
    node.settings[VOTERS] = None
    assert_does_not_start(node, "metadata of a static quorum")


@SHARDS
def test_a_node_whose_first_directory_is_empty_creates_no_cluster(cluster, shards):
    node = add_node(cluster, shards)
    second_directory = node.data.with_name("second")
    node.settings["log.dirs"] = f"{node.data},{second_directory}"
    start(node)
    lose_disk(node)
    assert_does_not_start(node, "is not formatted")
    assert format_status(node) == 1
    shutil.rmtree(second_directory)
    start(node)


@SHARDS
def test_a_broker_that_gets_the_controller_role_creates_no_cluster(cluster, shards):
    first = add_node(cluster, shards)
    node = add_node(cluster, shards, first, BROKER)
    start(first, node)
    stop(node)
    node.settings["process.roles"] = COMBINED
    node.settings["listeners"] += f",CONTROLLER://{node.controller_address}"
    node.settings[BOOTSTRAP_SERVERS] = node.controller_address
    assert_does_not_start(node, "formatted to join")
    (node.data / "bootstrap.checkpoint").unlink()  # a broker of an earlier release may have formatted itself
    assert_does_not_start(node, "belongs to a cluster")


def test_an_interrupted_format_leaves_no_voters_for_the_next(cluster):
    node = add_node(cluster)
    node.format("--standalone")
    (node.data / "meta.properties").unlink()
    node.format(NO_INITIAL_CONTROLLERS)
    assert not list(node.data.glob("__cluster_metadata-0/*.checkpoint"))


def test_the_voters_are_written_to_a_metadata_directory_that_has_two_paths(cluster):
    node = add_node(cluster)
    node.data.mkdir()
    node.settings["metadata.log.dir"] = link = node.data.with_name("link")
    link.symlink_to(node.data)
    node.format("--standalone")
    assert list(node.data.glob("__cluster_metadata-0/*.checkpoint"))


def format_from_environment(data, file, *options, status=0, **variables):
    assert not Path(file).exists()
    environment = {"KAFKA_LOG_DIRS": str(data), **variables}
    result = millrace("storage", "format", "-c", file, *options, status=status, environment=environment)
    assert str(file) in result.stdout + result.stderr


def test_a_missing_file_fails(directory):
    format_from_environment(directory / "data", directory / "server.propertis", "-g", "-t", CLUSTER_ID, status=1)
    assert not (directory / "data").exists()


def test_the_bare_call_of_kafkas_images_leaves_the_formatting_to_the_startup(directory):
    format_from_environment(directory / "data", "/etc/kafka/kafka.properties", "-g", "-t", CLUSTER_ID)
    assert not (directory / "data").exists()


def test_the_files_of_kafkas_images_stand_for_an_environment_that_has_the_settings(directory):
    def run(name, *options, **keywords):
        format_from_environment(directory / name, "/opt/kafka/config/server.properties", *options, **keywords)

    given = f"--cluster-id={CLUSTER_ID}"
    other = "--cluster-id=" + millrace("storage", "random-uuid").stdout.strip()
    run("given", "--standalone", given, status=1)
    assert not (directory / "given").exists()
    for options in ([given], [given], [other, "-g"]):
        run("given", "--standalone", *options, KAFKA_NODE_ID="7")
    for cluster_id in (given, other):
        run("given", NO_INITIAL_CONTROLLERS, cluster_id, status=1, KAFKA_NODE_ID="7")
    run("configured", "--standalone", other, "-g", KAFKA_NODE_ID="7", CLUSTER_ID=CLUSTER_ID)
    for name in ("given", "configured"):
        assert f"cluster.id={CLUSTER_ID}" in (directory / name / "meta.properties").read_text()


def test_a_formatted_directory_is_accepted_only_if_it_has_what_the_options_specify(cluster):
    def user(name, password):
        return ["--add-scram", f"SCRAM-SHA-256=[name={name},password={password}]"]

    node, joining = add_node(cluster), add_node(cluster)
    options = ["--standalone", "--release-version", "4.1", *user("alice", "one"), *user("bob", "two")]
    node.format(*options)
    start(node)
    stop(node)
    for repeated in (options, [], ["--standalone"]):
        assert format_status(node, *repeated) == 0
    for other in (
        user("alice", "changed"),
        user("carol", "one"),
        ["--release-version", "4.2"],
        ["--feature", "group.version=0"],
        [NO_INITIAL_CONTROLLERS],
    ):
        assert (format_status(node, *other), format_status(node, *other, "--ignore-formatted")) == (1, 0), other
    joining.format(NO_INITIAL_CONTROLLERS)
    assert format_status(joining, NO_INITIAL_CONTROLLERS) == 0
    assert format_status(joining, "--standalone") == 1
