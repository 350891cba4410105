"""The object store of a test."""

import pytest

from harness.mock_bucket import Bucket
from harness.object_store import Store
from harness.tiering import PLUGIN_CLASS_PATH
from tests.tiers.slow_store import SlowObjects


@pytest.fixture
def store(cluster):
    if cluster.node_type.is_kafka and not PLUGIN_CLASS_PATH:
        pytest.skip("Kafka needs a plugin for S3: set TEST_TIER_PLUGIN")
    with Store(cluster) as started:
        yield started


@pytest.fixture
def bucket(cluster):
    if cluster.node_type.is_kafka:
        pytest.skip("the store's settings, caches and limits are Millrace's")
    with Bucket(cluster.reserve_port()) as bucket:
        bucket.objects = SlowObjects()
        yield bucket
        for node in cluster.nodes:
            node.kill()  # or it would report that the store is gone
