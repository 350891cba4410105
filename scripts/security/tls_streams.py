"""TLS under stress: a flood of handshakes, a slow reader, and truncated streams."""
import collections
import contextlib
import multiprocessing
import random
import socket
import ssl
import statistics
import time
from collections.abc import Iterator

import usual
from caller import KEYS, PATIENCE, Caller, soon
from connections import client_hello
from guarded import ADMIN, Guarded, alone
from logins import PLAIN
from servers import Servers

HELLOS_A_SECOND, FLOOD_SECONDS, HELLOS_OPEN = 5000, 5, 500
BACKLOG_RECORDS, RECORD_BYTES = 200, 1 << 19
SLOW_READER_MIB_MAX = 25  # half of one response


def offer_handshakes(port: int, hello: bytes) -> int:
    """Each hello costs the broker a signature. Returns how many were sent."""
    held: collections.deque[socket.socket] = collections.deque()
    began, sent = time.monotonic(), 0
    while (passed := time.monotonic() - began) < FLOOD_SECONDS:
        if sent > passed * HELLOS_A_SECOND:
            time.sleep(0.001)
            continue
        held.append(socket.create_connection(("127.0.0.1", port), PATIENCE))
        held[-1].sendall(hello)
        sent += 1
        if len(held) > HELLOS_OPEN:
            held.popleft().close()
    return sent


def handshake_flood(servers: Servers) -> str:
    """Every record must be acknowledged; how fast is only told."""
    scene = alone(servers)
    store = scene.authority.sign("rsa", "/O=Test/CN=node", key="rsa:2048").with_name("rsa.p12")
    producer, waits = scene.start({"ssl.keystore.location": store}).caller(ADMIN, "SECURED"), []
    usual.create_topic(producer, "honest")
    with multiprocessing.Pool(1) as pool:
        flood = pool.apply_async(offer_handshakes, (scene.port("CERTIFIED"), client_hello(scene)))
        while not flood.ready():
            began = time.monotonic()
            producer.must("Produce", 9, usual.produce("honest"))
            waits.append(time.monotonic() - began)
            time.sleep(0.005)
        rate = flood.get() / FLOOD_SECONDS
    p99 = statistics.quantiles([0, *waits], n=100, method="inclusive")[-1]
    return f"{rate:.0f} RSA handshakes a second are offered; a producer's p99 is {p99 * 1000:.0f} ms over {len(waits)} requests"


def slow_reader(servers: Servers) -> str:
    """Of a sealed segment: a response from the newest one is in memory as a whole, with TLS or without."""
    scene = alone(servers).start({"log.segment.bytes": (BACKLOG_RECORDS + 1) * RECORD_BYTES // 2})
    plain = scene.caller(ADMIN)
    requests = [usual.produce(topic, random.Random(topic).randbytes(RECORD_BYTES)) for topic in ("old", "other")]
    for topic in ("old", "other"):
        usual.create_topic(plain, topic)
    for request in requests * BACKLOG_RECORDS:
        plain.must("Produce", 9, request)
    slow, memory = scene.caller(ADMIN, "SECURED"), [scene.node.rss_mib()]
    slow.connected(PATIENCE).sendall(slow.frame(KEYS["Fetch"], 12, usual.fetch("old", size=100 << 20)))
    for _ in range(100):
        assert slow.connection.recv(1 << 14), "a slow reader is closed on"
        memory.append(scene.node.rss_mib())
        time.sleep(0.02)
    slow.close()
    taken = max(memory) - memory[0]
    assert taken < SLOW_READER_MIB_MAX, f"a slow reader takes {taken:.0f} MiB"
    for offset in (0, BACKLOG_RECORDS // 2):
        clear, sealed = (caller.must("Fetch", 12, usual.fetch("old", offset, 51 << 20)) for caller in (plain, slow))
        assert len(clear["responses"][0]["partitions"][0]["records"]) >= 50 << 20, "the backlog is not read whole"
        assert clear == sealed, "other bytes come over TLS"
    return f"a slow reader of 100 MiB takes {taken:.0f} MiB; after it has gone the same bytes come with TLS and without"


def flights(scene: Guarded, connection: socket.socket) -> Iterator[bytes]:
    """What a client sends: its handshake, and then at once its SASL exchange and one record."""
    received, sent, caller = ssl.MemoryBIO(), ssl.MemoryBIO(), scene.caller()
    tls = scene.trusting.wrap_bio(received, sent, server_hostname="localhost")
    while not tls.version():
        try:
            tls.do_handshake()
        except ssl.SSLWantReadError:
            yield sent.read()
            assert received.write(connection.recv(1 << 16)), "closed within the handshake"
    tls.write(caller.frame(KEYS["SaslHandshake"], 1, {"mechanism": PLAIN}))
    tls.write(caller.frame(KEYS["SaslAuthenticate"], 2, {"auth_bytes": ADMIN.only_message()}))
    request = caller.frame(KEYS["Produce"], 9, usual.produce("cut"))
    for part in (request[:-1], request[-1:]):
        tls.write(part)
    yield sent.read()


def send_at_most(scene: Guarded, connection: socket.socket, room: int) -> bool:
    """Whether that was all."""
    for flight in flights(scene, connection):
        connection.sendall(flight[:room])
        room -= len(flight)
        if room < 0:
            return False
    return True


def end_of_log(admin: Caller) -> int:
    return admin.must("ListOffsets", 7, usual.ends("cut"))["topics"][0]["partitions"][0]["offset"]


def cut_streams(servers: Servers) -> str:
    scene = alone(servers).start()
    admin, cut = scene.caller(ADMIN), 0
    usual.create_topic(admin, "cut")
    while True:
        assert end_of_log(admin) == 0, f"a request that was truncated before byte {cut} is processed"
        with socket.create_connection(("127.0.0.1", scene.port("SECURED")), PATIENCE) as connection:
            if send_at_most(scene, connection, cut):
                soon("the whole request is processed, and no other", lambda: end_of_log(admin) == 1)
                return f"a stream is truncated at each of its {cut} bytes: only the complete request is processed"
            connection.shutdown(socket.SHUT_WR)
            with contextlib.suppress(ConnectionError):
                while connection.recv(1 << 16):
                    pass
        cut += 1
