"""Dead letters on one broker. Apache Kafka and Millrace must both pass `RECORDS`; `LIMITS` is where Millrace promises more."""
import time
from collections.abc import Mapping

import error_lines
from caller import Caller, errors, soon
from dead_letters import (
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
    KeyAndValue,
    Member,
    describe,
    numbered,
    read,
)
from node_access import scrape, values
from queues import GROUP

from broker import Broker

TOPIC, BROKER = 2, 4
INVALID_CONFIG = 40
CODECS = range(5)
GZIP = 1
EARLIEST_LOCAL = -4
AUTO_CREATE = "errors.deadletterqueue.auto.create.topics.enable"
PREFIX = "errors.deadletterqueue.topic.name.prefix"


def alter(admin: Caller, kind: int, name: str, configs: Mapping[str, object]) -> set[int | str]:
    resource = {"resource_type": kind, "resource_name": name, "configs": [{"name": key, "value": str(configs[key])} for key in configs]}
    return errors(admin.call("IncrementalAlterConfigs", 1, {"resources": [resource]}))


def configs_of(admin: Caller, kind: int, name: str) -> dict[str, str]:
    response = admin.must("DescribeConfigs", 4, {"resources": [{"resource_type": kind, "resource_name": name, "configuration_keys": None}]})
    return {config["name"]: config["value"] for config in response["results"][0]["configs"]}


def configure(admin: Caller, kind: int, name: str, configs: Mapping[str, str]) -> None:
    assert not alter(admin, kind, name, configs)
    soon(f"the broker has {configs}", lambda: configs.items() <= configs_of(admin, kind, name).items())


def only_rejected_and_exhausted_records_are_written(broker: Broker) -> None:
    queue, began = DeadLetterQueue(broker.port, copies=False), time.time()
    queue.produce(numbered(7))
    member = Member(queue)
    member.acknowledge(dict(zip(member.take(7), [ACCEPT, REJECT, GAP, RELEASE, RELEASE, RELEASE, RELEASE], strict=True)))
    assert member.take(4) == [3, 4, 5, 6]
    member.acknowledge({3: ACCEPT, 4: REJECT, 5: RELEASE})
    member.close()  # releases offset 6
    exhausted = [queue.letter(offset, deliveries=2, message=EXCEEDED) for offset in (5, 6)]
    for record in queue.expect([queue.letter(1), queue.letter(4, deliveries=2), *exhausted]):
        assert began - 1 <= record.timestamp / 1000 <= time.time() + 1, "the timestamp is the time of writing"


def an_expired_lock_counts_as_a_delivery(broker: Broker) -> None:
    queue, records = DeadLetterQueue(broker.port), numbered(1)
    queue.set("share.record.lock.duration.ms", 1000)
    queue.produce(records)
    member = Member(queue)
    assert member.take(2) == [0, 0]
    queue.expect([queue.letter(0, records[0], deliveries=2, message=EXCEEDED)])


def keys_and_values_are_copied_from_every_codec(broker: Broker) -> None:
    queue = DeadLetterQueue(broker.port)
    records: list[KeyAndValue] = [(b"key", b"value" * 100), (None, b"no key"), (b"tombstone", None), (b"", b"")]
    for codec in CODECS:
        queue.produce(records, codec)
    queue.reject(len(records) * len(CODECS))
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(records * len(CODECS))])


def the_partition_is_the_source_partition_modulo_the_count(broker: Broker) -> None:
    queue = DeadLetterQueue(broker.port, copies=False, partitions=5, dead_letter_partitions=3)
    for partition in queue.partitions:
        queue.produce(numbered(1), partition=partition)
        member = Member(queue, partition)
        member.acknowledge(dict.fromkeys(member.take(1), REJECT))
    for partition, sources in enumerate([(0, 3), (1, 4), (2,)]):
        queue.expect([queue.letter(0, partition=source) for source in sources], partition)


def batches_respect_the_size_limit_and_a_larger_original_is_left_out(broker: Broker) -> None:
    queue = DeadLetterQueue(broker.port, ENABLED | {"max.message.bytes": "5000"})
    records = numbered(30, 1000)
    queue.produce([*records, *numbered(1, 6000)])
    queue.reject(31)
    queue.expect([queue.letter(offset, record) for offset, record in enumerate([*records, NO_COPY])])


def an_unusable_topic_does_not_block_the_group(broker: Broker) -> None:
    broker.expect_errors(*error_lines.DROPPED_DEAD_LETTERS)
    disabled, misnamed = DeadLetterQueue(broker.port, {}), DeadLetterQueue(broker.port, prefix="other.")
    missing = DeadLetterQueue(broker.port, None)
    for queue in (disabled, misnamed, missing):
        queue.produce(numbered(2))
        queue.reject(2)
        queue.wait_until_done()
    disabled.expect([])
    misnamed.expect([])
    assert not describe(missing.admin, missing.dead_letters)


def invalid_settings_are_refused(broker: Broker) -> None:
    queue = DeadLetterQueue(broker.port)
    for kind, configs in [(GROUP, {TOPIC_NAME: "__consumer_offsets"}), (GROUP, {COPY: "maybe"}), (TOPIC, dict.fromkeys(ENABLED, "maybe"))]:
        assert alter(queue.admin, kind, queue.name, configs) == {INVALID_CONFIG}, configs
    assert alter(queue.admin, BROKER, "", {AUTO_CREATE: "maybe"})
    defaults = configs_of(queue.admin, GROUP, "other") | configs_of(queue.admin, TOPIC, queue.name) | configs_of(queue.admin, BROKER, "1")
    found = [defaults[name] for name in (TOPIC_NAME, COPY, *ENABLED, AUTO_CREATE, PREFIX)]
    assert found == ["", "false", "false", "false", "dlq."], found


def the_broker_creates_the_topic_once_the_cluster_allows_it(broker: Broker) -> None:
    admin = Caller(broker.port)
    configure(admin, BROKER, "", {AUTO_CREATE: "true", PREFIX: "", "log.message.timestamp.type": "LogAppendTime"})
    queue, records = DeadLetterQueue(broker.port, None, prefix="any."), numbered(2)
    queue.produce(records)
    queue.reject(2)
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(records)])
    assert (ENABLED | {"message.timestamp.type": "CreateTime"}).items() <= configs_of(admin, TOPIC, queue.dead_letters).items()
    assert describe(admin, queue.dead_letters, 1) and not describe(admin, queue.dead_letters, 2), "it has num.partitions partitions"
    configure(admin, BROKER, "", {AUTO_CREATE: "false", PREFIX: "dlq.", "log.message.timestamp.type": "CreateTime"})


def share_version_1_has_no_dead_letters(broker: Broker) -> None:
    admin = Caller(broker.port)

    def set_level(level: int, upgrade_type: int) -> None:
        update = {"feature": "share.version", "max_version_level": level, "upgrade_type": upgrade_type}
        admin.must("UpdateFeatures", 1, {"timeout_ms": 60_000, "feature_updates": [update]})

    set_level(1, upgrade_type=2)
    queue, records = DeadLetterQueue(broker.port), numbered(1)
    queue.produce(records)
    queue.reject(1)
    queue.expect([])
    set_level(2, upgrade_type=1)
    queue.set("share.delivery.count.limit", 3)  # the broker applies it after the feature level
    queue.produce(records)
    queue.reject(1)
    queue.expect([queue.letter(1, records[0])])


def count_of(queue: DeadLetterQueue, metric: str) -> float:
    return sum(values(scrape(), metric, group=queue.name))


def originals_are_copied_from_a_batch_that_is_large_when_decompressed(broker: Broker) -> None:
    queue, records = DeadLetterQueue(broker.port), numbered(60, 300_000)
    records[30] = (b"too large", bytes(20 << 20))
    queue.produce(records, GZIP)
    member, rejected = Member(queue), (0, 1, 2, 3, 4, 30, 59)
    member.acknowledge({offset: REJECT if offset in rejected else ACCEPT for offset in member.take(60)})
    queue.expect([queue.letter(offset, NO_COPY if offset == 30 else records[offset]) for offset in rejected])
    assert count_of(queue, "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_count") == len(rejected)
    assert count_of(queue, "millrace_dead_letters_uncopied_total") == 1


def a_large_original_is_copied_and_gets_the_topics_compression(broker: Broker) -> None:
    limit = {"max.message.bytes": str(8 << 20)}
    queue, records = DeadLetterQueue(broker.port, ENABLED | limit | {"compression.type": "gzip"}), numbered(1, 5 << 20)
    configure(queue.admin, TOPIC, queue.name, limit)
    queue.produce(records)
    queue.reject(1)
    queue.expect([queue.letter(0, records[0])])
    assert count_of(queue, "kafka_server_sharegroupmetrics_deadletterqueuetotalproducerequests_total") == 1


def an_original_that_fits_only_without_the_headers_is_left_out(broker: Broker) -> None:
    queue = DeadLetterQueue(broker.port, ENABLED | {"max.message.bytes": "5000"})
    queue.produce(numbered(1, 4900))
    queue.reject(1)
    queue.expect([queue.letter(0)])


def a_refused_record_does_not_take_its_batch_along(broker: Broker) -> None:
    broker.expect_errors(*error_lines.DROPPED_DEAD_LETTERS)
    queue, records = DeadLetterQueue(broker.port, ENABLED | {"cleanup.policy": "compact"}), numbered(20)
    records[7] = (None, b"a compacted topic needs a key")
    queue.produce(records)
    queue.reject(20)
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(records) if offset != 7])
    assert count_of(queue, "millrace_dead_letters_dropped_total") == 1
    assert count_of(queue, "kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total") > 0
    soon("the dropped record is logged", lambda: f"the produce to {queue.dead_letters}-0 failed" in broker.log.read_text())


def a_deleted_original_leaves_the_headers(broker: Broker) -> None:
    queue, records = DeadLetterQueue(broker.port), numbered(4)
    queue.produce(records)
    member = Member(queue)
    offsets = member.take(4)
    queue.admin.must("DeleteRecords", 2, {"topics": [{"name": queue.name, "partitions": [{"offset": 2}]}], "timeout_ms": 60_000})
    member.acknowledge(dict.fromkeys(offsets, REJECT))
    queue.expect([queue.letter(offset, record) for offset, record in enumerate([NO_COPY, NO_COPY, *records[2:]])])


def originals_are_copied_from_the_remote_tier(broker: Broker) -> None:
    queue, records = DeadLetterQueue(broker.port), numbered(12, 200_000)
    configure(queue.admin, TOPIC, queue.name, {"remote.storage.enable": "true", "segment.bytes": str(1 << 20), "local.retention.ms": "1"})
    for record in records:
        queue.produce([record])
    request = {"replica_id": -1, "topics": [{"name": queue.name, "partitions": [{"timestamp": EARLIEST_LOCAL}]}]}
    soon("the first segments are only remote",
         lambda: queue.admin.must("ListOffsets", 8, request)["topics"][0]["partitions"][0]["offset"] >= 10)
    queue.reject(12)
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(records)])


def more_records_than_the_lock_limit_are_written_once_and_in_order(broker: Broker) -> None:
    queue, records = DeadLetterQueue(broker.port), numbered(1500)
    member = Member(queue)
    for _ in range(3):
        queue.produce(records)
        member.acknowledge(dict.fromkeys(member.take(1500), REJECT))
    queue.wait_until_done()
    assert read(queue.admin, queue.dead_letters) == [queue.letter(offset, record) for offset, record in enumerate(records * 3)]


RECORDS = [
    only_rejected_and_exhausted_records_are_written,
    an_expired_lock_counts_as_a_delivery,
    keys_and_values_are_copied_from_every_codec,
    the_partition_is_the_source_partition_modulo_the_count,
    batches_respect_the_size_limit_and_a_larger_original_is_left_out,
    an_unusable_topic_does_not_block_the_group,
    invalid_settings_are_refused,
    the_broker_creates_the_topic_once_the_cluster_allows_it,
    share_version_1_has_no_dead_letters,
]
LIMITS = [
    originals_are_copied_from_a_batch_that_is_large_when_decompressed,
    a_large_original_is_copied_and_gets_the_topics_compression,
    an_original_that_fits_only_without_the_headers_is_left_out,
    a_refused_record_does_not_take_its_batch_along,
    a_deleted_original_leaves_the_headers,
    originals_are_copied_from_the_remote_tier,
    more_records_than_the_lock_limit_are_written_once_and_in_order,
]
