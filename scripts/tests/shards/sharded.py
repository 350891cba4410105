"""Brokers with many shards, and their counters.

A count is the difference of two scrapes around many requests. Nothing is subtracted for the scrape or for background
work, so it is an upper bound. No limit is a time."""

import os
from pathlib import Path

from harness import BROKER, COMBINED, MIB, TIMEOUT, fetch_request, produce_request, record_batch, wait_until
from harness.connection import error_codes

SHARDS = [1, 16, 64]
TOPIC, PARTITIONS = "t", 256
RECORD_BYTES = 200
PRODUCE_VERSION, FETCH_VERSION = 7, 11
CALLS = "millrace_shard_mailbox_calls_total"
RECORDS = "kafka_server_brokertopicmetrics_messagesin_total"
DEFAULT_JOURNALS = {"millrace.journal.bytes": None}
# With 64 shards, three brokers have 384 idle fetchers.
SLOW_FETCHERS = {"replica.fetch.wait.max.ms": 2000}


def start_brokers(cluster, count, shards, settings):
    """The first one is also the controller."""
    for roles in [COMBINED] + [BROKER] * (count - 1):
        cluster.add(roles)
    return cluster.start(shards=shards, settings=settings)


def create_topic(cluster, **arguments):
    cluster.admin.create_topic(TOPIC, **arguments)
    wait_until_served(cluster)


def wait_until_served(cluster):
    def has_complete_isrs():
        partitions = cluster.admin.partitions(TOPIC).values()
        return bool(partitions) and all(len(it["isr_nodes"]) == len(it["replica_nodes"]) for it in partitions)

    wait_until(has_complete_isrs, "every partition has a complete ISR")
    cluster.admin.end_offsets(TOPIC)


def total(cluster, metric):
    """Of all shards and brokers."""
    return sum(node.metric(metric) for node in cluster.nodes)


def produced_records(cluster):
    """A broker's largest series is its total; the others are those of topics."""
    return sum(max(node.metrics().values(RECORDS)) for node in cluster.nodes)


def new_batch(size=RECORD_BYTES):
    return record_batch([os.urandom(size)])


def produce(connection, partitions, batch=None):
    """One request with a batch for each partition, by default a new one."""
    request = produce_request(TOPIC, {partition: batch or new_batch() for partition in partitions})
    connection.checked_call("Produce", PRODUCE_VERSION, request)


def waiting_fetch(offsets, **fields):
    request = fetch_request(TOPIC, offsets, MIB, max_wait_ms=int(TIMEOUT * 1000)) | fields
    return request if offsets else request | {"topics": []}


def fetched(response):
    """The records of the partitions that have some."""
    assert not error_codes(response)
    partitions = [partition for topic in response["responses"] for partition in topic["partitions"]]
    return {partition["partition_index"]: partition["records"] for partition in partitions if partition["records"]}


def is_asleep(node):
    """Whether no thread runs or waits for a core."""
    try:
        states = {stat.read_text().rpartition(") ")[2][0] for stat in Path(f"/proc/{node.pid}/task").glob("*/stat")}
    except OSError:  # a thread has ended
        return False
    return "S" in states and "R" not in states
