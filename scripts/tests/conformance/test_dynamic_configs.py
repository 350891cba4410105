"""Dynamic configs are validated, described and applied as in Apache Kafka."""

import itertools

import pytest

from harness import BROKER, CONTROLLER, MIB, Connection, error_codes, wait_until

UNKNOWN_SERVER_ERROR, INVALID_REPLICATION_FACTOR, INVALID_CONFIG, INVALID_REQUEST = -1, 38, 40, 42
BROKER_RESOURCE, SET, DELETE = 4, 0, 1
DYNAMIC_BROKER_CONFIG = 2
CORDONED = "cordoned.log.dirs"


def alter(port, broker, name, value, api="IncrementalAlterConfigs"):
    config = {"name": name, "value": value}
    if api == "IncrementalAlterConfigs":
        config["config_operation"] = DELETE if value is None else SET
    resource = {"resource_type": BROKER_RESOURCE, "resource_name": str(broker), "configs": [config]}
    with Connection(port) as connection:
        return error_codes(connection.call(api, 1, {"resources": [resource]}))


def described(cluster, name):
    resource = {"resource_type": BROKER_RESOURCE, "resource_name": "1", "configuration_keys": [name]}
    [result] = cluster.admin.checked_call("DescribeConfigs", 4, {"resources": [resource]})["results"]
    return [config["value"] for config in result["configs"]]


def test_some_configs_are_described_only_while_they_are_set(cluster):
    [node] = cluster.start()
    for name, shown in {
        "leader.replication.throttled.rate": "1000",
        "follower.replication.throttled.rate": "1000",
        "replica.alter.log.dirs.io.max.bytes.per.second": "1000",
        "listener.name.later.ssl.keystore.location": "1000",
        "no.such.setting": None,
    }.items():
        for value, expected in (("1000", [shown]), (None, [])):
            assert not alter(node.port, 1, name, value)
            assert described(cluster, name) == expected, name


@pytest.mark.parametrize("api", ["AlterConfigs", "IncrementalAlterConfigs"])
def test_a_cordoned_directory_is_validated_and_needs_no_heartbeat(cluster, api):
    controller, broker = cluster.add(CONTROLLER), cluster.add(BROKER)
    cluster.start(settings={"broker.heartbeat.interval.ms": 300_000, "broker.session.timeout.ms": 900_000})

    def creation_errors():
        topic = {"name": "t", "num_partitions": 1, "replication_factor": 1}
        return error_codes(cluster.admin.call("CreateTopics", 7, {"topics": [topic], "validate_only": True}))

    assert alter(broker.port, 2, CORDONED, f"{broker.data}-mistyped", api) == {INVALID_REQUEST}
    assert alter(controller.controller_port, 2, CORDONED, str(broker.data), api) == {INVALID_CONFIG}
    assert not alter(broker.port, 2, CORDONED, str(broker.data), api)
    wait_until(lambda: creation_errors() == {INVALID_REPLICATION_FACTOR}, "the broker gets no new partitions")
    assert not alter(controller.controller_port, 2, CORDONED, "", api)
    wait_until(lambda: not creation_errors(), "the broker gets new partitions")


@pytest.mark.parametrize("api", ["AlterConfigs", "IncrementalAlterConfigs"])
def test_a_broker_config_is_validated_with_the_static_ones(cluster, api):
    [node] = cluster.start(settings={"log.cleaner.dedupe.buffer.size": 2 * MIB, "log.retention.bytes": MIB})
    for name, rejected, accepted in (("log.cleaner.threads", 2, 1), ("log.local.retention.bytes", MIB + 1, MIB)):
        assert alter(node.port, 1, name, str(rejected), api) == {INVALID_REQUEST}
        assert not alter(node.port, 1, name, str(accepted), api)


def test_an_invalid_stored_config_blocks_no_other(cluster):
    cluster.expect_errors("ignored invalid dynamic broker config")
    [node] = cluster.start()
    invalid = {"max.connections.per.ip.overrides": "127.0.0.1", "listeners": "junk"}
    for name, value in invalid.items():
        assert alter(node.port, 1, name, value) == {INVALID_REQUEST}
        assert not alter(node.controller_port, 1, name, value)
    assert not alter(node.port, 1, "log.retention.ms", "-1")
    assert not alter(node.port, 1, "max.connections.per.ip", "2")

    def refuses_the_third_connection():
        with node.connect(), node.connect(), node.connect() as third:
            try:
                return not third.call("ApiVersions", 0, {})
            except ConnectionError:
                return True

    wait_until(refuses_the_third_connection, "the valid config applies")
    # The node may still count the closed connections.
    for port, name in [(node.controller_port, "max.connections.per.ip"), *((node.port, name) for name in invalid)]:
        wait_until(
            lambda port=port, name=name: not alter(port, 1, name, None), f"{name} is deleted", retry_on=(OSError,)
        )


def test_a_default_retention_of_zero_is_rejected_on_every_listener(cluster):
    [node] = cluster.start()
    assert not alter(node.port, 1, "log.retention.ms", "5000")
    for port in (node.port, node.controller_port):
        assert alter(port, "", "log.retention.ms", "0") == {INVALID_REQUEST}


def test_a_dynamic_config_does_not_make_its_synonyms_dynamic(cluster):
    [node] = cluster.start()
    assert not alter(node.port, 1, "log.retention.ms", "5000")
    resource = {"resource_type": BROKER_RESOURCE, "resource_name": "1", "configuration_keys": None}
    [result] = cluster.admin.checked_call("DescribeConfigs", 4, {"resources": [resource]})["results"]
    dynamic = [config["name"] for config in result["configs"] if config["config_source"] == DYNAMIC_BROKER_CONFIG]
    assert dynamic == ["log.retention.ms"]


def test_a_broker_validates_values_without_the_controller(cluster):
    """Apache Kafka's controller would store them."""
    controller, broker = cluster.add(CONTROLLER), cluster.add(BROKER)
    cluster.start()
    with controller.paused():
        for name, value in (("log.retention.ms", "0"), ("log.retention.ms", "90d"), ("log.retention.hours", "1")):
            assert alter(broker.port, "", name, value) == {INVALID_REQUEST}


@pytest.mark.parametrize(("name", "value"), [("ssl.client.auth", "required"), ("max.connections", "2")])
def test_a_config_of_an_unknown_listener_is_logged(cluster, name, value):
    [node] = cluster.start()
    assert not alter(node.port, 1, f"listener.name.plaintxt.{name}", value)
    wait_until(lambda: node.log_lines("names no listener.*plaintxt"), "the broker warns")


@pytest.mark.parametrize("resource", ["topic", "brokers"])
def test_a_classic_group_is_limited_by_the_current_batch_size(cluster, resource):
    [node] = cluster.start(settings={"group.initial.rebalance.delay.ms": 0})
    groups = (f"group-{number}" for number in itertools.count())

    def errors_of_large_assignment():
        group = {"group_id": next(groups)}
        cluster.admin.coordinator(group["group_id"])
        join = {"session_timeout_ms": 60_000, "protocol_type": "connect", "protocols": [{"name": "p"}]}
        with node.connect() as connection:
            joined = connection.call("JoinGroup", 0, group | join)
            member = {"member_id": joined["member_id"]}
            sync = {"generation_id": joined["generation_id"], "assignments": [member | {"assignment": bytes(2 * MIB)}]}
            return error_codes(connection.call("SyncGroup", 1, group | member | sync))

    wait_until(lambda: errors_of_large_assignment() == {UNKNOWN_SERVER_ERROR}, "the assignment is refused")
    if resource == "topic":
        cluster.admin.alter_topic("__consumer_offsets", {"max.message.bytes": 4 * MIB})
    else:
        cluster.admin.alter_brokers({"message.max.bytes": 4 * MIB})
    wait_until(lambda: not errors_of_large_assignment(), "the assignment is accepted")
