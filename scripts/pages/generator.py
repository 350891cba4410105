"""Generates the reference pages from a node of the binary that TEST_BINARY names."""

from pathlib import Path

import paths
from certificates import Authority
from harness import Cluster, Connection, Node, messages, millrace, run, wait_until
from pages.compatibility_page import compatibility_page
from pages.metrics_page import metrics_page
from pages.settings_page import settings_page

MANUAL = paths.ROOT / "deploy/docs"
# A metric without a series is not exported. These appear only after `exercise`; one stands for each group.
CONDITIONAL_METRICS = (
    "millrace_dead_letters_dropped_total",
    "kafka_consumergroup_lag_sum",
    "kafka_consumergroup_members",
    "kafka_sharegroup_lag_sum",
    "kafka_log_log_size",
    "kafka_network_requestmetrics_errors_total",
    "kafka_server_produce_byte_rate",
    "kafka_server_fetch_byte_rate",
    "kafka_server_request_request_time",
    "kafka_server_socket_server_metrics_connections",
)


def start_node(cluster: Cluster) -> Node:
    """A TLS listener has metrics of its own."""
    node = cluster.add()
    node.add_listener("SSL", "SSL")
    key_store = Authority(cluster.directory / "tls").sign("node", "/CN=node")
    cluster.start(settings={"ssl.keystore.type": "PEM", "ssl.keystore.location": key_store})
    return node


def exercise(cluster: Cluster, connection: Connection, scripts: Path) -> None:
    """Gives a series to every metric that needs a topic, a group, a quota, an error or an open connection."""

    def run_script(line: str) -> None:
        name, *arguments = line.split()
        run(scripts / f"kafka-{name}.sh", "--bootstrap-server", cluster.bootstrap, *arguments)

    def all_have_series() -> bool:
        millrace("produce", "orders", "-b", cluster.bootstrap, data="one\ntwo\n")
        millrace("consume", "orders", "-b", cluster.bootstrap, "-n", 1, "-g", "billing")
        run_script("console-share-consumer --topic orders --group workers --reject --max-messages 1")
        metrics = cluster.node(1).metrics()
        return all(metrics.values(name) for name in CONDITIONAL_METRICS)

    for key in ("producer_byte_rate", "consumer_byte_rate", "request_percentage"):
        connection.checked_call("AlterClientQuotas", 1, messages.alter_quota("client-id", "millrace", key, 1e9))
    cluster.admin.create_topic("orders")
    cluster.admin.create_topic("dlq.orders", configs={"errors.deadletterqueue.group.enable": True})
    run_script("configs --alter --group workers --add-config errors.deadletterqueue.topic.name=dlq.orders")
    run_script("share-groups --reset-offsets --group workers --topic orders --to-earliest --execute")
    connection.call("Produce", 9, messages.produce("absent"))
    connection.checked_call("ApiVersions", 3, {"client_software_name": "reference", "client_software_version": "1"})
    wait_until(all_have_series, "every conditional metric has a series", backoff=0.5, retry_on=(LookupError,))


def generate(cluster: Cluster) -> dict[str, str]:
    """The pages by file name. `cluster` has no nodes yet."""
    node = start_node(cluster)
    scripts = cluster.directory / "scripts"
    millrace("generate", "scripts", scripts)
    with node.connect() as connection:  # stays open during the last scrape
        exercise(cluster, connection, scripts)
        exposition = node.http("/metrics")
    return {
        "configuration.md": settings_page(millrace("config", "--doc").stdout),
        "metrics.md": metrics_page(exposition),
        "compatibility.md": compatibility_page(node, [script.name for script in scripts.iterdir()]),
    }
