"""Transactions that stay open, and those that hang."""

import pytest
from confluent_kafka import KafkaException, Producer

from harness import TIMEOUT, produce_request, record_batch, wait_until

LONG_TIMEOUT_MS = 600_000
# Lets a producer write to a partition that it has not added to its transaction.
WITHOUT_VERIFICATION = {"transaction.partition.verification.enable": False}
# The last one that does not add the partition to the transaction.
PRODUCE_VERSION = 11


def transactional_producer(cluster, transactional_id, settings=None):
    own = {"transactional.id": transactional_id, "transaction.timeout.ms": LONG_TIMEOUT_MS, **(settings or {})}
    producer = Producer(cluster.client_config() | own)
    producer.init_transactions(TIMEOUT)
    return producer


def begin_and_produce(producer, topic, value):
    """To partition 0. Leaves the transaction open."""
    producer.begin_transaction()
    producer.produce(topic, value, partition=0)
    assert producer.flush(TIMEOUT) == 0


def expect_fenced(producer):
    """Such a producer is not used in a `with` block, whose end would raise its fatal error again."""
    with pytest.raises(KafkaException, match="FENCED"):
        producer.commit_transaction(TIMEOUT)


def init_producer(connection, transactional_id=None):
    """Returns the producer id. The epoch is 0."""
    request = {"transactional_id": transactional_id, "transaction_timeout_ms": LONG_TIMEOUT_MS}

    def initialize():
        response = connection.call("InitProducerId", 5, request)
        return None if response["error_code"] else response

    return wait_until(initialize, "the producer has an id")["producer_id"]


def produce_in_transaction(connection, producer_id, topic, partition, value=b"v", transactional_id="lost"):
    """The transaction hangs unless a coordinator has its id. Returns the offset."""
    batch = record_batch([value], producer_id=producer_id, transactional=True)
    request = produce_request(topic, {partition: batch}) | {"transactional_id": transactional_id}
    response = connection.checked_call("Produce", PRODUCE_VERSION, request)
    return response["responses"][0]["partition_responses"][0]["base_offset"]
