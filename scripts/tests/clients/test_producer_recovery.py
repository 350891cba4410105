"""An idempotent librdkafka producer goes on, and stores each record once, where a partition does not know it."""

import pytest
from confluent_kafka import Producer

from harness import batches, error_codes, record_batch, wait_until
from harness.topologies import ONE_REPLICA
from harness.waiting import assert_holds

VALUES = [b"%d" % number for number in range(20)]


class Writer:
    """Sends each record as a batch, so that several are in flight."""

    def __init__(self, node, settings=None):
        common = {"bootstrap.servers": node.address, "enable.idempotence": True, "batch.num.messages": 1}
        self.producer = Producer(common | (settings or {}))
        self.errors = []

    def send(self, topic):
        for value in VALUES:
            self.producer.produce(topic, value, on_delivery=lambda error, _: error and self.errors.append(error))

    def flush(self):
        wait_until(lambda: self.producer.flush(0.1) == 0, "every record has a result")
        assert self.errors == []


def stored(node, topic):
    with node.connect() as connection:
        found = batches(connection.fetch(topic, {0: 0}, max_wait_ms=0)[0]["records"] or b"")
    return [record.value for batch in found for record in batch.records()]


@pytest.mark.parametrize("shards", [1, 4])
def test_a_producer_goes_on_after_its_topic_was_recreated(cluster, shards):
    [node] = cluster.start(shards=shards)
    writer = Writer(node)
    for topic in ("scratch", "orders"):
        cluster.admin.create_topic(topic)
        writer.send(topic)
    writer.flush()
    cluster.admin.delete_topic("scratch")
    cluster.admin.create_topic("scratch")
    for topic in ("scratch", "orders"):
        writer.send(topic)
        writer.flush()
    assert (stored(node, "scratch"), stored(node, "orders")) == (VALUES, 2 * VALUES)


def test_a_producer_that_writes_during_the_recreation_goes_on(cluster):
    [node] = cluster.start(settings={"auto.create.topics.enable": False})
    writer = Writer(node)
    cluster.admin.create_topic("scratch")
    writer.send("scratch")
    writer.flush()
    cluster.admin.delete_topic("scratch")
    writer.send("scratch")
    assert_holds(lambda: writer.producer.flush(0.1), "the producer retries", 1)
    cluster.admin.create_topic("scratch")
    writer.flush()
    assert stored(node, "scratch") == VALUES


@pytest.mark.parametrize("transactional", [False, True])
def test_a_refused_producer_retries_until_there_is_room(cluster, transactional):
    [node] = cluster.start(settings=ONE_REPLICA | {"millrace.producers.max": 1})
    cluster.admin.create_topic("t")
    with node.connect() as connection:
        assert not error_codes(connection.produce("t", 0, record_batch([b"other"], producer_id=1 << 40)))
    writer = Writer(node, {"transactional.id": "id"} if transactional else None)
    if transactional:
        writer.producer.init_transactions()
        writer.producer.begin_transaction()
    writer.send("t")
    wait_until(lambda: node.metric("millrace_shard_refused_producer_batches_total") >= 3, "the producer retries")
    assert stored(node, "t") == [b"other"]
    cluster.admin.alter_brokers({"producer.id.expiration.ms": 1})
    writer.flush()
    assert stored(node, "t") == [b"other", *VALUES]
    if transactional:
        writer.producer.commit_transaction()
