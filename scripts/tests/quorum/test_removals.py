"""No command removes a voter, a broker or a replica that the cluster depends on, and commands end on SIGTERM."""

import contextlib
import signal
import subprocess
from collections.abc import Iterator

import pytest

import paths
from harness import COMBINED, CONTROLLER, MIB, TIMEOUT, Cluster, Node, wait_until
from harness.cluster import SETTINGS
from harness.connection import HOST

DIRECTORY_IDS = {1: "AAAAAAAAQACAAAAAAAABAQ", 2: "AAAAAAAAQACAAAAAAAACAg", 3: "AAAAAAAAQACAAAAAAAADAw"}
# A killed broker stays in the ISR.
NO_FAILOVER = {
    "millrace.fast.failure.detection.enable": False,
    "broker.session.timeout.ms": 600_000,
    "replica.lag.time.max.ms": 600_000,
}
NO_MAJORITY = "the voters would have no majority"
SLOW_DECOMMISSION = "millrace cluster decommission 2 --throttle 1KiB"

pytestmark = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])


def start_dynamic_quorum(cluster: Cluster, shards: int, third: str = COMBINED) -> list[Node]:
    nodes = [cluster.add(roles) for roles in (COMBINED, COMBINED, third)]
    addresses = {node: f"{HOST}:{node.controller_port}" for node in nodes}
    voters = ",".join(f"{node.id}@{address}:{DIRECTORY_IDS[node.id]}" for node, address in addresses.items())
    servers = ",".join(addresses.values())
    file = cluster.directory / "format.properties"
    for node, address in addresses.items():
        file.write_text(
            f"node.id={node.id}\nlog.dirs={node.data}\nprocess.roles=controller\nlisteners=CONTROLLER://{address}\n"
            f"controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers={servers}\n"
        )
        options = ["--config", str(file), "--cluster-id", str(SETTINGS["cluster.id"]), "--initial-controllers", voters]
        subprocess.run([paths.MILLRACE, "storage", "format", *options], check=True)
    dynamic = {"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": servers}
    return cluster.start(shards=shards, settings=dynamic)


@contextlib.contextmanager
def running(cluster: Cluster, line: str) -> Iterator[subprocess.Popen[str]]:
    """The line begins with `millrace`, or with the name of one of Kafka's scripts."""
    words = [*line.split(), "--bootstrap-server", cluster.nodes[0].address]
    with subprocess.Popen(
        words, executable=paths.MILLRACE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as command:
        try:
            yield command
        finally:
            command.kill()


def finish(command: subprocess.Popen[str], status: int) -> str:
    printed, _ = command.communicate(timeout=TIMEOUT)
    assert command.returncode == status, printed
    return printed


def run(cluster: Cluster, line: str, status: int = 0) -> str:
    with running(cluster, line) as command:
        return finish(command, status)


def voters(cluster: Cluster) -> set[int]:
    """Waits until a running node leads the quorum."""

    def find() -> set[int] | None:
        topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
        described = cluster.admin.call("DescribeQuorum", 0, {"topics": topics})["topics"]
        return {voter["replica_id"] for topic in described for voter in topic["partitions"][0]["current_voters"]}

    return wait_until(find, "the quorum has a leader")


def replicas(cluster: Cluster, topic: str) -> list[int]:
    return cluster.admin.partitions(topic)[0]["replica_nodes"]


def create_slow_topic(cluster: Cluster) -> None:
    """Its replica on broker 2 can move only to broker 1, and takes hours under `SLOW_DECOMMISSION`."""
    cluster.admin.create_topic("slow", assignment=[[2]])
    cluster.fill("slow", 32 * MIB)


@pytest.mark.long
def test_with_a_dead_node_only_that_node_is_removed(cluster: Cluster, shards: int) -> None:
    *_, dead = start_dynamic_quorum(cluster, shards)
    cluster.admin.create_topic("orders", assignment=[[2]])
    dead.kill()
    assert voters(cluster) == {1, 2, 3}
    for line in (
        "millrace cluster decommission 2",
        "millrace controller remove 2",
        f"kafka-metadata-quorum remove-controller -i 2 -d {DIRECTORY_IDS[2]}",
    ):
        assert NO_MAJORITY in run(cluster, line, status=1)
    assert "orders would go offline" in run(cluster, "kafka-cluster unregister --id 2", status=1)
    assert (voters(cluster), replicas(cluster, "orders")) == ({1, 2, 3}, [2])
    run(cluster, "millrace cluster decommission 3")
    assert voters(cluster) == {1, 2}


def test_a_lower_replication_factor_keeps_the_last_live_replica(cluster: Cluster, shards: int) -> None:
    cluster.add()
    _, dead = cluster.start(1, roles="broker", shards=shards, settings=NO_FAILOVER)
    cluster.admin.create_topic("orders", assignment=[[2, 1]])
    cluster.admin.create_topic("other", assignment=[[1]] * 3)  # the plan relieves the broker that has more replicas
    dead.kill()
    for option in ("--execute", ""):
        line = f"millrace cluster replication-factor 1 orders --throttle off {option}"
        assert "orders would go offline" in run(cluster, line, status=1)
    assert replicas(cluster, "orders") == [2, 1]


@pytest.mark.long
def test_a_voter_that_dies_during_a_decommission_prevents_the_removal(cluster: Cluster, shards: int) -> None:
    *_, dead = start_dynamic_quorum(cluster, shards, third=CONTROLLER)
    create_slow_topic(cluster)
    with running(cluster, SLOW_DECOMMISSION) as command:
        wait_until(lambda: 1 in replicas(cluster, "slow"), "the partition moves")
        dead.kill()
        assert voters(cluster) == {1, 2, 3}
        cluster.admin.delete_topic("slow")
        assert NO_MAJORITY in finish(command, status=1)
    assert voters(cluster) == {1, 2, 3}


@pytest.mark.long
def test_sigterm_ends_a_command_whose_reassignment_does_not_complete(cluster: Cluster, shards: int) -> None:
    start_dynamic_quorum(cluster, shards, third=CONTROLLER)
    create_slow_topic(cluster)
    with running(cluster, SLOW_DECOMMISSION) as command:
        wait_until(lambda: 1 in replicas(cluster, "slow"), "the partition moves")
        command.terminate()
        finish(command, status=-signal.SIGTERM)
    assert "cancelled 1 reassignments" in run(cluster, "millrace cluster balance --cancel")


@pytest.mark.long
def test_an_interrupted_decommission_removes_no_voter(cluster: Cluster, shards: int) -> None:
    start_dynamic_quorum(cluster, shards, third=CONTROLLER)
    create_slow_topic(cluster)
    with running(cluster, SLOW_DECOMMISSION) as command:
        wait_until(lambda: 1 in replicas(cluster, "slow"), "the partition moves")
        command.send_signal(signal.SIGINT)
        cluster.admin.delete_topic("slow")
        assert "run this command again to continue" in finish(command, status=1)
    assert voters(cluster) == {1, 2, 3}
