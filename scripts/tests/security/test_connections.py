"""Connections that never authenticate, and connection limits."""

import socket
import struct
import time

import pytest

from harness import TIMEOUT, messages, wait_until
from harness.connection import API_KEYS, INT32
from harness.probes import is_admitted, is_served
from harness.secured_cluster import ADMIN
from logins import PLAIN
from tests.security.frames import client_hello, request_frame

CONNECTIONS_OF_EACH_KIND = 500
ANNOUNCED_BYTES = 500_000
MAX_KIB_PER_CONNECTION = 64  # far below what they announce
CLOSE_SECONDS = 90  # the broker grants 30
HANDSHAKE_SECONDS = 10
LISTENER_LIMIT, BROKER_LIMIT = 5, 30
# For a response that must not come.
SILENCE_SECONDS = 3


def is_open(stream, sending=b""):
    stream.setblocking(False)
    try:
        stream.send(sending)
        return bool(stream.recv(4096))
    except BlockingIOError:
        return True
    except ConnectionError:
        return False


def connect_until_one_waits(connect, listener, served_at_least):
    """Returns the connections that are served, and the first that is neither served nor closed."""
    served = []
    for _ in range(2 * BROKER_LIMIT):
        connection = connect(listener=listener, timeout=TIMEOUT if len(served) < served_at_least else SILENCE_SECONDS)
        try:
            connection.call("ApiVersions", 0, {})
        except TimeoutError:
            assert len(served) >= served_at_least
            connection.socket.settimeout(TIMEOUT)
            return served, connection
        served.append(connection)
    raise AssertionError(f"no limit holds at {listener}")


@pytest.mark.long
def test_unfinished_authentications_take_little_memory_and_time_out(secured_cluster, cleanup):
    (node,) = secured_cluster.start()
    secured_cluster.admin.create_topic("honest")

    def produce():
        with secured_cluster.connect(listener="SECURED", timeout=HANDSHAKE_SECONDS) as connection:
            connection.socket.settimeout(TIMEOUT)
            assert connection.authenticate(ADMIN)["error_code"] == 0
            connection.checked_call("Produce", 9, messages.produce("honest"))

    produce()
    handshake = request_frame("SaslHandshake", 1, {"mechanism": PLAIN})
    half_token = INT32.pack(ANNOUNCED_BYTES) + struct.pack(">hh", API_KEYS["SaslAuthenticate"], 1) + bytes(100)
    # The listener, what is sent at first, and what is sent every second.
    kinds = [
        ("SASL", b"", b""),
        ("SECURED", client_hello(secured_cluster.tls())[:100], b""),
        ("SASL", handshake + half_token, b""),
        ("SASL", handshake + half_token, b"x"),
    ]
    rss_mib, waiting = [node.rss_mib()], {}
    for listener, first, later in kinds * CONNECTIONS_OF_EACH_KIND:
        stream = cleanup.enter_context(socket.create_connection((node.host, node.listeners[listener].port), TIMEOUT))
        stream.sendall(first)
        waiting[stream] = later
    count = len(waiting)

    def all_are_closed():
        produce()
        rss_mib.append(node.rss_mib())
        for stream, later in list(waiting.items()):
            if not is_open(stream, later):
                del waiting[stream]
        return not waiting

    wait_until(all_are_closed, "the unauthenticated connections are closed", CLOSE_SECONDS, backoff=1)
    assert (max(rss_mib) - rss_mib[0]) * 1024 / count < MAX_KIB_PER_CONNECTION


def test_a_connection_beyond_the_limit_of_its_address_is_closed(secured_cluster, connect):
    overrides = "127.0.0.1:1000,127.0.0.3:4"
    secured_cluster.start(settings={"max.connections.per.ip": 2, "max.connections.per.ip.overrides": overrides})

    def check(source, limit):
        client = {"listener": "PLAINTEXT", "source": source}
        held = [connect(**client) for _ in range(limit)]
        assert [is_served(connection) for connection in held] == [True] * limit
        assert connect(**client).socket.recv(1) == b""
        held.pop().close()
        wait_until(lambda: is_admitted(secured_cluster.connect, **client), f"{source} may connect again")

    check("127.0.0.2", 2)
    check("127.0.0.3", 4)


@pytest.mark.long
def test_a_connection_waits_at_a_full_listener_or_broker(secured_cluster, connect):
    listener_limit = "listener.name.brief.max.connections"
    secured_cluster.start(settings={listener_limit: LISTENER_LIMIT, "max.connections": BROKER_LIMIT})
    admin = connect(ADMIN)
    served, waiting = connect_until_one_waits(connect, "BRIEF", LISTENER_LIMIT)
    assert len(served) == LISTENER_LIMIT
    assert is_admitted(secured_cluster.connect, ADMIN), "a full listener blocks another one"
    admin.checked_call("IncrementalAlterConfigs", 1, messages.alter_broker_config(listener_limit, LISTENER_LIMIT + 1))
    assert waiting.receive()["api_keys"]

    served, waiting = connect_until_one_waits(connect, "PLAINTEXT", BROKER_LIMIT // 2)
    served.pop().close()
    assert waiting.receive()["api_keys"]
    assert is_admitted(secured_cluster.connect, ADMIN, "NODES"), "a full broker keeps other brokers out"


@pytest.mark.long
def test_an_idle_connection_is_closed_and_a_busy_one_is_not(secured_cluster, connect):
    secured_cluster.start(settings={"connections.max.idle.ms": 5000})
    busy, idle = connect(ADMIN), connect(ADMIN)

    def is_closed():
        assert is_served(busy), "a busy connection was closed"
        return not is_open(idle.socket)

    wait_until(is_closed, "the idle connection is closed", backoff=0.2)
    time.sleep(1)  # another shard may check its connections a little later
    assert is_served(busy), "a busy connection was closed"
