"""Controllers join a quorum without being formatted, and the tools unregister them."""

import pytest

from harness import Connection, Node, millrace, wait_until
from harness.cluster import NO_INITIAL_CONTROLLERS
from harness.cluster_tools import Tools, format_with_kafka
from harness.mixed_cluster import MixedCluster

CONTROLLER_ENDPOINTS = 2
QUORUM_SERVERS = "controller.quorum.bootstrap.servers"


def registered_controllers(node):
    with Connection(node.controller_port) as connection:
        response = connection.checked_call("DescribeCluster", 2, {"endpoint_type": CONTROLLER_ENDPOINTS})
    return {controller["broker_id"] for controller in response["brokers"]}


def start_four_voters(cluster, kafka_tools):
    """Kafka's tool formats the last one."""
    first, second, third, fourth = nodes = [cluster.add() for _ in range(4)]
    settings = {"controller.quorum.auto.join.enable": True, QUORUM_SERVERS: first.controller_address}
    cluster.configure(settings=settings, dynamic_quorum=True)
    # The second has the first one's controller port on another address, and the third names two other nodes.
    same_port = f"127.0.0.2:{first.controller_port}"
    second.settings["listeners"] = f"PLAINTEXT://{second.address},CONTROLLER://{same_port}"
    third.settings[QUORUM_SERVERS] = f"{first.controller_address},{same_port}"
    format_with_kafka(kafka_tools, fourth, NO_INITIAL_CONTROLLERS)
    for node in nodes:
        node.format_options = None
        cluster.launch(node)
    wait_until(lambda: set(cluster.voters()) == registered_controllers(first) == {1, 2, 3, 4}, "all are voters")
    return nodes


@pytest.mark.long
def test_controllers_join_automatically_and_the_tools_unregister_them(new_cluster, kafka_tools, own_scripts):
    cluster = new_cluster(MixedCluster, Node)
    first, _, third, fourth = start_four_voters(cluster, kafka_tools)
    tools, scripts = Tools(kafka_tools, first), Tools(own_scripts, first)

    directory = f"--controller-directory-id={tools.quorum_members()[4].directory_id}"
    fourth.stop()
    removal = ["MetadataQuorumCommand", "remove-controller", "-i", 4, directory, "--unregister"]
    for runner in (tools, scripts):
        assert runner.run(*removal, "--dry-run").endswith("DRY RUN of unregistering KRaft controller 4\n")
    assert scripts.run(*removal).endswith("Unregistered KRaft controller 4\n")
    wait_until(lambda: registered_controllers(third) == {1, 2, 3}, "a follower has applied it")
    scripts.run("ClusterTool", "unregister-controller", "--id", 4, status=1)

    for runner in (kafka_tools, own_scripts):
        output = Tools(runner, third).cluster_tool("unregister-controller", "--id", 3)
        assert output == "Controller 3 is no longer registered.\n"
        wait_until(lambda: registered_controllers(first) == {1, 2, 3}, "a running voter registers again")
    assert scripts.run("ClusterTool", "api-versions").count("UnregisterController(94): 0 [usable: 0]") == 3

    millrace("cluster", "decommission", first.id, "--bootstrap-server", third.address)
    assert registered_controllers(third) == set(cluster.voters(third)) == {2, 3}
    third.restart(clean=False)
    assert first.alive() and registered_controllers(third) == {2, 3}
