"""Connections that never authenticate, and connection limits."""
import contextlib
import resource
import socket
import ssl
import struct
import time

import usual
from caller import KEYS, PATIENCE, Caller, soon
from guarded import ADMIN, Guarded, alone
from logins import PLAIN
from servers import Servers, until

EACH = 500
ANNOUNCED = struct.pack(">i", 500_000)
KIB_EACH_MAX = 64  # far below what they announce
CLOSED_SECONDS = 90  # the broker grants 30
LIMIT = 5


def client_hello(scene: Guarded) -> bytes:
    sent = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        scene.trusting.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="localhost").do_handshake()
    return sent.read()


def is_open(connection: socket.socket, sending: bytes = b"") -> bool:
    connection.setblocking(False)
    try:
        connection.send(sending)
        return bool(connection.recv(4096))
    except BlockingIOError:
        return True
    except ConnectionError:
        return False


def half_open(servers: Servers) -> str:
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    scene = alone(servers).start()
    usual.create_topic(scene.caller(ADMIN), "honest")
    scene.caller(ADMIN, "SECURED").must("Produce", 9, usual.produce("honest"))
    half_token = scene.caller().frame(KEYS["SaslHandshake"], 1, {"mechanism": PLAIN}) + ANNOUNCED + struct.pack(">hh", 36, 1) + bytes(100)
    # where to, what at first, and what every second
    sorts = [("LOGINS", b"", b""), ("SECURED", client_hello(scene)[:100], b""), ("LOGINS", half_token, b""), ("LOGINS", half_token, b"x")]
    memory, waiting = [scene.node.rss_mib()], {}
    for listener, first, later in sorts * EACH:
        connection = socket.create_connection(("127.0.0.1", scene.port(listener)), PATIENCE)
        connection.sendall(first)
        waiting[connection] = later
    count, began = len(waiting), time.monotonic()
    while waiting:
        assert time.monotonic() < began + CLOSED_SECONDS, f"{len(waiting)} unauthenticated connections are still open"
        honest = scene.caller(ADMIN, "SECURED")
        honest.open(10)
        honest.must("Produce", 9, usual.produce("honest"))
        memory.append(scene.node.rss_mib())
        waiting = {connection: later for connection, later in waiting.items() if is_open(connection, later)}
        time.sleep(1)
    each = (max(memory) - memory[0]) * 1024 / count
    assert each < KIB_EACH_MAX, f"{each:.0f} KiB for an unauthenticated connection"
    return f"{count} unauthenticated connections take {each:.0f} KiB each and close within {time.monotonic() - began:.0f} s"


def served(scene: Guarded, count: int, source: str) -> list[Caller]:
    callers = [scene.caller(listener="PLAINTEXT", source=source) for _ in range(count)]
    assert all(caller.is_served() for caller in callers), f"fewer than {count} connections from {source} are served"
    return callers


def waiting_newcomer(scene: Guarded, listener: str, held: list[Caller]) -> Caller:
    """Connects until one is neither served nor closed; those before it are added to `held`."""
    for _ in range(10 * LIMIT):
        caller = scene.caller(listener=listener)
        caller.connected(3).sendall(caller.frame(KEYS["ApiVersions"], 0, {}))
        try:
            caller.next_frame()
        except TimeoutError:
            caller.connection.settimeout(PATIENCE)
            return caller
        held.append(caller)
    raise AssertionError(f"no limit holds at {listener}")


def limits(servers: Servers) -> str:
    scene = alone(servers).start({"max.connections.per.ip": 2, "max.connections.per.ip.overrides": "127.0.0.1:1000,127.0.0.3:4",
                                  "listener.name.brief.max.connections": LIMIT, "max.connections": 6 * LIMIT})
    admin = scene.caller(ADMIN)
    assert admin.is_served()
    for source, count in (("127.0.0.2", 2), ("127.0.0.3", 4)):
        held, extra = served(scene, count, source), scene.caller(listener="PLAINTEXT", source=source)
        assert extra.connected(PATIENCE).recv(1) == b"", f"one connection too many from {source}"
        held.pop().close()
        soon("a freed place is taken", extra.is_served)
    held = []
    newcomer = waiting_newcomer(scene, "BRIEF", held)
    assert len(held) == LIMIT and scene.caller(ADMIN).is_served(), f"{len(held)} connections at a listener for {LIMIT}"
    admin.must("IncrementalAlterConfigs", 1, usual.broker_setting("listener.name.brief.max.connections", LIMIT + 1))
    assert newcomer.next_frame()
    newcomer = waiting_newcomer(scene, "PLAINTEXT", held)
    held.pop().close()
    assert newcomer.next_frame()
    assert scene.caller(ADMIN, "NODES").is_served(), "a full broker keeps other brokers out"
    return "one too many of an address is closed; at a full listener or broker it waits until there is room; brokers still come in"


def idle(servers: Servers) -> str:
    scene = alone(servers).start({"connections.max.idle.ms": 5000})
    busy, resting = scene.caller(ADMIN), scene.caller(ADMIN).connected(PATIENCE)
    first = busy.connected(PATIENCE)
    until("the idle connection is closed", lambda: busy.is_served() and not is_open(resting), PATIENCE)
    time.sleep(1)
    assert busy.is_served() and busy.connection is first, "a busy connection was closed"
    return "an idle connection is closed, a busy one is not"
