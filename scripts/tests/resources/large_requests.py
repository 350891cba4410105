"""Encoded requests with very many entries. A list of topics stands for their first partitions.

Most have the last version before compact encodings, which is what old clients send."""

import struct
from typing import NamedTuple

import google_crc32c

from harness import KIB, MIB
from harness.admin import TIMEOUT_MS, TOPIC_RESOURCE
from harness.connection import API_KEYS, MESSAGES
from harness.records import FRAME, HEADER, LOG_OVERHEAD, MAGIC
from transaction_wire import varint

BROKER_ID = 1
ANY_NAME = 2  # a match type of DescribeClientQuotas
ZSTD_ATTRIBUTE = 4
ZSTD_RECORDS, ZSTD_RECORD_BYTES = 32, MIB
ZSTD_BLOCK_BYTES = 128 * KIB
ZSTD_RAW_BLOCK, ZSTD_RUN_BLOCK = 0, 1
# The magic number, no content size, and a window of 8 MiB.
ZSTD_FRAME_HEADER = struct.pack("<IBB", 0xFD2FB528, 0, 13 << 3)
ZSTD_EMPTY_LAST_BLOCK = b"\1\0\0"


class Request(NamedTuple):
    api: str
    version: int
    body: bytes


def request(api, version, **fields):
    return Request(api, version, MESSAGES["request", API_KEYS[api]].encode(fields, version))


def named(names, **fields):
    return [{"name": name, **fields} for name in names]


def first_partitions(topics, **fields):
    return named(topics, partitions=[{"partition_index": 0, **fields}])


def topic_resources(topics, **fields):
    return [{"resource_type": TOPIC_RESOURCE, "resource_name": topic, **fields} for topic in topics]


def create_topics(topics):
    described = named(topics, num_partitions=1, replication_factor=1)
    return request("CreateTopics", 2, topics=described, timeout_ms=TIMEOUT_MS)


def delete_topics(topics):
    return request("DeleteTopics", 1, topic_names=topics, timeout_ms=TIMEOUT_MS)


def create_partitions(topics, count):
    return request("CreatePartitions", 0, topics=named(topics, count=count, assignments=None), timeout_ms=TIMEOUT_MS)


def metadata(topics):
    """None means all topics."""
    return request("Metadata", 4, topics=topics and named(topics), allow_auto_topic_creation=False)


def describe_topic_partitions(topics):
    return request("DescribeTopicPartitions", 0, topics=named(topics), response_partition_limit=len(topics))


def describe_configs(topics):
    return request(
        "DescribeConfigs", 1, resources=topic_resources(topics, configuration_keys=None), include_synonyms=True
    )


def alter_configs(api, topics, name, value):
    return request(api, 0, resources=topic_resources(topics, configs=[{"name": name, "value": str(value)}]))


def produce(topics, batch):
    """Version 7 is the first that may have zstd."""
    data = named(topics, partition_data=[{"index": 0, "records": batch}])
    return request("Produce", 7, acks=-1, timeout_ms=TIMEOUT_MS, topic_data=data)


def fetch(topics, session_epoch):
    wanted = [{"topic": topic, "partitions": [{"partition_max_bytes": MIB}]} for topic in topics]
    return request("Fetch", 7, max_bytes=50 * MIB, session_epoch=session_epoch, topics=wanted)


def list_offsets(topics, timestamp):
    return request("ListOffsets", 1, replica_id=-1, topics=first_partitions(topics, timestamp=timestamp))


def offset_for_leader_epoch(topics):
    wanted = [{"topic": topic, "partitions": [{"leader_epoch": 0}]} for topic in topics]
    return request("OffsetForLeaderEpoch", 2, topics=wanted)


def delete_records(topics):
    return request("DeleteRecords", 0, topics=first_partitions(topics, offset=1), timeout_ms=TIMEOUT_MS)


def committed_offsets(topics):
    return first_partitions(topics, committed_offset=1, committed_metadata="a note")


def offset_commit(group, topics):
    return request("OffsetCommit", 2, group_id=group, topics=committed_offsets(topics))


def offset_fetch(group, topics):
    """None means all that the group has committed."""
    return request("OffsetFetch", 2, group_id=group, topics=topics and named(topics, partition_indexes=[0]))


def offset_delete(group, topics):
    return request("OffsetDelete", 0, group_id=group, topics=first_partitions(topics))


def join_with_pattern(group, member, pattern):
    fields = {"rebalance_timeout_ms": 300_000, "subscribed_topic_regex": pattern, "topic_partitions": []}
    return request("ConsumerGroupHeartbeat", 1, group_id=group, member_id=member, member_epoch=0, **fields)


def add_partitions_to_txn(producer, topics):
    """`producer` has the fields transactional_id, producer_id and producer_epoch."""
    fields = producer | {"topics": named(topics, partitions=[0])}
    return request("AddPartitionsToTxn", 0, **{f"v3_and_below_{name}": value for name, value in fields.items()})


def write_txn_markers(producer, topics):
    marker = producer | {"transaction_result": False, "topics": named(topics, partition_indexes=[0])}
    return request("WriteTxnMarkers", 1, markers=[marker])


def describe_log_dirs(topics):
    return request("DescribeLogDirs", 1, topics=[{"topic": topic, "partitions": [0]} for topic in topics])


def describe_producers(topics):
    return request("DescribeProducers", 0, topics=named(topics, partition_indexes=[0]))


def elect_leaders(topics):
    return request("ElectLeaders", 0, topic_partitions=[{"topic": topic, "partitions": [0]} for topic in topics])


def alter_partition_reassignments(topics):
    return request("AlterPartitionReassignments", 0, topics=first_partitions(topics, replicas=[BROKER_ID]))


def list_partition_reassignments(topics):
    return request("ListPartitionReassignments", 0, topics=named(topics, partition_indexes=[0]))


def alter_client_quotas(clients):
    quota = {"key": "producer_byte_rate", "value": 1e9}
    entries = [{"entity": [{"entity_type": "client-id", "entity_name": name}], "ops": [quota]} for name in clients]
    return request("AlterClientQuotas", 0, entries=entries)


def describe_client_quotas():
    every_client = {"entity_type": "client-id", "match_type": ANY_NAME, "match": None}
    return request("DescribeClientQuotas", 0, components=[every_client])


def zstd_batch():
    """A batch of a few kilobytes that decompresses to 32 MiB: its values are runs of zeros."""
    frame = ZSTD_FRAME_HEADER + b"".join(map(zstd_record, range(ZSTD_RECORDS))) + ZSTD_EMPTY_LAST_BLOCK
    body = HEADER.pack(ZSTD_ATTRIBUTE, ZSTD_RECORDS - 1, 0, 0, -1, -1, -1, ZSTD_RECORDS) + frame
    return FRAME.pack(0, FRAME.size - LOG_OVERHEAD + len(body), 0, MAGIC, google_crc32c.value(body)) + body


def zstd_record(offset_delta):
    """A raw block with the record's first fields, then run-length blocks."""
    fields = b"\0\0" + varint(offset_delta) + varint(-1) + varint(ZSTD_RECORD_BYTES)
    zeros = ZSTD_RECORD_BYTES + 1  # the value, and the number of headers
    raw = varint(len(fields) + zeros) + fields
    runs = [min(ZSTD_BLOCK_BYTES, zeros - start) for start in range(0, zeros, ZSTD_BLOCK_BYTES)]
    run_blocks = b"".join(zstd_block_header(ZSTD_RUN_BLOCK, size) + b"\0" for size in runs)
    return zstd_block_header(ZSTD_RAW_BLOCK, len(raw)) + raw + run_blocks


def zstd_block_header(block_type, size):
    return (size << 3 | block_type << 1).to_bytes(3, "little")
