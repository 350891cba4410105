"""Kafka Streams, Kafka Connect, MirrorMaker 2 and a schema registry run on Millrace."""

import pytest

pytestmark = pytest.mark.long


@pytest.mark.parametrize("protocol", ["classic", "streams"])
def test_kafka_streams(script, protocol):
    script("test-streams", "--protocol", protocol)


@pytest.mark.needs("kafka-4.3")
def test_kafka_connect(script):
    script("test-connect")


@pytest.mark.needs("kafka-4.3")
def test_mirror_maker(script):
    script("test-mirror")


@pytest.mark.needs("registry")
def test_a_schema_registry(script):
    script("test-registry")
