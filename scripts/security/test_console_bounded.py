"""Under a memory cap, every route of the HTTP port responds to hostile data or refuses it, and a steady producer sees no error."""
import contextlib
import dataclasses
import http.client
import json
import re
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import hostile_data
import paths
import usual
from caller import Caller, Fields, errors, soon
from hostile_data import CONFIGURED, WIDE
from memory_cap import CappedBroker
from servers import Servers, main
from steady_producer import SteadyProducer

CAP_MIB = 512
HTTP_ADDRESS = ("127.0.0.1", paths.FIRST_PORT + 9)
SETTINGS = {
    "millrace.http.listener": "{}:{}".format(*HTTP_ADDRESS), "millrace.console": "write",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
    "message.max.bytes": 12 << 20, "log.retention.ms": -1, "offsets.topic.num.partitions": 4, "group.initial.rebalance.delay.ms": 0,
    **{f"group.{kind}.{name}session.timeout.ms": 1_200_000 for kind in ("consumer", "share", "streams") for name in ("", "max.")}}
# Generous, for slow machines. The figures that the test prints are the measurement.
CALL_SECONDS_MAX, ACKNOWLEDGEMENT_SECONDS_MAX = 50, 15
CALLERS = 16
UNREAD_BYTES_MAX = (CAP_MIB << 20) // 16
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

    def __str__(self) -> str:
        return re.sub(r"(.)\1{9,}", r"\1...", json.dumps(self.call))[:90] if self.call else self.path

    def route(self) -> str:
        if not isinstance(self.call, dict):
            return self.call or self.path
        ((name, argument),) = self.call.items()
        return f"change {next(iter(argument))}" if name == "change" else name

    def send(self, source: str = "127.0.0.1") -> http.client.HTTPResponse:
        """Returns when the head of the response has arrived."""
        connection = http.client.HTTPConnection(*HTTP_ADDRESS, timeout=CALL_SECONDS_MAX, source_address=(source, 0))
        body = json.dumps({"call": self.call}) if self.call else None
        connection.request("POST" if body else "GET", self.path, body, {"Content-Type": "application/json"})
        return connection.getresponse()


def api(call: str | Fields, refusal: re.Pattern[str] = TIME_LIMITS) -> Request:
    return Request("/api", call, refusal)


def search(topic: str, text: str = "", start: str = "start", refusal: re.Pattern[str] = LIMITS) -> Request:
    return api({"messages": {"topic": topic, "text": text, "from": start, "live": False}}, refusal)


def newest(topic: str, text: str = "", refusal: re.Pattern[str] = LIMITS) -> Request:
    decodings = {"keyDecoding": "hex", "valueDecoding": "auto"}
    return api({"messages": {"topic": topic, "text": text, "from": "end", "live": False, "order": "newest", **decodings}}, refusal)


def download(topic: str, part: str, refusal: re.Pattern[str] = LIMITS) -> Request:
    return api({"download": {"topic": topic, "partition": 0, "offset": 0, "part": part}}, refusal)


def served_paths() -> set[str]:
    source = "".join((paths.ROOT / "broker/console/src" / name).read_text() for name in ("routes.rs", "files.rs"))
    return set(re.findall(r'"(/[\w./-]*)"', source)) - {"/api"}


def served_calls() -> set[str]:
    """The console lists them when it rejects an unknown one."""
    def variants(call: str | Fields) -> list[str]:
        response = api(call).send()
        assert response.status == BAD_REQUEST, response.status
        return re.findall("`(.+?)`", response.read().decode().split("expected one of")[1])

    return set(variants("unknown")) - {"change"} | {f"change {name}" for name in variants({"change": "unknown"})}


def lists() -> list[Request]:
    calls = ("about", "history", "brokers", "topics", "groups", "acls", "quotas", "log-dirs", "health", "shards", "load")
    return [*map(Request, sorted(served_paths())), *map(api, calls), api({"consumers": None}), api({"sizes": None}),
            api({"configs": ["broker", "1"]})]


def of_topic_and_group(topic: str, group: str) -> list[Request]:
    reset = {"group": group, "topic": topic, "to": "end"}
    return [api({"partitions": topic}), api({"configs": ["topic", topic]}),
            search(topic, start="1970-01-01T00:00:00", refusal=TIME_LIMITS), newest(topic, refusal=TIME_LIMITS),
            api({"consumers": topic}), api({"sizes": topic}),
            api({"group": group}), api({"plan-reset": reset}), api({"change": {"reset": reset}}),
            api({"change": {"write": {"topic": topic, "key": "k", "value": "v" * 200_000}}}),
            api({"change": {"set-config": {"topic": topic, "name": "cleanup.policy", "value": "delete" + " " * 30_000}}})]


def creation_and_deletion(topic: str, partitions: int) -> list[Request]:
    return [api({"change": {"create-topic": {"topic": topic, "partitions": partitions}}}), api({"change": {"delete-topic": topic}})]


class Run:
    """Makes the requests, and keeps the figures."""

    def __init__(self, broker: CappedBroker, producer: SteadyProducer) -> None:
        self.broker, self.producer = broker, producer
        self.calls: list[tuple[float, int, Request]] = []

    def call(self, request: Request) -> None:
        began = time.monotonic()
        try:
            response = request.send()
            body = response.read()
        except (OSError, http.client.HTTPException) as error:
            time.sleep(1)  # a killed process closes its sockets before it ends
            raise AssertionError(f"{request}: {error!r}; the broker {'runs' if self.broker.alive() else 'has ended'}") from None
        seconds = time.monotonic() - began
        # that a single node may never be stopped is a result, not a refusal
        status = OK if request.path == "/safe-to-stop" and b"would lose its majority" in body else response.status
        self.calls.append((seconds, status, request))
        is_refused = status in (REFUSED, BUSY) and request.refusal.search(body.decode()) and request.path not in PROBES
        assert status == OK or is_refused, f"{request}: {status} {body[:300]!r}"
        assert seconds < CALL_SECONDS_MAX, f"{request} took {seconds:.0f} s"

    def singly(self, requests: list[Request]) -> None:
        for request in requests:
            self.call(request)

    def at_once(self, requests: list[Request]) -> None:
        with ThreadPoolExecutor(CALLERS) as callers:
            list(callers.map(self.call, requests))

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        first, began = len(self.calls), time.monotonic()
        yield
        assert self.producer.process.is_alive(), f"{name}: the steady producer got an error"
        _, acknowledgement_ms = self.producer.longest()
        figures = f"peak RSS {self.broker.peak_mib()} MiB, slowest acknowledgement {acknowledgement_ms:.0f} ms"
        if calls := self.calls[first:]:
            seconds, _, slowest = max(calls, key=lambda call: call[0])
            refused = sum(status != OK for _, status, _ in calls)
            figures += f", {len(calls)} calls, {refused} refused, slowest {seconds:.2f} s: {slowest}"
        print(f"     {name} ({time.monotonic() - began:.1f} s): {figures}", flush=True)
        assert self.broker.peak_mib() < CAP_MIB, f"{name}: {figures}"
        assert acknowledgement_ms < ACKNOWLEDGEMENT_SECONDS_MAX * 1000, f"{name}: {figures}"


def slow_readers(run: Run, request: Request) -> None:
    """Leaves more responses unread than the console keeps. The oldest is dropped, and a new client is served."""
    unread: list[http.client.HTTPResponse] = []
    while sum(response.length or 0 for response in unread) <= UNREAD_BYTES_MAX:
        unread.append(request.send())
        assert unread[-1].status == OK and len(unread) < 100, f"{request}: status {unread[-1].status} of response {len(unread)}"
    run.singly([request, *map(Request, PROBES)])
    with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
        raise AssertionError(f"{request}: all {len(unread)} responses are kept, the oldest with {len(unread[0].read())} bytes")
    for response in unread:
        response.close()


@contextlib.contextmanager
def bystander(request: Request) -> Iterator[None]:
    """A client on another address reads its response only after the block."""
    response = request.send("127.0.0.77")
    assert response.status == OK, f"{request}: status {response.status}"
    yield
    try:
        response.read()
    except (http.client.IncompleteRead, ConnectionError):
        raise AssertionError(f"{request}: the response to another address is dropped") from None


def slow_writers(run: Run) -> None:
    """Bodies that arrive a byte at a time."""
    head = b"POST /api HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 200000\r\n\r\n"
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(socket.create_connection(HTTP_ADDRESS, CALL_SECONDS_MAX)) for _ in range(100)]
        for connection in connections:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.sendall(head)
        with contextlib.suppress(ConnectionError):  # on a slow machine the timeout for bodies comes first
            for connection in connections * 1000:
                connection.sendall(b" ")
        run.singly([api("about"), *map(Request, PROBES)])


def exercise(run: Run, admin: Caller) -> None:
    routes = served_paths() | served_calls()
    with run.phase("before"):
        time.sleep(2)
    with run.phase("ordinary data"):
        run.singly(lists() + of_topic_and_group(ORDINARY, ORDINARY) + creation_and_deletion("brief", 1))
        run.call(download(ORDINARY, "value", TIME_LIMITS))
    missing = routes - {request.route() for _, status, request in run.calls if status == OK}
    assert not missing, f"routes that this test does not call with success: {sorted(missing)}"
    with run.phase("loading hostile data"):
        hostile_data.topics(admin)
        topics, groups = hostile_data.records(admin), hostile_data.groups(admin)
        hostile_data.acls(admin)
        hostile_data.quotas(admin, 30)
    no_consumers = re.compile(f"{LIMITS.pattern}|there is no consumer group")
    requests = [*lists(), *of_topic_and_group(WIDE, "many-offsets-1"), api({"configs": ["topic", CONFIGURED]}),
                *(api({"group": group}, no_consumers if group in ("share", "streams") else LIMITS) for group in groups),
                *map(search, topics), search(topics[0], "i" * 200_000),
                *map(newest, topics), *(download(topic, "record") for topic in topics)]
    # these decompress the same batches as the searches without text, but go on until their time limit
    fruitless = [request(topic, "absent") for topic in topics for request in (search, newest)]
    once = creation_and_deletion("brief".ljust(hostile_data.TOPIC_NAME_BYTES, "b"), 1000)
    missing = routes - {request.route() for request in requests + once}
    assert not missing, f"routes that this test does not call with hostile data: {sorted(missing)}"
    with run.phase("singly"):
        run.singly(requests + fruitless + once)
    with run.phase("loading many groups"):
        hostile_data.many_groups(admin)
    with run.phase("many at once"):
        # twice in a row, so that each runs beside its own kind
        run.at_once([request for request in requests for _ in range(2)])
    with run.phase("slow clients"):
        with bystander(api("groups")):
            slow_readers(run, api("groups"))
        slow_readers(run, Request("/metrics"))
        slow_writers(run)


def bounded(servers: Servers) -> str:
    broker = CappedBroker("millrace", paths.FIRST_PORT, servers.directory / "data", servers.options.shards, SETTINGS)
    servers.processes.append(broker)
    with broker.capped(CAP_MIB):
        admin = Caller(broker.port)
        for topic in ("steady", ORDINARY):
            usual.create_topic(admin, topic)
        admin.call("FindCoordinator", 3, {"key": ORDINARY})
        soon("a group commits", lambda: not errors(admin.call("OffsetCommit", 8, hostile_data.commit(ORDINARY, ORDINARY))))
        soon("all coordinators are loaded", lambda: not errors(admin.call("ListGroups", 4, {})))
        producer = SteadyProducer(broker, "steady")
        try:
            exercise(Run(broker, producer), admin)
        finally:
            producer.stop()
        return f"peak RSS {broker.peak_mib()} of {CAP_MIB} MiB, enforced by {broker.enforcement}; the producer saw no error"


if __name__ == "__main__":
    main(__doc__, {"bounded": bounded})
