"""A config that changes while a partition waits for the object store applies to what the partition does next."""

import pytest

from harness import KIB, wait_until
from harness.messages import delete_records_request
from harness.tiering import EARLIEST_LOCAL, LATEST_TIERED
from harness.topic_settings import SINGLE_BATCHES, Topic, alter_topic, sized
from tests.tiers.slow_store import start

BATCHES = 4
SEALED_BATCHES = BATCHES - 1


@pytest.fixture
def topic(cluster, bucket):
    """Each of its batches has a local segment, and all but the last have been copied."""
    start(cluster, bucket, 2, {})
    topic = Topic(cluster, "t", SINGLE_BATCHES | {"remote.storage.enable": True, "retention.ms": -1})
    topic.append(*[sized(KIB)] * BATCHES)
    wait_until(lambda: topic.offset(LATEST_TIERED) == SEALED_BATCHES - 1, "the sealed segments are copied")
    return topic


def delete_records(cluster, before):
    cluster.admin.checked_call("DeleteRecords", 2, delete_records_request("t", before))


def test_no_local_segment_is_deleted_after_the_remote_tier_is_disabled(cluster, bucket, topic):
    with bucket.objects.hanging():
        alter_topic(cluster, topic, {"local.retention.bytes": 0})
        wait_until(lambda: bucket.count("^HEAD"), "the broker asks whether the store has a copy")
        disabled = {"remote.storage.enable": False, "remote.log.delete.on.disable": True, "local.retention.bytes": -2}
        alter_topic(cluster, topic, disabled)
    wait_until(lambda: not bucket.keys(".log"), "the remote tier is deleted")
    assert topic.offset(EARLIEST_LOCAL) == 0
    assert topic.offsets() == list(range(BATCHES))


def test_no_segment_is_copied_after_copies_are_disabled(cluster, bucket, topic):
    copies = bucket.keys(".log")
    with bucket.objects.hanging():
        delete_records(cluster, before=1)
        wait_until(lambda: bucket.count("^POST"), "the broker deletes a copy")
        topic.append(*[sized(KIB)] * 2)
        alter_topic(cluster, topic, {"remote.log.copy.disable": True})
    # The step that was waiting has ended when the next one deletes the second copy.
    delete_records(cluster, before=2)
    wait_until(lambda: copies[1] not in bucket.keys(".log"), "the second copy is deleted")
    assert bucket.keys(".log") == copies[2:]
