"""Clients that need request versions which Kafka 4 removed do all that needs no Fetch below version 4.

A current client prepares each topic and verifies the effect. `--broker kafka` uses Apache Kafka 3.9."""

import contextlib
import itertools

import pytest
from confluent_kafka import Consumer, TopicPartition

from harness import BROKER, CONTROLLER, TIMEOUT, KafkaNode, Node, error_codes, record_batch, run, wait_until
from harness.admin import TIMEOUT_MS
from tests.old_clients.catalog import CLIENTS

pytestmark = [pytest.mark.long, pytest.mark.needs("old-clients")]

SETTINGS = {"auto.create.topics.enable": False, "offsets.topic.num.partitions": 4}
SHARDS = 4
# The drivers have the same records, offset and number of partitions.
KEYS = [f"key-{number}".encode() for number in range(20)]
VALUES = [f"value-{number}".encode() for number in range(20)]
COMMITTED_OFFSET = 7
CREATED_PARTITIONS = 2
RETENTION_MS = "123456789"
LOG_START_OFFSET = 3
# It sends version 0 of CreateTopics and DeleteTopics.
FORWARDED_CLIENT = "kafka-go-0.4.25"
TOPIC_NUMBERS = itertools.count()


def clients_with(action):
    return pytest.mark.parametrize("client", [name for name, client in CLIENTS.items() if action in client.actions])


@pytest.fixture(scope="module")
def cluster(request, new_module_cluster):
    is_kafka = request.config.getoption("--broker") == "kafka"
    cluster = new_module_cluster(node_type=KafkaNode.of_release("3.9") if is_kafka else Node)
    cluster.start(shards=SHARDS, settings=SETTINGS)
    # This creates the offsets topic, for which not every old client waits.
    cluster.admin.coordinator("any")
    wait_until(lambda: not error_codes(cluster.admin.call("ListGroups", 4, {})), "the coordinators are loaded")
    return cluster


@pytest.fixture
def topic():
    """A new name. The old client's group has it too."""
    return f"old-{next(TOPIC_NUMBERS)}"


def run_client(cluster, client, action, topic, *arguments):
    """Returns the words that it printed."""
    return run(*CLIENTS[client].command, cluster.bootstrap, action, topic, *arguments, timeout=TIMEOUT).stdout.split()


def create_topic(cluster, topic):
    cluster.admin.create_topic(topic, configs={"retention.ms": RETENTION_MS})


def create_filled_topic(cluster, topic):
    create_topic(cluster, topic)
    with cluster.brokers[0].connect() as connection:
        assert not error_codes(connection.produce(topic, 0, record_batch(VALUES, KEYS)))


def wait_for_partitions(cluster, topic, count):
    wait_until(lambda: len(cluster.admin.partitions(topic)) == count, f"{topic} has {count} partitions")


def wait_for_committed_offset(cluster, topic, offset):
    def committed():
        request = {"group_id": topic, "topics": [{"name": topic, "partition_indexes": [0]}]}
        response = cluster.admin.call("OffsetFetch", 7, request)
        return [partition["committed_offset"] for found in response["topics"] for partition in found["partitions"]]

    wait_until(lambda: committed() == [offset], f"the group has committed offset {offset}")


@pytest.mark.parametrize(
    ("client", "codec"), [(name, codec) for name, client in CLIENTS.items() for codec in client.codecs]
)
def test_produce(cluster, topic, client, codec):
    create_topic(cluster, topic)
    run_client(cluster, client, "produce", topic, codec)
    settings = {"group.id": topic, "enable.auto.commit": False, "fetch.wait.max.ms": 20}
    with contextlib.closing(Consumer(cluster.client_config() | settings)) as consumer:
        consumer.assign([TopicPartition(topic, 0, 0)])
        records = consumer.consume(len(VALUES), TIMEOUT)
    expected = list(zip(itertools.count(), KEYS, VALUES))
    assert [(record.offset(), record.key(), record.value()) for record in records] == expected
    assert (cluster.admin.start_offsets(topic), cluster.admin.end_offsets(topic)) == ({0: 0}, {0: len(VALUES)})


@clients_with("offsets")
def test_list_offsets(cluster, topic, client):
    create_filled_topic(cluster, topic)
    deleted = {"name": topic, "partitions": [{"partition_index": 0, "offset": LOG_START_OFFSET}]}
    cluster.admin.checked_call("DeleteRecords", 2, {"topics": [deleted], "timeout_ms": TIMEOUT_MS})
    assert run_client(cluster, client, "offsets", topic) == [str(LOG_START_OFFSET), str(len(VALUES))]


@clients_with("consume")
def test_consume_in_a_group(cluster, topic, client):
    create_filled_topic(cluster, topic)
    assert run_client(cluster, client, "consume", topic) == [value.decode() for value in VALUES]
    wait_for_committed_offset(cluster, topic, len(VALUES))


@clients_with("commit")
def test_commit_an_offset(cluster, topic, client):
    create_filled_topic(cluster, topic)
    run_client(cluster, client, "commit", topic)
    wait_for_committed_offset(cluster, topic, COMMITTED_OFFSET)


@clients_with("create")
def test_create_a_topic(cluster, topic, client):
    run_client(cluster, client, "create", topic)
    wait_for_partitions(cluster, topic, CREATED_PARTITIONS)


@clients_with("configs")
def test_describe_configs(cluster, topic, client):
    create_topic(cluster, topic)
    assert run_client(cluster, client, "configs", topic) == [RETENTION_MS]


@clients_with("delete")
def test_delete_a_topic(cluster, topic, client):
    create_topic(cluster, topic)
    run_client(cluster, client, "delete", topic)
    wait_for_partitions(cluster, topic, 0)


def test_old_requests_are_forwarded_to_a_kafka_controller_that_lacks_their_versions(new_cluster, node_type, topic):
    if node_type.is_kafka:
        pytest.skip("the broker must be Millrace")
    cluster = new_cluster()
    cluster.add(CONTROLLER, node_type=KafkaNode)
    cluster.add(BROKER)
    cluster.start(dynamic_quorum=True)
    run_client(cluster, FORWARDED_CLIENT, "create", topic)
    wait_for_partitions(cluster, topic, CREATED_PARTITIONS)
    run_client(cluster, FORWARDED_CLIENT, "delete", topic)
    wait_for_partitions(cluster, topic, 0)
