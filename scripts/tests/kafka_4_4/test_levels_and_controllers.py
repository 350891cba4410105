"""Apache Kafka 4.4's feature levels, the directories that its tool formats, and unregistering controllers."""

import pytest

from harness import TIMEOUT, Connection, Node, acls, error_codes, millrace, wait_until
from harness.acls import Acl, Operation, ResourceType
from harness.cluster import NO_INITIAL_CONTROLLERS
from logins import SCRAM_256, Login
from tests.migration.mixed_cluster import MixedCluster
from tests.migration.tools import Tools, format_with_kafka

UNSUPPORTED_VERSION, INVALID_REQUEST, INVALID_UPDATE_VERSION, CONTROLLER_ID_NOT_REGISTERED = 35, 42, 95, 136
UPGRADE, SAFE_DOWNGRADE = 1, 2
CONTROLLER_ENDPOINTS = 2
QUORUM_SERVERS = "controller.quorum.bootstrap.servers"
ALICE = Login.of("alice", SCRAM_256)


def levels(admin):
    """`metadata.version` and `share.version`."""
    response = admin.checked_call("ApiVersions", 4, {"client_software_name": "tests", "client_software_version": "1"})
    finalized = {feature["name"]: feature["max_version_level"] for feature in response["finalized_features"]}
    return finalized["metadata.version"], finalized.get("share.version", 0)


@pytest.mark.parametrize(
    ("options", "expected"),
    [(["--standalone", "--release-version", "4.1"], (27, 0)), ([], (33, 2))],
    ids=["dynamic", "static"],
)
def test_the_levels_and_users_of_kafka_storage_apply(cluster, kafka_tools, options, expected):
    node = cluster.add()
    port = node.add_listener("SASL", "SASL_PLAINTEXT")
    sasl = {"sasl.enabled.mechanisms": SCRAM_256, "listener.name.sasl.scram-sha-256.sasl.jaas.config": ALICE.jaas()}
    cluster.configure(settings=sasl, dynamic_quorum="--standalone" in options)
    user = f"{SCRAM_256}=[name={ALICE.user},password={ALICE.password}]"
    format_with_kafka(kafka_tools, node, *options, "--add-scram", user)
    assert not (node.data / "bootstrap.checkpoint").exists()
    node.start()
    assert levels(cluster.admin) == expected
    with wait_until(lambda: Connection(port, login=ALICE), "the user authenticates", retry_on=(OSError,)) as connection:
        assert connection.call("Metadata", 1, {"topics": []})["brokers"]


def test_an_unknown_level_stops_the_startup(cluster, kafka_tools):
    node = cluster.add(settings={"unstable.feature.versions.enable": True})
    cluster.configure(dynamic_quorum=True)
    format_with_kafka(kafka_tools, node, "--standalone", "--feature", "metadata.version=34")
    del node.settings["unstable.feature.versions.enable"]
    node.spawn()
    assert node.status_at_end(TIMEOUT) != 0
    assert node.is_kafka or node.log_lines("formatted with metadata.version=34")


def test_address_ranges_need_level_32_and_unregistering_33_and_neither_can_be_lowered(cluster):
    node, admin = cluster.add(), cluster.admin
    node.format_options = ["--release-version", "4.3"]
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster.start(settings={"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"}, dynamic_quorum=True)
    range_acl = acls.creation(Acl("User:*", Operation.WRITE, ResourceType.TOPIC, "t", host="10.0.0.0/8"))

    def update(level, upgrade_type=UPGRADE, feature="metadata.version"):
        updates = [{"feature": feature, "max_version_level": level, "upgrade_type": upgrade_type}]
        return error_codes(admin.call("UpdateFeatures", 2, {"feature_updates": updates}))

    def change(level, upgrade_type=UPGRADE):
        assert not update(level, upgrade_type)
        wait_until(lambda: levels(admin)[0] == level, f"metadata.version is {level}")

    def unregister(controller_id):
        return error_codes(admin.call("UnregisterController", 0, {"controller_id": controller_id}))

    def has_format(number):
        return node.is_kafka or f"format: {number}" in (node.data / "format.version").read_text()

    assert levels(admin) == (30, 1)
    change(31)
    assert error_codes(admin.call("CreateAcls", 3, range_acl)) == {UNSUPPORTED_VERSION}
    change(30, SAFE_DOWNGRADE)
    assert has_format(2), "a rollback must be possible below level 32"
    change(32)
    assert has_format(4), "an older version would ignore ACLs for ranges"
    admin.checked_call("CreateAcls", 3, range_acl)
    assert unregister(7) == {UNSUPPORTED_VERSION}
    assert update(31, SAFE_DOWNGRADE) == {INVALID_UPDATE_VERSION}
    change(33)
    assert unregister(7) == {CONTROLLER_ID_NOT_REGISTERED}
    assert unregister(node.id) == {INVALID_REQUEST}
    assert update(32, SAFE_DOWNGRADE) == update(34) == {INVALID_UPDATE_VERSION}
    assert levels(admin) == (33, 1)
    assert not update(2, feature="share.version")
    node.restart(clean=False)
    assert levels(admin) == (33, 2)


def registered_controllers(node):
    with Connection(node.controller_port) as connection:
        response = connection.checked_call("DescribeCluster", 2, {"endpoint_type": CONTROLLER_ENDPOINTS})
    return {controller["broker_id"] for controller in response["brokers"]}


def start_four_voters(cluster, kafka_tools):
    """Only the last one is formatted."""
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


def test_unformatted_controllers_join_and_the_tools_unregister_them(new_cluster, kafka_tools, own_scripts):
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
