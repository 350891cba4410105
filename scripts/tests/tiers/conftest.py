"""The object store of a test."""

import pytest

from harness.object_store import Store
from harness.tiering import PLUGIN_CLASS_PATH


@pytest.fixture
def store(cluster):
    if cluster.node_type.is_kafka and not PLUGIN_CLASS_PATH:
        pytest.skip("Kafka needs a plugin for S3: set TEST_TIER_PLUGIN")
    with Store(cluster) as started:
        yield started
