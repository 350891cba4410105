"""Consumers that share a quota all advance."""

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
