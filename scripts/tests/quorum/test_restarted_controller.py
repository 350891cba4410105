"""A node that serves clients serves its controller listener too, which another thread has served during startup."""

import pytest

from harness import Connection, error_codes, wait_until

RESTARTS = 12
CONTROLLER_ENDPOINTS = 2


@pytest.mark.parametrize("io", ["auto", "epoll"])
def test_the_first_connection_after_startup_is_served(cluster, io):
    (node,) = cluster.start(settings={"millrace.io": io})
    for _ in range(RESTARTS):
        node.stop()
        node.spawn()
        # The socket of the stopped process may still take a connection, and then resets it.
        wait_until(lambda: metadata(node), "the node serves clients", retry_on=(OSError,))
        with Connection(node.controller_port, None) as controller:
            assert not error_codes(controller.call("DescribeCluster", 2, {"endpoint_type": CONTROLLER_ENDPOINTS}))


def metadata(node):
    with node.connect() as client:
        return client.call("Metadata", 12, {"topics": []})
