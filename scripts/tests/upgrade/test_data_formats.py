"""Data of every released format opens without loss. write_archives.py writes the archives."""

import re

import pytest

from harness import BROKER, Node, kcat, millrace, run, wait_until
from harness.admin import TOPIC_RESOURCE
from harness.log_directories import move
from tests.upgrade.group import Member
from tests.upgrade.old_releases import (
    ARCHIVE_DIRECTORY,
    ARCHIVES,
    GROUP,
    HALF,
    PLAIN,
    PLAIN_VALUES,
    TOPIC_CONFIGS,
    TRANSACTIONAL,
    TRANSACTIONAL_VALUES,
    format_text,
)

# The committed offsets must not expire, however old an archive is.
SETTINGS = {"offsets.retention.minutes": 2**31 - 1, "cluster.id": None}
UNKNOWN_FORMAT = 1_000_000


def topic_configs(cluster, topic):
    resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configuration_keys": list(TOPIC_CONFIGS)}
    [result] = cluster.admin.checked_call("DescribeConfigs", 4, {"resources": [resource]})["results"]
    return {config["name"]: config["value"] for config in result["configs"]}


def voter_ports(cluster):
    metadata_log = {"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}
    voters = cluster.admin.call("DescribeQuorum", 2, {"topics": [metadata_log]})["nodes"]
    return [listener["port"] for voter in voters for listener in voter["listeners"]]


def assert_all_records(node):
    assert kcat.consume(node, PLAIN) == PLAIN_VALUES
    assert kcat.consume(node, TRANSACTIONAL) == TRANSACTIONAL_VALUES


@pytest.mark.parametrize("archive", ARCHIVES, ids=str)
def test_an_old_directory_opens_as_the_first_node_of_a_cluster(cluster, archive):
    files = cluster.directory / "files"
    files.mkdir()
    run("tar", "--extract", "--no-same-owner", "--file", archive.file, "--directory", files)
    assert (files / "data/format.version").read_text() == format_text(archive.format)
    first = cluster.add(settings=archive.settings(files))
    quorum = {"controller.quorum.voters": None, "controller.quorum.bootstrap.servers": first.controller_address}
    cluster.start(settings=SETTINGS | quorum)

    assert_all_records(first)
    with Member(cluster, GROUP, PLAIN) as member:
        assert member.read(HALF) == PLAIN_VALUES[HALF:]
    assert topic_configs(cluster, PLAIN) == TOPIC_CONFIGS

    wait_until(lambda: voter_ports(cluster) == [first.controller_port], "the quorum has the node's present address")
    cluster_id = cluster.admin.call("Metadata", 2, {"topics": []})["cluster_id"]
    second = cluster.add(BROKER, settings=archive.tiering(files) | {"cluster.id": cluster_id})
    cluster.start(settings=SETTINGS | quorum)
    for topic in (PLAIN, TRANSACTIONAL):
        cluster.admin.reassign(topic, [second.id])
        cluster.admin.wait_for_isr(topic, {second.id})
    wait_until(lambda: not list(files.glob(f"data*/{PLAIN}-0")), "the first node has deleted its replica")
    assert_all_records(second)


def test_every_format_that_this_build_knows_has_an_archive(cluster):
    node = cluster.add()
    cluster.configure()
    node.format()
    (node.data / "format.version").write_text(format_text(UNKNOWN_FORMAT))
    refusal = millrace("start", node.write_settings(), status=1)
    [newest] = re.findall(r"this version reads up to (\d+)", refusal.stderr)
    assert {archive.format for archive in ARCHIVES} == set(range(1, int(newest) + 1))
    assert set(ARCHIVE_DIRECTORY.iterdir()) == {archive.file for archive in ARCHIVES}


def test_a_directory_of_format_1_gets_a_second_one_and_a_partition_moves_there(cluster):
    archive = ARCHIVE_DIRECTORY / "format-1-standalone.tar.xz"
    run("tar", "--extract", "--no-same-owner", "--file", archive, "--directory", cluster.directory)
    old, new = cluster.directory / "data", cluster.directory / "new"
    node = cluster.add(node_type=Node)
    cluster.start(settings={"log.dirs": f"{new},{old}", "cluster.id": None, "millrace.journal.bytes": None})
    move(node, "plain", new)
    assert kcat.consume(node, "plain") == [f"value {number}" for number in range(1000)]
    assert node.stop()[0] == 0
    for log_dir in (old, new):
        assert "format: 3" in (log_dir / "format.version").read_text()
        millrace("log", "verify", log_dir)
