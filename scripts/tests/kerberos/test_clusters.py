"""Clusters whose inter-broker and controller listeners use GSSAPI."""

import contextlib
import time

import pytest

from harness import BROKER, Admin, Connection, KafkaNode, error_codes, messages, millrace, wait_until
from tests.kerberos.gssapi import Initiator, authenticate
from tests.kerberos.kdc import BROKER_PRINCIPAL, REALM
from tests.kerberos.kerberos_cluster import ADMIN, ALICE, BOB, accepted_user, authentication_errors, running_kdc

pytestmark = pytest.mark.needs("kerberos")

TICKET_SECONDS = 8
# An expired ticket is accepted for this much longer.
CLOCK_SKEW_SECONDS = 5
# More than a starting controller keeps open.
IDLE_CONNECTIONS = 300
OTHER_ADDRESS = "127.0.0.77"


def replicate(cluster, topic, leader):
    """A record is acknowledged only when every node has it."""
    admin = Admin([leader])
    replicas = [leader.id, *(node.id for node in cluster.nodes if node is not leader)]
    admin.create_topic(topic, assignment=[replicas], configs={"min.insync.replicas": len(replicas)})
    request = messages.produce(topic)
    wait_until(lambda: not error_codes(admin.call("Produce", 9, request)), f"all replicas of {topic} have a record")


@pytest.mark.long
def test_a_broker_joins_kafka_forwards_requests_and_replicates_both_ways(cluster):
    cluster.add(node_type=KafkaNode)
    cluster.start()
    [joined] = cluster.start(1, roles=BROKER)
    for leader in cluster.nodes:
        replicate(cluster, f"led-by-{leader.id}", leader)
    user_at_controller = accepted_user(cluster, Initiator(cluster.kdc, ALICE), node=joined)
    assert user_at_controller == "alice"


def check_status_command(cluster):
    def status(principal, expected_status):
        options = ["--bootstrap-server", cluster.address(), "--command-config", cluster.command_config(principal)]
        return millrace("cluster", "status", *options, status=expected_status)

    printed = status(ADMIN, 0).stdout
    for node in cluster.nodes:
        assert cluster.address(node=node) in printed
    cluster.kdc.administer(REALM, f"cpw -randkey {BOB}")
    with_outdated_keytab = status(BOB, None)
    assert with_outdated_keytab.returncode != 0 and BOB in with_outdated_keytab.stderr


@pytest.mark.long
def test_nodes_connect_again_after_their_tickets_have_expired(new_cluster):
    with running_kdc(new_cluster, CLOCK_SKEW_SECONDS) as cluster:
        cluster.kdc.administer(REALM, f'modprinc -maxlife "{TICKET_SECONDS} seconds" {BROKER_PRINCIPAL}')
        *_, restarted = cluster.start(3, settings={"sasl.kerberos.min.time.before.relogin": 1000})
        replicate(cluster, "before", restarted)
        expiry = time.monotonic() + TICKET_SECONDS + CLOCK_SKEW_SECONDS + 1
        if not restarted.is_kafka:
            check_status_command(cluster)
        time.sleep(max(0, expiry - time.monotonic()))
        # The two others keep running, and need new tickets to fetch from this one again.
        restarted.stop()
        cluster.launch(restarted)
        replicate(cluster, "after", restarted)


@pytest.mark.usefixtures("millrace_only")
def test_a_controller_that_waits_for_its_quorum_authenticates_nodes_beside_idle_connections(cluster):
    def is_node_accepted():
        return not authentication_errors(cluster, Initiator(cluster.kdc, BROKER_PRINCIPAL), "CONTROLLER")

    first, second = cluster.add(), cluster.add()
    cluster.configure()
    first.spawn()
    wait_until(is_node_accepted, "the starting controller authenticates", retry_on=(ConnectionError,))
    with cluster.connect(listener="CONTROLLER") as slow, contextlib.ExitStack() as idle:
        initiator = Initiator(cluster.kdc, BROKER_PRINCIPAL)
        slow.checked_call("ApiVersions", 0, {})
        for _ in range(IDLE_CONNECTIONS):
            idle.enter_context(Connection(first.controller_port, source=OTHER_ADDRESS))
        assert is_node_accepted(), "idle connections keep a node out"
        assert not error_codes(authenticate(slow, initiator)), "another address evicts a node that is authenticating"
        second.start()
        first.wait_until_ready()
