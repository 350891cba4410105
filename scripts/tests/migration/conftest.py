import pytest

from harness.mixed_cluster import MixedCluster


@pytest.fixture
def cluster(new_cluster):
    return new_cluster(MixedCluster)
