"""The settings of the group coordinator whose effect needs a running broker."""

from harness import KIB, MIB, error_codes, messages, wait_until

OFFSETS_TOPIC = "__consumer_offsets"
UNSUPPORTED_VERSION, INVALID_CONFIG, INVALID_REQUEST = 35, 40, 42
METADATA_BYTES = 4 * KIB
PARTITIONS = 16
GROUP_RESOURCE = 32
MONTH_MS = 30 * 86_400_000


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


def test_dynamic_broker_and_group_configs_are_validated(cluster):
    cluster.start(settings={"group.streams.assignors": "sticky"})

    def errors(request):
        return error_codes(cluster.admin.call("IncrementalAlterConfigs", 1, request))

    def group_errors(name, value):
        return cluster.admin.alter_errors(GROUP_RESOURCE, "g", {name: value})

    assert errors(messages.alter_broker_config("log.remote.copy.lag.ms", MONTH_MS)) == {INVALID_REQUEST}
    assert not errors(messages.alter_broker_config("log.remote.copy.lag.ms", 1000))
    assert not group_errors("streams.assignor.name", "sticky")
    assert not group_errors("streams.rack.aware.assignment.tags", "zone")
    assert not group_errors("streams.num.warmup.replicas", "1")
    assert not group_errors("consumer.assignor.offload.enable", "false")
    assert group_errors("streams.assignor.name", "com.example.Assignor") == {INVALID_CONFIG}
    assert group_errors("streams.num.warmup.replicas", "21") == {INVALID_CONFIG}
