"""The procedure for a running cluster in deploy/docs/securing.md, run as it is written under load."""

import pytest

from harness import wait_until
from harness.node import CLUSTER_ID
from tests.manual.securing import steps
from tests.manual.securing.application import PARTITIONS, TOPIC, Application
from tests.manual.securing.checks import check_leader_addresses, check_secured, decoys
from tests.manual.securing.page import block, blocks

# The cluster of "Create a cluster" in deploy/docs/cluster.md, from which the procedure starts.
PLAINTEXT_NODE = """node.id=$ID
process.roles=broker,controller
log.dirs=/var/lib/millrace
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://$HOST:9092,CONTROLLER://$HOST:9093
controller.listener.names=CONTROLLER
default.replication.factor=3
min.insync.replicas=2
"""
DYNAMIC_QUORUM = (
    "controller.quorum.bootstrap.servers=node1.example.com:9093,node2.example.com:9093,node3.example.com:9093"
)
STATIC_QUORUM = "controller.quorum.voters=1@node1.example.com:9093,2@node2.example.com:9093,3@node3.example.com:9093"
PLAINTEXT_CLIENT = "bootstrap.servers=node1.example.com:9092,node2.example.com:9092,node3.example.com:9092"
# Made without credentials, while that is possible. The last step must show them.
STRANGERS_CHANGES = """ALTER="kafka-configs.sh --bootstrap-server $HOST:9092 --alter --entity-type brokers"
$ALTER --entity-default --add-config max.connections.per.ip=1234
$ALTER --entity-name 2 --add-config max.connections=4321
"""


def start_plaintext_cluster(site, is_static):
    for server in site.servers:
        server.configure(PLAINTEXT_NODE + (STATIC_QUORUM if is_static else DYNAMIC_QUORUM))
    if is_static:
        for server in site.servers:
            server.run(f"millrace storage format --config /etc/millrace/server.properties --cluster-id {CLUSTER_ID}")
            server.node.spawn()
    else:
        steps.format_and_start(site, controller_port=9093)
    for node in site.cluster.nodes:
        node.wait_until_ready()
    site.brokers[0].run(f'millrace topic create {TOPIC} --partitions {PARTITIONS} --bootstrap-server "$HOST:9092"')


def open_secured_listeners(site, is_static):
    heading = "1. Open the secured listeners"
    restart, wait_for_address = blocks(heading, "sh")
    steps.create_certificates(site)
    for server in site.servers:
        steps.install_certificates_and_configure(server, heading)
        server.follow(restart if is_static or server not in site.controllers else restart + wait_for_address)


def move_nodes(site, is_static):
    heading = "2. Move the traffic between nodes"
    lines, voters = blocks(heading, "properties")
    if is_static:
        lines = "".join(lines.splitlines(keepends=True)[:-1]) + voters
    for server in site.servers:
        server.configure(lines)
        server.follow(block(heading, "sh"))


def move_clients(site, application):
    def old_connections():
        return "".join(server.run(block("3. Move the clients", "sh")) for server in site.servers)

    assert old_connections(), "the page's command does not show the clients of the PLAINTEXT listener"
    application.move(steps.create_user_and_acls(site))
    wait_until(lambda: not old_connections(), "nothing is connected to the old ports", backoff=0.5)


def close_plaintext_listeners(site):
    heading = "4. Close the PLAINTEXT listeners"
    for server in site.servers:
        server.configure(block(heading, "properties"))
        server.follow(block(heading, "sh"))


def review_users_and_acls(site):
    listed = site.brokers[0].run(block("5. Review users and ACLs", "sh"))
    for text in ("user-principal 'shop'", "principal=User:shop", "max.connections.per.ip=1234", "max.connections=4321"):
        assert text in listed


@pytest.mark.long
@pytest.mark.parametrize("is_static", [False, True], ids=["dynamic", "static"])
def test_the_cluster_is_secured_without_a_client_error(site, is_static):
    start_plaintext_cluster(site, is_static)
    with Application(site.outside.settings(PLAINTEXT_CLIENT)) as application:
        application.wait_for_progress("the clients have connected")
        open_secured_listeners(site, is_static)
        application.wait_for_progress("step 1")
        check_leader_addresses(site)
        move_nodes(site, is_static)
        application.wait_for_progress("step 2")
        check_leader_addresses(site)
        move_clients(site, application)
        before = decoys(site)
        site.brokers[0].run(STRANGERS_CHANGES)
        close_plaintext_listeners(site)
        application.wait_for_progress("step 4")
        assert decoys(site) == before, "the decoys changed in a rolling restart"
        review_users_and_acls(site)
        check_secured(site)
