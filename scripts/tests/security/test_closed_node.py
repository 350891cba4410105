"""A mistake in a node's settings or a lax umask does not open its data."""

import os
import stat

import pytest

from harness import BROKER, CONTROLLER, acls, error_codes, fetch_request, record_batch, wait_until
from harness.acls import TOPIC_AUTHORIZATION_FAILED, Acl, Operation, ResourceType
from harness.startup import add_standalone, starts

pytestmark = pytest.mark.usefixtures("millrace_only")

STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
ANONYMOUS_SUPER_USER = {"authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS"}
ACL = Acl("User:alice", Operation.READ, ResourceType.TOPIC, "salaries")
SECURITY_DISABLED = 54


@pytest.fixture
def lax_umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


def test_a_running_broker_without_the_authorizer_enforces_the_first_acl(cluster):
    cluster.add(settings=ANONYMOUS_SUPER_USER)
    forgotten = cluster.add(BROKER)
    secured, _ = cluster.start()
    cluster.admin.create_topic("salaries", assignment=[[forgotten.id]])
    forgotten.expect_errors("enforcing ACLs without an authorizer")
    with forgotten.connect() as reader, secured.connect() as admin:

        def errors():
            return error_codes(reader.call("Fetch", 12, fetch_request("salaries", {0: 0}, max_wait_ms=0)))

        wait_until(lambda: not errors(), "the topic can be read")
        acls.grant(admin, ACL)
        wait_until(lambda: errors() == {TOPIC_AUTHORIZATION_FAILED}, "the ACL is enforced")
        acls.revoke(admin)
        wait_until(lambda: not errors(), "the broker is as before without ACLs")


def test_a_running_controller_without_the_authorizer_stays_in_the_quorum(cluster):
    controllers = [cluster.add(CONTROLLER, settings=ANONYMOUS_SUPER_USER) for _ in range(3)]
    broker = cluster.add(BROKER, settings=ANONYMOUS_SUPER_USER)
    cluster.start()
    active = cluster.node(cluster.admin.active_controller_id())
    forgotten = next(node for node in controllers if node is not active)
    forgotten.expect_errors("enforcing ACLs without an authorizer")
    forgotten.settings |= dict.fromkeys(ANONYMOUS_SUPER_USER)
    forgotten.restart()
    with broker.connect() as admin:
        acls.grant(admin, ACL)
    forgotten.wait_for_log("enforcing ACLs without an authorizer")
    active.stop()
    cluster.admin.create_topic("created-by-the-other-two")


def test_an_active_controller_without_the_authorizer_stores_no_acl_that_would_lock_its_brokers_out(cluster):
    cluster.add(CONTROLLER)
    broker = cluster.add(BROKER, settings=ANONYMOUS_SUPER_USER)
    cluster.start()
    with broker.connect() as admin:
        assert error_codes(admin.call("CreateAcls", 3, acls.creation(ACL))) == {SECURITY_DISABLED}


def test_a_misspelt_security_setting_fails_the_startup_and_other_unknown_names_do_not(cluster):
    node = add_standalone(cluster)
    foreign = ["ssl.keystore.filename", "tls.client.auth", "security.protocol", "sasl.mechanism", "opa.authorizer.url"]
    node.settings |= dict.fromkeys([*foreign, "log.retention.hour"], "1") | {"authorizer.class": STANDARD_AUTHORIZER}
    assert not starts(node)
    assert node.log_lines("authorizer.class: .*did you mean authorizer.class.name")
    node.settings["authorizer.class"] = None
    assert starts(node)


def test_other_users_of_the_machine_cannot_read_the_data(cluster, lax_umask):
    node = cluster.add()
    further = node.data.with_name("further")
    node.settings["log.dirs"] = f"{node.data},{further}"
    cluster.start()
    cluster.admin.create_topic("salaries", partitions=2)
    with node.connect() as connection:
        for partition in (0, 1):
            assert not error_codes(connection.produce("salaries", partition, record_batch([b"secret"])))
    node.stop()
    journals, partitions = ([*node.data.rglob(name), *further.rglob(name)] for name in ("*journal*", "salaries-*"))
    assert journals and len(partitions) == 2
    segments = [file for partition in partitions for file in partition.iterdir()]
    for path in (node.data, further, *journals, *partitions, *segments):
        assert not path.stat().st_mode & stat.S_IRWXO, path

    node.data.chmod(0o755)
    node.start()
    assert stat.S_IMODE(node.data.stat().st_mode) == 0o750
