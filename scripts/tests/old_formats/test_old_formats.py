"""Message formats v0 and v1, from producers and in a leader's log. The tests share a cluster of an Apache Kafka 3.9
node and a Millrace broker."""

import gzip
import itertools
import struct
import time
from pathlib import Path

import pytest
from kafka import KafkaProducer

from harness import BROKER, KIB, MIB, TIMEOUT, KafkaNode, produce_request, wait_until
from harness.connection import EARLIEST
from harness.message_sets import CODECS, FIRST_SEGMENT, message, now_ms
from harness.mixed_cluster import MixedCluster, internal_replicas
from tests.old_formats.broker_client import OFFSETS_TOPIC, BrokerClient, Record
from tests.old_formats.old_logs import CORRUPT_VALUE, NOW, STARTS_INSIDE, install_old_logs, old_logs
from tests.old_formats.produced_sets import invalid_sets, valid_sets

pytestmark = pytest.mark.needs("kafka-3.9")

MESSAGE_TOO_LARGE, INVALID_RECORD = 10, 87
HOUR_MS = 3_600_000
RETENTION_CHECK_MS = 500
SETTINGS = {
    **internal_replicas(1),
    "offsets.topic.num.partitions": 1,
    "log.retention.check.interval.ms": RETENTION_CHECK_MS,
    "log.initial.task.delay.ms": 0,
}


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    cluster = new_module_cluster(MixedCluster)
    kafka = cluster.add(node_type=KafkaNode.of_release("3.9"))
    cluster.start(settings=SETTINGS)
    install_old_logs(BrokerClient(kafka))
    cluster.start(1, roles=BROKER, shards=3, settings=SETTINGS)
    return cluster


@pytest.fixture
def kafka(cluster):
    return BrokerClient(cluster.nodes[0])


@pytest.fixture
def millrace(cluster):
    return BrokerClient(cluster.nodes[1])


def conversions(broker):
    return broker.node.metric("kafka_server_brokertopicmetrics_producemessageconversions_total")


@pytest.mark.parametrize(("compression", "versions"), [("producer", (0, 1, 2)), ("zstd", (2,))], ids=["kept", "zstd"])
def test_every_format_and_codec_gets_kafkas_responses_and_records(kafka, millrace, compression, versions):
    sets, before = valid_sets(now_ms()), conversions(millrace)

    def produce_and_read(broker):
        topic = broker.create(f"{compression}-{broker.node.id}", {"compression.type": compression})
        return [broker.produce(topic, records, version) for version in versions for records in sets], broker.read(topic)

    responses, records = produce_and_read(millrace)
    expected_responses, expected_records = produce_and_read(kafka)
    assert {response["error_code"] for response in responses} == {0}
    assert responses == expected_responses
    assert records == expected_records
    old_messages, batches = 2 * len(CODECS) * 1004, 2
    assert len(records) == len(versions) * (old_messages + batches)
    assert conversions(millrace) - before >= len(versions) * old_messages


def test_messages_get_the_log_append_time_and_need_no_acknowledgement(millrace):
    topic = millrace.create("append-time", {"message.timestamp.type": "LogAppendTime"})
    with millrace.node.connect() as connection:
        connection.send("Produce", 2, produce_request(topic, {0: message(0, b"key", b"unacknowledged")}, acks=0))
        response = connection.checked_call("Produce", 2, produce_request(topic, {0: message(0, b"key", b"value")}))
    append_time = response["responses"][0]["partition_responses"][0]["log_append_time_ms"]
    assert abs(append_time - now_ms()) < TIMEOUT * 1000
    assert millrace.read(topic)[1:] == [Record(1, append_time, "key", "value")]


def test_kafka_python_produces_as_for_kafka_0_8_to_0_10(millrace):
    topic, sent, before = millrace.create("kafka-python"), [], conversions(millrace)
    for api_version, codec in itertools.product([(0, 8, 2), (0, 9), (0, 10, 1)], [None, "gzip", "snappy"]):
        producer = KafkaProducer(
            bootstrap_servers=millrace.node.address,
            api_version=api_version,
            compression_type=codec,
            enable_idempotence=False,
            linger_ms=50,
        )
        values = [f"{api_version} {codec} {index}" for index in range(10)]
        for future in [producer.send(topic, value.encode()) for value in values]:
            future.get(TIMEOUT)
        producer.close()
        sent += values
    assert [record.value for record in millrace.read(topic)] == sent
    assert conversions(millrace) - before == len(sent)


def test_invalid_sets_get_kafkas_errors_and_append_nothing(kafka, millrace):
    sets = invalid_sets(now_ms())
    configs = {"cleanup.policy": "compact", "max.message.bytes": 100_000, "message.timestamp.after.max.ms": HOUR_MS}

    def errors_of(broker):
        topic = broker.create(f"invalid-{broker.node.id}", configs)
        errors = {name: broker.produce(topic, records)["error_code"] for name, records in sets.items()}
        errors["message set in Produce v3"] = broker.produce(topic, message(1, b"key", b"value"), 3)["error_code"]
        assert broker.offset(topic) == 0, errors
        return errors

    assert errors_of(millrace) == errors_of(kafka)


def peak_rss(node):
    return int(Path(f"/proc/{node.pid}/status").read_text().split("VmHWM:")[1].split()[0]) * KIB


def test_a_truncated_message_and_compression_bombs_are_rejected(millrace):
    """Kafka would acknowledge the truncated message without storing it, and has no limit for the bombs."""
    topic, one = millrace.create("bombs"), message(0, b"key", b"value")
    assert millrace.produce(topic, one + one[:-1])["error_code"] == INVALID_RECORD
    before = peak_rss(millrace.node)
    one_message = gzip.compress(struct.pack(">qi", 0, 2**31 - 1)) + gzip.compress(bytes(16 * MIB)) * 60
    many_messages = gzip.compress(message(0, b"key", bytes(MIB)) * 16) * 60
    for bomb in (one_message, many_messages):
        response = millrace.produce(topic, message(0, None, bomb, attributes=CODECS["gzip"]))
        assert response["error_code"] == MESSAGE_TOO_LARGE
    assert peak_rss(millrace.node) - before < 32 * MIB
    assert millrace.offset(topic) == 0


def test_messages_without_a_timestamp_expire_by_the_time_of_their_append(millrace):
    old, untimed = message(1, b"key", b"old", 0, now_ms() - 2 * HOUR_MS), message(0, b"key", b"new")
    logs = {"untimed": [untimed], "mixed": [old, untimed], "expired": [old]}
    for topic, messages in logs.items():
        millrace.create(topic, {"retention.ms": -1})
        for records in messages:
            millrace.append(topic, records)
        millrace.alter_topic(topic, {"retention.ms": HOUR_MS})

    def has_expired(topic):
        return millrace.offset(topic, EARLIEST) == len(logs[topic])

    wait_until(lambda: has_expired("expired"), "an old record expires")
    time.sleep(3 * RETENTION_CHECK_MS / 1000)  # the other shards check too
    for topic in ("untimed", "mixed"):
        assert [record.value for record in millrace.read(topic)][-1:] == ["new"], topic
        millrace.alter_topic(topic, {"retention.ms": 1})
    wait_until(lambda: all(map(has_expired, logs)), "all records expire")


def test_an_outdated_request_closes_the_connection_and_is_logged_and_counted(millrace):
    node = millrace.node

    def send(api, version, client_id):
        with node.connect(client_id=client_id) as connection:
            connection.send(api, version, struct.pack(">iiii", -1, 100, 1, 0))
            assert connection.socket.recv(1) == b""
            return connection.socket.getsockname()

    def logged(api, version, client_id):
        host, port = send(api, version, client_id)
        pattern = rf"^(?=.*{host}:{port}\b).*{api} v{version} is too old"
        return wait_until(lambda: node.log_lines(pattern), "the request is logged with the client's address")[0]

    for version in range(4):
        assert 'is too old: client_id="old-consumer" needs Fetch v4' in logged("Fetch", version, "old-consumer")
    line = logged("OffsetFetch", 0, 'two\nlines "quoted" \x1b[31m' + "x" * 30_000)
    assert r'client_id="two\nlines \"quoted\" \u{1b}[31mxxx' in line
    assert "needs OffsetFetch v1" in line and len(line) < 600
    for _ in range(200):
        send("Fetch", 2, "reconnecting")
    assert len(node.log_lines("reconnecting")) < 200
    assert node.metric("millrace_outdated_requests_total", request="Fetch") == 204
    assert node.metric("millrace_outdated_requests_total", request="OffsetFetch") == 1


def test_a_follower_logs_a_corrupt_message_and_backs_off_until_it_is_valid(kafka, millrace):
    """It precedes the other tests of a follower, whose fetches would count in the rate."""
    segment = kafka.node.data / "corrupt-0" / FIRST_SEGMENT
    position = segment.read_bytes().index(CORRUPT_VALUE)

    def overwrite(value):
        with segment.open("r+b") as file:
            file.seek(position)
            file.write(value)

    overwrite(CORRUPT_VALUE.upper())
    kafka.reassign("corrupt", [millrace.node.id])
    cause = "cannot convert the leader's message of format v0 or v1 at offset 3: the stored crc"
    wait_until(lambda: millrace.node.log_lines(cause), "the cause is logged")
    fetch_rate = "kafka_server_replicafetchermanager_minfetchrate"
    assert wait_until(lambda: millrace.node.metric(fetch_rate), "there is a fetch rate", backoff=0.5) < 5
    overwrite(CORRUPT_VALUE)
    millrace.wait_until_leader("corrupt")
    assert millrace.read("corrupt") == old_logs()["corrupt"].records


def test_an_old_log_moves_to_millrace_and_back_unchanged(kafka, millrace):
    expected = list(old_logs()["old"].records)
    old_messages = len(expected)

    def append_and_compare(broker):
        broker.append("old", message(1, b"key", b"current", 0, NOW))
        expected.append(Record(expected[-1].offset + 1, NOW, "key", "current"))
        assert broker.read("old") == expected

    append_and_compare(kafka)
    both = [millrace.node.id, kafka.node.id]
    kafka.reassign("old", both)
    kafka.wait_for_isr("old", set(both))
    assert millrace.node.metric("millrace_replica_message_conversions_total") >= old_messages

    # Kafka follows with the old formats in its own log.
    kafka.elect_leader("old")
    millrace.wait_until_leader("old")
    append_and_compare(millrace)
    assert millrace.isr("old") == set(both)

    millrace.take_over("old")
    wait_until(lambda: not (kafka.node.data / "old-0").exists(), "Kafka deletes its replica")
    millrace.node.restart()
    millrace.wait_until_leader("old")
    kafka.take_over("old")
    assert kafka.read("old") == expected


def test_a_log_that_starts_inside_a_wrapper_or_a_batch_moves_there_and_back(kafka, millrace):
    kafka.append(kafka.create("inside-v2"), bytes(old_logs()["inside-v1"].data))
    expected = {}
    for topic in (*STARTS_INSIDE, "inside-v2"):
        kafka.delete_records(topic, 17)
        expected[topic] = kafka.read(topic)
        assert [record.offset for record in expected[topic]] == list(range(17, 50))
    for broker in (millrace, kafka):
        broker.take_over(*expected)
        for topic, records in expected.items():
            assert (broker.offset(topic, EARLIEST), broker.read(topic)) == (17, records), (topic, broker.node.name)


@pytest.mark.parametrize(
    ("topic", "epochs"), [("late-epoch", ["1 0"]), ("two-epochs", ["0 0", "1 3"])], ids=["all", "later"]
)
def test_old_messages_in_an_epoch_above_0_are_replicated(kafka, millrace, topic, epochs):
    """The leader would report any lower epoch as diverging."""
    checkpoint = (kafka.node.data / f"{topic}-0/leader-epoch-checkpoint").read_text().splitlines()
    assert checkpoint[2 : 2 + len(epochs)] == epochs
    millrace.take_over(topic)
    assert millrace.read(topic) == old_logs()[topic].records


def test_the_coordinator_loads_old_offsets_tombstones_and_members(kafka, millrace):
    expected = {"group-0": (7, "at 7"), "group-1": (9, "at 9"), "deleted": (-1, "")}
    for broker in (kafka, millrace):
        broker.take_over(OFFSETS_TOPIC)
        assert {group: broker.committed(group, "old") for group in expected} == expected, broker.node.name
        for group in ("group-0", "group-1"):
            broker.checked_call("Heartbeat", 0, {"group_id": group, "generation_id": 5, "member_id": "member"})
