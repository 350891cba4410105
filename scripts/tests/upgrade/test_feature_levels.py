"""Apache Kafka 4.4's feature levels, and the directories that its tool formats."""

import pytest

from harness import TIMEOUT, Connection, acls, error_codes, wait_until
from harness.acls import Acl, Operation, ResourceType
from harness.cluster_tools import format_with_kafka
from logins import SCRAM_256, Login

UNSUPPORTED_VERSION, INVALID_REQUEST, INVALID_UPDATE_VERSION, CONTROLLER_ID_NOT_REGISTERED = 35, 42, 95, 136
UPGRADE, SAFE_DOWNGRADE = 1, 2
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
