"""Settings, credentials and permissions of object stores. Every broker has dummy credentials and only loopback endpoints."""
import contextlib
import functools
import http.server
import json
import os
import re
import socket
import subprocess
import threading
import urllib.parse
from collections.abc import Callable, Iterator

import error_lines
import paths
import usual
from caller import PATIENCE, Caller, errors, soon
from servers import Servers, until

from broker import Broker

STORE_PORT, OTHER_PORT = paths.FIRST_PORT + 100, paths.FIRST_PORT + 101
ENDPOINT, OTHER_ENDPOINT = f"http://127.0.0.1:{STORE_PORT}", f"http://127.0.0.1:{OTHER_PORT}"
FOREIGN = "from-the-environment"
EARLIEST_LOCAL = -4
TIERING = {"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": "100",
           "rlmm.config.remote.log.metadata.topic.num.partitions": "1"}
S3 = {"storage.backend.class": "S3Storage", "storage.s3.bucket.name": "bucket", "storage.s3.region": "us-east-1",
      "storage.s3.endpoint.url": ENDPOINT, "storage.aws.access.key.id": "dummy", "storage.aws.secret.access.key": "dummy"}
GOOGLE = {"storage.backend.class": "GcsStorage", "storage.gcs.bucket.name": "bucket", "storage.gcs.endpoint.url": ENDPOINT}
AZURE = {"storage.backend.class": "AzureBlobStorage", "storage.azure.container.name": "bucket", "storage.azure.endpoint.url": ENDPOINT}
VARIABLES = {"AWS_ENDPOINT_URL_S3": OTHER_ENDPOINT, "AWS_ALLOW_HTTP": "true", "AWS_SESSION_TOKEN": FOREIGN,
             "GOOGLE_BASE_URL": OTHER_ENDPOINT, "GOOGLE_BEARER_TOKEN": FOREIGN,
             "AZURE_STORAGE_ENDPOINT": OTHER_ENDPOINT, "AZURE_STORAGE_TOKEN": FOREIGN}


class Store(http.server.ThreadingHTTPServer):
    """A bucket in memory. Like S3 for a user without s3:ListBucket, it responds with 403 for a missing object."""

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.objects: dict[str, bytes] = {}
        self.requests: list[str] = []
        self.denies_reads = False

    def keys(self, suffix: str) -> list[str]:
        return sorted(key for key in list(self.objects) if key.endswith(suffix))

    def count(self, text: str) -> int:
        return sum(text in request for request in self.requests)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # brokers are killed
            super().handle()

    def accept(self) -> tuple[Store, str, bytes]:
        """The store, the object's key and the request's body."""
        assert isinstance(self.server, Store)
        self.server.requests.append(f"{self.command} {self.path}\n{self.headers}")
        key = urllib.parse.unquote(self.path.partition("?")[0])
        return self.server, key, self.rfile.read(int(self.headers.get("Content-Length", 0)))

    def respond(self, status: int, body: bytes = b"", content_range: str = "") -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("ETag", '"1"')
        self.send_header("Last-Modified", self.date_time_string())
        if content_range:
            self.send_header("Content-Range", content_range)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def do_PUT(self) -> None:
        store, key, body = self.accept()
        store.objects[key] = body
        self.respond(200)

    def do_GET(self) -> None:
        store, key, _ = self.accept()
        body = store.objects.get(key)
        if body is None or store.denies_reads:
            self.respond(403)
        elif "Range" in self.headers:
            first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
            part = body[first:last + 1]
            self.respond(206, part, f"bytes {first}-{first + len(part) - 1}/{len(body)}")
        else:
            self.respond(200, body)

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_POST(self) -> None:
        """DeleteObjects."""
        store, _, body = self.accept()
        (key,) = re.findall(r"<Key>(.*?)</Key>", body.decode())
        store.objects.pop(f"/bucket/{key}", None)
        self.respond(200, f"<DeleteResult><Deleted><Key>{key}</Key></Deleted></DeleteResult>".encode())


@contextlib.contextmanager
def serving(port: int) -> Iterator[Store]:
    with Store(port) as store:
        threading.Thread(target=store.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield store
        finally:
            store.shutdown()


class Node(Broker):
    """A broker with the plugin's settings and no other environment than `variables`."""

    def __init__(self, servers: Servers, plugin: dict[str, str], variables: dict[str, str]) -> None:
        settings = TIERING | {f"rsm.config.{name}": value for name, value in plugin.items()}
        super().__init__("millrace", paths.FIRST_PORT, servers.directory / f"data-{len(servers.processes)}", 1, settings)
        self.variables = variables
        servers.processes.append(self)

    def command(self) -> list[str]:
        return ["env", "-i", *(f"{name}={value}" for name, value in self.variables.items()), *super().command()]

    def run(self, words: str, data: str = "") -> None:
        subprocess.run([paths.MILLRACE, *words.split(), "-b", self.bootstrap], input=data, text=True, check=True,
                       stdout=subprocess.DEVNULL, timeout=PATIENCE)

    def start_with_topic(self) -> None:
        self.start(PATIENCE)
        self.run("topic create t -p 1")
        self.run("config set topic t remote.storage.enable=true segment.bytes=1048576")

    def write(self, segments: int) -> None:
        """Each record fills a segment."""
        for _ in range(segments):
            self.run("produce t", "x" * 600_000 + "\n")

    def local_start(self) -> int:
        request = {"replica_id": -1, "topics": [{"name": "t", "partitions": [{"timestamp": EARLIEST_LOCAL}]}]}
        with contextlib.closing(Caller(self.port)) as caller:
            return int(caller.must("ListOffsets", 8, request)["topics"][0]["partitions"][0]["offset"])

    def can_read(self, offset: int) -> bool:
        request = usual.fetch("t", offset, 1) | {"max_wait_ms": 30_000, "min_bytes": 1}
        with contextlib.closing(Caller(self.port)) as caller:
            return not errors(caller.call("Fetch", 12, request))


def has_copied(configured: Store, other: Store) -> bool:
    return bool(configured.keys("manifest") or other.requests)


def settings_win(servers: Servers) -> str:
    token_file = servers.directory / "token.json"
    token_file.write_text(json.dumps({"access_token": "first"}))
    cases = [
        (S3, "Credential=dummy/"),
        (AZURE | {"storage.azure.sas.token": "sv=2020&sig=dummy"}, "sig=dummy"),
        (AZURE | {"storage.azure.account.name": "dummy", "storage.azure.account.key": "ZHVtbXk="}, "SharedKey dummy:"),
        (GOOGLE | {"storage.gcs.credentials.json": json.dumps({"access_token": "dummy"})}, "Bearer dummy"),
        (GOOGLE | {"storage.gcs.credentials.path": str(token_file)}, "Bearer renewed"),
    ]
    for plugin, credential in cases:
        with serving(STORE_PORT) as store, serving(OTHER_PORT) as other:
            node = Node(servers, plugin, VARIABLES)
            node.start_with_topic()
            if "storage.gcs.credentials.path" in plugin:
                token_file.write_text(json.dumps({"access_token": "renewed"}))
            node.write(2)
            soon("a segment is copied", functools.partial(has_copied, store, other))
            node.kill()
            assert not other.requests, f"{plugin}: the endpoint of the environment got {other.requests[0]}"
            assert store.count(credential) == len(store.requests) and not store.count(FOREIGN), f"{plugin}: {store.requests[0]}"
    return f"{len(cases)} forms of credentials reach the configured endpoint, whatever the environment says"


def denied_objects(servers: Servers) -> str:
    servers.expect_errors(*error_lines.FAILED_REMOTE_READ, *error_lines.LOST_REMOTE_OBJECT)
    with serving(STORE_PORT) as store:
        node = Node(servers, S3, {})
        node.start_with_topic()
        node.write(3)
        soon("two copies are verified", lambda: sum(it.startswith("HEAD") and "manifest" in it for it in store.requests) >= 2)

        store.denies_reads = True
        stored, before = dict(store.objects), store.count("HEAD ")
        node.write(1)
        node.run("config set topic t local.retention.ms=1")
        soon("several rounds are denied", lambda: store.count("HEAD ") >= before + 20)
        assert node.local_start() == 0, "a local segment was deleted while its copy could not be read"
        assert {key: body for key, body in dict(store.objects).items() if not key.endswith(".probe")} == stored, "objects changed"
        assert "has lost" not in node.log.read_text(), "a revoked permission was taken for a lost object"

        lost = store.keys(".indexes")[-1]
        indexes = store.objects.pop(lost)
        store.denies_reads = False
        soon("the local retention proceeds", lambda: node.local_start() >= 3)
        offsets = [int(key.rpartition("/")[2][:20]) for key in store.keys(".indexes")]
        assert offsets[:3] == [0, 1, 2], f"{lost} was not copied again: {offsets}"

        node.stop()
        node.settings["remote.log.manager.task.interval.ms"] = "30000"  # each round forgets which copies are lost
        second_copy = store.keys(".indexes")[1]
        store.objects[lost] = indexes
        del store.objects[second_copy.removesuffix("indexes") + "log"]
        node.start(PATIENCE)
        soon("the first copy is read when the second is lost", lambda: node.can_read(1))
        soon("no probe is left", lambda: not store.keys(".probe"))
    return "a revoked permission deletes and copies nothing; an object that is lost behind a 403 is copied again, or read from another copy"


def plugin_settings(servers: Servers) -> str:
    ignored = {"storage.s3.storage.class": "STANDARD_IA", "storage.s3.path.style.access.enabled": "false", "chunk.size": "1024",
               "upload.rate.limit.bytes.per.second": "2000000", "storage.gcs.bucket.name": "other", "storage.unheard.of": FOREIGN}
    node = Node(servers, S3 | ignored, {})
    node.start(PATIENCE)
    node.kill()
    log = node.log.read_text()
    named = re.findall(r"ignored tiered storage setting.*?rsm\.config\.([\w.]+)", log)
    assert sorted(named) == sorted(ignored) and FOREIGN not in log, log

    without_endpoint = {name: value for name, value in S3.items() if name != "storage.s3.endpoint.url"}
    refused = [(S3, "storage.proxy.host", "127.0.0.1"), (S3, "key.prefx", "a/"), (S3, "key.prefix", "/a/"),
               (S3, "encryption.enable", "true"), (S3, "storage.aws.credentials.provider.class", "com.example.Own"),
               (without_endpoint, "storage.s3.endpoint.ulr", ENDPOINT), (without_endpoint, "s3.endpoint.url", ENDPOINT)]
    for plugin, name, value in refused:
        node = Node(servers, plugin | {name: value}, VARIABLES)
        node.spawn()
        node.expect_exit(*error_lines.REFUSED_START)
        until("an exit or a start", lambda node=node: not node.alive() or "Server started" in node.log.read_text(), PATIENCE, pause=0.02)
        assert not node.alive() and f"rsm.config.{name} " in node.log.read_text(), f"{name} was not refused"
    return f"{len(ignored)} settings are logged as ignored, and {len(refused)} stop the start"


def abstract_notify_socket(servers: Servers) -> str:
    name = f"millrace-test-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{name}")
        manager.settimeout(PATIENCE)
        node = Node(servers, S3, {"NOTIFY_SOCKET": f"@{name}"})
        node.spawn()
        assert manager.recv(100).strip() == b"READY=1"
        node.stop()
        assert manager.recv(100).strip() == b"STOPPING=1"
    return "a service manager in the abstract namespace is notified of the start and the stop"


def proxy_is_named(servers: Servers) -> str:
    node = Node(servers, S3, {"HTTP_PROXY": OTHER_ENDPOINT})
    package, own = "org.apache.kafka.common.security.oauthbearer", "listener.name.sasl_plaintext.oauthbearer.sasl"
    node.settings |= {"listeners": f"SASL_PLAINTEXT://{node.bootstrap}", "inter.broker.listener.name": "SASL_PLAINTEXT",
                      "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
                      f"{own}.jaas.config": f"{package}.OAuthBearerLoginModule required;",
                      f"{own}.server.callback.handler.class": f"{package}.OAuthBearerValidatorCallbackHandler",
                      "sasl.oauthbearer.jwks.endpoint.url": f"https://127.0.0.1:{STORE_PORT}/keys",
                      "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": "100"}
    node.spawn()
    node.expect_exit(*error_lines.REFUSED_START)
    soon("the start fails", lambda: not node.alive())
    assert f"proxy 127.0.0.1:{OTHER_PORT}" in node.log.read_text(), "the error does not name the proxy"
    return "a failed request for the JWKS names the proxy of the environment"


PARTS: dict[str, Callable[[Servers], str]] = {
    "bucket-credentials": settings_win,
    "bucket-403": denied_objects,
    "bucket-settings": plugin_settings,
    "jwks-proxy": proxy_is_named,
    "notify-socket": abstract_notify_socket,
}
