"""The manual's rolling restart, recovery from a full disk and migration with MirrorMaker work as they are printed."""

import re

import pytest
from confluent_kafka import Producer

import releases
from harness import KIB, MIB, TIMEOUT, KafkaNode, health, kcat, run, small_disks, wait_until
from harness.lockstep_writer import Writer
from harness.manual import blocks, follow
from servers import JvmServer


def start_three_nodes(cluster):
    """They have the defaults for topics that the manual's cluster has."""
    settings, _ = blocks("Create a cluster", "cluster.md")
    return cluster.start(3, settings=dict(re.findall(r"(\S*replica\S*)=(\S+)", settings)))


def with_addresses(text, cluster):
    return re.sub(r"node(\d):9092", lambda found: cluster.node(int(found[1])).address, text)


def write_mirror_properties(directory, primary, standby, more=""):
    """Returns the file, which serves both a standby and a migration."""
    *paragraphs, command = blocks("Set up the standby", "disaster-recovery.md")
    text = "".join(paragraphs).replace("primary1:9092", primary.bootstrap).replace("standby1:9092", standby.bootstrap)
    _, file_name = command.split()
    file = directory / file_name
    file.write_text(text + more)
    return file


@pytest.mark.long
def test_a_rolling_restart_reaches_every_node_or_fails(cluster):
    """`ssh` only reports the host here. test_gated_restarts.py restarts nodes behind the same check."""
    first, *_ = start_three_nodes(cluster)
    kcat.produce(first, "with-defaults", ["value"])
    [block] = blocks("Rolling restart", "cluster.md")
    commands = 'ssh() { echo "restarted $1"; }\n' + with_addresses(block, cluster)
    assert re.findall(r"restarted (\w+)", follow(commands)) == ["node1", "node2", "node3"]
    cluster.admin.create_topic("single", assignment=[[2]])
    assert re.findall(r"restarted (\w+)", follow(commands, status=3)) == ["node1"]


def test_a_full_disk_is_freed(cluster):
    [node] = small_disks.start(cluster, 1)
    cluster.admin.create_topic("large")
    small_disks.leave_free(node, small_disks.RESERVE + 16 * MIB)
    Writer(cluster, "large").write_until_full(node)
    [block] = blocks("Free a full disk")
    follow(f"set -e\n{block}", BOOTSTRAP=node.address, TOPIC="large", RETENTION_MS="1")
    wait_until(lambda: "disk_full" not in health.problems(node), "the disk has space")
    Writer(cluster, "large", KIB).wait_for_write()


@pytest.mark.long
@pytest.mark.needs(f"kafka-{releases.WITH_CONNECTORS}")
def test_mirror_maker_copies_committed_records_to_three_replicas_and_their_group(
    request, cluster, new_cluster, directory
):
    new, *_ = start_three_nodes(cluster)
    old_cluster = new_cluster(node_type=KafkaNode)
    [old] = old_cluster.start()
    with Producer(old_cluster.client_config() | {"transactional.id": "shop"}) as producer:
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        producer.produce("orders", "aborted")
        assert producer.flush(TIMEOUT) == 0
        producer.abort_transaction(TIMEOUT)
    values = [f"value {number}" for number in range(100)]
    kcat.produce(old, "orders", values)
    run("kcat", "-b", old.address, "-X", "auto.offset.reset=earliest", "-e", "-G", "billing", "orders")

    assert not blocks("Migrate with MirrorMaker 2", "migration.md"), "the page has a file of its own"
    file = write_mirror_properties(directory, old_cluster, cluster)
    arguments = ["org.apache.kafka.connect.mirror.MirrorMaker", file]
    mirror = JvmServer("mirror", directory, arguments, class_path=releases.class_path(releases.WITH_CONNECTORS))
    mirror.spawn()
    request.addfinalizer(mirror.kill)

    def has_group():
        return "billing" in follow(f"millrace group list -b {new.address}")

    wait_until(has_group, "the group has been copied", 5 * TIMEOUT, backoff=2)
    assert kcat.consume(new, "orders") == values
    cluster.admin.wait_for_isr("orders", {1, 2, 3})
