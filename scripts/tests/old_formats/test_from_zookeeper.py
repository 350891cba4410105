"""An Apache Kafka 3.9 cluster on ZooKeeper writes and compacts message formats v0 and v1, and migrates to KRaft.
Millrace then replaces its broker and its three controllers."""

import pytest

import releases
from harness import BROKER, CONTROLLER, MIB, KafkaNode, wait_until
from harness.admin import TIMEOUT_MS
from harness.connection import HOST
from harness.message_sets import message, now_ms, wrapper
from harness.mixed_cluster import JVM_TIMEOUT, MixedCluster, internal_replicas
from harness.segments import log_of
from process import Process
from tests.old_formats.broker_client import OFFSETS_TOPIC, BrokerClient

RELEASE = "3.9"
MAGIC_POSITION = 16
# The `message.format.version` of each magic.
FORMATS = {0: "0.9.0", 1: "0.10.0"}
TOPICS = {f"{policy}-v{magic}": (policy, magic) for policy in ("delete", "compact") for magic in FORMATS}
GROUPS = {"in-v0": 11, "in-v1": 22, "in-v2": 33}
CONSUMED_TOPIC = "delete-v0"
QUORUM_SETTINGS = ("controller.quorum.voters", "controller.listener.names")
# Without a cleaner the records do not change, and can be compared.
SETTINGS = {**internal_replicas(1), "offsets.topic.num.partitions": 1, "log.cleaner.enable": False}
OLD_SETTINGS = {
    "inter.broker.protocol.version": FORMATS[1],
    "log.message.format.version": FORMATS[0],
    "log.cleaner.enable": True,
    "log.cleaner.backoff.ms": 200,
    "log.cleaner.dedupe.buffer.size": 8 * MIB,
}


class ZooKeeper(Process):
    def __init__(self, cluster):
        super().__init__("zookeeper", cluster.directory / "zookeeper.log")
        self._port = cluster.reserve_port()
        self.client_settings = {
            "zookeeper.connect": f"{HOST}:{self._port}",
            "zookeeper.connection.timeout.ms": TIMEOUT_MS,
            "zookeeper.session.timeout.ms": 40_000,
        }

    def __enter__(self):
        self.spawn()
        return self

    def __exit__(self, *_):
        self.kill()

    def command(self):
        file, data = self.log.with_suffix(".properties"), self.log.with_suffix("")
        file.write_text(
            f"dataDir={data}\nclientPortAddress={HOST}\nclientPort={self._port}\nadmin.enableServer=false\n"
        )
        options = [releases.logging_option(RELEASE, self.log.parent, "info"), "-cp", releases.class_path(RELEASE)]
        return [*KafkaNode.java, *options, "org.apache.zookeeper.server.ZooKeeperServerMain", file]


class ZooKeeperBroker(KafkaNode):
    release = RELEASE

    def format(self, *options):
        """It formats its directory itself."""


def restart(kafka, settings):
    kafka.node.settings = settings
    kafka.node.restart()
    kafka.wait_until_leader(*TOPICS)


def magics_in(node, topic):
    return {entry[MAGIC_POSITION] for entry in log_of(node.data / f"{topic}-0").values()}


def fill(kafka, topic, label, rounds):
    """Every third key is unique, so compaction leaves gaps inside of wrappers."""
    for number in range(rounds):
        codec, value = ("none", "gzip", "snappy", "lz4")[number % 4], f"{label}-{number}"
        keys = [f"{value}-{index}" if index % 3 == 1 else f"shared-{index}" for index in range(12)]
        inner = b"".join(message(1, key.encode(), value.encode(), index, now_ms()) for index, key in enumerate(keys))
        kafka.append(topic, wrapper(1, codec, inner))


def write_old_formats(kafka):
    for topic, (policy, magic) in TOPICS.items():
        configs = {"cleanup.policy": policy, "message.format.version": FORMATS[magic]}
        kafka.create(topic, configs | {"segment.bytes": 2000, "min.cleanable.dirty.ratio": 0})
        fill(kafka, topic, "old", 40)
    kafka.create_offsets_topic()
    kafka.commit("in-v0", CONSUMED_TOPIC, GROUPS["in-v0"])
    kafka.alter_topic(OFFSETS_TOPIC, {"message.format.version": FORMATS[1]})

    def commits_in_v1():
        kafka.commit("in-v1", CONSUMED_TOPIC, GROUPS["in-v1"])
        return 1 in magics_in(kafka.node, OFFSETS_TOPIC)

    wait_until(commits_in_v1, "a commit has format v1")
    wait_until(
        lambda: all(0 < len(kafka.read(f"compact-v{magic}")) < 240 for magic in FORMATS), "the logs are compacted"
    )


def write_current_format(kafka):
    kafka.wait_until_leader(*TOPICS)
    for topic, (_, magic) in TOPICS.items():
        fill(kafka, topic, "new", 4)
        assert magics_in(kafka.node, topic) == {magic, 2}
    kafka.commit("in-v2", CONSUMED_TOPIC, GROUPS["in-v2"])
    assert magics_in(kafka.node, OFFSETS_TOPIC) == {0, 1, 2}


def write_and_migrate_to_kraft(kafka, controllers, zookeeper):
    """By the steps of Kafka's documentation. Returns the cluster's id."""
    with_kraft = kafka.node.settings | {"broker.id": kafka.node.id}
    migration = zookeeper.client_settings | {"zookeeper.metadata.migration.enable": True}
    with_both = with_kraft | migration | {"process.roles": None, "inter.broker.protocol.version": RELEASE}
    with_zookeeper = with_both | dict.fromkeys([*QUORUM_SETTINGS, "zookeeper.metadata.migration.enable"])

    def wait_for_line(line):
        wait_until(lambda: any(node.log_lines(line) for node in controllers), line, JVM_TIMEOUT, backoff=0.5)

    kafka.node.settings = with_zookeeper | OLD_SETTINGS
    kafka.node.start()
    write_old_formats(kafka)
    restart(kafka, with_zookeeper)
    cluster_id = kafka.checked_call("Metadata", 2, {"topics": []})["cluster_id"]
    for node in controllers:
        node.settings |= migration
        node.format_options = [f"--cluster-id={cluster_id}"]
        node.spawn()
    restart(kafka, with_both)
    wait_for_line("Completed migration of metadata from ZooKeeper to KRaft")
    restart(kafka, with_kraft)
    for node in controllers:
        node.stop()
    for node in controllers:
        node.settings |= dict.fromkeys(migration)
        node.spawn()
    wait_for_line("Completing the ZK migration")
    return cluster_id


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.needs(f"kafka-{RELEASE}")
def test_records_and_offsets_are_unchanged_with_no_kafka_process_left(new_cluster):
    cluster = new_cluster(MixedCluster)
    kafka = BrokerClient(cluster.add(BROKER, node_type=ZooKeeperBroker))
    millrace = BrokerClient(cluster.add(BROKER))
    controllers = [cluster.add(CONTROLLER, node_type=KafkaNode.of_release(RELEASE)) for _ in range(3)]
    cluster.configure(shards=3, settings=SETTINGS)
    with ZooKeeper(cluster) as zookeeper:
        cluster_id = write_and_migrate_to_kraft(kafka, controllers, zookeeper)
    write_current_format(kafka)
    records = {topic: kafka.read(topic) for topic in TOPICS}
    assert all(records.values())

    def check_content(broker):
        assert {topic: broker.read(topic) for topic in TOPICS} == records
        assert {group: broker.committed(group, CONSUMED_TOPIC)[0] for group in GROUPS} == GROUPS

    check_content(kafka)
    millrace.node.settings["cluster.id"] = cluster_id
    cluster.launch(millrace.node)
    millrace.take_over(*TOPICS, OFFSETS_TOPIC)
    kafka.node.stop()
    check_content(millrace)

    for node in controllers:
        cluster.wait_for_voter(node)
    for node in controllers:
        node.stop()
        successor = cluster.add_successor(node, {"cluster.id": cluster_id})
        cluster.start(shards=3)
        cluster.wait_for_voter(successor)
    millrace.node.restart()
    millrace.create("afterwards")
    check_content(millrace)
