"""Settings in a cluster with a separate controller: where they apply, how they change, and what a node prints."""

import collections
import json

import paths
from harness import millrace, run
from harness.admin import call_until_accepted
from harness.lifecycle import start, stop
from harness.topologies import CONTROLLER_ID, add_broker, add_standalone_node, spawn_controller, start_brokers


def test_leaders_and_replicas_are_even_over_brokers_in_several_racks(cluster):
    spawn_controller(cluster)
    ids = [1, 2, 3, 4]
    start(*(add_broker(cluster, each, {"broker.rack": f"rack-{each % 2}", "millrace.shards": 1}) for each in ids))
    for factor in (1, 2):
        topic = f"factor-{factor}"
        cluster.admin.create_topic(topic, len(ids), factor)
        assignment = [partition["replica_nodes"] for partition in cluster.admin.partitions(topic).values()]
        assert sorted(replicas[0] for replicas in assignment) == ids
        counts = collections.Counter(node_id for replicas in assignment for node_id in replicas)
        assert counts == dict.fromkeys(ids, factor)


def test_an_auto_created_topic_has_the_defaults_of_the_broker_or_else_of_the_controller(cluster):
    spawn_controller(cluster, {"num.partitions": 2})
    configured = add_broker(cluster, 1, {"num.partitions": 5, "default.replication.factor": 2})
    plain = add_broker(cluster, 2)
    start(configured, plain)

    def replica_counts(node):
        request = {"topics": [{"name": f"via-{node.id}"}], "allow_auto_topic_creation": True}
        (topic,) = call_until_accepted(node, "Metadata", 8, request)["topics"]
        return [len(partition["replica_nodes"]) for partition in topic["partitions"]]

    assert replica_counts(configured) == [2] * 5
    assert replica_counts(plain) == [1] * 2


def test_every_broker_setting_has_the_update_mode_that_it_has_in_kafka():
    printed = run("java", "-XX:TieredStopAtLevel=1", "-cp", paths.JARS, "UpdateModes").stdout
    expected = dict(line.split() for line in printed.splitlines())
    assert len(expected) > 300
    actual = {row["name"]: row["update"] for row in json.loads(millrace("config", "--json").stdout)}
    assert {name: actual.get(name) for name in expected} == expected


def test_a_throttle_can_be_the_default_of_all_brokers(cluster, own_scripts):
    start_brokers(cluster, 1)
    own_scripts.bootstrap = cluster.bootstrap
    default, throttle = ["--entity-type", "brokers", "--entity-default"], "leader.replication.throttled.rate=500000"
    own_scripts.run("ConfigCommand", *default, "--alter", "--add-config", throttle)
    assert throttle in own_scripts.run("ConfigCommand", *default, "--describe")


def test_the_command_in_the_banner_of_a_controller_works(cluster, own_scripts):
    (broker,) = start_brokers(cluster, 1)
    command, *_ = cluster.node(CONTROLLER_ID).wait_for_log("kafka-metadata-quorum")
    _label, _script, *arguments = command.replace("BROKER:PORT", broker.address).split()
    output, _ = own_scripts.outcome("MetadataQuorumCommand", *arguments)
    assert "LeaderId:" in output


def test_a_min_isr_that_the_stored_default_overrides_is_logged(cluster):
    """The setting is added to the file after the cluster has stored its default."""
    (node,) = start(add_standalone_node(cluster))
    stop(node)
    assert not node.log_lines("min.insync.replicas")
    node.settings["min.insync.replicas"] = 2
    start(node)
    node.wait_for_log('config set broker "" min.insync.replicas=2')


def test_log_directories_are_described_without_their_trailing_slashes(cluster):
    """Tools compare the paths of `DescribeLogDirs` with those of a reassignment as text."""
    directories = [str(cluster.directory / name) for name in ("a", "b")]
    spawn_controller(cluster)
    start(add_broker(cluster, 1, {"log.dirs": ",".join(f"{directory}/" for directory in directories)}))
    results = cluster.admin.checked_call("DescribeLogDirs", 4, {"topics": None})["results"]
    assert [result["log_dir"] for result in results] == directories
