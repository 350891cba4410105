"""The configs of a tiered topic, and how its records leave the remote tier."""

import time

import pytest

from harness import error_codes, messages, wait_until
from harness.admin import TIMEOUT_MS, TOPIC_RESOURCE
from harness.connection import EARLIEST
from harness.ledger import VALUE_BYTES, Ledger
from harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, LATEST_TIERED, TIERED, offset, wait_until_tiered
from tests.tiers.topics import alter, create

pytestmark = pytest.mark.needs("minio")

OFFSET_OUT_OF_RANGE, INVALID_CONFIG = 1, 40
OFFSET_DIGITS = 20
# Five intervals of the task that copies segments.
COPY_TASKS_SECONDS = 1


@pytest.fixture
def admin(cluster, store):
    cluster.start(settings=store.settings)
    return cluster.admin


def test_configs_that_contradict_tiering_are_rejected(admin):
    for config in ({"cleanup.policy": "compact"}, {"retention.bytes": 5}, {"remote.log.copy.disable": True}):
        assert create(admin, "t", TIERED | config) == {INVALID_CONFIG}, config
    admin.create_topic("t", configs=TIERED)
    assert alter(admin, "t", {"remote.storage.enable": False}) == {INVALID_CONFIG}


def delete_records(admin, store, ledger):
    start = 333
    topics = [{"name": "t", "partitions": [{"offset": start}]}]
    admin.checked_call("DeleteRecords", 2, {"timeout_ms": TIMEOUT_MS, "topics": topics})
    assert error_codes(admin.call("Fetch", 12, messages.fetch("t", start - 1))) == {OFFSET_OUT_OF_RANGE}
    assert offset(admin, "t", timestamp=1) == start
    ledger.verify(start)
    wait_until(lambda: 220 < int(store.objects()[0].name[:OFFSET_DIGITS]) <= start, "deleted records leave the store")


def disable_copies(admin, ledger):
    def is_disabled():
        resource = {"resource_type": TOPIC_RESOURCE, "resource_name": "t", "configuration_keys": [disable]}
        [result] = admin.checked_call("DescribeConfigs", 4, {"resources": [resource]})["results"]
        return result["configs"][0]["value"] == "true"

    disable, end = "remote.log.copy.disable", ledger.sent
    admin.alter_topic("t", {disable: True, "local.retention.bytes": -2, "retention.bytes": -1})
    wait_until(is_disabled, "the broker has the config")
    ledger.write(300)
    time.sleep(COPY_TASKS_SECONDS)
    ledger.verify(810)
    assert 0 < offset(admin, "t", LATEST_TIERED) < end


def test_the_remote_tier_is_trimmed_then_read_only_then_deleted(cluster, admin, store):
    admin.create_topic("t", configs=TIERED)
    special = (EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING)
    wait_until(lambda: [offset(admin, "t", timestamp) for timestamp in special] == [0, -1, -1], "nothing is copied")
    with Ledger(cluster.bootstrap, "t") as ledger:
        ledger.write(2000)
        wait_until_tiered(admin, "t")
        wait_until(
            lambda: offset(admin, "t", LATEST_TIERED) + 1 == offset(admin, "t", EARLIEST_PENDING) > 1890,
            "all sealed segments are copied",
        )
        delete_records(admin, store, ledger)
        admin.alter_topic("t", {"retention.bytes": 1200 * VALUE_BYTES})
        wait_until(lambda: 690 < offset(admin, "t", EARLIEST) <= 805, "retention by size applies")
        disable_copies(admin, ledger)

    local_start = offset(admin, "t", EARLIEST_LOCAL)
    admin.alter_topic("t", {"remote.storage.enable": False, "remote.log.delete.on.disable": True})
    wait_until(lambda: offset(admin, "t", EARLIEST) == local_start and not store.objects(), "the tier is deleted")
    ledger.verify(local_start)


def test_expired_and_deleted_topics_leave_the_store(cluster, admin, store):
    count, topics = 300, ("expired", "deleted")
    for topic in topics:
        admin.create_topic(topic, configs=TIERED | {"local.retention.ms": 1000})
        with Ledger(cluster.bootstrap, topic) as ledger:
            ledger.write(count)
    wait_until(lambda: all(offset(admin, topic, EARLIEST_LOCAL) == count for topic in topics), "the disk is free")
    assert store.objects()
    admin.alter_topic("expired", {"retention.ms": 60_000})
    admin.delete_topic("deleted")
    wait_until(lambda: offset(admin, "expired", EARLIEST) == count and not store.objects(), "the store is empty")
