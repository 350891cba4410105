"""What a node logs at startup or when it cannot join its cluster, and which repeated lines it suppresses."""

import pytest

from harness import Connection, error_codes, messages, wait_until
from harness.lifecycle import assert_exits, start, stop
from harness.topologies import add_broker, add_standalone_node, configure
from tests.logging.node_log import NodeLog, expect

OTHER_CLUSTER_ID = "b3RoZXItY2x1c3Rlci1pZA"
REJECTED = "rejected a node of another cluster"
REGISTRATION_TIMEOUT = "initial.broker.registration.timeout.ms"


@pytest.mark.long
def test_nodes_that_cannot_join_their_cluster_log_why_and_exit(cluster):
    """Node 2 has another cluster id, so neither voter finds a majority. Then a broker finds no controller."""
    first, other = cluster.add(), cluster.add(settings={"cluster.id": OTHER_CLUSTER_ID})
    for node in configure(cluster, {REGISTRATION_TIMEOUT: 8000, "millrace.shards": 1}):
        node.spawn()
    for node, peer in (first, other), (other, first):
        assert_exits(node, "has not joined its cluster within 8 s: the controller at")
        log = NodeLog(node, whole=True)
        ids = {"cluster_id": node.settings["cluster.id"], "peer_cluster_id": peer.settings["cluster.id"]}
        assert log.find(REJECTED, error="INCONSISTENT_CLUSTER_ID", peer=peer.host, node=peer.id, **ids)
        assert len(log.lines()) < 30
    broker = add_broker(cluster, 3, {REGISTRATION_TIMEOUT: 1000})
    broker.spawn()
    assert_exits(broker, "within 1 s: no response from any controller yet")


def test_a_restarted_node_summarizes_its_metadata_in_one_line(cluster):
    (node,) = start(add_standalone_node(cluster))
    cluster.admin.create_topic("t", 2)
    stop(node)
    log = NodeLog(node)
    start(node)
    expect([log], "loaded cluster metadata", topics=1, local_replicas=2)
    wait_until(lambda: len(node.log_lines("Kafka Server started")) == 2, "the startup is logged")
    cluster_events = [line for line in log.lines() if "millrace::cluster" in line]
    assert len([line for line in cluster_events if "controller registered" not in line]) == 1


def test_repeated_rejections_are_counted_and_admin_requests_are_all_logged(cluster):
    (node,) = start(add_standalone_node(cluster))
    log = NodeLog(node)
    creations = 25  # more than the usual limit of a message, with five identical lines each
    for number in range(creations):
        cluster.admin.checked_call("CreateTopics", 4, messages.create_topics(f"t{number}", partitions=1 + number % 5))
    wait_until(lambda: len(log.find("accepted admin request", api="CreateTopics")) == creations, "all are logged")

    fetches = 200
    with Connection(node.controller_port, client_id="foreign") as connection:
        for _ in range(fetches):
            assert error_codes(connection.call("Fetch", 12, {"cluster_id": OTHER_CLUSTER_ID, "replica_id": 7}))
        with pytest.raises(ConnectionError):
            connection.call("ListOffsets", 1, {})
    expect([log], "connection closed: ListOffsets v1 is not served here", client_id="foreign")
    stop(node)
    logged = len(log.find(REJECTED, node=7, peer="127.0.0.1", peer_cluster_id=OTHER_CLUSTER_ID))
    (report,) = (event for event in log.find("suppressed repeated log lines") if event.level == "WARN")
    assert 0 < logged <= 5
    assert logged + int(report.fields["count"]) == fetches
