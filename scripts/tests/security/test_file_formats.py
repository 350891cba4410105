"""JWKS documents, JAAS configurations and stores give the same principal, or a rejection, in Kafka and Millrace.

Any of them can stop the startup. So the reference is ListenerHost.java, one JVM that opens each listener in turn with
Kafka's own classes, and Millrace starts again for each that it might refuse."""

import json
import subprocess

import pytest

import paths
from harness import KafkaNode
from harness.connection import HOST
from harness.startup import add_standalone, minimal_settings, starts
from tests.security import jaas_cases, key_cases, store_cases
from tests.security.format_cases import Files
from tests.security.format_comparison import TESTED, Result, check, listener_settings, principals, refusal

# The names become part of paths in the log, so they must not contain any of SETTING_NAMES.
GENERATORS = {
    "JWKS-documents": key_cases.documents,
    "JAAS-settings": jaas_cases.settings,
    "JAAS-files": jaas_cases.jaas_files,
    "key-stores": store_cases.key_stores,
    "trust-stores": store_cases.trust_stores,
}
SETTING_NAMES = ("ssl.", "sasl.", "jaas")


@pytest.fixture(scope="module")
def kafka_results(new_module_cluster):
    """A function that returns what Kafka's classes make of each listener in a list."""
    cluster = new_module_cluster()
    plaintext_port, controller_port, port = (cluster.reserve_port() for _ in range(3))
    roles = {
        "process.roles": "broker,controller",
        "node.id": "1",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@{HOST}:{controller_port}",
    }
    command = [*KafkaNode.java, "-cp", paths.JARS, "ListenerHost", TESTED, str(port)]

    def open_listener(settings, properties):
        print(json.dumps({"settings": settings, "properties": properties}), file=host.stdin, flush=True)
        reply = next((line.strip() for line in host.stdout if line.startswith(("started", "failed"))), None)
        assert reply, f"ListenerHost has exited: see {log.name}"
        return reply

    def result_of(listener):
        settings = roles | listener_settings(plaintext_port, [(TESTED, port, listener)], controller_port)
        reply = open_listener(settings, listener.properties)
        return Result(principals(port, listener), reply) if reply == "started" else refusal(listener, reply)

    def results_of(listeners):
        results = [result_of(listener) for listener in listeners]
        open_listener({}, {})  # fails, after which the JVM stops polling
        return results

    with (
        open(cluster.directory / "kafka.log", "w") as log,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as host,
    ):
        yield results_of
        host.kill()


def millrace_results(node, listeners, ports):
    """From one startup with all of these listeners, which have the same system properties."""
    names = [TESTED] if len(listeners) == 1 else [f"{TESTED}{number}" for number in range(len(listeners))]
    tested = list(zip(names, ports, listeners, strict=False))
    node.settings = minimal_settings(node) | listener_settings(node.port, tested)
    options = " ".join(f"-D{name}={value}" for name, value in listeners[0].properties.items())
    node.prefix = ["env", f"KAFKA_OPTS={options}"]
    if not starts(node):
        log = node.log.read_text()
        assert any(name in log for name in SETTING_NAMES), f"{listeners[0].name}: the error names no setting: {log}"
        return [refusal(listener, log) for listener in listeners]
    found = [principals(port, listener) for _, port, listener in tested]
    node.kill()
    return [Result(each, node.log.read_text()) for each in found]


def startups(listeners, kafka):
    """Lists of indexes. Listeners share a startup if they must serve as in Kafka, so that neither a refusal nor a line
    of the log is expected."""
    shared, alone = {}, []
    for index, (listener, result) in enumerate(zip(listeners, kafka, strict=True)):
        may_differ = listener.stricter or listener.lenient or any(client.stricter for client in listener.clients)
        if any(result.principals) and not may_differ:
            shared.setdefault(frozenset(listener.properties.items()), []).append(index)
        else:
            alone.append([index])
    return [*shared.values(), *alone]


@pytest.mark.long
@pytest.mark.parametrize("kind", GENERATORS)
def test_files_and_settings_are_read_as_by_kafka(cluster, directory, kafka_results, kind):
    listeners = GENERATORS[kind](Files(directory / "files"))
    kafka = kafka_results(listeners)
    node, groups = add_standalone(cluster), startups(listeners, kafka)
    ports = [cluster.reserve_port() for _ in max(groups, key=len)]
    millrace = {}
    for indexes in groups:
        millrace.update(
            zip(indexes, millrace_results(node, [listeners[index] for index in indexes], ports), strict=True)
        )
    check(listeners, kafka, [millrace[index] for index in range(len(listeners))], by_listener=True)
