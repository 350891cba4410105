"""The disk reads for a backlog, and the disk writes under a budget, do not grow with the number of shards."""

import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import KIB, MIB, batches
from harness.cluster import SETTINGS
from page_cache import evict
from tests.shards.sharded import (
    DEFAULT_JOURNALS,
    FETCH_VERSION,
    PARTITIONS,
    SHARDS,
    create_topic,
    fetched,
    new_batch,
    produce,
    produced_records,
    wait_until_served,
    waiting_fetch,
)

DISK_READ_BYTES = "millrace_shard_disk_read_bytes_total"
DISK_WRITES = "millrace_shard_disk_writes_total"
MAX_READ_AMPLIFICATION = 1.25
BACKLOG_BATCHES, BACKLOG_BATCH_BYTES = 64, 16 * KIB
FETCHES, FETCH_BYTES = 3, 50 * MIB
HIGH_BUDGET, LOW_BUDGET = 1500, 150
PRODUCERS, REQUEST_RECORDS, REQUEST_SECONDS, REQUESTS_EACH = 40, 25, 0.2, 10  # 5,000 records/s


@pytest.fixture(scope="module")
def backlog(new_module_cluster):
    """A stopped cluster. Each partition has 1 MiB in its active segment: together they fill a response five times."""
    cluster = new_module_cluster()
    [node] = cluster.start(shards=1, settings=DEFAULT_JOURNALS)
    create_topic(cluster, partitions=PARTITIONS)
    with node.connect() as producer:
        for _ in range(BACKLOG_BATCHES):
            produce(producer, range(PARTITIONS), new_batch(BACKLOG_BATCH_BYTES))
    assert node.stop()[0] == 0
    node.settings["millrace.journal.bytes"] = SETTINGS["millrace.journal.bytes"]
    return cluster


def fetch_backlog(node):
    """Returns the bytes of the complete batches. Like a consumer, it lists the partitions that were served last."""
    offsets, received = dict.fromkeys(range(PARTITIONS), 0), 0
    with node.connect() as consumer:
        for _ in range(FETCHES):
            response = consumer.call("Fetch", FETCH_VERSION, waiting_fetch(offsets, max_bytes=FETCH_BYTES))
            for partition, records in fetched(response).items():
                complete, offset = batches(records), offsets.pop(partition)
                assert [batch.base_offset for batch in complete] == list(range(offset, offset + len(complete)))
                offsets[partition] = offset + len(complete)
                received += sum(len(batch.data) for batch in complete)
    assert received >= FETCHES * FETCH_BYTES / 2
    return received


@pytest.mark.long
@pytest.mark.parametrize("shards", SHARDS)
def test_a_backlog_is_read_from_the_disk_once(backlog, shards):
    [node] = backlog.nodes
    evict(node.data)
    node.settings["millrace.shards"] = shards
    try:
        backlog.launch(node)
        wait_until_served(backlog)
        metric_before, kernel_before = node.metric(DISK_READ_BYTES), node.disk_bytes_read()
        received = fetch_backlog(node)
        by_metric = (node.metric(DISK_READ_BYTES) - metric_before) / received
        by_kernel = (node.disk_bytes_read() - kernel_before) / received
    finally:
        status, _ = node.stop()
    assert status == 0
    print(f"disk bytes for each byte fetched: {by_metric:.2f} by the metric, {by_kernel:.2f} by the kernel")
    assert 0.9 <= by_metric <= MAX_READ_AMPLIFICATION
    assert 0.9 <= by_kernel <= MAX_READ_AMPLIFICATION


def writes_per_second(cluster, shards, budget):
    [node] = cluster.start(shards=shards, settings={"millrace.disk.writes.per.second": budget})
    create_topic(cluster, partitions=PARTITIONS)
    with node.connect() as connection:
        produce(connection, range(PARTITIONS))  # every partition gets its first segment

    def send(number):
        chance = random.Random(number)
        with node.connect() as producer:
            for request in range(REQUESTS_EACH):
                time.sleep(max(0, began + (request + number / PRODUCERS) * REQUEST_SECONDS - time.monotonic()))
                produce(producer, chance.sample(range(PARTITIONS), REQUEST_RECORDS))

    records_before = produced_records(cluster)
    first_scrape = time.monotonic()
    writes_before, began = node.metric(DISK_WRITES), time.monotonic()
    with ThreadPoolExecutor(PRODUCERS) as pool:
        list(pool.map(send, range(PRODUCERS)))
    writes = node.metric(DISK_WRITES) - writes_before
    rate = writes / (time.monotonic() - first_scrape)
    assert produced_records(cluster) - records_before == PRODUCERS * REQUESTS_EACH * REQUEST_RECORDS
    assert writes >= REQUESTS_EACH, "the metric misses writes"
    node.kill()
    print(f"{rate:.0f} disk writes a second with a budget of {budget}")
    return rate


@pytest.mark.long
@pytest.mark.parametrize("shards", SHARDS)
def test_all_shards_together_stay_within_the_write_budget(cluster, shards):
    assert writes_per_second(cluster, shards, HIGH_BUDGET) <= HIGH_BUDGET


@pytest.mark.long
def test_a_low_write_budget_limits_a_load_that_exceeds_it(new_cluster):
    """A slow machine stays within any high budget."""
    assert 1.5 * LOW_BUDGET < writes_per_second(new_cluster(), 32, HIGH_BUDGET) <= HIGH_BUDGET
    assert writes_per_second(new_cluster(), 32, LOW_BUDGET) <= LOW_BUDGET
