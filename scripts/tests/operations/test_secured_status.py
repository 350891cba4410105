"""On a secured node a denial is no outage, and the metrics report what goes wrong for clients."""

import time

import pytest

from certificates import Authority
from harness import Connection, Node, acls, error_codes, messages, wait_until
from harness.acls import CLUSTER_NAME, Acl, Operation, ResourceType
from harness.health import FAILED, HEALTHY, run_status, status
from logins import PLAIN, Login

ADMIN = Login.of("admin")
SASL = "SASL_PLAINTEXT"
CERTIFICATE_DAYS = 5
DAY_SECONDS = 24 * 60 * 60
TOPIC_ALREADY_EXISTS = 36


@pytest.fixture
def node(cluster):
    """The user `admin` may do everything, and the clients of the first listener only what they are granted."""
    node = cluster.add(node_type=Node)
    for protocol in (SASL, "SSL"):
        node.add_listener(protocol, protocol)
    key_store = Authority(cluster.directory / "tls").sign("node", "/CN=node", days=CERTIFICATE_DAYS)
    settings = {
        "sasl.enabled.mechanisms": PLAIN,
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": ADMIN.jaas([ADMIN.user]),
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": key_store,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin",
    }
    cluster.start(settings=settings)
    return node


@pytest.fixture
def admin(node):
    with Connection(node.listeners[SASL].port, login=ADMIN) as connection:
        connection.checked_call("CreateTopics", 7, messages.create_topics("orders"))
        wait_until(lambda: connection.list_offsets("orders", [0]), "orders has a leader")
        yield connection


def test_the_status_fails_and_names_each_missing_acl(node, admin):
    can_stop = ("--can-stop", node.id, "--ignore-unavoidable")

    def is_denied(named):
        found = status(node.address, *can_stop, "--wait")
        is_denial = found.exit_code == FAILED and not found.rows and "not authorized" in found.errors.lower()
        return is_denial and named in found.errors

    denied = run_status(node.address)
    assert denied.returncode == FAILED and not denied.stdout and "not authorized" in denied.stderr, denied
    needed = {
        "Describe": (Operation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME),
        "orders": (Operation.DESCRIBE, ResourceType.TOPIC, "orders"),
        "DescribeConfigs": (Operation.DESCRIBE_CONFIGS, ResourceType.TOPIC, "orders"),
    }
    for named, permission in needed.items():
        wait_until(lambda named=named: is_denied(named), f"the denial names {named}", backoff=0.5)
        acls.grant(admin, Acl("User:ANONYMOUS", *permission))
    wait_until(lambda: status(node.address, *can_stop).exit_code == HEALTHY, "the ACLs suffice", backoff=0.5)


def test_a_failed_authentication_ends_the_wait_and_is_counted_for_its_listener(node):
    wrong = Login(PLAIN, ADMIN.user, "wrong")
    file = node.log.with_name("wrong.properties")
    file.write_text(f"security.protocol={SASL}\nsasl.mechanism={PLAIN}\nsasl.jaas.config={wrong.jaas()}\n")
    address = f"{node.host}:{node.listeners[SASL].port}"
    assert status(address, "--wait", "--command-config", file).exit_code == FAILED
    failures = "kafka_server_socket_server_metrics_failed_authentication_total"
    wait_until(lambda: node.metric(failures, listener=SASL) > 0, "the failure is counted")
    assert node.metric(failures, listener="PLAINTEXT") == 0


def test_a_certificate_that_expires_soon_is_reported(node):
    expiry = node.metric("millrace_tls_certificate_expiry_timestamp_seconds", listener="SSL", subject="CN=node")
    assert CERTIFICATE_DAYS - 1 < (expiry - time.time()) / DAY_SECONDS <= CERTIFICATE_DAYS
    assert len(wait_until(lambda: node.log_lines("TLS certificate expires soon"), "the expiry is logged")) == 1


def test_the_error_of_an_admin_request_is_counted(node, admin):
    assert error_codes(admin.call("CreateTopics", 7, messages.create_topics("orders"))) == {TOPIC_ALREADY_EXISTS}
    errors = "kafka_network_requestmetrics_errors_total"
    assert node.metric(errors, request="CreateTopics", error="TOPIC_ALREADY_EXISTS") == 1


def test_a_throttled_client_is_counted_and_logged(node, admin):
    admin.checked_call("AlterClientQuotas", 1, messages.alter_quota("user", "admin", "producer_byte_rate", 1000))
    request = messages.produce("orders", bytes(20_000))
    wait_until(lambda: admin.checked_call("Produce", 9, request)["throttle_time_ms"], "a produce is throttled")
    assert node.metric("millrace_throttled_requests_total") == 1
    assert node.metric("millrace_throttle_time_seconds_total") > 0
    assert len(node.log_lines("throttled a client")) == 1
