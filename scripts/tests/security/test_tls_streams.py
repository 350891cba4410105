"""TLS under stress: a flood of handshakes, a slow reader, and truncated streams."""

import collections
import contextlib
import itertools
import random
import socket
import ssl
import time

import pytest

from harness import KIB, MIB, TIMEOUT, Background, messages, wait_until
from harness.connection import HOST
from harness.secured_cluster import ADMIN
from logins import PLAIN
from tests.security.frames import client_hello, request_frame

HELLOS_PER_SECOND, FLOOD_SECONDS, OPEN_HELLOS = 5000, 5, 500
BACKLOG_RECORDS, RECORD_BYTES = 200, 512 * KIB
SLOW_READER_MAX_MIB = 25  # half of one response
STEADY_SECONDS = 1  # twice the interval at which an idle shard adjusts its memory


def flood_with_hellos(address, hello):
    """Each costs the broker a signature."""
    held = collections.deque()
    began, sent = time.monotonic(), 0
    try:
        while (elapsed := time.monotonic() - began) < FLOOD_SECONDS:
            if sent > elapsed * HELLOS_PER_SECOND:
                time.sleep(0.001)
                continue
            held.append(socket.create_connection(address, TIMEOUT))
            held[-1].sendall(hello)
            sent += 1
            if len(held) > OPEN_HELLOS:
                held.popleft().close()
    finally:
        for stream in held:
            stream.close()


def flights(context, stream):
    """What a client sends: its handshake, and then at once its SASL exchange and one record."""
    received, sent = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(received, sent, server_hostname=HOST)
    while not tls.version():
        try:
            tls.do_handshake()
        except ssl.SSLWantReadError:
            yield sent.read()
            assert received.write(stream.recv(64 * KIB)), "closed within the handshake"
    tls.write(request_frame("SaslHandshake", 1, {"mechanism": PLAIN}))
    tls.write(request_frame("SaslAuthenticate", 2, {"auth_bytes": ADMIN.only_message()}))
    request = request_frame("Produce", 9, messages.produce("truncated"))
    for part in (request[:-1], request[-1:]):
        tls.write(part)
    yield sent.read()


def send_at_most(context, stream, limit):
    """Returns whether that was all."""
    for flight in flights(context, stream):
        stream.sendall(flight[:limit])
        limit -= len(flight)
        if limit < 0:
            return False
    return True


@pytest.mark.long
def test_a_producer_is_served_during_a_flood_of_handshakes(secured_cluster, connect):
    key_store = secured_cluster.authority.sign("rsa", "/O=Test/CN=node", key="rsa:2048").with_name("rsa.p12")
    (node,) = secured_cluster.start(settings={"ssl.keystore.location": key_store})
    secured_cluster.admin.create_topic("honest")
    producer = connect(ADMIN, "SECURED")
    with Background(lambda: producer.checked_call("Produce", 9, messages.produce("honest")), interval=0.005):
        flood_with_hellos((node.host, node.listeners["CERTIFIED"].port), client_hello(secured_cluster.tls()))
    assert producer.list_offsets("honest", [0])[0] > 0


def steady_rss_mib(node):
    """After writes, a shard allocates up to 32 MiB in the background for the next ones."""

    def is_steady():
        before = node.rss_mib()
        time.sleep(STEADY_SECONDS)
        return abs(node.rss_mib() - before) < 1

    wait_until(is_steady, "the RSS stops changing")
    return node.rss_mib()


@pytest.mark.long
def test_a_slow_reader_holds_no_response_in_memory(secured_cluster, connect):
    """Of a sealed segment: a response from the active one is in memory as a whole, with TLS or without."""
    (node,) = secured_cluster.start(settings={"log.segment.bytes": (BACKLOG_RECORDS + 1) * RECORD_BYTES // 2})
    plain, topics = connect(ADMIN), ("old", "other")
    for topic in topics:
        secured_cluster.admin.create_topic(topic)
    requests = [messages.produce(topic, random.Random(topic).randbytes(RECORD_BYTES)) for topic in topics]
    for request in requests * BACKLOG_RECORDS:
        plain.checked_call("Produce", 9, request)

    rss_mib = [steady_rss_mib(node)]
    with secured_cluster.connect(ADMIN, "SECURED") as slow:
        slow.send("Fetch", 12, messages.fetch("old", size=100 * MIB))
        for _ in range(100):
            assert slow.socket.recv(16 * KIB), "the connection of a slow reader is closed"
            rss_mib.append(node.rss_mib())
            time.sleep(0.02)
    assert max(rss_mib) - rss_mib[0] < SLOW_READER_MAX_MIB

    encrypted = connect(ADMIN, "SECURED")
    for offset in (0, BACKLOG_RECORDS // 2):
        request = messages.fetch("old", offset, 51 * MIB)
        response = plain.checked_call("Fetch", 12, request)
        fetched_bytes = len(response["responses"][0]["partitions"][0]["records"])
        assert fetched_bytes >= 50 * MIB
        is_equal = encrypted.checked_call("Fetch", 12, request) == response  # too large to be shown
        assert is_equal, "other bytes come over TLS"


@pytest.mark.long
def test_no_request_is_processed_from_a_stream_that_is_truncated_at_any_byte(secured_cluster, connect):
    (node,) = secured_cluster.start()
    secured_cluster.admin.create_topic("truncated")
    admin, context = connect(ADMIN), secured_cluster.tls()
    for length in itertools.count():
        assert admin.list_offsets("truncated", [0]) == {0: 0}, f"after a stream of {length - 1} bytes"
        with socket.create_connection((node.host, node.listeners["SECURED"].port), TIMEOUT) as stream:
            if send_at_most(context, stream, length):
                wait_until(lambda: admin.list_offsets("truncated", [0]) == {0: 1}, "the complete request is processed")
                return
            stream.shutdown(socket.SHUT_WR)
            with contextlib.suppress(ConnectionError):
                while stream.recv(64 * KIB):
                    pass
