"""Generates deploy/docs/configuration.md, metrics.md and compatibility.md from the binary that TEST_BINARY names."""
import argparse
import difflib
import fnmatch
import glob
import re
import sys
from collections import defaultdict
from collections.abc import Iterator

import paths
import usual
from caller import KEYS, Caller, soon
from certificates import Authority
from dead_letters import DeadLetterQueue, numbered
from node_access import HTTP, http, millrace, output, scrape, values
from page_text import page, table
from queues import SMALL, Queue
from script_differences import DIFFERENCES
from servers import Servers
from settings_page import settings_page

NOT_REPLACED = {
    "connect-distributed connect-standalone connect-mirror-maker connect-plugin-path connect-internal-topics":
        "Kafka Connect runs connectors, which are JVM classes",
    "kafka-run-class trogdor": "They run JVM classes",
    "kafka-jmx": "Millrace has no JMX: see [monitoring.md](monitoring.md)",
    "kafka-metadata-shell": "It shows Java objects. `kafka-dump-log.sh --cluster-metadata-decoder` prints the records of a snapshot",
    "kafka-replica-verification": "Kafka has deprecated it",
    "kafka-share-consumer-perf-test kafka-verifiable-share-consumer": "They test the Java client's share consumer",
}
CONTROLLER_PORT = paths.FIRST_PORT + 1
TLS_PORT = paths.FIRST_PORT + 2
SETTINGS = SMALL | {
    "millrace.http.listener": HTTP,
    "group.initial.rebalance.delay.ms": 0,
    "listeners": f"PLAINTEXT://127.0.0.1:{paths.FIRST_PORT},CONTROLLER://127.0.0.1:{CONTROLLER_PORT},SSL://127.0.0.1:{TLS_PORT}",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
    "ssl.keystore.type": "PEM",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": f"1@127.0.0.1:{CONTROLLER_PORT}",
}
# A metric without a series is not exported. These appear only after `exercise`; one stands for each group.
CONDITIONAL_METRICS = ("millrace_dead_letters_dropped_total",
                       "kafka_consumergroup_lag_sum", "kafka_consumergroup_members", "kafka_sharegroup_lag_sum", "kafka_log_log_size",
                       "kafka_network_requestmetrics_errors_total", "kafka_server_produce_byte_rate", "kafka_server_fetch_byte_rate",
                       "kafka_server_request_request_time", "kafka_server_socket_server_metrics_connections")
# Clients name the metrics that they push, so the page has no row for this name and this help text.
PUSHED_METRICS = re.compile(r"kafka_client_.*|.*KIP-714.*")
# The sections of the page, by the first word of a metric's name.
METRIC_SECTIONS = {"millrace": "Millrace's own", "process": "The process", "kafka": "Kafka's names", "redpanda": "Redpanda's names"}
HISTOGRAM_SUFFIX = re.compile(r"_(bucket|sum|count)$")
# In Rust source: a comment, a character or a string. Only the string is captured.
RUST_STRING = re.compile(r'''//.*|'(?:\\.|[^'\\])'|"((?:\\.|[^"\\])*)"''')
HELP_TEXT = re.compile(r"[A-Z0-9{].* .*\.")
METRIC_NAME = re.compile(r"\b(?:kafka|millrace|process|redpanda)_[\w{}]+")


def exercise(port: int, admin: Caller) -> None:
    """Gives a series to every metric that needs a topic, a group, a quota, an error or an open connection."""
    bootstrap = f"127.0.0.1:{port}"
    for key in ("producer_byte_rate", "consumer_byte_rate", "request_percentage"):
        admin.must("AlterClientQuotas", 1, usual.quota("client-id", "millrace", key, 1e9))
    millrace(bootstrap, "topic create orders")
    queue = Queue(port, "jobs")
    queue.begin()
    queue.write(range(2))
    rejecting = DeadLetterQueue(port)
    rejecting.produce(numbered(1))
    rejecting.reject(1)
    admin.call("Produce", 9, usual.produce("absent"))
    admin.must("ApiVersions", 3, {"client_software_name": "reference", "client_software_version": "1"})

    def all_have_series() -> bool:
        millrace(bootstrap, "produce orders", data="one\ntwo\n")
        millrace(bootstrap, "consume orders -n 1 -g billing")
        series = scrape()
        return all(values(series, name) for name in CONDITIONAL_METRICS)

    soon("every conditional metric has a series", all_have_series)


def strings_of_metric_definitions() -> set[str]:
    """Returns the string literals of the Rust files that write metrics, without their tests."""
    sources = [file.read_text().partition("#[cfg(test)]\nmod tests {")[0] for file in (paths.ROOT / "broker").rglob("*.rs")]
    return {text for source in sources if "&mut Exposition" in source for text in RUST_STRING.findall(source)}


def as_pattern(template: str) -> str:
    """Converts a Rust format string to a pattern for fnmatch."""
    return re.sub(r"\{\w*\}", "*", glob.escape(template))


def undocumented_metrics(names: set[str], help_texts: set[str]) -> list[str]:
    """Returns the names of metrics or labels, and the help texts, that the source defines and the page lacks.

    Many names and texts are assembled at run time, so `{...}` matches anything and a name may be a prefix.
    The help text identifies those metrics."""
    strings = {text for text in strings_of_metric_definitions() if not PUSHED_METRICS.fullmatch(text)}
    defined_help = {text for text in strings if HELP_TEXT.fullmatch(text)}
    texts_of = {template: set(fnmatch.filter(help_texts, as_pattern(template))) for template in defined_help}
    if unknown := help_texts.difference(*texts_of.values()):
        sys.exit(f"cannot find where these metrics are defined; update strings_of_metric_definitions: {sorted(unknown)}")
    defined_names = {name for text in strings - defined_help for name in METRIC_NAME.findall(text)}
    absent = [name for name in defined_names if not fnmatch.filter(names, as_pattern(name) + "*")]
    return sorted([*absent, *(template for template, texts in texts_of.items() if not texts)])


def with_unusual_type(name: str, kind: str) -> str:
    """Returns the name, and the type too unless the page's introduction implies it."""
    usual_type = "counter" if name.endswith("_total") else "untyped" if name.startswith("kafka_") else "gauge"
    return f"`{name}`" if kind == usual_type else f"`{name}` ({kind})"


def metrics_page(exposition: str) -> str:
    described = re.findall(r"(?m)^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)$", exposition)
    names = {name for name, _, _ in described}
    labels: defaultdict[str, set[str]] = defaultdict(set)
    for series, text in re.findall(r"(?m)^(\w+)\{(.*)\} \S+$", exposition):
        name = series if series in names else HISTOGRAM_SUFFIX.sub("", series)
        labels[name] |= set(re.findall(r'(\w+)="(?:\\.|[^"\\])*"', text))
    if missing := undocumented_metrics(names.union(*labels.values()), {meaning for _, meaning, _ in described}):
        sys.exit(f"metrics.md would lack these metrics, which have no series; give them one in `exercise`: {missing}")
    aliases: dict[str, dict[tuple[str, str], list[str]]] = {prefix: defaultdict(list) for prefix in METRIC_SECTIONS}
    for name, meaning, kind in sorted(described):
        aliases[name.partition("_")[0]][", ".join(sorted(labels[name])), meaning].append(with_unusual_type(name, kind))
    sections = []
    for prefix, heading in METRIC_SECTIONS.items():
        rows = [[", ".join(listed), *description] for description, listed in aliases[prefix].items()]
        sections += [f"## {heading}", table(["name", "labels", "meaning"], rows)]
    return page(
        "Metrics reference",
        "The metrics at `/metrics` of a node that is broker and controller. A metric without a series, such as the lag while there\n"
        "is no group, is left out of the response. Metrics that clients push (`kafka_client_*`) are named by the clients.\n"
        "[monitoring.md](monitoring.md) has the port, the dashboard and the alerts.",
        "The names in one row are aliases. Unless a type is given, a name that ends with `_total` is a counter, the other `kafka_*` are\n"
        "untyped, and the rest are gauges.",
        *sections)


def api_versions(port: int) -> dict[int, str]:
    apis = Caller(port).must("ApiVersions", 0, {})["api_keys"]
    ranges = {api["api_key"]: (api["min_version"], api["max_version"]) for api in apis}
    return {key: str(low) if low == high else f"{low} to {high}" for key, (low, high) in ranges.items()}


def api_tables(port: int) -> Iterator[str]:
    of_broker, of_controller = api_versions(port).items(), api_versions(CONTROLLER_PORT).items()
    names = {key: name for name, key in KEYS.items()}
    for listeners, apis in (("Broker listeners", of_broker - of_controller), ("Both kinds of listener", of_broker & of_controller),
                            ("Controller listeners", of_controller - of_broker)):
        yield f"### {listeners}"
        yield table(["key", "API", "versions"], [[str(key), names[key], versions] for key, versions in sorted(apis)])


def compatibility_page(servers: Servers, port: int) -> str:
    links = servers.directory / "links"
    links.mkdir()
    output(paths.MILLRACE, "generate", "scripts", links)
    return page(
        "Kafka compatibility",
        "[differences.md](differences.md) lists the known differences from Apache Kafka.",
        "## APIs",
        "The versions that `ApiVersions` advertises with the default settings. They include most of those that Kafka 4 removed:\n"
        "see [old-clients.md](old-clients.md).",
        *api_tables(port),
        "## Tools",
        "The binary acts as these scripts, without a JVM: see [kafka-scripts.md](kafka-scripts.md).",
        "\n".join(f"* `{link.name}`" for link in sorted(links.iterdir())),
        "For these, use Apache Kafka's own:",
        table(["script", "reason"], [[", ".join(f"`{name}.sh`" for name in names.split()), why] for names, why in NOT_REPLACED.items()]),
        "### Differences in the output",
        "`scripts/test-scripts` compares standard output and exit code with those of Kafka's scripts, and accepts only these differences.\n"
        "[kafka-scripts.md](kafka-scripts.md#behaviour-that-differs-from-kafkas) lists the differences in behaviour.",
        table(["scripts", "difference"], [[", ".join(f"`kafka-{name}`" for name in difference.scripts) or "all", difference.description]
                                          for difference in DIFFERENCES]))


def generate() -> dict[str, str]:
    with Servers("reference-pages", argparse.Namespace(kind="millrace", shards=2)) as servers:
        keys = Authority(servers.directory / "tls").sign("node", "/CN=node")
        port = servers.broker(settings=SETTINGS | {"ssl.keystore.location": keys}).port
        admin = Caller(port)  # stays connected during the last scrape
        exercise(port, admin)
        return {"configuration.md": settings_page(output(paths.MILLRACE, "config", "--doc")),
                "metrics.md": metrics_page(http("/metrics")[1]),
                "compatibility.md": compatibility_page(servers, port)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a page is stale")
    only_checks = parser.parse_args().check
    stale = []
    for name, text in generate().items():
        file = paths.ROOT / "deploy" / "docs" / name
        if not only_checks:
            file.write_text(text)
        elif (committed := file.read_text()) != text:
            sys.stdout.writelines(difflib.unified_diff(committed.splitlines(True), text.splitlines(True), name, "generated", n=0))
            stale.append(name)
    if stale:
        sys.exit(f"stale: {', '.join(stale)}; run scripts/reference-pages")
    print("the reference pages are current")


if __name__ == "__main__":
    main()
