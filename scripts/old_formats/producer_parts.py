"""Old clients at Millrace and at Apache Kafka 3.9: what they produce, and what they cannot fetch."""
import gzip
import itertools
import pathlib
import socket
import struct
import time

from broker_client import TIMEOUT, BrokerClient, Record, now_ms
from kafka import KafkaProducer
from kafka.record.default_records import DefaultRecordBatchBuilder
from message_sets import CODECS, LOG_APPEND_TIME, framed, message, wrapper
from servers import until

MESSAGE_TOO_LARGE, INVALID_RECORD = 10, 87
ZSTD = 4
MIB = 1 << 20


def topic_on(broker: BrokerClient, name: str, **config: object) -> str:
    topic = f"{name}-{broker.node.kind}"
    broker.create(topic, **config)
    return topic


def record_batch(timestamp: int, codec: int = 0) -> bytes:
    builder = DefaultRecordBatchBuilder(2, codec, False, -1, -1, -1, MIB)
    builder.append(0, timestamp, b"key", b"batch" * 100, [])
    return bytes(builder.build())


def valid_sets(now: int) -> list[bytes]:
    sets = []
    for magic, codec in itertools.product((0, 1), CODECS):
        fields = [(b"key", codec.encode()), (None, b"no-key"), (b"no-value", None), (b"", b"")]
        # Some clients number all inner messages 0.
        inner = b"".join(message(magic, key, value, 0, now - index) for index, (key, value) in enumerate(fields))
        large = b"".join(message(magic, b"%d" % index, b"x" * 300, index, now) for index in range(1000))
        sets += [wrapper(magic, codec, inner), wrapper(magic, codec, large, 999)]
    return [*sets, b"", record_batch(now), record_batch(now, ZSTD)]


def producers(kafka: BrokerClient, millrace: BrokerClient) -> str:
    """Every magic and codec in every old version of Produce: the same responses and the same records."""
    sets = valid_sets(now_ms())
    count = 0
    for name, config, versions in (("plain", {}, (0, 1, 2)), ("recompressed", {"compression_type": "zstd"}, (2,))):
        seen = []
        for broker in (kafka, millrace):
            topic = topic_on(broker, name, **config)
            responses = [broker.produce(topic, records, version) for version in versions for records in sets]
            assert all(response["error_code"] == 0 for response in responses), (topic, responses)
            seen.append((responses, broker.read(topic)))
        assert seen[0][0] == seen[1][0], f"{name}: the responses differ: {seen[0][0]} and {seen[1][0]}"
        assert seen[0][1] == seen[1][1], f"{name}: the records differ"
        assert len(seen[1][1]) == len(versions) * (2 * len(CODECS) * 1004 + 2)
        count += len(seen[1][1]) - 2 * len(versions)
    assert millrace.metric("kafka_server_brokertopicmetrics_producemessageconversions_total") >= count

    topic = topic_on(millrace, "append-time", message_timestamp_type="LogAppendTime")
    millrace.produce(topic, message(0, b"key", b"unacknowledged"), acks=0)
    response = millrace.produce(topic, message(0, b"key", b"value"))
    assert abs(response["log_append_time_ms"] - now_ms()) < TIMEOUT * 1000, response
    assert millrace.read(topic)[1:] == [Record(1, response["log_append_time_ms"], "key", "value")]
    return f"{count} converted records are those that Kafka stores"


def kafka_python(_kafka: BrokerClient, millrace: BrokerClient) -> str:
    """A real producer that is configured for Kafka 0.8, 0.9 and 0.10."""
    topic = topic_on(millrace, "kafka-python")
    sent = []
    before = millrace.metric("kafka_server_brokertopicmetrics_producemessageconversions_total")
    for api_version, codec in itertools.product(((0, 8, 2), (0, 9), (0, 10, 1)), (None, "gzip", "snappy")):
        producer = KafkaProducer(bootstrap_servers=millrace.node.bootstrap, api_version=api_version, compression_type=codec,
                                 enable_idempotence=False, linger_ms=50)
        values = [f"{api_version} {codec} {index}" for index in range(10)]
        for future in [producer.send(topic, value.encode()) for value in values]:
            future.get(TIMEOUT)
        producer.close()
        sent += values
    assert [record.value for record in millrace.read(topic)] == sent
    assert millrace.metric("kafka_server_brokertopicmetrics_producemessageconversions_total") - before == len(sent)
    return f"{len(sent)} records"


def invalid_sets(now: int) -> dict[str, bytes]:
    """Each is sent to a compacted topic that limits the size and the timestamps."""
    sets: dict[str, bytes] = {}
    for magic in (0, 1):
        one, other = message(magic, b"key", b"value", 0, now), message(1 - magic, b"key", b"value", 0, now)
        gzipped = wrapper(magic, "gzip", one)
        flipped = one[:-1] + b"!"
        too_small = framed(bytes([magic]) + bytes(8))
        cases = {
            "size below the minimum": too_small,
            "size 0": bytes(12),
            "negative size": one[:8] + struct.pack(">i", -1) + one[12:],
            "size below the minimum after a message": one + too_small,
            "inner size below the minimum": wrapper(magic, "gzip", too_small),
            "key beyond the message": framed(one[16:-16] + struct.pack(">i", 1000) + one[-12:]),
            "wrong CRC": flipped,
            "wrong inner CRC": wrapper(magic, "gzip", flipped),
            "nested wrapper": wrapper(magic, "gzip", gzipped),
            "empty wrapper": wrapper(magic, "gzip", b""),
            "wrapper with a null value": message(magic, None, None, attributes=CODECS["gzip"]),
            "two wrappers": gzipped + gzipped,
            "wrapper after a message": one + gzipped,
            "mixed magic": one + other,
            "mixed inner magic": wrapper(magic, "gzip", other),
            "batch after a message": one + record_batch(now),
            "message after a batch": record_batch(now) + one,
            "zstd": message(magic, None, b"any", attributes=ZSTD),
            "unknown codec": message(magic, None, b"any", attributes=7),
            "no key": message(magic, None, b"value", 0, now),
            "no inner key": wrapper(magic, "lz4", message(magic, None, b"value", 0, now)),
            "large message": message(magic, b"key", bytes(200_000), 0, now),
            "large set": message(magic, b"key", bytes(1000), 0, now) * 200,
        }
        cases |= {f"malformed {codec}": message(magic, None, b"\xff" * 30, attributes=CODECS[codec]) for codec in ("gzip", "snappy", "lz4")}
        sets |= {f"v{magic}: {name}": records for name, records in cases.items()}
    three = b"".join(message(1, b"key", b"value", offset, now) for offset in range(3))
    return sets | {
        "magic 3": message(3, b"key", b"value"),
        "v1: size below the minimum of v1": framed(b"\1" + bytes(11)),
        "v1: wrapper offset below the last inner one": wrapper(1, "gzip", three, 1),
        "v1: timestamp in the future": message(1, b"key", b"value", 0, now + 10**9),
        "v1: LogAppendTime": message(1, b"key", b"value", 0, -1, LOG_APPEND_TIME),
    }


def peak_memory(broker: BrokerClient) -> int:
    status = pathlib.Path(f"/proc/{broker.node.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) * 1024


def invalid(kafka: BrokerClient, millrace: BrokerClient) -> str:
    """Invalid sets get Kafka's error, and append nothing."""
    sets = invalid_sets(now_ms())
    codes = []
    for broker in (kafka, millrace):
        topic = topic_on(broker, "invalid", cleanup_policy="compact", max_message_bytes=100_000, message_timestamp_after_max_ms=3_600_000)
        codes.append({name: broker.produce(topic, records)["error_code"] for name, records in sets.items()})
        codes[-1]["message set in Produce v3"] = broker.produce(topic, message(1, b"key", b"value"), 3)["error_code"]
        assert broker.offset(topic) == 0, f"{topic} has accepted {[name for name, code in codes[-1].items() if not code]}"
    different = {name: (code, codes[1][name]) for name, code in codes[0].items() if code != codes[1][name]}
    assert not different, f"the errors of Kafka and Millrace: {different}"

    # Kafka would acknowledge the truncated message without storing it, and has no limit for the bombs.
    topic = topic_on(millrace, "bombs")
    one = message(0, b"key", b"value")
    assert millrace.produce(topic, one + one[:-1])["error_code"] == INVALID_RECORD
    before = peak_memory(millrace)
    zeros = gzip.compress(bytes(16 * MIB))
    one_message = gzip.compress(struct.pack(">qi", 0, 2**31 - 1)) + zeros * 60
    many_messages = gzip.compress(message(0, b"key", bytes(MIB)) * 16) * 60
    for bomb in (one_message, many_messages):
        assert millrace.produce(topic, message(0, None, bomb, attributes=CODECS["gzip"]))["error_code"] == MESSAGE_TOO_LARGE
    grown = peak_memory(millrace) - before
    assert grown < 32 * MIB, f"two bombs of 960 MiB took {grown // MIB} MiB"
    assert millrace.offset(topic) == 0
    return f"{len(codes[0])} sets get Kafka's errors; two bombs of 960 MiB raise the peak memory by {grown // MIB} MiB"


def retention(_kafka: BrokerClient, millrace: BrokerClient) -> str:
    """Records of format v0 have no timestamp. They expire by the time of their append, also after an expired record."""
    topics = [topic_on(millrace, name, retention_ms=3_600_000) for name in ("untimed", "mixed", "expired")]
    untimed, mixed, expired = topics
    old = message(1, b"key", b"old", 0, now_ms() - 7_200_000)
    millrace.append(untimed, message(0, b"key", b"new"))
    millrace.configure(mixed, "retention.ms", -1)
    millrace.append(mixed, old)
    millrace.append(mixed, message(0, b"key", b"new"))
    millrace.configure(mixed, "retention.ms", 3_600_000)
    millrace.append(expired, old)
    until("an old record expires", lambda: millrace.offset(expired, -2) == 1, TIMEOUT, millrace.node)
    time.sleep(1.5)  # the other shards check too
    for topic in (untimed, mixed):
        assert [record.value for record in millrace.read(topic)][-1:] == ["new"], f"{topic} has lost its record"
        millrace.configure(topic, "retention.ms", 1)
    until("they expire", lambda: all(millrace.offset(topic, -2) == millrace.offset(topic) for topic in topics), TIMEOUT, millrace.node)
    return "kept for retention.ms, and deleted after it"


def send_outdated(broker: BrokerClient, key: int, version: int, client_id: bytes) -> int:
    """Returns the client's port when the broker has closed the connection."""
    request = struct.pack(">hhih", key, version, 1, len(client_id)) + client_id + struct.pack(">iiii", -1, 100, 1, 0)
    with socket.create_connection((broker.node.host, broker.port), TIMEOUT) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        assert connection.recv(1) == b"", "an outdated request has a response"
        return int(connection.getsockname()[1])


def consumers(_kafka: BrokerClient, millrace: BrokerClient) -> str:
    """A request that is too old closes the connection, with a log line and a metric."""
    def line_of(port: int) -> str:
        lines = millrace.node.log.read_text().splitlines()
        return next((line for line in lines if f"127.0.0.1:{port}" in line), "")

    def logged(key: int, version: int, client_id: bytes) -> str:
        port = send_outdated(millrace, key, version, client_id)
        return str(until("the log line", lambda: line_of(port), TIMEOUT, millrace.node))

    for version in range(4):
        line = logged(1, version, b"old-consumer")
        assert f'Fetch v{version} is too old: client_id="old-consumer" needs Fetch v4' in line, line
    line = logged(9, 0, b'two\nlines "quoted" \x1b[31m' + b"x" * 30_000)
    assert r'client_id="two\nlines \"quoted\" \u{1b}[31mxxx' in line and "needs OffsetFetch v1" in line and len(line) < 600, line
    for _ in range(200):
        send_outdated(millrace, 1, 2, b"reconnecting")
    assert millrace.node.said("reconnecting") < 200, "the log lines are not limited"
    assert millrace.metric('millrace_outdated_requests_total{request="Fetch"}') == 204
    assert millrace.metric('millrace_outdated_requests_total{request="OffsetFetch"}') == 1
    return "Fetch v0 to v3 and OffsetFetch v0 are logged with client id, address and the version needed, and counted"
