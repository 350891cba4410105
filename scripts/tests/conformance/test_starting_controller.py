"""An admin client can wait for a controller that is starting."""

import pytest

from harness import CONTROLLER, Connection, wait_until
from harness.connection import API_KEYS


def test_a_controller_without_a_quorum_fails_admin_requests_retriably(cluster):
    nodes = cluster.start(3, roles=CONTROLLER)
    for node in nodes:
        node.kill()
    nodes[0].spawn()
    port = nodes[0].controller_port

    def advertised_apis():
        with Connection(port) as connection:
            return {api["api_key"] for api in connection.call("ApiVersions", 0, {})["api_keys"]}

    # The listener of the killed process takes connections until the kernel has closed its ring, and then resets them.
    advertised = wait_until(advertised_apis, "the controller responds", retry_on=(OSError,))
    assert {API_KEYS["DescribeCluster"], API_KEYS["IncrementalAlterConfigs"]} <= advertised
    with Connection(port) as connection, pytest.raises(ConnectionError):
        connection.call("DescribeCluster", 1, {"endpoint_type": 2})
