"""The request versions that Kafka 4 removed and Millrace serves, step by step. The reference is Apache Kafka 3.9."""
import gzip
import struct
import zlib
from typing import Any

from kafka.record.legacy_records import LegacyRecordBatchBuilder
from sequences import BROKEN, TOPIC, Run, fetch, offsets
from values import RECORD_TIME_MS

Fields = dict[str, Any]
RELEASE = "3.9"
VERSIONS = {"Produce": [0, 1, 2], "OffsetCommit": [1], "CreateTopics": [0, 1],
            **dict.fromkeys(("ListOffsets", "DeleteTopics", "DescribeAcls", "CreateAcls", "DeleteAcls", "DescribeConfigs",
                             "AlterReplicaLogDirs", "DescribeLogDirs", "CreateDelegationToken", "RenewDelegationToken",
                             "ExpireDelegationToken", "DescribeDelegationToken"), (0,))}
SETTINGS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
TOPIC_RESOURCE, ANY, PREFIXED = 2, 1, 4


def ask(run: Run, api: str, request: Fields) -> None:
    for version in VERSIONS[api]:
        run.judge.ask(api, version, request)


def produce(run: Run, topic: str, records: bytes, version: int) -> None:
    data = {"name": topic, "partition_data": [{"index": 0, "records": records}]}
    run.judge.ask("Produce", version, {"acks": -1, "timeout_ms": 5000, "topic_data": [data]})


def message_set(magic: int, codec: int = NONE) -> bytes:
    builder = LegacyRecordBatchBuilder(magic, codec, 1 << 20)
    for number, (key, value) in enumerate([(b"key", b"one"), (None, b"two"), (b"key", None)]):
        builder.append(number, RECORD_TIME_MS + number, key, value)
    return bytes(builder.build())


def wrapper(magic: int, value: bytes, codec: int = GZIP) -> bytes:
    timestamp = struct.pack(">q", RECORD_TIME_MS) if magic else b""
    body = bytes([magic, codec]) + timestamp + struct.pack(">ii", -1, len(value)) + value
    return struct.pack(">qiI", 0, len(body) + 4, zlib.crc32(body)) + body


def message_sets(run: Run) -> None:
    topic = "with.dot"
    for version, magic, codecs in [(0, 0, [NONE, GZIP]), (1, 0, [NONE, GZIP, SNAPPY]), (2, 1, [NONE, GZIP, SNAPPY, LZ4])]:
        for codec in codecs:
            produce(run, topic, message_set(magic, codec), version)
    for version in VERSIONS["Produce"]:
        produce(run, "missing", message_set(0), version)
    fetch(run, topic=topic)


def broken_message_sets(run: Run) -> None:
    for magic in (0, 1):
        whole = message_set(magic)
        for records in (whole[:8] + struct.pack(">i", 5) + whole[12:], whole[:12] + bytes(4) + whole[16:],
                        wrapper(magic, gzip.compress(b"")), wrapper(magic, gzip.compress(message_set(magic, GZIP))),
                        wrapper(magic, gzip.compress(message_set(1 - magic))), wrapper(magic, b"no gzip"), wrapper(magic, whole, ZSTD)):
            produce(run, BROKEN, records, 2)
        produce(run, TOPIC, whole[:11], 2)


def listed_offsets(run: Run) -> None:
    run.ask("DeleteRecords", {"topics": [{"name": TOPIC, "partitions": [{"partition_index": 1, "offset": 1}]}], "timeout_ms": 5000})
    for timestamp in (-1, -2, -3, 1 << 60):
        partitions = [{"partition_index": index, "timestamp": timestamp} for index in (0, 1, 9)]
        ask(run, "ListOffsets", {"replica_id": -1, "topics": [{"name": name, "partitions": partitions} for name in (TOPIC, "missing")]})


def committed_offsets(run: Run) -> None:
    for offset, timestamp in [(1, -1), (2, RECORD_TIME_MS)]:
        partitions = [{"partition_index": index, "committed_offset": offset, "commit_timestamp": timestamp, "committed_metadata": "note"}
                      for index in (0, 9)]
        ask(run, "OffsetCommit", {"group_id": "old", "topics": [{"name": TOPIC, "partitions": partitions}]})
        offsets(run, "old")


def topics(run: Run) -> None:
    for version in VERSIONS["CreateTopics"]:
        name = f"old-{version}"
        topic = {"name": name, "num_partitions": 2, "replication_factor": 1, "configs": [{"name": "retention.ms", "value": "1000"}]}
        for validate_only in (True, False, False):
            run.judge.ask("CreateTopics", version, {"topics": [topic], "timeout_ms": 5000, "validate_only": validate_only})
        resource = {"resource_type": TOPIC_RESOURCE, "resource_name": name, "configuration_keys": ["retention.ms", "cleanup.policy"]}
        ask(run, "DescribeConfigs", {"resources": [resource]})
        ask(run, "DescribeLogDirs", {"topics": [{"topic": name, "partitions": [0, 1]}]})
        ask(run, "DeleteTopics", {"topic_names": [name, "missing"], "timeout_ms": 5000})


def acls(run: Run) -> None:
    """Version 0 creates literal ACLs, and neither sees nor deletes prefixed ones."""
    acl = {"resource_type": TOPIC_RESOURCE, "resource_name": TOPIC, "principal": "User:old", "host": "*", "operation": 3,
           "permission_type": 3}
    everything = {"resource_type_filter": ANY, "resource_name_filter": None, "pattern_type_filter": ANY, "principal_filter": None,
                  "host_filter": None, "operation": ANY, "permission_type": ANY}
    run.ask("CreateAcls", {"creations": [{**acl, "resource_pattern_type": PREFIXED}]})
    ask(run, "CreateAcls", {"creations": [acl]})
    ask(run, "DescribeAcls", everything)
    run.ask("DescribeAcls", everything)
    ask(run, "DeleteAcls", {"filters": [everything]})
    run.ask("DescribeAcls", everything)


ALL = (message_sets, broken_message_sets, listed_offsets, committed_offsets, topics, acls)
