"""`cluster status` is healthy only if clients can write and read, and internal topics get their missing replicas."""

import json
import os
import resource
import select
import shutil
import socket
import socketserver
import subprocess
import threading
import time

import pytest

import error_lines
import paths
from harness import (
    BROKER,
    GIB,
    KIB,
    MIB,
    TIMEOUT,
    Cluster,
    Disk,
    Fields,
    Limits,
    Node,
    error_codes,
    record_batch,
    wait_until,
)
from harness.admin import TRANSACTION
from harness.commands import millrace
from harness.node import SURVIVES_FILE_LIMIT

HEALTHY, UNHEALTHY = 0, 3
STORAGE_ERROR = 56
DESCRIBE_LOG_DIRS = 35
OFFSETS, TRANSACTIONS = "__consumer_offsets", "__transaction_state"
METADATA_LOG = "__cluster_metadata-0"
TRANSACTIONS_FACTOR = "transaction.state.log.replication.factor"
DISK_LIMIT = "millrace.auto.balance.disk.limit.percent"
THROTTLE = "millrace.auto.balance.throttle.bytes.per.second"
INTER_BROKER = "inter.broker.listener.name"
BALANCING = {"millrace.auto.balance.enable": True, "millrace.auto.balance.delay.ms": 0}
RESERVE = 64 * MIB
# Twice the interval of the controller's checks.
CHECKS_SECONDS = 4


def run_status(node: Node, *options: str) -> subprocess.CompletedProcess[str]:
    command = [str(paths.MILLRACE), "cluster", "status", "-b", node.address, *options]
    return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)


def rows(node: Node, kind: str) -> list[Fields]:
    done = run_status(node, "--json")
    assert done.returncode in (HEALTHY, UNHEALTHY), done.stderr
    return [row for row in map(json.loads, done.stdout.splitlines()) if row["kind"] == kind]


def wait_for_problems(node: Node, *expected: tuple[str, str]) -> list[str]:
    """Each is a name and a severity. Returns the messages."""
    found: list[Fields] = []

    def are_expected() -> bool:
        found[:] = rows(node, "problem")
        assert [(row["name"], row["severity"]) for row in found] == list(expected), found
        return True

    wait_until(are_expected, f"the problems are {expected}", retry_on=(AssertionError,))
    return [row["message"] for row in found]


def test_the_status_has_the_disk_version_and_driver_of_each_broker(cluster: Cluster) -> None:
    first = cluster.add()
    cluster.add(BROKER, settings={"millrace.io": "epoll"})
    cluster.start()
    wait_for_problems(first)
    version = subprocess.check_output([paths.MILLRACE, "--version"], text=True).split()[1]
    brokers = rows(first, "broker")
    assert [row["version"] for row in brokers] == [version, version]
    assert brokers[1]["io_driver"] == "epoll"
    for row in brokers:
        assert 0 < row["disk_free_bytes"] <= row["disk_total_bytes"] == shutil.disk_usage(first.data).total
    assert "DISK_USED" in run_status(first).stdout


def test_a_disk_is_a_warning_before_it_rejects_writes_and_critical_then(cluster: Cluster) -> None:
    [node] = cluster.start(limits=Limits(disk=Disk(size=GIB)), settings={"millrace.disk.reserve.bytes": RESERVE})
    node.expect_errors(*error_lines.FULL_DISK)
    cluster.admin.create_topic("events")
    filler = node.data.with_name("filler")

    def leave_free(free_bytes: int) -> None:
        with filler.open("ab") as file:
            os.posix_fallocate(file.fileno(), file.tell(), shutil.disk_usage(filler).free - free_bytes)

    def produce() -> int:
        with node.connect() as connection:
            return int(connection.produce("events", 0, record_batch([b"value"]))["error_code"])

    wait_for_problems(node)
    leave_free(2 * RESERVE)
    wait_for_problems(node, ("disk_filling", "warning"))
    assert produce() == 0
    leave_free(RESERVE // 2)
    [message] = wait_for_problems(node, ("disk_full", "critical"))
    assert str(node.data) in message
    wait_until(lambda: produce() == STORAGE_ERROR, "writes are rejected")
    assert run_status(node).returncode == UNHEALTHY
    assert run_status(node, "--can-stop", "1", "--ignore-unavoidable").returncode == HEALTHY
    filler.unlink()
    wait_for_problems(node)
    wait_until(lambda: produce() == 0, "writes are accepted")


def wait_for_controller_registrations(node: Node, count: int) -> None:
    """Reads the metadata log, since a node does not log a registration that precedes its first metadata image."""

    def registrations() -> int:
        # A write in progress can look like a damaged batch, so any exit status is accepted.
        dump = millrace("log", "dump", "--deep", "--print-data", node.data / METADATA_LOG, status=None)
        return dump.stdout.count("RegisterControllerRecord")

    wait_until(lambda: registrations() == count, f"the metadata log has {count} registrations of the controller")


def test_a_partition_that_its_leader_cannot_serve_is_critical(cluster: Cluster) -> None:
    node = cluster.add()
    node.prefix = SURVIVES_FILE_LIMIT
    cluster.start()
    node.expect_errors(*error_lines.FAILED_DISK)
    for topic in ("lost", "events"):
        cluster.admin.create_topic(topic)
        cluster.fill(topic, KIB)
    wait_for_controller_registrations(node, 1)
    node.stop()
    shutil.rmtree(node.data / "lost-0")
    node.start()
    # That write follows the startup, and under the limit it would fail the metadata log.
    wait_for_controller_registrations(node, 2)
    [message] = wait_for_problems(node, ("offline_partitions", "critical"))
    assert "lost-0: their files are missing" in message
    cluster.admin.delete_topic("lost")
    wait_for_problems(node)
    with node.connect() as connection:
        before = resource.prlimit(node.pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
        assert connection.produce("events", 0, record_batch([b"value"]))["error_code"] == STORAGE_ERROR
        resource.prlimit(node.pid, resource.RLIMIT_FSIZE, before)
    wait_until(lambda: "events-0: their log directory has failed" in run_status(node).stdout, "the failure is reported")
    assert run_status(node).returncode == UNHEALTHY
    node.kill()


def test_an_advertised_address_that_does_not_respond_is_named(cluster: Cluster) -> None:
    first, second = cluster.add(), cluster.add(BROKER)
    cluster.start()
    # A node without the controller role leaves this port unused.
    closed = f"127.0.0.1:{second.controller_port}"
    second.settings["advertised.listeners"] = f"PLAINTEXT://{closed}"
    second.restart()
    wait_until(
        lambda: f"broker 2 is unreachable at its advertised address {closed}" in run_status(first).stdout,
        "the address is named",
    )


class Proxy(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


def test_a_broker_that_does_not_describe_its_disks_is_named(cluster: Cluster) -> None:
    first, second = cluster.add(), cluster.add(BROKER)
    cluster.start()

    class UntilDescribeLogDirs(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with socket.create_connection(("127.0.0.1", second.port)) as broker:
                peers = {self.request: broker, broker: self.request}
                while data := (source := select.select(list(peers), [], [])[0][0]).recv(MIB):
                    if source is self.request and int.from_bytes(data[4:6], "big") == DESCRIBE_LOG_DIRS:
                        return
                    peers[source].sendall(data)

    with Proxy(("127.0.0.1", second.controller_port), UntilDescribeLogDirs) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            second.settings["advertised.listeners"] = f"PLAINTEXT://127.0.0.1:{second.controller_port}"
            second.restart()
            [message] = wait_for_problems(first, ("unknown_status", "notice"))
            assert "of broker 2 were not checked" in message
        finally:
            proxy.shutdown()


def add_broker(cluster, configured):
    """The first is the controller. The node has no replication factor other than the `configured` ones."""
    node = cluster.add(BROKER) if cluster.nodes else cluster.add()
    if listener := configured.get(INTER_BROKER):
        node.add_listener(listener, listener)
    write_settings = node.write_settings

    def write_without_factors() -> str:
        others = {name: value for name, value in node.settings.items() if not name.endswith(".replication.factor")}
        node.settings = others | configured
        return write_settings()

    node.write_settings = write_without_factors  # type: ignore[method-assign]
    cluster.start()
    return node


def replica_counts(cluster: Cluster, topic: str) -> set[int]:
    return {len(partition["isr_nodes"]) for partition in cluster.admin.partitions(topic).values()}


def start_standalone(cluster: Cluster, configured: dict[str, int]) -> Node:
    node = add_broker(
        cluster, BALANCING | {DISK_LIMIT: 100} | configured
    )  # the disk of this machine may be nearly full
    cluster.admin.coordinator("group")
    cluster.admin.coordinator("producer", TRANSACTION)
    assert replica_counts(cluster, OFFSETS) == replica_counts(cluster, TRANSACTIONS) == {1}
    wait_for_problems(node)
    return node


@pytest.mark.long
@pytest.mark.parametrize("configured_on", [1, 2])
def test_a_lowered_factor_is_raised_and_a_configured_one_stays(cluster: Cluster, configured_on: int) -> None:
    def configured(node_id: int) -> dict[str, int]:
        return {TRANSACTIONS_FACTOR: 1} if node_id == configured_on else {}

    first = start_standalone(cluster, configured(1))
    add_broker(cluster, configured(2))
    [message] = wait_for_problems(first, ("internal_topic_replicas", "notice"))
    assert message.startswith(f"{OFFSETS} has one replica")
    assert run_status(first, "--wait").returncode == HEALTHY
    add_broker(cluster, configured(3))
    wait_until(lambda: replica_counts(cluster, OFFSETS) == {3}, "the offsets have three replicas in the ISR")
    wait_for_problems(first)
    time.sleep(CHECKS_SECONDS)
    assert replica_counts(cluster, TRANSACTIONS) == {1}


@pytest.mark.long
def test_without_automatic_balancing_the_status_names_the_command_that_adds_replicas(cluster: Cluster) -> None:
    first = start_standalone(cluster, {"millrace.auto.balance.enable": False, TRANSACTIONS_FACTOR: 1})
    add_broker(cluster, {})
    add_broker(cluster, {})
    time.sleep(CHECKS_SECONDS)
    [message] = wait_for_problems(first, ("internal_topic_replicas", "warning"))
    millrace(*message.split("`")[1].split()[1:], "--disk-limit", 100, "-b", first.address)
    wait_for_problems(first)


@pytest.mark.long
def test_a_small_topic_is_raised_on_disks_above_the_limit(cluster: Cluster) -> None:
    start_standalone(cluster, {DISK_LIMIT: 1})
    add_broker(cluster, {})
    add_broker(cluster, {})
    wait_until(lambda: replica_counts(cluster, OFFSETS) == {3}, "the offsets have three replicas in the ISR")


@pytest.mark.long
def test_a_raise_keeps_the_disk_limit_and_the_throttle_across_a_restart(cluster: Cluster) -> None:
    configured = {TRANSACTIONS_FACTOR: 1, "offsets.topic.num.partitions": 2}
    first = start_standalone(cluster, configured | {DISK_LIMIT: 1, THROTTLE: KIB})
    cluster.admin.create_topic("events", 50)
    partitions = [{"partition_index": index, "committed_metadata": os.urandom(2000).hex()} for index in range(50)]
    commit = {"group_id": "group", "topics": [{"name": "events", "partitions": partitions}]}
    for _ in range(100):
        wait_until(lambda: not error_codes(cluster.admin.call("OffsetCommit", 8, commit)), "the offsets are committed")
    add_broker(cluster, configured)
    add_broker(cluster, configured)
    wait_until(lambda: first.log_lines(f"are below {DISK_LIMIT}"), "the disk limit is logged")
    wait_for_problems(first, ("internal_topic_replicas", "warning"))

    cluster.admin.alter_brokers({DISK_LIMIT: 100})
    add_broker(cluster, configured)
    wait_until(lambda: rows(first, "move"), "the raise starts")
    time.sleep(CHECKS_SECONDS)
    assert rows(first, "move")
    assert {int(row["value"]) for row in rows(first, "throttle") if row["resource_type"] == "broker"} == {KIB}

    first.restart()
    cluster.admin.alter_brokers({THROTTLE: GIB})
    wait_until(lambda: replica_counts(cluster, OFFSETS) == {3}, "the offsets have three replicas in the ISR")
    wait_until(lambda: not rows(first, "throttle"), "the throttles are removed")


@pytest.mark.long
def test_an_excluded_topic_keeps_its_replicas(cluster: Cluster) -> None:
    first = start_standalone(cluster, {"millrace.auto.balance.exclude.topics": TRANSACTIONS})
    add_broker(cluster, {})
    add_broker(cluster, {})
    wait_until(lambda: replica_counts(cluster, OFFSETS) == {3}, "the offsets have three replicas in the ISR")
    time.sleep(CHECKS_SECONDS)
    assert replica_counts(cluster, TRANSACTIONS) == {1}
    [message] = wait_for_problems(first, ("internal_topic_replicas", "warning"))
    assert f"replication-factor 3 {TRANSACTIONS}" in message


def with_inter_broker_password(password):
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    jaas = f'{module} required username="node" password="{password}" user_node="right";'
    return {
        INTER_BROKER: "SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": jaas,
    }


@pytest.mark.long
def test_a_raise_that_copies_nothing_is_cancelled(cluster):
    settings = {"millrace.auto.balance.exclude.topics": OFFSETS, "transaction.state.log.min.isr": 2}
    first = start_standalone(cluster, settings | with_inter_broker_password("right"))
    for _ in range(2):
        add_broker(cluster, with_inter_broker_password("wrong"))
    wait_until(lambda: first.log_lines("accept and copy replicas"), "the raise is given up", timeout=90)
    wait_until(lambda: not rows(first, "move") and not rows(first, "throttle"), "nothing is left of it")
    assert all(found["replica_nodes"] == [1] for found in cluster.admin.partitions(TRANSACTIONS).values())
