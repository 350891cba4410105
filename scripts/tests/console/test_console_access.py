"""What the console refuses, and what it shows to a user."""

import contextlib

import pytest
from playwright.sync_api import expect

from harness import acls, http_client, http_port, messages, millrace
from harness.acls import Acl, Operation, ResourceType
from harness.secured_cluster import ADMIN, ALICE
from harness.startup import starts
from logins import PLAIN, Login
from tests.console.console_page import api, check_layouts, go, open_console, shows, submit

UNKNOWN_DECODING = {"topic": "t", "text": "", "from": "end", "live": False, "keyDecoding": "xml"}
DOWNLOAD = {"download": {"topic": "private", "partition": 0, "offset": 0, "part": "value"}}


@pytest.fixture(scope="module")
def default_cluster(new_module_cluster):
    cluster = new_module_cluster()
    cluster.start()
    return cluster


@pytest.mark.parametrize(
    ("call", "headers", "status"),
    [
        pytest.param("topics", None, 200, id="read"),
        pytest.param({"change": {"create-topic": {"topic": "new"}}}, None, 403, id="change"),
        pytest.param("topics", {"Host": "elsewhere.example"}, 403, id="other-site"),
        pytest.param("topics", {"Content-Type": "text/plain"}, 415, id="not-json"),
        pytest.param({"group": "x" * 40_000}, None, 400, id="long-name"),
        pytest.param({"partitions": "absent"}, None, 422, id="absent-topic"),
        pytest.param({"messages": UNKNOWN_DECODING}, None, 400, id="unknown-decoding"),
    ],
)
def test_by_default_a_call_changes_nothing(default_cluster, call, headers, status):
    assert api(default_cluster.node(1), call, headers=headers).status == status
    assert default_cluster.admin.checked_call("Metadata", 12, {"topics": None})["topics"] == []


def test_a_large_call_is_refused(default_cluster):
    node = default_cluster.node(1)
    with contextlib.suppress(ConnectionError):  # the connection may be closed while the client still sends
        assert http_port.request(node.http_address, "/api", "x" * 300_000).status == 413
    assert api(node, "topics").status == 200


def test_no_file_outside_the_console_is_served(default_cluster):
    assert http_client.request(default_cluster.node(1).http_address, "/../Cargo.toml").status == 404


def test_a_registry_url_with_a_password_is_rejected_without_showing_it(directory):
    file = directory / "registry.properties"
    file.write_text("millrace.console.schema.registry.url=http://user:hidden@127.0.0.1\n")
    refusal = millrace("config", file, status=2).stderr
    assert "must not have credentials" in refusal
    assert "hidden" not in refusal


@pytest.fixture
def node(secured_cluster):
    """Alice may describe the topic `private`, but not read it, and may not see the topic `secret`."""
    admin, node = secured_cluster.admin, secured_cluster.add()
    secured_cluster.configure()
    # The console must prefer a listener with SASL to the first one.
    listeners = node.settings["listeners"].split(",")
    node.settings["listeners"] = ",".join(sorted(listeners, key=lambda listener: not listener.startswith("PLAINTEXT")))
    secured_cluster.launch(node)
    for topic in ("private", "secret"):
        admin.create_topic(topic)
    admin.checked_call("Produce", 9, messages.produce("private"))
    acls.grant(
        admin,
        Acl("User:bob", Operation.READ, ResourceType.TOPIC, "private"),
        Acl("User:alice", Operation.DESCRIBE, ResourceType.TOPIC, "private"),
    )
    return node


def test_a_call_needs_a_user_with_the_acls_and_never_uses_the_certificate_of_the_broker(node):
    for call in ("topics", "history", "health", "shards", "load", {"consumers": None}, {"sizes": None}, DOWNLOAD):
        assert api(node, call).status == 401, call
    for call in (DOWNLOAD, "history", "shards"):
        assert (api(node, call, ALICE).status, api(node, call, ADMIN).status) == (422, 200), call
    assert api(node, "login", ALICE).status == 200
    assert api(node, "history", Login(PLAIN, ADMIN.user, "wrong")).status == 401
    node.settings["millrace.console.listener"] = "CERTIFIED"
    node.restart()
    assert api(node, "topics").status == 403


def log_in(page, login):
    page.locator("select").select_option(login.mechanism)
    submit(page, "Log in", user=login.user, secret=login.password)


@pytest.mark.needs("browser")
def test_over_https_each_user_sees_what_the_acls_allow(node):
    node.stop()
    node.settings |= {"millrace.console.listener": "SECURED", "millrace.http.tls": True}
    assert starts(node)  # the harness probes without TLS
    with open_console(node, "https") as page:
        go(page, "Topics")
        expect(page.locator("[aria-current]")).to_have_text("Topics")
        log_in(page, ALICE)
        expect(page.locator("tbody td:first-child")).to_have_text(["private"])
        shows(page, "The sizes are unknown")
        go(page, "Health")
        shows(page, "Not authorized to see the cluster's health")
        expect(page.locator(".tile")).to_have_count(0)
        check_layouts(page, "not-authorized")
        go(page, "Load")
        shows(page, "The load needs Describe on the cluster")
        go(page, "Health")
        submit(page, "Log out alice")
        log_in(page, ADMIN)
        shows(page, "The cluster is healthy")
        go(page, "Topics")
        shows(page, "secret")
        go(page, "ACLs")
        shows(page, "User:bob")
