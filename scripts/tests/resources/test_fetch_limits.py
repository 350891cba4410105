"""Consumers and followers that are behind, or at the wrong broker, go on without a wait."""

import pytest

from harness import KIB, MIB, fetch_request, produce_request, record_batch, wait_until

FOREVER_MS = 600_000


def test_min_bytes_does_not_delay_a_fetch_from_an_older_segment(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("events", configs={"segment.bytes": MIB})
    cluster.fill("events", 3 * MIB)
    with node.connect(timeout=30) as connection:
        assert connection.fetch("events", {0: 0}, min_bytes=2 * MIB, max_wait_ms=FOREVER_MS)[0]["records"]


def test_min_bytes_does_not_delay_a_full_response(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("events", partitions=4)
    cluster.fill("events", 64 * KIB)
    with node.connect(timeout=30) as connection:
        limits = {"min_bytes": 20 * MIB, "max_bytes": 200 * KIB, "max_wait_ms": FOREVER_MS}
        assert connection.fetch("events", dict.fromkeys(range(4), 0), **limits)[0]["records"]


@pytest.mark.long
def test_a_follower_accepts_the_response_that_it_requests(cluster):
    sizes = ("fetch.max.bytes", "replica.fetch.max.bytes", "replica.fetch.response.max.bytes")
    _, follower = cluster.add(), cluster.add("broker")
    cluster.start(settings=dict.fromkeys(sizes, 500 * MIB))
    cluster.admin.create_topic("events", assignment=[[1, 2]])
    follower.stop()
    wait_until(lambda: cluster.admin.isr("events") == {1}, "the follower leaves the ISR")
    cluster.fill("events", 270 * MIB, 900 * KIB)
    follower.spawn()
    wait_until(lambda: cluster.admin.isr("events") == {1, 2}, "the follower rejoins the ISR", timeout=60)


def test_a_broker_that_does_not_lead_names_the_leader(cluster):
    other, leader = cluster.add(), cluster.add("broker")
    cluster.start()
    cluster.admin.create_topic("events", assignment=[[leader.id]])
    [topic] = cluster.admin.call("Metadata", 12, {"topics": [{"name": "events"}]})["topics"]
    fetch = fetch_request("events", {0: 0})
    fetch["topics"][0]["topic_id"] = topic["topic_id"]
    with other.connect() as connection:
        produced = connection.call("Produce", 10, produce_request("events", {0: record_batch([b"x"])}))
        fetched = connection.call("Fetch", 16, fetch)
    for response, partitions in [(produced, "partition_responses"), (fetched, "partitions")]:
        assert response["responses"][0][partitions][0]["current_leader"]["leader_id"] == leader.id
        assert [(node["node_id"], node["port"]) for node in response["node_endpoints"]] == [(leader.id, leader.port)]
