"""Which records reach a dead-letter topic, with which headers, and which settings are valid: the same as in Kafka."""

import time

import pytest

from error_lines import DROPPED_DEAD_LETTERS
from harness import KafkaNode, Node, wait_until
from harness.admin import BROKER_RESOURCE, TIMEOUT_MS, TOPIC_RESOURCE
from harness.share_queue import DELIVERY_LIMIT, GROUP_RESOURCE, LOCK_DURATION, QUICK
from tests.share_groups.cluster_state import configs_of
from tests.share_groups.dead_letters import (
    ACCEPT,
    COPY,
    ENABLED,
    EXCEEDED,
    GAP,
    NO_COPY,
    REJECT,
    RELEASE,
    TOPIC_NAME,
    DeadLetterQueue,
    Member,
    numbered,
)

INVALID_CONFIG = 40
CODECS = range(5)
UPGRADE, SAFE_DOWNGRADE = 1, 2
DEFAULT_PARTITIONS = 2
AUTO_CREATE = "errors.deadletterqueue.auto.create.topics.enable"
PREFIX = "errors.deadletterqueue.topic.name.prefix"


@pytest.fixture(
    scope="module", params=[Node, pytest.param(KafkaNode, marks=pytest.mark.long)], ids=["millrace", "kafka"]
)
def cluster(request, new_module_cluster):
    cluster = new_module_cluster(node_type=request.param)
    cluster.start(settings=QUICK | {"num.partitions": DEFAULT_PARTITIONS})
    return cluster


def configure_brokers(admin, configs):
    admin.alter_brokers(configs)
    wait_until(lambda: configs.items() <= configs_of(admin, BROKER_RESOURCE, "").items(), f"the broker has {configs}")


def set_share_version(admin, level, upgrade_type):
    update = {"feature": "share.version", "max_version_level": level, "upgrade_type": upgrade_type}
    admin.checked_call("UpdateFeatures", 1, {"timeout_ms": TIMEOUT_MS, "feature_updates": [update]})


def test_only_rejected_and_exhausted_records_are_written(cluster):
    queue, began = DeadLetterQueue(cluster, copies=False), time.time()
    queue.produce(numbered(7))
    with Member(queue) as member:
        types = [ACCEPT, REJECT, GAP, RELEASE, RELEASE, RELEASE, RELEASE]
        member.acknowledge(dict(zip(member.take(7), types, strict=True)))
        assert member.take(4) == [3, 4, 5, 6]
        member.acknowledge({3: ACCEPT, 4: REJECT, 5: RELEASE})
        member.close_session()  # releases offset 6
    exhausted = [queue.letter(offset, deliveries=2, message=EXCEEDED) for offset in (5, 6)]
    for record in queue.expect([queue.letter(1), queue.letter(4, deliveries=2), *exhausted]):
        assert began - 1 <= record.timestamp / 1000 <= time.time() + 1, "the timestamp is the time of writing"


def test_an_expired_lock_counts_as_a_delivery(cluster):
    queue, records = DeadLetterQueue(cluster), numbered(1)
    queue.set(LOCK_DURATION, 1000)
    queue.produce(records)
    with Member(queue) as member:
        assert member.take(2) == [0, 0]
        queue.expect([queue.letter(0, records[0], deliveries=2, message=EXCEEDED)])


def test_keys_and_values_are_copied_from_every_codec(cluster):
    queue = DeadLetterQueue(cluster)
    records = [(b"key", b"value" * 100), (None, b"no key"), (b"tombstone", None), (b"", b"")]
    for codec in CODECS:
        queue.produce(records, codec)
    queue.reject(len(records) * len(CODECS))
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(records * len(CODECS))])


def test_the_partition_is_the_source_partition_modulo_the_count(cluster):
    queue = DeadLetterQueue(cluster, copies=False, partitions=5, dead_letter_partitions=3)
    for partition in queue.partitions:
        queue.produce(numbered(1), partition=partition)
        with Member(queue, partition) as member:
            member.acknowledge(dict.fromkeys(member.take(1), REJECT))
    for partition, sources in enumerate([(0, 3), (1, 4), (2,)]):
        queue.expect([queue.letter(0, partition=source) for source in sources], partition)


def test_batches_respect_the_size_limit_and_a_larger_original_is_left_out(cluster):
    queue, records = DeadLetterQueue(cluster, ENABLED | {"max.message.bytes": 5000}), numbered(30, 1000)
    queue.produce([*records, *numbered(1, 6000)])
    queue.reject(31)
    queue.expect([queue.letter(offset, record) for offset, record in enumerate([*records, NO_COPY])])


def test_an_unusable_topic_does_not_block_the_group(cluster):
    cluster.expect_errors(*DROPPED_DEAD_LETTERS)
    disabled = DeadLetterQueue(cluster, {})
    misnamed = DeadLetterQueue(cluster, prefix="other.")
    missing = DeadLetterQueue(cluster, None)
    for queue in (disabled, misnamed, missing):
        queue.produce(numbered(2))
        queue.reject(2)
        queue.wait_until_done()
    disabled.expect([])
    misnamed.expect([])
    assert not cluster.admin.partitions(missing.dead_letters)


def test_invalid_settings_are_rejected(cluster):
    admin, queue = cluster.admin, DeadLetterQueue(cluster)
    assert admin.alter_errors(GROUP_RESOURCE, queue.name, {TOPIC_NAME: "__consumer_offsets"}) == {INVALID_CONFIG}
    assert admin.alter_errors(GROUP_RESOURCE, queue.name, {COPY: "maybe"}) == {INVALID_CONFIG}
    assert admin.alter_errors(TOPIC_RESOURCE, queue.name, dict.fromkeys(ENABLED, "maybe")) == {INVALID_CONFIG}
    assert admin.alter_errors(BROKER_RESOURCE, "", {AUTO_CREATE: "maybe"})
    defaults = {
        **configs_of(admin, GROUP_RESOURCE, "other"),
        **configs_of(admin, TOPIC_RESOURCE, queue.name),
        **configs_of(admin, BROKER_RESOURCE, "1"),
    }
    expected = {TOPIC_NAME: "", COPY: "false", **dict.fromkeys(ENABLED, "false"), AUTO_CREATE: "false", PREFIX: "dlq."}
    assert {name: defaults[name] for name in expected} == expected


def test_the_broker_creates_the_topic_once_the_cluster_allows_it(cluster):
    admin, records = cluster.admin, numbered(2)
    configure_brokers(admin, {AUTO_CREATE: "true", PREFIX: "", "log.message.timestamp.type": "LogAppendTime"})
    try:
        queue = DeadLetterQueue(cluster, None, prefix="any.")
        queue.produce(records)
        queue.reject(2)
        queue.expect([queue.letter(offset, record) for offset, record in enumerate(records)])
        expected = ENABLED | {"message.timestamp.type": "CreateTime"}
        assert expected.items() <= configs_of(admin, TOPIC_RESOURCE, queue.dead_letters).items()
        assert len(admin.end_offsets(queue.dead_letters)) == DEFAULT_PARTITIONS
    finally:
        configure_brokers(admin, {AUTO_CREATE: "false", PREFIX: "dlq.", "log.message.timestamp.type": "CreateTime"})


def test_share_version_1_has_no_dead_letters(cluster):
    records = numbered(1)
    set_share_version(cluster.admin, 1, SAFE_DOWNGRADE)
    try:
        queue = DeadLetterQueue(cluster)
        queue.produce(records)
        queue.reject(1)
        queue.expect([])
    finally:
        set_share_version(cluster.admin, 2, UPGRADE)
    queue.set(DELIVERY_LIMIT, 3)  # the broker applies it after the feature level
    queue.produce(records)
    queue.reject(1)
    queue.expect([queue.letter(1, records[0])])
