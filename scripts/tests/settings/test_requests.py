"""The settings of a node's identity, of topic creation and of request limits have their effect."""

import gzip

import google_crc32c

from harness import BROKER, CONTROLLER, KIB, batches, error_codes, fetch_request, record_batch, wait_until
from harness.records import FRAME, HEADER, LOG_OVERHEAD, MAGIC

UNKNOWN_TOPIC, MESSAGE_TOO_LARGE, DELETION_DISABLED, INVALID_RECORD, TELEMETRY_TOO_LARGE = 3, 10, 73, 87, 118
UNCOMPRESSED, GZIP = 0, 1
CLIENT_METRICS_RESOURCE = 16


def gzipped(batch):
    _, *header = HEADER.unpack_from(batch, FRAME.size)
    body = HEADER.pack(GZIP, *header) + gzip.compress(batch[FRAME.size + HEADER.size :])
    return FRAME.pack(0, FRAME.size - LOG_OVERHEAD + len(body), 0, MAGIC, google_crc32c.value(body)) + body


def test_metadata_reports_the_identity_of_brokers(cluster):
    cluster_id = "AAECAwQFBgcICQoLDA0ODw"
    cluster.add(CONTROLLER, settings={"process.roles": "controller"})
    node = cluster.add(BROKER, settings={"broker.rack": "r1", "advertised.listeners": "PLAINTEXT://localhost:0"})
    cluster.start(settings={"cluster.id": cluster_id})
    expected = [{"node_id": node.settings["node.id"], "host": "localhost", "port": node.port, "rack": "r1"}]
    metadata = cluster.admin.call("Metadata", 12, {"topics": []})
    assert (metadata["cluster_id"], metadata["brokers"]) == (cluster_id, expected)
    node.settings["broker.id"] = node.settings.pop("node.id")
    node.restart()
    assert cluster.admin.call("Metadata", 12, {"topics": []})["brokers"] == expected


def test_topics_are_created_with_the_defaults_and_cannot_be_deleted(cluster):
    def defaults(partitions, replicas):
        return {"num.partitions": partitions, "default.replication.factor": replicas}

    def shape(topic):
        partitions = wait_until(lambda: cluster.admin.partitions(topic), f"{topic} exists")
        return len(partitions), len(partitions[0]["replica_nodes"])

    controller = cluster.add(settings=defaults(3, 2) | {"auto.create.topics.enable": False})
    broker = cluster.add(BROKER, settings=defaults(2, 1))
    cluster.start(settings={"delete.topic.enable": False})
    for node, topic, errors in ((controller, "missing", {UNKNOWN_TOPIC}), (broker, "automatic", set())):
        with node.connect() as connection:
            request = {"topics": [{"name": topic}], "allow_auto_topic_creation": True}
            assert error_codes(connection.call("Metadata", 12, request)) == errors
    cluster.admin.create_topic("explicit", partitions=-1, replicas=-1)
    assert (shape("explicit"), shape("automatic")) == ((3, 2), (2, 1))
    assert not cluster.admin.partitions("missing")
    assert error_codes(cluster.admin.call("DeleteTopics", 5, {"topic_names": ["explicit"]})) == {DELETION_DISABLED}


def test_batches_and_decompressed_records_are_limited(cluster):
    def limits(value_bytes):
        record_overhead = 7
        return {
            "message.max.bytes": len(record_batch([bytes(value_bytes)])),
            "max.decompressed.message.bytes": 2 * value_bytes + record_overhead,
        }

    def has_limits(value_bytes):
        plain = [record_batch([bytes(value_bytes + extra)]) for extra in (0, 1)]
        compressed = [gzipped(record_batch([bytes(2 * value_bytes + extra)])) for extra in (0, 1)]
        with node.connect() as connection:
            errors = [connection.produce("t", 0, batch)["error_code"] for batch in plain + compressed]
        return errors == [0, MESSAGE_TOO_LARGE, 0, INVALID_RECORD]

    [node] = cluster.start(settings=limits(1000))
    cluster.admin.create_topic("t")
    assert has_limits(1000)
    cluster.admin.alter_brokers(limits(3000))
    wait_until(lambda: has_limits(3000), "the dynamic limits apply")


def test_responses_are_limited(cluster):
    small, large = record_batch([bytes(KIB)]), record_batch([bytes(10 * KIB)])
    [node] = cluster.start(settings={"fetch.max.bytes": 3 * len(small), "max.request.partition.size.limit": 2})
    cluster.admin.create_topic("t", partitions=3)
    with node.connect() as connection:
        for partition, batch in [(0, small)] * 2 + [(1, small)] * 4 + [(2, large)] * 2:
            assert not error_codes(connection.produce("t", partition, batch))
        for partitions, expected in (([1], {3}), ([0, 1], {2, 3}), ([2], {1})):
            fetched = connection.fetch("t", dict.fromkeys(partitions, 0))
            assert sum(len(batches(part["records"])) for part in fetched.values()) in expected
        for requested, expected in ((1, 1), (100, 2)):
            response = connection.call("DescribeTopicPartitions", 0, {"response_partition_limit": requested})
            assert len(response["topics"][0]["partitions"]) == response["next_cursor"]["partition_index"] == expected


def test_fetch_sessions_are_limited(cluster):
    [node] = cluster.start(settings={"max.incremental.fetch.session.cache.slots": 2})
    cluster.admin.create_topic("t")
    request = fetch_request("t", {0: 0}, max_wait_ms=0, session_epoch=0)

    def sessions(connection):
        return [connection.call("Fetch", 12, request)["session_id"] for _ in range(3)]

    def has_connections(count):
        return node.metric("kafka_server_socket_server_metrics_connection_count") == count

    wait_until(lambda: has_connections(0), "new connections go to both shards")
    with node.connect() as first, node.connect() as second:
        assert len({*sessions(first), *sessions(second)} - {0}) == 2


def test_pushed_metrics_are_limited_also_when_decompressed(cluster):
    [node] = cluster.start(settings={"telemetry.max.bytes": 1000})
    with node.connect() as connection:
        for codec, size, expected in (
            (UNCOMPRESSED, 1000, 0),
            (UNCOMPRESSED, 1001, TELEMETRY_TOO_LARGE),
            (GZIP, 1000, 0),
            (GZIP, 1001, INVALID_RECORD),
        ):
            subscription = connection.call("GetTelemetrySubscriptions", 0, {})
            assert subscription["telemetry_max_bytes"] == 1000
            push = {name: subscription[name] for name in ("client_instance_id", "subscription_id")}
            push |= {"compression_type": codec, "metrics": gzip.compress(bytes(size)) if codec else bytes(size)}
            assert connection.call("PushTelemetry", 0, push)["error_code"] == expected, (codec, size)


def test_a_subscription_selects_clients_and_their_metrics(cluster):
    [node] = cluster.start()

    def subscribe(configs):
        cluster.admin.alter_configs(CLIENT_METRICS_RESOURCE, "s", configs)

    def requested():
        with node.connect() as connection:
            response = connection.call("GetTelemetrySubscriptions", 0, {})
        return sorted(response["requested_metrics"]), response["push_interval_ms"]

    subscribe({"metrics": "a.,b.", "interval.ms": "700", "match": "client_source_address=127.*"})
    wait_until(lambda: requested() == (["a.", "b."], 700), "the client gets the subscription")
    subscribe({"match": "client_source_address=127"})
    wait_until(lambda: requested() == ([], 300_000), "a pattern must match the whole address")


def test_retention_waits_for_the_initial_delay(cluster):
    late = cluster.add(settings={"log.initial.task.delay.ms": 3_600_000})
    prompt = cluster.add(BROKER, settings={"log.initial.task.delay.ms": 0})
    cluster.start(settings={"log.retention.check.interval.ms": 50})
    cluster.admin.create_topic("t", assignment=[[late.id], [prompt.id]], configs={"retention.ms": 1})
    for offset in (1, 2):
        cluster.fill("t", KIB, KIB)
        wait_until(lambda offset=offset: cluster.admin.start_offsets("t")[1] == offset, "retention deletes the record")
    assert cluster.admin.start_offsets("t")[0] == 0
