"""How a client is throttled when it exceeds a quota. Nothing here depends on the speed of the machine."""

import contextlib
import time

import pytest
from confluent_kafka import Producer

from harness import TIMEOUT, error_codes, messages, wait_until
from harness.probes import is_served
from harness.secured_cluster import ADMIN, ALICE
from harness.secured_tools import Tools, metric, read
from tests.quotas.quota_users import (
    OPEN,
    THROTTLING_QUOTA_EXCEEDED,
    TOPIC,
    is_accepted,
    limited_connections,
    limited_user,
    set_quota,
)

PRODUCER_RATE = "producer_byte_rate"
CLIENT_ID = "test"  # of every `Connection`
TIGHT, WIDE = 1, 1e9
# The first entity that has a limit counts. None is the default entity.
PRECEDENCE = [
    {"user": "alice", "client-id": CLIENT_ID},
    {"user": "alice", "client-id": None},
    {"user": "alice"},
    {"user": None, "client-id": CLIENT_ID},
    {"user": None, "client-id": None},
    {"user": None},
    {"client-id": CLIENT_ID},
    {"client-id": None},
]


@pytest.fixture
def cluster(secured_cluster):
    secured_cluster.start(settings=OPEN)
    secured_cluster.admin.create_topic(TOPIC)
    return secured_cluster


@pytest.fixture
def connect_limited(cluster):
    with contextlib.ExitStack() as cleanup:
        yield lambda key, limit, count=1: limited_connections(cleanup, cluster, key, limit, count)


def throttle_seconds(client, record_bytes):
    return client.checked_call("Produce", 9, messages.produce(TOPIC, bytes(record_bytes)))["throttle_time_ms"] / 1000


def test_each_quota_throttles_its_own_user_or_address_on_all_connections(cluster, connect_limited):
    first, *others = connect_limited(PRODUCER_RATE, 1000, 4)
    assert 485 < throttle_seconds(first, 500_000) < 495, "the response comes at once, with the excess over the window"
    assert all(throttle_seconds(other, 1) > 400 for other in others), "the connections of a user share the quota"
    assert throttle_seconds(cluster.admin, 500_000) == 0

    [consumer] = connect_limited("consumer_byte_rate", 1000)
    assert consumer.checked_call("Fetch", 12, messages.fetch(TOPIC))["throttle_time_ms"] > 400_000

    early, late = connect_limited("controller_mutation_rate", 0.01, 2)
    assert early.checked_call("CreateTopics", 5, messages.create_topics("early", partitions=3))["throttle_time_ms"] > 0
    assert error_codes(late.call("CreateTopics", 7, messages.create_topics("late"))) == {THROTTLING_QUOTA_EXCEEDED}

    [busy] = connect_limited("request_percentage", 0.001)
    wait_until(
        lambda: busy.checked_call("Metadata", 9, {"topics": None})["throttle_time_ms"] == 1000,
        "request time is throttled for one window",
        backoff=0.02,
    )

    address = "127.0.0.2"
    assert is_accepted(cluster, source=address)
    set_quota(cluster, "ip", address, "connection_creation_rate", 1)
    wait_until(lambda: not is_accepted(cluster, source=address), "a connection over the quota is closed", backoff=0.02)


@pytest.mark.long
def test_a_connection_is_served_again_after_a_long_throttle(connect_limited):
    """Longer than the 30 s that the broker grants a request."""
    [connection] = connect_limited(PRODUCER_RATE, 1000)
    began = time.monotonic()
    throttle = throttle_seconds(connection, 45_000)
    assert is_served(connection), "a throttled connection was closed"
    assert time.monotonic() - began > throttle - 0.1 > 33


def test_entities_have_kafkas_precedence_and_changed_limits_apply(cluster):
    def is_new_connection_throttled():
        with cluster.connect(ALICE) as connection:
            return throttle_seconds(connection, 1000) > 0

    def set_limit(entity, limit, *, throttles):
        request = messages.alter_quota("user", "", PRODUCER_RATE, limit)
        request["entries"][0]["entity"] = [{"entity_type": key, "entity_name": name} for key, name in entity.items()]
        cluster.admin.checked_call("AlterClientQuotas", 1, request)
        wait_until(lambda: is_new_connection_throttled() == throttles, f"the limit {limit} of {entity} applies")

    # Tight and wide limits alternate, so that each one that is added or removed reverses the outcome.
    levels = [(entity, index % 2 == 0) for index, entity in enumerate(reversed(PRECEDENCE))]
    for entity, is_tight in levels:
        set_limit(entity, TIGHT if is_tight else WIDE, throttles=is_tight)
    with cluster.connect(ALICE) as earlier:
        assert throttle_seconds(earlier, 1000) == 0
        set_limit(PRECEDENCE[0], TIGHT, throttles=True)
        assert throttle_seconds(earlier, 1000) > 0, "an open connection keeps the old limit"
    set_limit(PRECEDENCE[0], WIDE, throttles=False)
    for entity, is_tight in reversed(levels):
        set_limit(entity, None, throttles=not is_tight)


@pytest.mark.long
def test_librdkafka_and_java_are_throttled_and_lose_nothing(cluster, kafka_tools):
    values = [b"%1000d" % number for number in range(130)]
    librdkafka, java = (limited_user(cluster, name, PRODUCER_RATE, 10_000) for name in ("librdkafka", "java"))
    throttles = []
    settings = {"enable.idempotence": True, "batch.size": 10_000, "throttle_cb": throttles.append}
    with contextlib.closing(Producer(cluster.client_config(librdkafka) | settings)) as producer:
        for value in values:
            producer.produce(TOPIC, value)
        assert producer.flush(TIMEOUT) == 0
    assert any(event.throttle_time > 0 for event in throttles)

    load = f"--topic {TOPIC} --num-records {len(values)} --record-size 1000 --throughput -1 --print-metrics"
    printed = Tools(kafka_tools, cluster).run(java, f"ProducerPerformance {load}")
    assert metric(printed, "produce-throttle-time-avg") > 0
    assert cluster.admin.end_offsets(TOPIC) == {0: 2 * len(values)}
    assert read(cluster.client_config(ADMIN), TOPIC, len(values)) == values
