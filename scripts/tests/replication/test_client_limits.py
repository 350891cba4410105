"""The connection limits for clients do not keep a follower out, although it uses their listener and their address."""

import contextlib

import pytest

from harness import TIMEOUT, Admin, messages, wait_until
from harness.admin import BROKER_RESOURCE, config_changes
from harness.connection import HOST, Connection
from harness.lifecycle import start, stop
from harness.topologies import add_broker, spawn_controller, start_brokers

PARTITIONS = 8
# For a response that must not come.
SILENCE_SECONDS = 1
LIMITS = {
    "address": {"max.connections.per.ip": 1},
    "override": {"max.connections.per.ip.overrides": f"{HOST}:1"},
    "allow-list": {"max.connections.per.ip": 0, "max.connections.per.ip.overrides": "127.0.0.2:10"},
    "broker": {"max.connections": 1},
    "listener": {"listener.name.plaintext.max.connections": 1},
}


def start_replicas(cluster):
    leader, follower = start_brokers(cluster, 2)
    cluster.admin.create_topic("t", assignment=[[1, 2]] * PARTITIONS)
    return leader, follower


def isr_sizes(node):
    return {len(partition["isr_nodes"]) for partition in Admin([node]).partitions("t").values()}


def alter(admin, configs):
    admin.checked_call("IncrementalAlterConfigs", 1, config_changes(BROKER_RESOURCE, 1, configs))


def is_new_client_served(node):
    with contextlib.suppress(ConnectionError, TimeoutError), node.connect(timeout=SILENCE_SECONDS) as client:
        return bool(client.call("ApiVersions", 0, {}))
    return False


@pytest.mark.parametrize("limits", LIMITS.values(), ids=LIMITS.keys())
def test_a_follower_rejoins_while_clients_are_at_a_limit(cluster, limits):
    leader, follower = start_replicas(cluster)
    stop(follower)
    wait_until(lambda: isr_sizes(leader) == {1}, "the follower has left every ISR")
    with leader.connect() as admin:
        alter(admin, limits)
        wait_until(lambda: not is_new_client_served(leader), "the limit applies")
        start(follower)
        wait_until(lambda: isr_sizes(follower) == {2}, "the follower is in every ISR")
        assert not is_new_client_served(leader)
        alter(admin, dict.fromkeys(limits))


def test_a_node_connects_from_an_address_that_exceeds_its_quota(cluster):
    leader, _ = start_replicas(cluster)
    cluster.admin.checked_call("AlterClientQuotas", 1, messages.alter_quota("ip", HOST, "connection_creation_rate", 1))
    wait_until(lambda: not is_new_client_served(leader), "the quota is exceeded", backoff=0)
    for _ in range(20):
        with leader.connect(client_id="broker-2-peer-0") as node:
            node.checked_call("WriteTxnMarkers", 1, {"markers": []})


def test_a_client_that_exceeds_the_quota_of_its_address_is_held_before_it_is_closed(cluster):
    leader, _ = start_replicas(cluster)
    source = "127.0.0.5"
    quota = messages.alter_quota("ip", source, "connection_creation_rate", 1)
    cluster.admin.checked_call("AlterClientQuotas", 1, quota)

    def is_held():
        try:
            with Connection(leader.port, source=source, timeout=0.5) as client:
                client.call("ApiVersions", 0, {})
        except OSError as error:
            return isinstance(error, TimeoutError)
        return False

    wait_until(is_held, "a connection is held", backoff=0)


def test_a_broker_that_was_alone_at_its_limit_serves_the_second_one(cluster):
    spawn_controller(cluster)
    [first] = start(add_broker(cluster, 1))
    with first.connect() as admin:
        alter(admin, {"max.connections": 1})
        wait_until(lambda: not is_new_client_served(first), "the limit applies")
        add_broker(cluster, 2).spawn()
        with first.connect(client_id="broker-2-peer-0") as node:
            node.checked_call("WriteTxnMarkers", 1, {"markers": []})
        alter(admin, {"max.connections": None})


def test_a_waiting_client_takes_the_place_of_another_and_followers_take_none(cluster):
    leader, follower = start_replicas(cluster)
    with leader.connect() as admin, leader.connect() as leaving:
        leaving.call("ApiVersions", 0, {})
        alter(admin, {"max.connections": 2})
        wait_until(lambda: not is_new_client_served(leader), "the limit applies")
        with leader.connect(timeout=SILENCE_SECONDS) as waiting:
            with pytest.raises(TimeoutError):
                waiting.call("ApiVersions", 0, {})
            leaving.close()
            waiting.socket.settimeout(TIMEOUT)
            assert waiting.receive()["api_keys"]
        assert isr_sizes(follower) == {2}
        alter(admin, {"max.connections": None})
