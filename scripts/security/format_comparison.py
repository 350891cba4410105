"""Tokens, JWKS documents, JAAS configurations and stores get the same principal, or a rejection, from Apache Kafka and Millrace.

Both run in each part, and the same clients connect to both. For tokens and keys the reference is one Kafka broker with a listener for each
configuration. A JWKS document, a JAAS configuration or a store can stop the start, so Millrace starts once for each, and the reference is
ListenerHost.java: one JVM that opens each listener with Kafka's own classes."""
import collections
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import queue
import shutil
import ssl
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from unittest import mock

import error_lines
import jaas_cases
import paths
import store_cases
import token_cases
from caller import PATIENCE, Caller, LoginFailed
from format_cases import Client, Files, Listener
from logins import Login
from servers import Servers

from broker import Broker

Generator = Callable[[Files], list[Listener]]
# The principal of each client of a listener; None for a rejection.
Principals = list[str | None]
TESTED = "TESTED"
KAFKA_PORT = paths.FIRST_PORT
# Each node has this many ports: PLAINTEXT, CONTROLLER and the listeners under test.
NODE_PORTS, FIRST_TESTED = 10, 2
PARALLEL_NODES = 3
ALLOWED_URLS = "org.apache.kafka.sasl.oauthbearer.allowed.urls"


@dataclasses.dataclass(frozen=True)
class Result:
    principals: Principals
    log: str


class Node(Broker):
    """Millrace with Java's system properties."""

    def __init__(self, port: int, directory: pathlib.Path, shards: int, listener: Listener) -> None:
        super().__init__("millrace", port, directory, shards, node_settings("millrace", port, {TESTED: listener}))
        self.options = " ".join(f"-D{name}={value}" for name, value in listener.properties.items())

    def command(self) -> list[str]:
        return ["env", f"KAFKA_OPTS={self.options}", *super().command()]


def node_settings(kind: str, port: int, listeners: Mapping[str, Listener]) -> dict[str, str]:
    addresses = [f"PLAINTEXT://127.0.0.1:{port}"]
    addresses += [f"{name}://127.0.0.1:{port + offset}" for offset, name in enumerate(listeners, FIRST_TESTED)]
    protocols = ["PLAINTEXT:PLAINTEXT", "CONTROLLER:PLAINTEXT", *(f"{name}:{listener.protocol}" for name, listener in listeners.items())]
    controller = [f"CONTROLLER://127.0.0.1:{port + 1}"] if kind == "kafka" else []
    own = {f"listener.name.{name.lower()}.{key}": str(value)
           for name, listener in listeners.items() for key, value in listener.settings.items()}
    return {"listeners": ",".join(addresses + controller), "advertised.listeners": ",".join(addresses),
            "listener.security.protocol.map": ",".join(protocols), "inter.broker.listener.name": "PLAINTEXT",
            "delegation.token.secret.key": "secret", "connection.failed.authentication.delay.ms": "0", **own}


def tls_context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    return context


def principal(port: int, protocol: str, client: Client) -> str | None:
    """The owner of a new delegation token is the principal of the connection."""
    if isinstance(client.credential, Login):
        caller = Caller(port, client.credential, tls_context() if protocol == "SASL_SSL" else None)
    else:
        context = tls_context()
        context.load_cert_chain(client.credential)
        caller = Caller(port, tls=context)
    with contextlib.closing(caller):
        try:
            caller.connected(PATIENCE)
            response = caller.call("CreateDelegationToken", 2, {"renewers": [], "max_lifetime_ms": -1})
        except (LoginFailed, ssl.SSLError, ConnectionResetError) as failure:
            response = {"": str(failure)}
    assert not response.get("error_code") and "no answer within" not in response.get("", ""), f"{client.name}: {response}"
    return response.get("principal_name")


def principals(port: int, listener: Listener) -> Principals:
    return [principal(port, listener.protocol, client) for client in listener.clients]


def on_one_broker(servers: Servers, kind: str, port: int, listeners: Sequence[Listener]) -> list[Result]:
    settings = node_settings(kind, port, {f"{TESTED}{number}": listener for number, listener in enumerate(listeners)})
    urls = ",".join(listener.properties[ALLOWED_URLS] for listener in listeners if listener.properties)
    broker = Broker(kind, port, servers.directory / kind, servers.options.shards, settings)
    servers.processes.append(broker)
    with mock.patch.dict(os.environ, JAVA_TOOL_OPTIONS=f"-D{ALLOWED_URLS}={urls} -XX:TieredStopAtLevel=1"):
        broker.start(3 * PATIENCE)
    found = [principals(port + offset, listener) for offset, listener in enumerate(listeners, FIRST_TESTED)]
    broker.kill()
    return [Result(each, broker.log.read_text()) for each in found]


def on_kafka_classes(servers: Servers, listeners: Sequence[Listener]) -> list[Result]:
    port, results = KAFKA_PORT + FIRST_TESTED, []
    command = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", paths.JARS, "ListenerHost", TESTED, str(port)]
    roles = {"process.roles": "broker,controller", "node.id": "1", "controller.listener.names": "CONTROLLER",
             "controller.quorum.voters": f"1@127.0.0.1:{KAFKA_PORT + 1}"}
    with (open(servers.directory / "kafka.log", "w") as log,
          subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as host):
        assert host.stdin and host.stdout
        try:
            for listener in listeners:
                settings = roles | node_settings("kafka", KAFKA_PORT, {TESTED: listener})
                print(json.dumps({"settings": settings, "properties": listener.properties}), file=host.stdin, flush=True)
                reply = next((line.strip() for line in host.stdout if line.startswith(("started", "failed"))), None)
                assert reply, f"ListenerHost has ended: see {log.name}"
                results.append(Result(principals(port, listener) if reply == "started" else [None] * len(listener.clients), reply))
        finally:
            host.kill()
    return results


def on_own_node(directory: pathlib.Path, port: int, shards: int, listener: Listener) -> Result:
    node = Node(port, directory, shards, listener)
    try:
        node.start(PATIENCE)
        return Result(principals(port + FIRST_TESTED, listener), node.log.read_text())
    except RuntimeError:
        node.expect_exit(*error_lines.REFUSED_START)
        log = node.log.read_text()
        is_refused = node.process is not None and (node.process.poll() or 0) > 0 and "panicked" not in log
        assert is_refused and any(name in log for name in ("ssl.", "sasl.", "jaas")), f"{listener.name}: the error names no setting: {log}"
        return Result([None] * len(listener.clients), log)
    finally:
        node.kill()
        # Every node preallocates its journals, and there are hundreds of nodes. The log is outside this directory.
        shutil.rmtree(directory, ignore_errors=True)


def differences(listener: Listener, kafka: Result, millrace: Result) -> Iterator[tuple[str, str]]:
    """The outcome for each client, with a description."""
    for client, theirs, ours in zip(listener.clients, kafka.principals, millrace.principals, strict=True):
        stricter = client.stricter or listener.stricter
        if theirs == ours:
            outcome = "rejected" if ours is None else "accepted"
        elif ours is None and stricter and stricter in millrace.log:
            outcome = "only by Kafka"
        elif not any(kafka.principals) and listener.lenient and listener.lenient in millrace.log:
            outcome = "only by Millrace"
        else:
            outcome = "wrong"
        cause = f" ({kafka.log[:200]})" if kafka.log.startswith("failed") else ""
        yield outcome, f"{listener.name}, {client.name}: Kafka {theirs!r}{cause}, Millrace {ours!r}"


def summary(servers: Servers, kinds: Mapping[str, list[Listener]], kafka: Sequence[Result], millrace: Sequence[Result],
            by_listener: bool) -> str:
    """A case is a client or, `by_listener`, a listener with all its clients. Every outcome is written to outcomes.txt."""
    results, lines, sentences = zip(kafka, millrace, strict=True), [], []
    order = ["wrong", "only by Millrace", "only by Kafka", "accepted", "rejected"]
    for kind, listeners in kinds.items():
        counts: collections.Counter[str] = collections.Counter()
        for listener in listeners:
            found = list(differences(listener, *next(results)))
            lines += [f"{outcome}: {kind}: {description}" for outcome, description in found]
            outcomes = [outcome for outcome, _ in found]
            counts.update([min(outcomes, key=order.index)] if by_listener else outcomes)
        assert counts["accepted"] and counts["rejected"], f"{kind}: the cases do not tell acceptance from rejection: {counts}"
        totals = ", ".join(f"{counts[outcome]} {outcome}" for outcome in reversed(order) if counts[outcome])
        sentences.append(f"{counts.total()} {kind} ({totals})")
    (servers.directory / "outcomes.txt").write_text("".join(f"{line}\n" for line in lines))
    wrong = [line for line in lines if line.startswith("wrong")]
    assert not wrong, "\n".join(["; ".join(sentences), *wrong])
    return "; ".join(sentences)


def generate(servers: Servers, generators: Mapping[str, Generator]) -> tuple[dict[str, list[Listener]], list[Listener]]:
    """The listeners by kind, and all of them."""
    files = Files(servers.directory / "files")
    kinds = {kind: generator(files) for kind, generator in generators.items()}
    return kinds, [listener for listeners in kinds.values() for listener in listeners]


def compare_tokens(servers: Servers) -> str:
    kinds, listeners = generate(servers, {"tokens": token_cases.tokens, "keys": token_cases.keys})
    # Without the waivers Kafka does not start. Millrace warns, and rejects the tokens that have an audience.
    waived = next(listener for listener in listeners if token_cases.WAIVERS.keys() <= listener.settings.keys())
    without_waivers = {name: value for name, value in waived.settings.items() if name not in token_cases.WAIVERS}
    *millrace, unwaived = on_one_broker(servers, "millrace", KAFKA_PORT + NODE_PORTS,
                                        [*listeners, dataclasses.replace(waived, settings=without_waivers)])
    assert unwaived.principals[:2] == [None, "alice"], unwaived.principals
    seen = summary(servers, kinds, on_one_broker(servers, "kafka", KAFKA_PORT, listeners), millrace, by_listener=False)
    for name in ("audience", "issuer"):
        warnings = [line for line in millrace[0].log.splitlines() if f"sasl.oauthbearer.expected.{name} is not set" in line]
        assert len(warnings) == 1, f"one listener has no expected {name}, and the warnings are {warnings}"
    assert all(f'kid="{kid}"' in millrace[0].log for kid in ("Ed448", "RSA of 1024 bits")), "a skipped key is not logged"
    return seen


def compare_files(servers: Servers) -> str:
    kinds, listeners = generate(servers, {
        "JWKS documents": token_cases.documents, "JAAS settings": jaas_cases.settings, "JAAS files": jaas_cases.jaas_files,
        "key stores": store_cases.key_stores, "trust stores": store_cases.trust_stores})
    free_ports: queue.Queue[int] = queue.Queue()
    # More ports than nodes: the kernel closes a listener a moment after its process has ended.
    for slot in range(1, 3 * PARALLEL_NODES):
        free_ports.put(KAFKA_PORT + slot * NODE_PORTS)

    def on_millrace(number: int) -> Result:
        port = free_ports.get()
        try:
            return on_own_node(servers.directory / f"node-{number}", port, servers.options.shards, listeners[number])
        finally:
            free_ports.put(port)

    with concurrent.futures.ThreadPoolExecutor(PARALLEL_NODES) as pool:
        kafka = pool.submit(on_kafka_classes, servers, listeners)
        millrace = list(pool.map(on_millrace, range(len(listeners))))
    return summary(servers, kinds, kafka.result(), millrace, by_listener=True)


PARTS: dict[str, Callable[[Servers], str]] = {
    "compare-tokens": compare_tokens,
    "compare-files": compare_files,
}
