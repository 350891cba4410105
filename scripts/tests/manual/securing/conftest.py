import pytest

from tests.manual.securing.page import Site


@pytest.fixture(params=["combined", "separate"])
def site(request, cluster):
    if cluster.node_type.is_kafka:
        pytest.skip("does not apply to Apache Kafka")
    return Site(cluster, has_separate_controllers=request.param == "separate")
