"""A producer that is set up for an old Kafka release works. Today's librdkafka still has their formats."""

import pytest

from harness import kcat


@pytest.mark.parametrize("release", ["0.8.2", "0.10.0"])
def test_librdkafka_produces_without_asking_for_api_versions(cluster, release):
    [node] = cluster.start()
    cluster.admin.create_topic("t")
    as_old = ["-X", "api.version.request=false", "-X", f"broker.version.fallback={release}"]
    kcat.produce(node, "t", ["first", "second"], *as_old)
    assert kcat.consume(node, "t") == ["first", "second"]
