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
    with wait_until(lambda: Connection(port), "the listener is open", retry_on=(OSError,)) as connection:
        advertised = {api["api_key"] for api in connection.call("ApiVersions", 0, {})["api_keys"]}
        assert {API_KEYS["DescribeCluster"], API_KEYS["IncrementalAlterConfigs"]} <= advertised
        with pytest.raises(ConnectionError):
            connection.call("DescribeCluster", 1, {"endpoint_type": 2})
