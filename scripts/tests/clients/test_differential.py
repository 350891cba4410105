"""Millrace's responses equal those of a live Apache Kafka, except for differential/known-differences*.txt."""

import pytest


def test_responses_equal_kafkas(script):
    script("test-differential", "--requests", 3)


@pytest.mark.needs("kafka-3.9")
def test_responses_of_removed_versions_equal_those_of_kafka_3(script):
    script("test-differential", "--old-versions", "--requests", 3)
