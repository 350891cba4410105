"""Consumers that share a quota all advance, and together stay within it."""

import contextlib
import time

import pytest

from harness import KIB, fetch_request, messages
from harness.connection import FETCH_VERSION
from harness.topic_settings import Topic, sized

BYTES_PER_SECOND = 100.0 * KIB


@pytest.mark.parametrize("shards", [1, 4])
def test_a_consumer_that_has_waited_out_its_throttle_is_served(cluster, shards):
    if cluster.node_type.is_kafka:
        pytest.skip("Kafka refuses every fetch while the quota is exceeded")
    [node] = cluster.start(shards=shards, settings={"quota.window.num": 2})
    quota = messages.alter_quota("client-id", None, "consumer_byte_rate", BYTES_PER_SECOND)
    cluster.admin.checked_call("AlterClientQuotas", 1, quota)
    Topic(cluster, "t", {}).append(sized(200 * KIB))
    request = fetch_request("t", {0: 0})

    def has_records(response):
        return any(part["records"] for topic in response["responses"] for part in topic["partitions"])

    with node.connect() as greedy, node.connect() as other:
        assert greedy.call("Fetch", FETCH_VERSION, request)["throttle_time_ms"] > 0
        served = []
        for _ in range(2):
            # It is muted until the quota is free, and then takes it again.
            greedy.call("Fetch", FETCH_VERSION, request)
            response = other.call("Fetch", FETCH_VERSION, request)
            assert response["throttle_time_ms"] > 0
            served.append(has_records(response))
    assert any(served)


@pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])
def test_the_debt_does_not_grow_with_the_connections(cluster, shards):
    """A batch is two seconds of quota. The debt is at most one batch within the quota and one over it."""
    [node] = cluster.start(shards=shards, settings={"quota.window.num": 2})
    quota = messages.alter_quota("client-id", None, "consumer_byte_rate", BYTES_PER_SECOND)
    cluster.admin.checked_call("AlterClientQuotas", 1, quota)
    Topic(cluster, "t", {}).append(sized(200 * KIB))
    request = fetch_request("t", {0: 0})
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for _ in range(40)]
        throttles = [connection.call("Fetch", FETCH_VERSION, request)["throttle_time_ms"] for connection in connections]
        time.sleep(max(throttles) / 1000)
        for connection in connections:
            assert connection.call("Fetch", FETCH_VERSION, request)["throttle_time_ms"] < 5000
