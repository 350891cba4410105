"""The calls between shards for a request do not grow with the number of shards."""

import random
import select

import pytest

from harness import batches, wait_until
from tests.shards.sharded import (
    CALLS,
    FETCH_VERSION,
    PARTITIONS,
    SHARDS,
    SLOW_FETCHERS,
    TOPIC,
    create_topic,
    fetched,
    is_asleep,
    new_batch,
    produce,
    produced_records,
    start_brokers,
    total,
    waiting_fetch,
)

MAX_CALLS_PER_DELIVERY = 6
SESSION_RECORDS, SESSIONLESS_RECORDS = 60, 5
# Not counted: the first fetches of a session reach all shards, and the followers connect.
WARM_UP_REQUESTS = 3
KEYED_BATCHES, KEYED_REQUESTS = 26, 40
NEW_SESSION, NO_SESSION = 0, -1
CHECKSUM_POSITION = 17  # the broker may set the fields before it
# The balancer calls every shard every few seconds, so a slower machine would count more calls.
NO_BALANCER = {"millrace.shard.balance.enable": False}


def count_calls(cluster, shards, records, work):
    """During `work`, which must produce so many records."""
    records_before, calls_before = produced_records(cluster), total(cluster, CALLS)
    work()
    calls = total(cluster, CALLS) - calls_before
    assert produced_records(cluster) - records_before == records
    assert shards == 1 or calls >= records / KEYED_BATCHES, "the metric misses calls"
    return calls


def calls_per_delivery(cluster, shards, records, has_session):
    """Each record is produced while the consumer's fetch waits, and must be all that the fetch returns."""
    [node], chance = cluster.nodes, random.Random(1)
    offsets = cluster.admin.end_offsets(TOPIC)
    with node.connect() as producer, node.connect() as consumer:
        opening = waiting_fetch(offsets, max_wait_ms=0, session_epoch=NEW_SESSION if has_session else NO_SESSION)
        session_id = consumer.checked_call("Fetch", FETCH_VERSION, opening)["session_id"]
        assert bool(session_id) == has_session
        epoch, changed = 0, {}

        def deliver(count):
            nonlocal epoch, changed
            for _ in range(count):
                epoch += 1
                incremental = waiting_fetch(changed, session_id=session_id, session_epoch=epoch)
                consumer.send("Fetch", FETCH_VERSION, incremental if has_session else waiting_fetch(offsets))
                wait_until(lambda: is_asleep(node), "the broker has processed the fetch", backoff=0.005)
                assert not select.select([consumer.socket], [], [], 0)[0], "the fetch did not wait"
                partition, batch = chance.randrange(PARTITIONS), new_batch()
                produce(producer, [partition], batch)
                delivered = fetched(consumer.receive())
                assert list(delivered) == [partition]
                [received] = batches(delivered[partition])
                assert received.base_offset == offsets[partition]
                assert received.data[CHECKSUM_POSITION:] == batch[CHECKSUM_POSITION:]
                offsets[partition] += 1
                changed = {partition: offsets[partition]}

        deliver(WARM_UP_REQUESTS)
        return count_calls(cluster, shards, records, lambda: deliver(records)) / records


@pytest.mark.long
@pytest.mark.parametrize("shards", [*SHARDS, 32])
def test_a_record_reaches_a_waiting_consumer_with_few_calls(cluster, shards):
    cluster.start(shards=shards, settings=NO_BALANCER)
    create_topic(cluster, partitions=PARTITIONS)
    in_session = calls_per_delivery(cluster, shards, SESSION_RECORDS, has_session=True)
    without_session = calls_per_delivery(cluster, shards, SESSIONLESS_RECORDS, has_session=False)
    print(f"calls for a record: {in_session:.2f} in a fetch session, {without_session:.2f} without one")
    assert in_session <= MAX_CALLS_PER_DELIVERY


@pytest.mark.long
@pytest.mark.parametrize("shards", SHARDS)
def test_a_keyed_request_takes_one_call_for_each_shard_that_can_own_a_batch(cluster, shards):
    leader, *_ = start_brokers(cluster, 3, shards, SLOW_FETCHERS | NO_BALANCER)
    create_topic(cluster, partitions=PARTITIONS, configs={"min.insync.replicas": 3})
    chance, led = random.Random(1), cluster.admin.leaders(TOPIC)[leader]
    with leader.connect() as producer:

        def send_requests():
            for _ in range(KEYED_REQUESTS):
                produce(producer, chance.sample(led, KEYED_BATCHES))

        for _ in range(WARM_UP_REQUESTS):
            produce(producer, led)
        calls = count_calls(cluster, shards, KEYED_REQUESTS * KEYED_BATCHES, send_requests) / KEYED_REQUESTS
    print(f"calls of three brokers for a request of {KEYED_BATCHES} batches: {calls:.2f}")
    assert calls <= min(shards, KEYED_BATCHES)
