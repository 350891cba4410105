"""ACLs whose host is a range of addresses."""

import contextlib
import socket

import pytest

from harness import Connection, error_codes, messages, wait_until
from harness.acls import ALLOW, DENY, TOPIC_AUTHORIZATION_FAILED, Acl, Operation, ResourceType, creation, grant, revoke

INVALID_REQUEST = 42


@pytest.fixture
def node(cluster):
    """It listens on both address families, and has the topic `t`."""
    node = cluster.add()
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": True,
        "listeners": f"PLAINTEXT://:{node.port},CONTROLLER://{node.controller_address}",
        "advertised.listeners": f"PLAINTEXT://{node.address}",
    }
    cluster.start(settings=settings)
    cluster.admin.create_topic("t")
    return node


def write_acl(host, permission=ALLOW):
    return Acl("User:*", Operation.WRITE, ResourceType.TOPIC, "t", permission_type=permission, host=host)


def may_write(node, **addresses):
    with Connection(node.port, **addresses) as connection:
        errors = error_codes(connection.call("Produce", 9, messages.produce("t")))
    assert errors <= {TOPIC_AUTHORIZATION_FAILED}
    return not errors


def has_ipv6():
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


def test_ipv4_ranges_include_both_ends_and_a_denied_one_wins(cluster, node, own_scripts):
    for host in ("", "10.0.0.0/33", "10.0.0/8", "/8", "example.com/8", "::/129", "::ffff:10.0.0.0/104"):
        assert error_codes(cluster.admin.call("CreateAcls", 3, creation(write_acl(host)))) == {INVALID_REQUEST}, host
    grant(cluster.admin, write_acl("127.0.1.0/24"), write_acl("127.000.001.070/28", DENY), write_acl("::/0", DENY))
    allowed = {"127.0.1.0", "127.0.1.63", "127.0.1.80", "127.0.1.255"}
    denied = {"127.0.0.255", "127.0.1.64", "127.0.1.79", "127.0.2.0"}
    assert {source for source in allowed | denied if may_write(node, source=source)} == allowed

    own_scripts.bootstrap = node.address
    acl = ["--allow-principal", "User:*", "--allow-host", "127.0.2.0/31", "--operation", "Write", "--topic", "t"]
    own_scripts.run("AclCommand", "--add", *acl)
    wait_until(lambda: may_write(node, source="127.0.2.0"), "the range of kafka-acls applies")


@pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6 loopback address")
def test_only_ipv6_ranges_allow_and_deny_an_ipv6_client(cluster, node):
    for acls, is_allowed in [
        ([write_acl("::/127")], True),
        ([write_acl("::2/127"), write_acl("0.0.0.0/0")], False),
        ([write_acl("*"), write_acl("::/64", DENY)], False),
        ([write_acl("*"), write_acl("fd00::/8", DENY)], True),
    ]:
        grant(cluster.admin, *acls)
        assert may_write(node, host="::1") == is_allowed, acls
        revoke(cluster.admin)
