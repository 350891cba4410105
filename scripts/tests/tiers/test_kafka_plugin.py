"""Millrace and Apache Kafka with Aiven's plugin take over partitions from each other, and serve each other's remote
segments.

The store is a directory, because the plugin's S3 backend is not on Maven Central. With a class path that has it in
TEST_TIER_PLUGIN, the store is MinIO."""

import pytest

import paths
from harness import BROKER, MIB, KafkaNode, Node
from harness.ledger import FIRST_TIME, Ledger
from harness.tiering import PLUGIN, PLUGIN_CLASS_PATH, SETTINGS, TIERED, offset, wait_until_tiered
from tests.tiers.topics import move

# The plugin does not load in Apache Kafka 4.4, which has moved the class ByteBufferInputStream.
RELEASE = "4.3"


@pytest.fixture
def settings(request, directory):
    if PLUGIN_CLASS_PATH:
        return request.getfixturevalue("store").settings
    root = directory / "store"
    root.mkdir()
    return SETTINGS | {
        "remote.log.storage.manager.class.path": f"{paths.CACHE}/tier-plugin/*",
        "rsm.config.storage.backend.class": f"{PLUGIN}.storage.filesystem.FileSystemStorage",
        "rsm.config.storage.root": root,
        "rsm.config.storage.overwrite.enabled": True,
    }


@pytest.mark.long
@pytest.mark.needs("minio" if PLUGIN_CLASS_PATH else "tier-plugin", f"kafka-{RELEASE}")
def test_tiered_partitions_move_between_kafka_and_millrace(cluster, settings):
    admin = cluster.admin
    kafka, millrace = cluster.add(node_type=KafkaNode.of_release(RELEASE)), cluster.add(BROKER, node_type=Node)
    cluster.start(settings=settings)
    configs = TIERED | {"segment.bytes": 9 * MIB, "local.retention.ms": 1000}
    topics = ("transactional", "plain")
    for topic in topics:
        admin.create_topic(topic, configs=configs, assignment=[[kafka.id]])
    with Ledger(kafka.address, "transactional") as transactional, Ledger(kafka.address, "plain") as plain:
        for target in (millrace, kafka, millrace):
            transactional.transact(8)
            plain.write(2000)
            for topic in topics:
                wait_until_tiered(admin, topic)
                move(admin, topic, [target.id])
            transactional.verify()
            plain.verify()
            for number in range(0, plain.sent, 97):
                assert offset(admin, "plain", FIRST_TIME + number) == number, f"{target.name} searches by time"
