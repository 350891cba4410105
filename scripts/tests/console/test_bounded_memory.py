"""Under a memory cap, every route of the HTTP port responds to hostile data or refuses it, and a steady producer sees
no error. With -s it prints the figures of each phase."""

import contextlib
import dataclasses
import http.client
import json
import re
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest

import paths
from harness import KIB, MIB, Fields, Limits, error_codes, hostile_data, wait_until
from harness.connection import HOST
from harness.hostile_data import CONFIGURED, WIDE, WIDE_PARTITIONS
from harness.steady_producer import SteadyProducer

MEMORY_CAP = 512 * MIB
SESSION_MS = 1_200_000
SETTINGS = {
    "millrace.console": "write",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "message.max.bytes": 12 * MIB,
    "log.retention.ms": -1,
    "offsets.topic.num.partitions": 4,
    "millrace.journal.bytes": None,
    # The default for this much memory is 12,288, and the test has about 13,000.
    "millrace.partitions.max": 14_000,
    **{f"group.{kind}.session.timeout.ms": SESSION_MS for kind in ("consumer", "share", "streams")},
    **{f"group.{kind}.max.session.timeout.ms": SESSION_MS for kind in ("consumer", "share", "streams")},
}
# Generous, for slow machines. The figures that the test prints are the measurement.
CALL_SECONDS_MAX, ACKNOWLEDGEMENT_SECONDS_MAX = 50, 15
CALLERS = 16
UNREAD_BYTES_MAX = MEMORY_CAP // 16
OTHER_LOOPBACK_ADDRESS = "127.0.0.77"
OK, BAD_REQUEST, REFUSED, BUSY = 200, 400, 422, 503
# A refusal has to name a limit: any other error would leave the call untested.
TIME_LIMITS = re.compile("timed out|too many requests")
LIMITS = re.compile(f"would take more than|larger than|too many rows|bytes come out|{TIME_LIMITS.pattern}")
PROBES = ("/healthz", "/readyz")
ORDINARY = "ordinary"


@dataclasses.dataclass(frozen=True)
class Request:
    path: str
    call: str | Fields | None = None
    # By default the data is what a large cluster has, and no limit on memory may refuse it.
    refusal: re.Pattern[str] = TIME_LIMITS

    def __str__(self):
        return re.sub(r"(.)\1{9,}", r"\1...", json.dumps(self.call))[:90] if self.call else self.path

    def route(self):
        if not isinstance(self.call, dict):
            return self.call or self.path
        [(name, argument)] = self.call.items()
        return f"change {next(iter(argument))}" if name == "change" else name

    @contextlib.contextmanager
    def sent(self, node, source=HOST):
        """Yields the response when its head has arrived."""
        options = {"timeout": CALL_SECONDS_MAX, "source_address": (source, 0)}
        body = json.dumps({"call": self.call}) if self.call else None
        with contextlib.closing(http.client.HTTPConnection(node.http_address, **options)) as connection:
            connection.request("POST" if body else "GET", self.path, body, {"Content-Type": "application/json"})
            with connection.getresponse() as response:
                yield response


class Result(NamedTuple):
    seconds: float
    status: int
    request: Request


def api(call, refusal=TIME_LIMITS):
    return Request("/api", call, refusal)


def search(topic, text="", start="start", refusal=LIMITS):
    return api({"messages": {"topic": topic, "text": text, "from": start, "live": False}}, refusal)


def newest(topic, text="", refusal=LIMITS):
    options = {"order": "newest", "keyDecoding": "hex", "valueDecoding": "auto"}
    return api({"messages": {"topic": topic, "text": text, "from": "end", "live": False, **options}}, refusal)


def download(topic, part, refusal=LIMITS):
    return api({"download": {"topic": topic, "partition": 0, "offset": 0, "part": part}}, refusal)


def served_paths():
    source = "".join((paths.ROOT / "broker/console/src" / name).read_text() for name in ("routes.rs", "files.rs"))
    found = set(re.findall(r'"(/[\w./-]*)"', source))
    assert found >= {"/", "/api", "/metrics", *PROBES}, "the routes are no longer in these files"
    return found - {"/api"}


def served_calls(node):
    """The console lists them when it rejects an unknown one."""

    def variants(call):
        with api(call).sent(node) as response:
            assert response.status == BAD_REQUEST
            names = re.findall("`(.+?)`", response.read().decode().split("expected one of")[1])
        assert names
        return names

    return set(variants("unknown")) - {"change"} | {f"change {name}" for name in variants({"change": "unknown"})}


def lists():
    calls = "about login history topics groups acls quotas log-dirs health shards load".split()
    calls += [{"consumers": None}, {"sizes": None}, {"configs": ["broker", "1"]}]
    return [*map(Request, sorted(served_paths())), *map(api, calls)]


def of_topic_and_group(topic, partitions, group):
    unchanged_starts = [[partition, 0] for partition in range(partitions)]
    reset = {"group": group, "topic": topic, "to": "end"}
    return [
        api({"partitions": topic}),
        api({"configs": ["topic", topic]}),
        search(topic, start="1970-01-01T00:00:00", refusal=TIME_LIMITS),
        newest(topic, refusal=TIME_LIMITS),
        api({"consumers": topic}),
        api({"sizes": topic}),
        api({"topic-summary": topic}),
        api({"plan-record-deletion": {"topic": topic, "before": "end"}}),
        api({"change": {"delete-records": {"topic": topic, "new_starts": unchanged_starts}}}),
        api({"group": group}),
        api({"plan-reset": reset}),
        api({"change": {"reset": reset}}),
        api({"change": {"write": {"topic": topic, "key": "k", "value": "v" * 200_000}}}),
        api({"change": {"set-config": {"topic": topic, "name": "cleanup.policy", "value": "delete" + " " * 30_000}}}),
    ]


def creation_and_deletion(topic, partitions):
    return [
        api({"change": {"create-topic": {"topic": topic, "partitions": partitions}}}),
        api({"change": {"delete-topic": topic}}),
    ]


def of_hostile_data(topics, groups):
    no_consumers = re.compile(f"{LIMITS.pattern}|there is no consumer group")
    return [
        *lists(),
        *of_topic_and_group(WIDE, WIDE_PARTITIONS, "many-offsets-1"),
        api({"configs": ["topic", CONFIGURED]}),
        *(api({"group": group}, no_consumers if group in ("share", "streams") else LIMITS) for group in groups),
        *map(search, topics),
        search(topics[0], "i" * 200_000),
        *map(newest, topics),
        *(download(topic, "record") for topic in topics),
    ]


def peak_rss(node):
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{node.pid}/status").read_text())[1]) * KIB


class Client:
    """Sends the requests, and keeps the results."""

    def __init__(self, node, producer):
        self.node = node
        self.results = []
        self._producer = producer

    def call(self, request):
        began = time.monotonic()
        try:
            with request.sent(self.node) as response:
                status, body = response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            raise AssertionError(f"{request}: {error!r}") from None
        seconds = time.monotonic() - began
        if request.path == "/safe-to-stop" and b"would lose its majority" in body:
            status = OK  # that a single node may never be stopped is a result, not a refusal
        self.results.append(Result(seconds, status, request))
        is_refused = status in (REFUSED, BUSY) and request.refusal.search(body.decode()) and request.path not in PROBES
        assert status == OK or is_refused, f"{request}: {status} {body[:300]!r}"
        assert seconds < CALL_SECONDS_MAX, f"{request} took {seconds:.0f} s"

    def singly(self, requests):
        for request in requests:
            self.call(request)

    def at_once(self, requests):
        with ThreadPoolExecutor(CALLERS) as callers:
            list(callers.map(self.call, requests))

    @contextlib.contextmanager
    def phase(self, name):
        first, began = len(self.results), time.monotonic()
        yield
        latency_ms, peak = self._producer.longest().latency_ms, peak_rss(self.node)
        figures = f"peak RSS {peak // MIB} MiB, slowest acknowledgement {latency_ms:.0f} ms"
        if results := self.results[first:]:
            slowest = max(results, key=lambda result: result.seconds)
            refused = sum(result.status != OK for result in results)
            figures += f", {len(results)} calls, {refused} refused, slowest {slowest.seconds:.2f} s: {slowest.request}"
        print(f"{name} ({time.monotonic() - began:.1f} s): {figures}", flush=True)
        assert peak < MEMORY_CAP, name
        assert latency_ms < ACKNOWLEDGEMENT_SECONDS_MAX * 1000, name


def slow_readers(client, request):
    """Leaves more responses unread than the console keeps. The oldest is dropped, and a new client is served."""
    unread = []
    with contextlib.ExitStack() as cleanup:
        while sum(response.length or 0 for response in unread) <= UNREAD_BYTES_MAX:
            unread.append(cleanup.enter_context(request.sent(client.node)))
            assert unread[-1].status == OK and len(unread) < 100, f"{request}: response {len(unread)}"
        client.singly([request, *map(Request, PROBES)])
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            unread[0].read()


@contextlib.contextmanager
def bystander(node, request):
    """A client on another address reads its response only after the block, and must get all of it."""
    with request.sent(node, OTHER_LOOPBACK_ADDRESS) as response:
        assert response.status == OK, request
        yield
        assert response.read()


def slow_writers(client):
    """Bodies that arrive a byte at a time."""
    head = b"POST /api HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 200000\r\n\r\n"
    address = client.node.host, client.node.http_port
    with contextlib.ExitStack() as cleanup:
        connections = [cleanup.enter_context(socket.create_connection(address, CALL_SECONDS_MAX)) for _ in range(100)]
        for connection in connections:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.sendall(head)
        with contextlib.suppress(ConnectionError):  # on a slow machine the timeout for bodies comes first
            for connection in connections * 1000:
                connection.sendall(b" ")
        client.singly([api("about"), *map(Request, PROBES)])


def exercise(client):
    node = client.node
    routes = served_paths() | served_calls(node)
    with client.phase("idle"):
        time.sleep(2)
    with client.phase("ordinary data"):
        client.singly(lists() + of_topic_and_group(ORDINARY, 1, ORDINARY) + creation_and_deletion("brief", 1))
        client.call(download(ORDINARY, "value", TIME_LIMITS))
    succeeded = {result.request.route() for result in client.results if result.status == OK}
    assert routes <= succeeded, "the test must call every route with success"

    with client.phase("loading hostile data"):
        hostile_data.topics(node)
        topics, groups = hostile_data.records(node), hostile_data.groups(node)
        hostile_data.acls(node)
        hostile_data.quotas(node, 30)
    requests = of_hostile_data(topics, groups)
    # These decompress the same batches as the searches without text, but continue until their time limit.
    fruitless = [request(topic, "absent") for topic in topics for request in (search, newest)]
    once = creation_and_deletion("brief".ljust(hostile_data.TOPIC_NAME_BYTES, "b"), 1000)
    hostile_routes = {request.route() for request in requests + once}
    assert routes <= hostile_routes, "the test must call every route with hostile data"
    with client.phase("singly"):
        client.singly(requests + fruitless + once)
    with client.phase("loading many groups"):
        hostile_data.many_groups(node)
    with client.phase("many at once"):
        client.at_once([request for request in requests for _ in range(2)])  # so that each runs beside its own kind
    with client.phase("slow clients"):
        with bystander(node, api("groups")):
            slow_readers(client, api("groups"))
        slow_readers(client, Request("/metrics"))
        slow_writers(client)


@pytest.mark.long
@pytest.mark.alone
def test_every_route_responds_to_hostile_data_or_names_a_limit(cluster):
    admin = cluster.admin
    [node] = cluster.start(limits=Limits(memory=MEMORY_CAP), settings=SETTINGS)
    for topic in ("steady", ORDINARY):
        admin.create_topic(topic)
    admin.coordinator(ORDINARY)
    commit = hostile_data.commit(ORDINARY, ORDINARY)
    wait_until(lambda: not error_codes(admin.call("OffsetCommit", 8, commit)), "a group commits")
    wait_until(lambda: not error_codes(admin.call("ListGroups", 4, {})), "all coordinators are loaded")
    with SteadyProducer(node, "steady") as producer:
        exercise(Client(node, producer))
