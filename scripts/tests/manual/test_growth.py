"""A standalone node grows to three as the manual prints it, and then survives the loss of a node and its disk."""

import contextlib
import re
import shutil

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from harness import MIB, TIMEOUT, json_rows, kcat, millrace, wait_until
from harness.health import HEALTHY, status, wait_for_overridden_settings
from harness.load import VerifiedLoad
from harness.manual import blocks, follow, settings_in

PAGE = "cluster.md"
NODE_IDS = [1, 2, 3]
OLD_RECORDS = [f"value {number}" for number in range(100)]
OLD_OFFSET = 40
TOPICS = {"orders", "old", "transactional", "__consumer_offsets", "__transaction_state"}


class Operator:
    """Follows the page on nodes that share this machine, so it replaces their addresses, files and service manager."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.cluster_id = ""
        for _ in NODE_IDS:
            node = cluster.add()
            node.settings = {
                "listeners": f"PLAINTEXT://{node.address}",
                "log.dirs": node.data,
                "millrace.http.listener": node.http_address,
                "millrace.shards": 2,
                "millrace.pin.cores": False,
                "millrace.journal.bytes": 8 * MIB,
                "offsets.topic.num.partitions": 3,
                "transaction.state.log.num.partitions": 3,
            }

    def configure(self, node, block):
        block = block.replace("node.id=1", f"node.id={node.id}")
        block = re.sub(r"//(node1)?:", f"//node{node.id}:", block)
        node.settings |= settings_in(self._with_addresses(block))

    def run(self, node, block):
        """Returns the output of the commands."""
        block = self._with_addresses(block).replace("/etc/millrace/server.properties", node.write_settings())
        block = block.replace("CLUSTER_ID", self.cluster_id).replace("NODE_ID", str(node.id))
        before, *after = re.split(r"systemctl (?:restart|enable --now) millrace\n", block)
        output = follow(f"set -e\n{before}")
        for commands in after:
            if node.alive():
                node.stop()
            node.start()
            output += follow(f"set -e\n{commands}")
        return output

    def _with_addresses(self, text):
        for node in self.cluster.nodes:
            text = text.replace(f"node{node.id}:9092", node.address)
            text = text.replace(f"node{node.id}:9093", node.controller_address)
        return text


def commit_transaction(cluster, value):
    producer = Producer(cluster.client_config() | {"transactional.id": "payments"})
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
    producer.produce("transactional", value)
    producer.commit_transaction(TIMEOUT)


def old_group(cluster):
    return contextlib.closing(Consumer(cluster.client_config() | {"group.id": "old"}))


def start_standalone(cluster):
    first = cluster.node(1)
    first.start()
    cluster.admin.create_topic("orders", partitions=6)
    kcat.produce(first, "old", OLD_RECORDS)
    commit_transaction(cluster, "standalone")
    with old_group(cluster) as consumer:
        cluster.admin.coordinator("old")
        consumer.commit(offsets=[TopicPartition("old", 0, OLD_OFFSET)], asynchronous=False)


def grow(operator, load):
    listener, restart, quorum, restart_again, join, replicate, finish = blocks("Grow a standalone node", PAGE)
    first, *others = operator.cluster.nodes
    operator.configure(first, listener)
    operator.cluster_id = re.search(r"(?m)^CLUSTER .*\n(\S+)", operator.run(first, restart))[1]
    operator.configure(first, quorum)
    operator.run(first, restart_again)
    load.wait_for_every_partition()
    for node in others:
        operator.configure(node, listener + quorum)
        operator.run(node, join)
    load.wait_for_every_partition()
    # This machine's disk may be nearly full.
    operator.run(first, replicate.replace("--execute", "--disk-limit 100 --execute"))
    [notice] = wait_for_overridden_settings(operator.cluster, 1)
    assert notice.startswith("the setting min.insync.replicas in the configuration of brokers 1, 2, 3 "), notice
    operator.run(first, finish)


def assert_is_redundant(cluster):
    def output(*arguments):
        return json_rows(millrace(*arguments, "-b", cluster.bootstrap, "--json"))

    wait_for_overridden_settings(cluster, 0)
    assert {row["topic"] for row in output("topic", "list")} == TOPICS
    for topic in TOPICS:
        assert all(sorted(state["isr_nodes"]) == NODE_IDS for state in cluster.admin.partitions(topic).values()), topic
        configs = {row["setting"]: row["value"] for row in output("config", "get", "topic", topic, "--all")}
        assert configs["min.insync.replicas"] == "2", topic
    assert sorted(row["node"] for row in output("controller", "list") if row["state"] != "observer") == NODE_IDS


def assert_serves_old_data(cluster):
    running = next(node for node in cluster.nodes if node.alive())
    assert kcat.consume(running, "old") == OLD_RECORDS
    with old_group(cluster) as consumer:
        assert consumer.committed([TopicPartition("old", 0)], TIMEOUT)[0].offset == OLD_OFFSET


@pytest.mark.long
@pytest.mark.parametrize("lost_ids", [[1], NODE_IDS], ids=["first", "each"])
def test_a_grown_cluster_survives_the_loss_of_a_node_and_its_disk(cluster, lost_ids):
    operator = Operator(cluster)
    start_standalone(cluster)
    [replace_disk] = blocks("Replace a disk", PAGE)
    with VerifiedLoad(cluster, "orders", records_per_second=100) as load:
        load.wait_for_every_partition()
        grow(operator, load)
        assert_is_redundant(cluster)
        for node in map(cluster.node, lost_ids):
            assert status(cluster.bootstrap, "--can-stop", node.id, "--wait").exit_code == HEALTHY
            node.kill()
            shutil.rmtree(node.data)
            load.wait_for_every_partition()
            assert_serves_old_data(cluster)
            commit_transaction(cluster, f"without {node.id}")
            operator.run(node, replace_disk)
            assert_is_redundant(cluster)
    assert_serves_old_data(cluster)
    committed = ["standalone", *(f"without {node_id}" for node_id in lost_ids)]
    wait_until(lambda: kcat.consume(cluster.node(1), "transactional") == committed, "all transactions are read")
