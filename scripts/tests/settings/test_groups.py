"""The settings of the group coordinator whose effect needs a running broker."""

from harness import KIB, MIB, error_codes, wait_until

OFFSETS_TOPIC = "__consumer_offsets"
UNSUPPORTED_VERSION = 35
METADATA_BYTES = 4 * KIB
PARTITIONS = 16


def test_the_offsets_topic_is_created_as_configured(cluster):
    settings = {
        "offsets.topic.num.partitions": 5,
        "offsets.topic.replication.factor": 2,
        "offsets.topic.segment.bytes": MIB,
        "log.cleaner.enable": False,
    }
    cluster.start(3, settings=settings)
    cluster.admin.create_topic("events", partitions=PARTITIONS, replicas=1)
    coordinator = cluster.admin.coordinator("group")
    partitions = cluster.admin.partitions(OFFSETS_TOPIC)
    assert [len(partition["replica_nodes"]) for partition in partitions.values()] == [2] * 5

    offsets = [
        {"partition_index": index, "committed_offset": 0, "committed_metadata": "m" * METADATA_BYTES}
        for index in range(PARTITIONS)
    ]
    request = {
        "group_id": "group",
        "generation_id_or_member_epoch": -1,
        "topics": [{"name": "events", "partitions": offsets}],
    }
    with coordinator.connect() as connection:
        for _ in range(MIB // (PARTITIONS * METADATA_BYTES) + 1):
            wait_until(lambda: not error_codes(connection.call("OffsetCommit", 8, request)), "the commit succeeds")

    def later_segments():
        return [path for path in coordinator.data.glob(f"{OFFSETS_TOPIC}-*/*.log") if int(path.stem) > 0]

    wait_until(later_segments, "the offsets topic has rolled a segment")


def test_only_the_enabled_rebalance_protocols_are_served(cluster):
    setting = "group.coordinator.rebalance.protocols"
    (node,) = cluster.start(settings={setting: "classic"})
    cluster.admin.coordinator("group")
    join = {
        "group_id": "group",
        "member_id": "member",
        "rebalance_timeout_ms": 60_000,
        "subscribed_topic_names": ["events"],
        "topic_partitions": [],
    }

    def errors():
        joined = cluster.admin.call("ConsumerGroupHeartbeat", 1, join)
        described = cluster.admin.call("ConsumerGroupDescribe", 1, {"group_ids": ["group"]})
        return [error_codes(joined), error_codes(described)]

    assert errors() == [{UNSUPPORTED_VERSION}] * 2
    node.settings[setting] = "classic,consumer"
    node.restart()
    wait_until(lambda: not any(errors()), "the consumer protocol is served")
