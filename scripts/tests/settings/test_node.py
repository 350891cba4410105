"""The `millrace.*` settings of one node have the effect that the manual states."""

import itertools
import os
import re
import socket
import ssl
import struct
import time
from pathlib import Path

import pytest

from certificates import Authority
from harness import KIB, MIB, Connection, error_codes, fetch_request, produce_request, record_batch, wait_until
from harness.connection import FETCH_VERSION, HOST, PRODUCE_VERSION

POLICY_VIOLATION, SASL_AUTHENTICATION_FAILED = 44, 58
HOUR_MS = 3_600_000
SCRUB_ENDED = "sealed segments checked"


def threads(node, prefix):
    """The allowed cores of each thread whose name has this prefix."""
    tasks = Path(f"/proc/{node.pid}/task").iterdir()
    return [os.sched_getaffinity(int(task.name)) for task in tasks if re.fullmatch(prefix, name_of(task))]


def name_of(task):
    try:
        return (task / "comm").read_text().strip()
    except OSError:  # the thread has ended
        return ""


def restart_with(node, settings):
    node.settings |= settings
    node.restart()


def test_shards_are_threads_on_their_cores(cluster):
    cores = set(sorted(os.sched_getaffinity(0))[:2])
    node = cluster.add()
    node.launcher = lambda: ["taskset", "-c", ",".join(map(str, cores))]
    cluster.start(settings={"millrace.shards": 0, "millrace.pin.cores": True})
    assert sorted(map(tuple, threads(node, r"shard-\d+"))) == [(core,) for core in sorted(cores)]
    restart_with(node, {"millrace.pin.cores": False})
    assert threads(node, r"shard-\d+") == [cores] * len(cores)
    restart_with(node, {"millrace.shards": 3, "millrace.pin.cores": True})
    assert threads(node, r"shard-\d+") == [cores] * 3


def test_the_journals_and_the_metadata_log_are_created_as_configured(cluster):
    metadata = cluster.directory / "metadata"
    [node] = cluster.start(settings={"millrace.journal.bytes": "9MiB", "metadata.log.dir": metadata})
    assert [journal.stat().st_size for journal in node.data.glob("journal-*")] == [9 * MIB] * 2
    assert list(metadata.glob("__cluster_metadata-0/*.log"))
    assert not list(node.data.glob("__cluster_metadata-0/*.log"))


def test_the_io_driver_lacks_the_disabled_features(cluster):
    def driver():
        """As the ring has reported it for the banner."""
        return node.log_lines(r"^  io ")[-1]

    def restart(io, without=""):
        banners = len(node.log_lines(r"^  io "))
        restart_with(node, {"millrace.io": io, "millrace.io.without": without})
        wait_until(lambda: len(node.log_lines(r"^  io ")) > banners, "the banner is printed")

    [node] = cluster.start(settings={"millrace.io": "epoll"})
    assert "epoll" in wait_until(driver, "the banner is printed", retry_on=(IndexError,))
    restart("linux-5.10")
    assert "io_uring (plain)" in driver()
    restart("linux-5.19", "coop-taskrun,multishot-accept,msg-ring")
    assert "io_uring (plain)" in driver()


def test_topics_and_partitions_are_limited(cluster):
    def create(name, partitions):
        topic = {"name": name, "num_partitions": partitions, "replication_factor": 1}
        [result] = cluster.admin.call("CreateTopics", 7, {"topics": [topic], "timeout_ms": HOUR_MS})["topics"]
        assert result["error_code"] in (0, POLICY_VIOLATION)
        return result["error_message"] or ""

    limits = {"millrace.topics.max": 3, "millrace.partitions.max": 6, "millrace.partitions.per.topic.max": 4}
    cluster.start(settings=limits)
    assert "millrace.partitions.per.topic.max" in create("first", 5)
    assert not create("first", 4)
    assert "millrace.partitions.max" in create("second", 3)
    assert not create("second", 1)
    assert not create("third", 1)
    assert "millrace.topics.max" in create("fourth", 1)


def test_a_partition_at_its_limit_refuses_new_producers(cluster):
    [node] = cluster.start(settings={"millrace.producers.max": 3})
    cluster.admin.create_topic("events")
    with node.connect() as connection:
        sent = [record_batch([b"value"], producer_id=producer_id) for producer_id in range(10)]
        assert [not error_codes(connection.produce("events", 0, batch)) for batch in sent] == [True] * 3 + [False] * 7
        request = {"topics": [{"name": "events", "partition_indexes": [0]}]}
        [partition] = connection.call("DescribeProducers", 0, request)["topics"][0]["partitions"]
    assert {producer["producer_id"] for producer in partition["active_producers"]} == {0, 1, 2}


@pytest.mark.parametrize("requests_max", [1, 3])
def test_a_connection_at_its_limit_reads_no_request(cluster, requests_max):
    """A produce with acks=all stays in flight while the follower is paused."""
    leader, follower = cluster.add(), cluster.add("broker")
    timeouts = {"broker.session.timeout.ms": HOUR_MS, "replica.lag.time.max.ms": HOUR_MS}
    cluster.start(settings=timeouts | {"millrace.connection.requests.max": requests_max})
    cluster.admin.create_topic("events", assignment=[[1, 2]])

    def appended():
        request = {"replica_id": -2, "topics": [{"name": "events", "partitions": [{"timestamp": -1}]}]}
        return cluster.admin.checked_call("ListOffsets", 7, request)["topics"][0]["partitions"][0]["offset"]

    with leader.connect() as connection:
        with follower.paused():
            for _ in range(10):
                connection.send("Produce", PRODUCE_VERSION, produce_request("events", {0: record_batch([b"value"])}))
            wait_until(lambda: appended() >= requests_max, "the first requests are read")
            time.sleep(0.2)
            assert appended() == requests_max
        assert not error_codes([connection.receive() for _ in range(10)])


def test_a_jaas_file_has_the_users_and_authentication_has_a_size_limit(cluster):
    node, jaas = cluster.add(), cluster.directory / "jaas.conf"
    jaas.write_text('KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b"; };')
    sasl_port = cluster.reserve_port()
    cluster.start(
        settings={
            "listeners": f"PLAINTEXT://{node.address},SASL://{HOST}:{sasl_port},CONTROLLER://{HOST}:{node.controller_port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "millrace.jaas.file": jaas,
            "sasl.server.max.receive.size": KIB,
            "millrace.unauthenticated.request.bytes": "3KiB",
        }
    )

    def authenticate(password):
        with Connection(sasl_port) as connection:
            assert not error_codes(connection.call("SaslHandshake", 1, {"mechanism": "PLAIN"}))
            return error_codes(connection.call("SaslAuthenticate", 1, {"auth_bytes": b"\0a\0" + password}))

    assert not authenticate(b"b")
    assert authenticate(b"x" * 2 * KIB) == {SASL_AUTHENTICATION_FAILED}
    with pytest.raises(ConnectionError):
        authenticate(b"x" * 3 * KIB)


def test_relaxed_durability_is_the_default_of_topics(cluster):
    [node] = cluster.start(settings={"millrace.durability": "relaxed"})
    cluster.admin.create_topic("default")
    cluster.admin.create_topic("durable", configs={"millrace.durability": "durable"})
    records = 50

    def disk_writes(topic):
        before = node.metric("millrace_shard_disk_writes_total")
        with node.connect() as connection:
            for _ in range(records):
                assert not error_codes(connection.produce(topic, 0, record_batch([b"value"])))
        return node.metric("millrace_shard_disk_writes_total") - before

    assert disk_writes("durable") >= records
    wait_until(lambda: disk_writes("default") < records / 2, "records are acknowledged without a write")


def test_the_tail_has_the_configured_size(cluster):
    def tail_after_filling():
        # The tail is given its share of the free memory a moment after startup.
        cluster.fill("events", 32 * MIB)
        return node.metric("millrace_memory_bytes", use="tail")

    [node] = cluster.start(shards=1, settings={"millrace.tail.bytes": "8MiB"})
    cluster.admin.create_topic("events")
    wait_until(lambda: 4 * MIB < tail_after_filling() <= 10 * MIB, "the tail is full")
    del node.settings["millrace.tail.bytes"]
    # The default of millrace.tail.bytes is a twelfth of the limit, and that of its maximum a quarter.
    restart_with(node, {"millrace.memory.bytes": "144MiB", "millrace.tail.bytes.max": "20MiB"})
    wait_until(lambda: 16 * MIB < tail_after_filling() <= 22 * MIB, "the tail is full")
    assert tail_after_filling() < 28 * MIB


def test_the_scrub_has_its_rate_and_interval(cluster):
    def seconds_of_scrub():
        scrubs, began = len(node.log_lines(SCRUB_ENDED)), time.monotonic()
        node.start()
        wait_until(lambda: len(node.log_lines(SCRUB_ENDED)) > scrubs, "a scrub ends")
        return time.monotonic() - began

    [node] = cluster.start(settings={"millrace.scrub.bytes.per.second": 0, "log.initial.task.delay.ms": 0})
    assert not threads(node, "scrubber")
    cluster.admin.create_topic("events", configs={"segment.bytes": MIB})
    cluster.fill("events", MIB + 128 * KIB)
    node.stop()
    node.settings["millrace.scrub.bytes.per.second"] = "900KiB"
    assert seconds_of_scrub() > 0.9
    assert len(node.log_lines(SCRUB_ENDED)) == 1
    restart_with(node, {"millrace.scrub.bytes.per.second": "1GiB", "millrace.scrub.interval.ms": "50ms"})
    wait_until(lambda: len(node.log_lines(SCRUB_ENDED)) > 3, "the scrub is repeated")


def test_a_client_that_does_not_read_delays_a_shutdown_by_half_of_the_timeout(cluster):
    [node] = cluster.start(settings={"millrace.shutdown.timeout.ms": "2s"})
    cluster.admin.create_topic("events")
    cluster.fill("events", 16 * MIB)
    with node.connect(receive_buffer=4 * KIB) as connection:
        connection.send("Fetch", FETCH_VERSION, fetch_request("events", {0: 0}, 16 * MIB))
        [size] = struct.unpack(">i", connection.socket.recv(4, socket.MSG_WAITALL))
        assert size > 8 * MIB
        _, seconds = node.stop()
    assert 1 <= seconds < 15, "the default would take 15 s"


def test_the_log_level_filters_by_target(cluster):
    [node] = cluster.start(settings={"millrace.log.level": "error"})
    cluster.admin.create_topic("unlogged")
    restart_with(node, {"millrace.log.level": "error,millrace=info"})
    assert not node.log_lines(r"\bINFO\b.*stopped")
    node.stop()
    assert len(node.log_lines(r"\bINFO\b.*stopped")) == 1


def test_a_changed_key_store_is_loaded_at_the_check_interval(cluster):
    def seconds_until_reload():
        authority = Authority(cluster.directory / f"renewed-{next(renewals)}")
        node.tls = ssl.create_default_context(cafile=authority.certificate)
        authority.sign(node.name, f"/CN={node.name}").replace(node.settings["ssl.keystore.location"])
        began = time.monotonic()
        wait_until(lambda: cluster.admin.call("ApiVersions", 0, {}), "the certificate is new", retry_on=(OSError,))
        return time.monotonic() - began

    [node] = cluster.start(tls=True, settings={"millrace.tls.files.check.interval.ms": "100ms"})
    renewals = itertools.count()
    seconds_until_reload()
    wait_until(lambda: seconds_until_reload() < 2, "the next reload follows before the default interval")
