import pytest

from tests.kerberos.kerberos_cluster import running_kdc


@pytest.fixture
def cluster(new_cluster):
    """With a running KDC, and without nodes."""
    with running_kdc(new_cluster) as cluster:
        yield cluster


@pytest.fixture
def millrace_only(node_type):
    if node_type.is_kafka:
        pytest.skip("does not apply to Apache Kafka")
