"""DNS is stale and addresses are reused, as in Kubernetes. Each node has its own hosts file in a mount namespace."""

import contextlib
import select
import socket
import socketserver
import struct
import subprocess
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

import paths
from harness import BROKER, COMBINED, CONTROLLER, KIB, TIMEOUT, Admin, Cluster, Connection, Node, wait_until
from harness.cluster import SETTINGS
from harness.waiting import WaitTimeoutError
from skips import Skipped, mount_namespace

SHARDS = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])
# All nodes use these ports, each at its own address.
BROKER_PORT, CONTROLLER_PORT, PROXY_PORT = range(paths.FIRST_PORT + 15, paths.FIRST_PORT + 18)
ADDRESSES = {node_id: f"127.0.0.{10 + node_id}" for node_id in (1, 2, 3)}
SWAPPED = {2: ADDRESSES[3], 3: ADDRESSES[2]}
# Without a zone, it can be neither bound nor connected to.
FOREIGN_ADDRESS = "fe80::1"
API_VERSIONS = 18
UNSUPPORTED_VERSION = 35
REBOOTSTRAP_REQUIRED = 129
ELECTION_ATTEMPTS = 4
STALE_SECONDS = 5
FAST = {
    "broker.heartbeat.interval.ms": 200,
    "replica.fetch.backoff.ms": 100,
    "controller.quorum.election.timeout.ms": 500,
}


def hosts_file(node: Node) -> Path:
    return node.log.with_suffix(".hosts")


def set_dns(node: Node, stale: Mapping[int, str]) -> None:
    """Overwrites the file in place and at the same length, so that no lookup misses a name."""
    records = "".join(f"{address:16} node-{node_id}\n" for node_id, address in {**ADDRESSES, **stale}.items())
    hosts_file(node).touch()
    with hosts_file(node).open("r+") as file:
        file.write(f"127.0.0.1 localhost {socket.gethostname()}\n{records}")


@pytest.fixture(autouse=True)
def private_dns(monkeypatch: pytest.MonkeyPatch) -> None:
    try:
        launcher = [*mount_namespace(), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"']
    except Skipped as reason:
        pytest.skip(str(reason))
    monkeypatch.setattr(Node, "launcher", lambda node: [*launcher, str(hosts_file(node))])


def add_nodes(cluster: Cluster, *roles: str, advertised_port: int = BROKER_PORT) -> list[Node]:
    """The nodes reach each other by name. The test's clients keep a listener that needs no DNS."""
    nodes = [cluster.add(role, settings=FAST) for role in roles]
    voters = [f"{node.id}@{node.name}:{CONTROLLER_PORT}" for node in nodes if CONTROLLER in node.roles]
    for node in nodes:
        set_dns(node, {})
        bound = f"PLAINTEXT://{node.address},INTERNAL://{ADDRESSES[node.id]}:{BROKER_PORT}"
        advertised = f"PLAINTEXT://{node.name}:{node.port},INTERNAL://{node.name}:{advertised_port}"
        if CONTROLLER in node.roles:
            bound += f",CONTROLLER://{ADDRESSES[node.id]}:{CONTROLLER_PORT}"
            advertised += f",CONTROLLER://{node.name}:{CONTROLLER_PORT}"
        node.settings |= {
            "listeners": bound,
            "advertised.listeners": advertised,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "INTERNAL",
            "controller.quorum.voters": ",".join(voters),
        }
    return nodes


def command(node: Node, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Runs with the DNS of this node, which is also the bootstrap server."""
    line = [*node.launcher(), str(paths.MILLRACE), *arguments, "--bootstrap-server", f"{node.name}:{BROKER_PORT}"]
    return subprocess.run(line, text=True, capture_output=True, timeout=TIMEOUT, check=False)


def live_brokers(node: Node) -> set[int]:
    return {broker["node_id"] for broker in Admin([node]).call("Metadata", 12, {"topics": []})["brokers"]}


def replicate_through_stale_dns(cluster: Cluster) -> None:
    follower = cluster.nodes[0]
    set_dns(follower, SWAPPED)
    cluster.admin.create_topic("orders", assignment=[[2, 1], [3, 1]], configs={"min.insync.replicas": 2})

    def isr_sizes() -> set[int]:
        return {len(cluster.admin.isr("orders", partition)) for partition in (0, 1)}

    wait_until(lambda: isr_sizes() == {1}, "the follower has left the ISRs")
    set_dns(follower, {})
    wait_until(lambda: isr_sizes() == {2}, "the follower is back in the ISRs")


@SHARDS
def test_a_follower_finds_leaders_that_swapped_addresses(cluster: Cluster, shards: int) -> None:
    add_nodes(cluster, COMBINED, BROKER, BROKER)
    cluster.start(shards=shards, settings={"replica.lag.time.max.ms": 2000})
    replicate_through_stale_dns(cluster)


class OlderBroker(socketserver.BaseRequestHandler):
    """A proxy to the broker at the same address. Like Kafka 4.3, it rejects version 5 of ApiVersions."""

    def handle(self) -> None:
        client = self.request
        with contextlib.suppress(OSError), socket.create_connection((client.getsockname()[0], BROKER_PORT)) as broker:
            length = int.from_bytes(client.recv(4, socket.MSG_WAITALL), "big")
            correlation_id = client.recv(length, socket.MSG_WAITALL)[4:8]
            response = correlation_id + struct.pack(">hihhh", UNSUPPORTED_VERSION, 1, API_VERSIONS, 0, 4)
            client.sendall(struct.pack(">i", len(response)) + response)
            while True:
                for source in select.select([client, broker], [], [])[0]:
                    if not (data := source.recv(64 * KIB)):
                        return
                    (broker if source is client else client).sendall(data)


class Proxy(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


@contextlib.contextmanager
def older_broker(address: str) -> Iterator[None]:
    with Proxy((address, PROXY_PORT), OlderBroker) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            proxy.shutdown()


@pytest.mark.long
@SHARDS
def test_a_follower_finds_leaders_that_cannot_confirm_their_identity(cluster: Cluster, shards: int) -> None:
    add_nodes(cluster, COMBINED, BROKER, BROKER, advertised_port=PROXY_PORT)
    with older_broker(ADDRESSES[2]), older_broker(ADDRESSES[3]):
        cluster.start(shards=shards, settings={"replica.lag.time.max.ms": 2000})
        replicate_through_stale_dns(cluster)


@SHARDS
def test_the_health_check_does_not_take_one_broker_for_another(cluster: Cluster, shards: int) -> None:
    first, _ = add_nodes(cluster, COMBINED, BROKER)
    cluster.start(shards=shards)
    set_dns(first, {2: ADDRESSES[1]})
    status = command(first, "cluster", "status")
    assert status.returncode != 0
    assert "is not node 2 of this cluster" in status.stdout
    assert "wrong_address" in status.stdout
    set_dns(first, {})
    wait_until(lambda: command(first, "cluster", "status").returncode == 0, "the cluster is healthy")


def test_the_health_check_names_a_loopback_address_among_remote_ones(cluster: Cluster) -> None:
    first, second = add_nodes(cluster, COMBINED, BROKER)
    second.settings["advertised.listeners"] = f"PLAINTEXT://{second.address},INTERNAL://{ADDRESSES[2]}:{BROKER_PORT}"
    cluster.start()
    status = command(first, "cluster", "status")
    assert status.returncode != 0
    assert f"broker 2 advertises {ADDRESSES[2]}:{BROKER_PORT}, which clients on other machines" in status.stdout


def test_both_listeners_reject_a_client_that_expects_another_node(cluster: Cluster) -> None:
    node = cluster.add()
    set_dns(node, {})
    cluster.start()

    def error_code(port: int, cluster_id: object, node_id: int) -> int:
        software = {"client_software_name": "test", "client_software_version": "1"}
        with Connection(port) as connection:
            response = connection.call("ApiVersions", 5, {**software, "cluster_id": cluster_id, "node_id": node_id})
        return response["error_code"]

    for port in node.port, node.controller_port:
        assert error_code(port, SETTINGS["cluster.id"], 1) == 0
        assert error_code(port, SETTINGS["cluster.id"], 2) == REBOOTSTRAP_REQUIRED
        assert error_code(port, "another", 1) == REBOOTSTRAP_REQUIRED


@SHARDS
def test_a_voter_at_the_former_address_of_another_votes_only_once(cluster: Cluster, shards: int) -> None:
    """Two of four voters are running, which is no majority."""
    first, second, third = add_nodes(cluster, COMBINED, COMBINED, COMBINED)
    voters = f"{first.settings['controller.quorum.voters']},4@localhost:{CONTROLLER_PORT}"
    for node in cluster.nodes:
        node.settings["controller.quorum.voters"] = voters
    cluster.start(shards=shards)
    for node in cluster.nodes:
        node.kill()

    def transitions(role: str) -> int:
        return sum(len(node.log_lines(f"Raft role changed.*role={role}")) for node in (first, second))

    elections, attempts = transitions("leader"), transitions("prospective")
    for node, other in (first, second), (second, first):
        set_dns(node, {third.id: ADDRESSES[other.id]})
        node.spawn()
    wait_until(
        lambda: transitions("leader") > elections or transitions("prospective") >= attempts + ELECTION_ATTEMPTS,
        "the voters have tried to elect a leader",
    )
    assert transitions("leader") == elections


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 4])
def test_voters_that_swapped_addresses_form_a_quorum_again(cluster: Cluster, shards: int) -> None:
    nodes = add_nodes(cluster, COMBINED, COMBINED, COMBINED)
    cluster.start(shards=shards)
    for node in nodes:
        node.kill()
    for node in nodes:
        set_dns(node, {1: ADDRESSES[2], 2: ADDRESSES[3], 3: ADDRESSES[1]})
        node.spawn()
    with contextlib.suppress(WaitTimeoutError):
        nodes[0].wait_until_ready(timeout=STALE_SECONDS)
    for node in nodes:
        set_dns(node, {})
    for node in nodes:
        node.wait_until_ready()


@SHARDS
def test_fast_failover_begins_when_the_brokers_own_name_is_current(cluster: Cluster, shards: int) -> None:
    controller, broker = add_nodes(cluster, COMBINED, BROKER)
    set_dns(broker, {2: FOREIGN_ADDRESS})
    cluster.start(shards=shards, settings={"broker.session.timeout.ms": 3_600_000})
    assert broker.log_lines("fast failure detection is off")
    set_dns(broker, {})
    wait_until(lambda: broker.log_lines("fast failure detection is on"), "the broker accepts probes")
    cluster.admin.create_topic("orders", assignment=[[2, 1]])
    broker.kill()
    wait_until(lambda: live_brokers(controller) == {1}, "the broker is fenced before its session expires")


@SHARDS
def test_a_broker_finds_a_controller_that_is_not_among_its_bootstrap_servers(cluster: Cluster, shards: int) -> None:
    old, new, broker = add_nodes(cluster, COMBINED, COMBINED, BROKER)
    for node in cluster.nodes:
        node.settings["controller.quorum.voters"] = ""
        node.settings["controller.quorum.bootstrap.servers"] = f"{old.name}:{CONTROLLER_PORT}"
    new.settings["controller.quorum.auto.join.enable"] = True
    # On the same host and port, the new controller would take the old one's address for its own.
    for name in "listeners", "advertised.listeners":
        new.settings[name] = str(new.settings[name]).replace(f":{CONTROLLER_PORT}", f":{new.controller_port}")
    cluster.start(shards=shards)

    def voters() -> set[int]:
        request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
        (topic,) = Admin([new]).call("DescribeQuorum", 0, request)["topics"]
        return {voter["replica_id"] for voter in topic["partitions"][0]["current_voters"]}

    def remove_old_voter() -> bool:
        command(new, "controller", "remove", str(old.id))
        return voters() == {new.id}

    wait_until(lambda: voters() == {old.id, new.id}, "the new controller is a voter")
    # The broker then has the new controller's registration too.
    Admin([broker]).create_topic("earlier", assignment=[[broker.id]])
    wait_until(remove_old_voter, "the old controller has left the quorum")
    old.kill()
    # The old controller may have referred the broker to the new one.
    new.restart()
    Admin([new]).create_topic("orders", assignment=[[2]])
    wait_until(lambda: Admin([broker]).partitions("orders"), "the broker follows the new controller")
