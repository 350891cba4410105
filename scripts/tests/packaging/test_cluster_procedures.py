"""The procedures of the installed manual, as they are written, on three machines that have the package."""

import contextlib
import itertools
import re

import pytest

from harness import MIB, network, run, wait_until
from harness.kcat import numbers
from tests.packaging import containers
from tests.packaging.packaged_node import INSTALL, START, VARIABLES, fresh_debian, repair_partitions

IDS = [1, 2, 3]
SETTINGS = f"millrace.shards=4\nmillrace.journal.bytes={8 * MIB}"


@pytest.fixture(params=["root", "millrace"], ids="as-{}".format)
def nodes(request, cleanup, directory, packages):
    """The machines share /mnt."""
    network.Network(IDS)
    shared = directory / "shared"
    shared.mkdir()
    nodes = [fresh_debian(cleanup, directory / f"node{number}", packages, number, request.param) for number in IDS]
    for node in nodes:
        run("mount", "--bind", shared, node.root / "mnt")
        containers.set_hosts(node.root, {other.machine: [other.name] for other in nodes})
        node.shell(f"{INSTALL} /packages/*.deb")
        add_settings(node, SETTINGS)
    return nodes


def add_settings(node, text):
    node.shell('echo "$SETTINGS" >>"$CONFIG"', SETTINGS=text)


def create_cluster(nodes, is_static=False):
    """Returns the cluster's id."""
    settings, commands = nodes[0].blocks("cluster.md", "Create a cluster")
    if is_static:
        voters = ",".join(f"{node.machine}@{node.name}:9093" for node in nodes)
        settings = re.sub(r"bootstrap\.servers=.*", f"voters={voters}", settings)
        commands = re.sub(r"--initial-controllers \S+", "", commands)
    names = ("CLUSTER_ID", *(f"DIRECTORY_{number}" for number in IDS))
    ids = {name: nodes[0].shell("millrace storage random-uuid").strip() for name in names}
    for name, value in ids.items():
        commands = commands.replace(name, value)
    for node in nodes:
        own_settings = settings.replace("node.id=1", f"node.id={node.machine}").replace("//node1", f"//{node.name}")
        add_settings(node, own_settings)
        node.follow(commands)
    for node in nodes:
        node.wait_until_healthy()
    return ids["CLUSTER_ID"]


def wait_until_unfenced(node):
    listing = "kafka-cluster.sh list-endpoints || true"
    wait_until(lambda: node.name in node.shell(listing), f"{node.name} is unfenced", backoff=0.5)


def restore_cluster(nodes):
    """The last node has the newest backup."""
    on_every_node, on_newest, on_others, after_each_start = nodes[0].blocks("recovery.md", "Restore a cluster")
    for node in nodes:
        node.kill()
        node.follow(on_every_node, **VARIABLES)
    variables = VARIABLES | {"BOOTSTRAP": f"{nodes[-1].name}:9092"}
    for node in reversed(nodes):
        node.follow(on_newest if node is nodes[-1] else on_others, **variables)
        wait_until_unfenced(node)
        node.follow(after_each_start, **variables)
    nodes[0].wait_until_healthy()


def recover_quorum(nodes, cluster_id):
    """All nodes but the first are lost, and return with new disks."""
    survivor, *lost = nodes
    for node in nodes:
        node.kill()
    survivor.follow_section("Recover from quorum loss", "cluster.md")
    survivor.follow(START)
    wait_until_unfenced(survivor)
    for node in lost:
        node.shell('find "$DATA" -mindepth 1 -delete')
        node.shell(f'millrace storage format --config "$CONFIG" --cluster-id {cluster_id} --no-initial-controllers')
        node.follow(START)
        wait_until_unfenced(node)
        node.shell('millrace controller add --config "$CONFIG"')
    survivor.wait_until_healthy()


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.needs("rootfs")
def test_an_operator_creates_repairs_restores_and_shrinks_a_cluster(nodes):
    first = nodes[0]
    cluster_id = create_cluster(nodes)
    first.shell("millrace topic create kept -r 3; echo before | millrace produce kept")
    repair_partitions(first)
    for node in nodes:
        node.follow_section("Back up a node")
        node.wait_until_healthy()
    nodes[-1].follow_section("Restore a controller")
    restore_cluster(nodes)
    recover_quorum(nodes, cluster_id)
    assert "out of the cluster" in first.shell("millrace cluster decommission 3 --allow-fewer-replicas")
    assert first.shell("echo after | millrace produce kept >&2; millrace consume kept -n 2") == "before\nafter\n"


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.needs("rootfs")
@pytest.mark.parametrize("nodes", ["root"], indirect=True)
@pytest.mark.parametrize("is_static", [True, False], ids=["static", "dynamic"])
def test_services_that_boot_without_their_disks_lose_no_record(nodes, is_static):
    first = nodes[0]
    create_cluster(nodes, is_static)
    first.shell("millrace topic create kept -r 3; seq 10 | millrace produce kept")
    for count in IDS:
        for node in nodes:
            node.kill()
        for empty in itertools.combinations(nodes, count):
            with contextlib.ExitStack() as outage:
                for node in nodes:
                    if node in empty:
                        outage.enter_context(node.without_disk())
                    else:
                        node.spawn()
                        outage.callback(node.kill)
                for node in empty:
                    node.assert_needs_formatting()
        for node in nodes:
            node.follow(START)
        first.wait_until_healthy()
        assert first.shell("millrace consume kept --until end").split() == numbers(1, 11)
