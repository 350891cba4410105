import contextlib

import pytest


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def connect(secured_cluster, cleanup):
    """`secured_cluster.connect`, for a connection that is closed after the test."""
    return lambda *arguments, **options: cleanup.enter_context(secured_cluster.connect(*arguments, **options))


@pytest.fixture
def millrace_only(node_type):
    if node_type.is_kafka:
        pytest.skip("does not apply to Apache Kafka")
