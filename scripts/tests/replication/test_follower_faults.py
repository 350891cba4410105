"""Followers with a leader that is hard to reach, with a revoked ACL, and with a disk that fails or hangs."""

import resource
import select
import socket

import pytest

import error_lines
from harness import BROKER, GIB, TIMEOUT, Admin, Connection, Disk, Limits, error_codes, kcat, run
from harness.kcat import LEADER_ACK
from harness.lifecycle import start, stop
from harness.log_directories import replica_sizes
from harness.node import SURVIVES_FILE_LIMIT
from harness.partition_state import wait_for_stalls
from harness.topologies import add_broker, configure, spawn_controller, start_brokers
from skips import Skipped, mount_namespace

TOPIC_AUTHORIZATION_FAILED = 29
CLUSTER_RESOURCE, LITERAL, ALL_OPERATIONS, ALLOW = 4, 3, 2, 3
SECOND_LOOPBACK = "127.0.0.2"


def resolving_broker_to(cluster, *addresses):
    """A prefix with which the host name `broker` has these addresses, in a mount namespace of the process alone."""
    hosts = cluster.directory / "hosts"
    hosts.write_text("".join(f"{address} broker\n" for address in addresses))
    try:
        return [*mount_namespace(), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]
    except Skipped as reason:
        pytest.skip(str(reason))


def add_brokers_with_internal_listener(cluster, settings=None):
    spawn_controller(cluster)
    for node_id in 1, 2:
        cluster.add(BROKER, node_id=node_id).add_listener("INTERNAL", "PLAINTEXT")
    return configure(cluster, {"inter.broker.listener.name": "INTERNAL"} | (settings or {}))


def test_a_follower_tries_every_address_of_a_name_and_a_listener_binds_all_that_the_machine_has(cluster):
    prefix = resolving_broker_to(cluster, "::1", SECOND_LOOPBACK, "127.0.0.1")
    spawn_controller(cluster)
    one, two = add_broker(cluster, 1), add_broker(cluster, 2)
    one.settings["advertised.listeners"] = f"PLAINTEXT://broker:{one.port}"
    two.settings["listeners"] = f"PLAINTEXT://broker:{two.port}"
    two.settings["advertised.listeners"] = f"PLAINTEXT://{two.address}"
    one.prefix = two.prefix = prefix
    start(one, two)
    socket.create_connection((SECOND_LOOPBACK, two.port)).close()
    cluster.admin.create_topic("t", assignment=[[1]])
    cluster.admin.reassign("t", [1, 2])
    Admin([two]).wait_for_isr("t", {1, 2})


def test_a_follower_reconnects_at_the_address_that_worked(cluster):
    """Another one may drop packets, and cost a timeout each time."""
    prefix = resolving_broker_to(cluster, "127.0.0.1", SECOND_LOOPBACK)
    one, two = add_brokers_with_internal_listener(cluster)
    port = one.listeners["INTERNAL"].port
    one.settings["listeners"] = f"PLAINTEXT://{one.address},INTERNAL://{SECOND_LOOPBACK}:{port}"
    one.settings["advertised.listeners"] = f"PLAINTEXT://{one.address},INTERNAL://broker:{port}"
    two.prefix = prefix
    start(one, two)
    cluster.admin.create_topic("t", assignment=[[1]])
    with socket.create_server(("127.0.0.1", port)) as other_address:
        other_address.settimeout(TIMEOUT)
        cluster.admin.reassign("t", [1, 2])
        other_address.accept()[0].close()
        Admin([two]).wait_for_isr("t", {1, 2})
        for replicas in [1], [1, 2]:
            cluster.admin.reassign("t", replicas)
            Admin([two]).wait_for_isr("t", set(replicas))
        pending = select.poll()
        pending.register(other_address, select.POLLIN)
        assert not pending.poll(0), "the follower tried the other address again"


@pytest.mark.long
def test_a_follower_that_cannot_reach_its_leader_is_reported_until_it_can(cluster):
    """It warns and shows in the metric. The leader logs the ISR changes."""
    one, two = add_brokers_with_internal_listener(cluster, {"replica.lag.time.max.ms": 2000})
    closed_address = f"{one.host}:{cluster.reserve_port()}"
    one.settings["advertised.listeners"] = f"PLAINTEXT://{one.address},INTERNAL://{closed_address}"
    start(one, two)
    cluster.admin.create_topic("t", assignment=[[1, 2]])
    wait_for_stalls(two, "replication", 1)
    (warning,) = two.wait_for_log("stalled:")
    for part in ("partition=t-0", "peer=1", f"cannot connect to {closed_address}"):
        assert part in warning
    one.wait_for_log("ISR shrank partition=t-0 from=1,2 to=1")
    stop(one)
    del one.settings["advertised.listeners"]
    start(one)
    one.wait_for_log("ISR expanded partition=t-0 from=1 to=1,2")
    wait_for_stalls(two, "replication", 0)


def test_a_revoked_cluster_action_ends_a_fetch_session(cluster):
    """The second fetch is authorized before the ACL changes, and is served afterwards. It must not leave the idle
    partition readable."""
    authorizer = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": True,
    }
    one, two = start_brokers(cluster, 2, authorizer)
    cluster.admin.create_topic("t", assignment=[[1, 2]])
    kcat.produce(one, "t", ["first"])
    fetch = {"replica_id": 2, "min_bytes": 1, "max_bytes": 10_000}
    partition = {"partition": 0, "fetch_offset": 1, "log_start_offset": 0, "partition_max_bytes": 10_000}
    allow_only_brokers = {
        "resource_type": CLUSTER_RESOURCE,
        "resource_name": "kafka-cluster",
        "resource_pattern_type": LITERAL,
        "operation": ALL_OPERATIONS,
        "principal": "User:*",
        "host": one.host,
        "permission_type": ALLOW,
    }
    with two.paused(), Connection(one.port, source=SECOND_LOOPBACK) as follower:
        topics = [{"topic": "t", "partitions": [partition]}]
        opened = follower.checked_call("Fetch", 11, fetch | {"session_epoch": 0, "topics": topics})
        in_session = fetch | {"session_id": opened["session_id"]}
        follower.send("Fetch", 11, in_session | {"session_epoch": 1, "max_wait_ms": 1500})
        follower.send("Fetch", 11, in_session | {"session_epoch": 2})
        cluster.admin.checked_call("CreateAcls", 1, {"creations": [allow_only_brokers]})
        follower.receive()
        follower.receive()
        later = follower.call("Fetch", 11, in_session | {"session_epoch": 3, "max_wait_ms": 1000})
    assert error_codes(later) == {TOPIC_AUTHORIZATION_FAILED}


def test_a_follower_with_a_failed_disk_and_no_backoff_does_not_spin_in_its_shard(cluster):
    spawn_controller(cluster)
    settings = {"replica.fetch.backoff.ms": 0, "millrace.shards": 1}
    one, two = add_broker(cluster, 1, settings), add_broker(cluster, 2, settings)
    two.prefix = SURVIVES_FILE_LIMIT
    start(one, two)
    cluster.admin.create_topic("t", assignment=[[1, 2]])
    kcat.produce(one, "t", ["before"])
    two.expect_errors(*error_lines.FAILED_DISK)
    resource.prlimit(two.pid, resource.RLIMIT_FSIZE, (0, 0))
    kcat.produce(one, "t", ["after"], *LEADER_ACK)
    two.wait_for_log("storage fenced")
    assert Admin([two]).checked_call("ApiVersions", 0, {})["api_keys"]


def test_a_follower_replicates_to_one_log_directory_while_another_hangs(cluster):
    spawn_controller(cluster)
    one = add_broker(cluster, 1, {"replica.lag.time.max.ms": 3_600_000})
    two = cluster.add(BROKER, node_id=2, limits=Limits(disk=Disk(size=2 * GIB)))
    healthy, hanging, mount_point = str(cluster.directory / "healthy"), str(two.data), two.data.parent
    configure(cluster, {"log.dirs": f"{healthy},{hanging}", "millrace.shards": 1})
    start(one, two)
    cluster.admin.create_topic("t", assignment=[[1, 2]] * 2)
    for partition in 0, 1:
        kcat.produce(one, "t", ["before"], partition=partition)
    partition_in = dict(replica_sizes(two, "t").keys())
    assert set(partition_in) == {healthy, hanging}
    two.expect_errors(*error_lines.HUNG_DISK)
    run("fsfreeze", "--freeze", mount_point)
    try:
        kcat.produce(one, "t", ["during"], *LEADER_ACK, partition=partition_in[hanging])
        kcat.produce(one, "t", ["during"], partition=partition_in[healthy])
        assert cluster.admin.isr("t", partition_in[healthy]) == {1, 2}
        committed = kcat.consume(one, "t", partition=partition_in[hanging])
        assert committed == ["before"], "a record that is not durable was committed"
    finally:
        run("fsfreeze", "--unfreeze", mount_point)
    kcat.produce(one, "t", ["after"], partition=partition_in[hanging])
    assert kcat.consume(one, "t", partition=partition_in[hanging]) == ["before", "during", "after"]
