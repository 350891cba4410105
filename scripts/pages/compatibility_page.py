"""Arranges the APIs of a node and the names of the scripts as deploy/docs/compatibility.md."""

from collections.abc import Iterator

from harness import Connection, Node
from harness.connection import API_KEYS
from pages.page_text import page, table
from pages.script_differences import DIFFERENCES

# Kafka's scripts, by the reason.
NOT_REPLACED = {
    "Kafka Connect runs connectors, which are JVM classes": [
        "connect-distributed",
        "connect-standalone",
        "connect-mirror-maker",
        "connect-plugin-path",
        "connect-internal-topics",
    ],
    "They run JVM classes": ["kafka-run-class", "trogdor"],
    "Millrace has no JMX: see [monitoring.md](monitoring.md)": ["kafka-jmx"],
    "It shows Java objects. `kafka-dump-log.sh --cluster-metadata-decoder` prints the records of a snapshot": [
        "kafka-metadata-shell"
    ],
    "Kafka has deprecated it": ["kafka-replica-verification"],
    "They test the Java client's share consumer": ["kafka-share-consumer-perf-test", "kafka-verifiable-share-consumer"],
}


def api_versions(port: int) -> dict[int, str]:
    with Connection(port) as connection:
        apis = connection.checked_call("ApiVersions", 0, {})["api_keys"]
    ranges = {api["api_key"]: (api["min_version"], api["max_version"]) for api in apis}
    return {key: str(low) if low == high else f"{low} to {high}" for key, (low, high) in ranges.items()}


def api_tables(node: Node) -> Iterator[str]:
    of_broker, of_controller = api_versions(node.port).items(), api_versions(node.controller_port).items()
    names = {key: name for name, key in API_KEYS.items()}
    for listeners, apis in (
        ("Broker listeners", of_broker - of_controller),
        ("Both kinds of listener", of_broker & of_controller),
        ("Controller listeners", of_controller - of_broker),
    ):
        yield f"### {listeners}"
        yield table(["key", "API", "versions"], [[str(key), names[key], versions] for key, versions in sorted(apis)])


def compatibility_page(node: Node, scripts: list[str]) -> str:
    not_replaced = [[", ".join(f"`{name}.sh`" for name in names), reason] for reason, names in NOT_REPLACED.items()]
    differences = [
        [", ".join(f"`kafka-{name}`" for name in difference.scripts) or "all", difference.description]
        for difference in DIFFERENCES
    ]
    return page(
        "Kafka compatibility",
        "[differences.md](differences.md) lists the known differences from Apache Kafka.",
        "## APIs",
        "The versions that `ApiVersions` advertises with the default settings. "
        "They include most of those that Kafka 4 removed:\n"
        "see [old-clients.md](old-clients.md).",
        *api_tables(node),
        "## Tools",
        "The binary acts as these scripts, without a JVM: see [kafka-scripts.md](kafka-scripts.md).",
        "\n".join(f"* `{name}`" for name in sorted(scripts)),
        "For these, use Apache Kafka's own:",
        table(["script", "reason"], not_replaced),
        "### Differences in the output",
        "`scripts/tests/commands` compares standard output and exit code with those of Kafka's scripts, "
        "and accepts only these differences.\n"
        "[kafka-scripts.md](kafka-scripts.md#behaviour-that-differs-from-kafkas) lists the differences in behaviour.",
        table(["scripts", "difference"], differences),
    )
