"""The settings that decide which batches a topic accepts, and how it stores them."""

import random
import re

import pytest

from harness import error_codes, produce_request, record_batch, wait_until
from harness.admin import TOPIC_RESOURCE
from harness.records import COMPRESSION, FRAME, HEADER
from harness.topic_settings import HOUR, MINUTE, Topic, aged, alter_topic, from_each_source, gzipped, now_ms, sized
from values import batch

MESSAGE_TOO_LARGE, INVALID_TIMESTAMP, INVALID_CONFIG, INVALID_RECORD = 10, 32, 40, 87
CODECS = {"zstd": 4, "uncompressed": 0, "producer": 1, "lz4": 3, "snappy": 2, "gzip": 1}
UNCOMPRESSED, GZIP = 0, 1
RECORD_OVERHEAD = 10  # with its key


def test_max_message_bytes(cluster):
    for topic, size in from_each_source(cluster, ("max.message.bytes", "message.max.bytes"), (1000, 3000, 2000)):
        assert [topic.produce(sized(size + extra))["error_code"] for extra in (0, 1)] == [0, MESSAGE_TOO_LARGE]
        topic.append(gzipped(sized(10 * size)))
        alter_topic(cluster, topic, {"compression.type": "uncompressed"})
        assert topic.produce(gzipped(sized(size + 1)))["error_code"] == MESSAGE_TOO_LARGE


def test_max_decompressed_message_bytes(cluster):
    name = "max.decompressed.message.bytes"
    overhead = FRAME.size + HEADER.size + 2  # and the record's length
    for topic, size in from_each_source(cluster, (name, name), (1000, 3000, 2000)):
        codes = [topic.produce(gzipped(sized(overhead + size + extra)))["error_code"] for extra in (0, 1)]
        assert codes == [0, INVALID_RECORD]


@pytest.mark.parametrize(
    ("names", "sign"),
    [
        (("message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms"), -1),
        (("message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms"), 1),
    ],
)
def test_timestamp_limits(cluster, names, sign):
    for topic, limit in from_each_source(cluster, names, (2 * HOUR, 4 * HOUR, 3 * HOUR)):
        topic.append(aged(-sign * (limit - 10 * MINUTE)), record_batch([b"no timestamp"], timestamp=-1))
        begun = now_ms()
        timestamp = begun + sign * (limit + 10 * MINUTE)
        response = topic.produce(record_batch([b"a", b"b"], timestamp=timestamp))
        assert response["error_code"] == INVALID_TIMESTAMP
        assert response["error_message"] == "One or more records have been rejected due to invalid timestamp"
        text = f"Timestamp {timestamp} of message with offset 1 is out of range. The timestamp should be within "
        bounds = re.fullmatch(text + r"\[(-?\d+), (\d+)]", response["record_errors"][1]["batch_index_error_message"])
        assert begun <= int(bounds[1 if sign < 0 else 2]) - sign * limit <= now_ms()


def test_timestamp_type(cluster):
    names = ("message.timestamp.type", "log.message.timestamp.type")
    for topic, kind in from_each_source(cluster, names, ("LogAppendTime", "CreateTime", "LogAppendTime")):
        begun = now_ms()
        append_time = topic.produce(record_batch([b""], timestamp=begun - HOUR))["log_append_time_ms"]
        _, _, _, stored, *_ = HEADER.unpack_from(topic.batches()[0].data, FRAME.size)
        if kind == "CreateTime":
            assert (append_time, stored) == (-1, begun - HOUR)
        else:
            assert begun <= append_time == stored <= now_ms()
            topic.append(aged(-100 * HOUR))  # the limits do not apply


def test_compression_type(cluster):
    for topic, codec in from_each_source(cluster, ("compression.type", "compression.type"), list(CODECS)):
        topic.append(gzipped(aged()), aged())
        expected = [CODECS[codec], 0 if codec == "producer" else CODECS[codec]]
        assert [batch.attributes & COMPRESSION for batch in topic.batches()] == expected


@pytest.mark.parametrize(
    ("name", "codec", "low", "high", "default"),
    [("compression.gzip.level", "gzip", 1, 9, -1), ("compression.zstd.level", "zstd", -5, 15, 3)],
)
def test_compression_level(cluster, name, codec, low, high, default):
    batch = aged(value=b" ".join(random.Random(0).choices([b"word%d" % number for number in range(300)], k=5000)))
    sizes = []
    for topic, _ in from_each_source(cluster, (name, name), (low, high, low, default), {"compression.type": codec}):
        topic.append(batch)
        sizes.append(len(topic.batches()[0].data))
    assert sizes[0] == sizes[2] > sizes[3] > sizes[1]


def test_compressed_batch_validation(cluster):
    cluster.start()
    topic = Topic(cluster, "t", {})
    unreadable = gzipped(aged(), compress=lambda records: records)
    for validation, code in (("header", 0), ("full", INVALID_RECORD)):
        alter_topic(cluster, topic, {"millrace.compressed.batch.validation": validation})
        assert topic.produce(unreadable)["error_code"] == code


def test_the_limit_of_a_decompressed_record_is_exact(cluster):
    limit, admin = "max.decompressed.message.bytes", cluster.admin
    cluster.start(settings={limit: 2000})
    admin.create_topic("t")

    def produce_errors(value_bytes, codec=GZIP):
        records = batch([bytes(100), bytes(value_bytes)], codec=codec)
        return error_codes(admin.call("Produce", 9, produce_request("t", {0: records})))

    assert not produce_errors(2000 - RECORD_OVERHEAD)
    assert produce_errors(2001 - RECORD_OVERHEAD) == {INVALID_RECORD}
    assert not produce_errors(5000, UNCOMPRESSED)
    assert admin.alter_errors(TOPIC_RESOURCE, "t", {limit: 0}) == {INVALID_CONFIG}
    admin.alter_topic("t", {limit: 500_000})
    wait_until(lambda: not produce_errors(400_000), "the topic's limit applies")
    assert produce_errors(600_000) == {INVALID_RECORD}
