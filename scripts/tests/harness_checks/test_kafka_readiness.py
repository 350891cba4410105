"""A node of Apache Kafka counts as ready only when it has bound its last listener."""

import socket

import pytest

from harness import KafkaNode
from harness.node import COMBINED, CONTROLLER
from harness.waiting import WaitTimeoutError


@pytest.mark.parametrize("roles", [COMBINED, CONTROLLER])
def test_a_node_that_serves_is_not_ready_while_another_listener_is_closed(cluster, roles):
    # Kafka is in this state only for milliseconds, so Millrace serves the first listeners and the test binds the last.
    [node] = cluster.start(roles=roles)
    late_port = cluster.reserve_port()
    node.settings["listeners"] += f",LATE://{node.host}:{late_port}"

    with pytest.raises(WaitTimeoutError):
        KafkaNode.wait_until_ready(node, timeout=0.3)
    with socket.create_server((node.host, late_port)):
        KafkaNode.wait_until_ready(node)
