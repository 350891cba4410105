"""Dead letters of large, invalid, deleted and remote originals, where Millrace promises more than Kafka."""

import pytest

from error_lines import DROPPED_DEAD_LETTERS
from harness import MIB, Node, batches, wait_until
from harness.admin import TIMEOUT_MS, TOPIC_RESOURCE
from harness.records import COMPRESSION
from harness.share_queue import QUICK
from tests.share_groups.cluster_state import configs_of
from tests.share_groups.dead_letters import ACCEPT, ENABLED, NO_COPY, REJECT, DeadLetterQueue, Member, numbered, read

GZIP = 1
EARLIEST_LOCAL = -4
WRITTEN = "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_count"
REQUESTS = "kafka_server_sharegroupmetrics_deadletterqueuetotalproducerequests_total"
FAILED_REQUESTS = "kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total"
UNCOPIED = "millrace_dead_letters_uncopied_total"
DROPPED = "millrace_dead_letters_dropped_total"
TIERING = {
    "remote.log.storage.system.enable": True,
    "rsm.config.storage.backend.class": "FileSystemStorage",
    "remote.log.manager.task.interval.ms": 200,
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 200,
    "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
}


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    cluster = new_module_cluster(node_type=Node)
    store = cluster.directory / "store"
    store.mkdir()
    cluster.start(settings=QUICK | TIERING | {"rsm.config.storage.root": store})
    return cluster


def metric(queue, name):
    return queue.cluster.nodes[0].metric(name, group=queue.name)


def configure_source(queue, configs):
    queue.admin.alter_topic(queue.name, configs)
    wait_until(
        lambda: configs.items() <= configs_of(queue.admin, TOPIC_RESOURCE, queue.name).items(),
        f"{queue.name} has {configs}",
    )


def test_originals_are_copied_from_a_batch_that_is_large_when_decompressed(cluster):
    queue, records = DeadLetterQueue(cluster), numbered(60, 300_000)
    rejected, too_large = (0, 1, 2, 3, 4, 30, 59), 30
    records[too_large] = (b"too large", bytes(20 * MIB))
    queue.produce(records, GZIP)
    with Member(queue) as member:
        member.acknowledge({offset: REJECT if offset in rejected else ACCEPT for offset in member.take(60)})
    queue.expect([queue.letter(offset, NO_COPY if offset == too_large else records[offset]) for offset in rejected])
    assert metric(queue, WRITTEN) == len(rejected)
    assert metric(queue, UNCOPIED) == 1


def test_a_large_original_is_copied_and_gets_the_topics_compression(cluster):
    limit = {"max.message.bytes": str(8 * MIB)}
    queue, records = DeadLetterQueue(cluster, ENABLED | limit | {"compression.type": "gzip"}), numbered(1, 5 * MIB)
    configure_source(queue, limit)
    queue.produce(records)
    queue.reject(1)
    queue.expect([queue.letter(0, records[0])])
    assert metric(queue, REQUESTS) == 1
    with cluster.nodes[0].connect() as connection:
        [batch] = batches(connection.fetch(queue.dead_letters, {0: 0})[0]["records"])
    assert batch.attributes & COMPRESSION == GZIP


def test_an_original_that_fits_only_without_the_headers_is_left_out(cluster):
    queue = DeadLetterQueue(cluster, ENABLED | {"max.message.bytes": 5000})
    queue.produce(numbered(1, 4900))
    queue.reject(1)
    queue.expect([queue.letter(0)])


def test_an_invalid_record_is_dropped_without_the_rest_of_its_batch(cluster):
    cluster.expect_errors(*DROPPED_DEAD_LETTERS)
    queue, records = DeadLetterQueue(cluster, ENABLED | {"cleanup.policy": "compact"}), numbered(20)
    invalid = 7
    records[invalid] = (None, b"a compacted topic needs a key")
    queue.produce(records)
    queue.reject(20)
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(records) if offset != invalid])
    assert metric(queue, DROPPED) == 1
    assert metric(queue, FAILED_REQUESTS) > 0
    line = f"the produce to {queue.dead_letters}-0 failed"
    wait_until(lambda: cluster.nodes[0].log_lines(line), "the dropped record is logged")


def test_a_deleted_original_leaves_the_headers(cluster):
    queue, records = DeadLetterQueue(cluster), numbered(4)
    queue.produce(records)
    with Member(queue) as member:
        offsets = member.take(4)
        deletion = {"topics": [{"name": queue.name, "partitions": [{"offset": 2}]}], "timeout_ms": TIMEOUT_MS}
        cluster.admin.checked_call("DeleteRecords", 2, deletion)
        member.acknowledge(dict.fromkeys(offsets, REJECT))
    queue.expect([queue.letter(offset, record) for offset, record in enumerate([NO_COPY, NO_COPY, *records[2:]])])


def test_originals_are_copied_from_the_remote_tier(cluster):
    queue, records = DeadLetterQueue(cluster), numbered(12, 200_000)
    configure_source(queue, {"remote.storage.enable": "true", "segment.bytes": str(MIB), "local.retention.ms": "1"})
    for record in records:
        queue.produce([record])

    def local_start_offset():
        request = {"replica_id": -1, "topics": [{"name": queue.name, "partitions": [{"timestamp": EARLIEST_LOCAL}]}]}
        return cluster.admin.checked_call("ListOffsets", 8, request)["topics"][0]["partitions"][0]["offset"]

    wait_until(lambda: local_start_offset() >= 10, "the first segments are only remote")
    queue.reject(12)
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(records)])


def test_more_records_than_the_lock_limit_are_written_once_and_in_order(cluster):
    queue, records = DeadLetterQueue(cluster), numbered(1500)
    with Member(queue) as member:
        for _ in range(3):
            queue.produce(records)
            member.acknowledge(dict.fromkeys(member.take(1500), REJECT))
    queue.wait_until_done()
    expected = [queue.letter(offset, record) for offset, record in enumerate(records * 3)]
    assert read(cluster.admin, queue.dead_letters) == expected
