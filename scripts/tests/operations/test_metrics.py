"""Metrics, alerts and slow requests. TEST_DASHBOARDS may name a directory with other people's Grafana dashboards."""

import contextlib
import json
import os
import re
from pathlib import Path

import pytest
from confluent_kafka import Producer

import paths
from certificates import Authority
from harness import TIMEOUT, Node, messages, millrace, run, wait_until
from harness.health import probe
from harness.metrics import Metrics
from harness.share_queue import Queue

PROMTOOL = paths.SYSTEMS / "unpacked/usr/bin/promtool"
ALERTS, DASHBOARD = paths.ROOT / "deploy/alerts.yaml", paths.ROOT / "deploy/dashboard.json"
OWN_METRIC = r"(?:kafka|process|millrace|redpanda)_\w+"
# Of Confluent Server: Apache Kafka has none of them either.
COMMERCIAL = re.compile(
    r"kafka_tier_|kafka_log_log_tiersize|.*_straypartitions|.*transaction_coordinator_metrics_(?!partition_load)"
)
DAY_SECONDS = 24 * 60 * 60
SCRAPE_SECONDS = 0.3
STORAGE_ERRORS = 'kafka_network_requestmetrics_errors_total{error="KAFKA_STORAGE_ERROR"}'
EXPIRY = 'millrace_tls_certificate_expiry_timestamp_seconds{store="keystore"}'
ACTIVE_CONTROLLERS = "kafka_controller_kafkacontroller_activecontrollercount"
# For each alert, its series with and without the fault, as a start and a step for each minute.
FAULTS = {
    "CompactionBehind": {"kafka_log_logcleanermanager_time_since_last_run_ms": ("4000000+0", "15000+0")},
    "PartitionsUncleanable": {"kafka_log_logcleanermanager_uncleanable_partitions_count": ("1+0", "0+0")},
    "ScrapeWithoutCredentials": {"millrace_metrics_names_hidden": ("1+0", "0+0")},
    "VoterMissing": {"millrace_quorum_missing_voters": ("1+0", "0+0")},
    "BrokerFenced": {
        "kafka_controller_kafkacontroller_fencedbrokercount": ("1+0", "1+0"),
        ACTIVE_CONTROLLERS: ("1+0", "0+0"),
    },
    "BrokerSick": {'millrace_log_dir_sick{cause="slow_disk"}': ("1+0", "0+0")},
    "SlowCommits": {
        'millrace_log_dir_write_seconds_total{purpose="journal"}': ("0+60", "0+60"),
        'millrace_log_dir_writes_total{purpose="journal"}': ("0+200", "0+20000"),
    },
    "ReassignmentStuck": {"millrace_reassignment_remaining_bytes": ("9000+1", "9000-1")},
    "ThrottleLeftBehind": {
        "millrace_replication_throttle_bytes_per_second": ("1024+0", "1024+0"),
        "kafka_server_replicamanager_reassigningpartitions": ("0+0", "1+0"),
    },
    "CertificateExpiring": {EXPIRY: (f"{5 * DAY_SECONDS}+0", f"{30 * DAY_SECONDS}+0")},
    "CertificateExpired": {EXPIRY: ("60+0", f"{DAY_SECONDS}+0")},
    "AuthenticationsFail": {"kafka_server_socket_server_metrics_failed_authentication_total": ("0+60", "0+1")},
    "ClientsThrottled": {"millrace_throttle_time_seconds_total": ("0+60", "0+1")},
    "MemoryShort": {"millrace_memory_pressure": ("1+0", "0+0")},
    "MemoryExhausted": {"millrace_memory_pressure": ("2+0", "1+0")},
    "UncleanElection": {"kafka_controller_controllerstats_uncleanleaderelections_total": ("0+1", "7+0")},
    "DiskFull": {"redpanda_storage_disk_free_space_alert": ("2+0", "1+0")},
    "ServerErrors": {STORAGE_ERRORS: ("0+1", "7+0")},
}
# These alerts fire when their metric vanishes.
ABSENCES = {
    "NoActiveController": ACTIVE_CONTROLLERS,
    "NoBrokerMetrics": "kafka_server_replicamanager_underminisrpartitioncount",
}


@pytest.fixture
def node_type():
    """Kafka has no HTTP port."""
    return Node


def scrape(cluster):
    return "".join(node.http("/metrics") for node in cluster.nodes if node.alive())


def total(cluster, name, **labels):
    return sum(Metrics(scrape(cluster)).values(name, **labels))


def wait_for_total(cluster, expected, name, **labels):
    what = f"{name} is {expected}"
    wait_until(
        lambda: total(cluster, name, **labels) == expected, what, backoff=SCRAPE_SECONDS, retry_on=(LookupError,)
    )


def check_exposition(node):
    """promtool dislikes the unit in one name, which is Kafka's and which dashboards query."""
    text = node.http("/metrics").replace("time_since_last_run_ms", "time_since_last_run")
    run(PROMTOOL, "check", "metrics", data=text)


def queries(file):
    text = file.read_text()
    in_json = [json.loads(query) for query in re.findall(r'"expr": *("(?:\\.|[^"\\])*")', text)]
    return "\n".join(in_json + re.findall(r" expr: (.*)", text))


def selectors_without_series(file, scraped):
    series = Metrics(scraped).series()

    def has_series(name, matchers):
        equal = dict(re.findall(r'\b(request|clientid)="(\w+)"', matchers))
        named = set(re.findall(r"\b(topic|partition|consumergroup|quantile|user|client_id|error)\b *[=!]", matchers))
        return any(equal.items() <= labels.items() and named <= labels.keys() for key, labels in series if key == name)

    selectors = re.findall(rf"(?<![\w$])({OWN_METRIC})(\{{[^}}]*\}})?", queries(file))
    selectors = [(name, matchers) for name, matchers in selectors if not COMMERCIAL.match(name)]
    assert selectors, f"{file} has no queries"
    return {name + matchers for name, matchers in selectors if not has_series(name, matchers)}


def test_a_node_without_its_quorum_is_alive_but_not_ready(cluster):
    first, *others = (cluster.add() for _ in range(3))
    cluster.configure()
    first.spawn()
    wait_until(lambda: probe(first, "/healthz").status == 200, "the node is alive")
    assert probe(first, "/readyz") == (503, "it is starting\n")
    cluster.launch(*others)
    first.wait_until_ready()


def use_every_feature(cluster):
    """Of those that the dashboards show. 300 records are produced to `seen`, and a group consumes 100."""
    key_store = Authority(cluster.directory / "tls").sign("node", "/CN=node")
    first = cluster.add(settings={"ssl.keystore.type": "PEM", "ssl.keystore.location": key_store})
    first.add_listener("SSL", "SSL")
    cluster.start(2, settings={"offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1})
    for key in ("producer_byte_rate", "consumer_byte_rate", "request_percentage"):
        cluster.admin.checked_call("AlterClientQuotas", 1, messages.alter_quota("client-id", "millrace", key, 1e9))
    millrace("topic", "create", "seen", "-p", 3, "-r", 3, "-b", first.address)
    lines = "".join(f"{number}:value\n" for number in range(300))
    millrace("produce", "seen", "-k", ":", "-b", first.address, data=lines)
    millrace("consume", "seen", "-n", 100, "-g", 'odd\n"group"', "-b", first.address)
    cluster.admin.call("Produce", 9, messages.produce("absent"))


@pytest.mark.needs("systems")
def test_the_metrics_have_the_counted_values_and_every_series_of_the_dashboard_and_alerts(cluster):
    use_every_feature(cluster)
    wait_for_total(cluster, 200, "kafka_consumergroup_lag_sum", consumergroup=r"odd\n\"group\"")
    assert total(cluster, "kafka_server_brokertopicmetrics_messagesin_total", topic="seen") == 300
    assert total(cluster, "kafka_topic_partition_current_offset", topic="seen") == 300
    produced_bytes = total(cluster, "kafka_server_brokertopicmetrics_bytesin_total", topic="seen")
    assert total(cluster, "kafka_log_log_size", topic="seen") == 3 * produced_bytes > 0
    wait_for_total(cluster, 1, ACTIVE_CONTROLLERS)

    for node in cluster.nodes:
        check_exposition(node)
    files = [ALERTS, DASHBOARD]
    if others := os.environ.get("TEST_DASHBOARDS"):
        files += sorted(Path(others).glob("*.json"))
        assert len(files) > 2, f"{others} has no dashboard"
    scraped = scrape(cluster)
    unmatched = {file.name: selectors_without_series(file, scraped) for file in files}
    assert not any(unmatched.values()), unmatched

    cluster.node(3).kill()
    wait_for_total(cluster, 3, "kafka_server_replicamanager_underreplicatedpartitions")
    assert total(cluster, "kafka_server_replicamanager_isrshrinks_total") >= 3


def alert_test(alert, fires, **jobs):
    """For promtool. Each job has series with their values."""

    def with_job(series, job):
        metric, _, labels = series.removesuffix("}").partition("{")
        return f'{metric}{{job="{job}",{labels}}}'

    inputs = [
        {"series": with_job(series, job), "values": values}
        for job, own_series in jobs.items()
        for series, values in own_series.items()
    ]
    check = {
        "expr": f'count(ALERTS{{alertname="{alert}", alertstate="firing"}})',
        "eval_time": "90m",
        "exp_samples": [{"labels": "{}", "value": 1}] if fires else [],
    }
    return {"interval": "1m", "input_series": inputs, "promql_expr_test": [check]}


@pytest.mark.needs("systems")
def test_each_alert_fires_on_its_fault_and_neither_without_it_nor_for_another_job(directory):
    run(PROMTOOL, "check", "rules", ALERTS)
    tests = []
    for alert, series in FAULTS.items():
        faulty = {name: f"{values}x90" for name, (values, _) in series.items()}
        normal = {name: f"{values}x90" for name, (_, values) in series.items()}
        tests.append(alert_test(alert, True, millrace=faulty))
        tests.append(alert_test(alert, False, millrace=normal, other=faulty))
    for alert, metric in ABSENCES.items():
        present, vanished = {metric: "1+0x90"}, {metric: "1+0x70 stale"}
        tests.append(alert_test(alert, True, millrace=vanished, other=present))
        tests.append(alert_test(alert, False, millrace=present, other=present))
    file = directory / "alerts-test.json"
    file.write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": tests}))
    run(PROMTOOL, "test", "rules", file)


def test_every_selector_of_the_alerts_names_the_job():
    selectors = re.findall(rf'\b(up|{OWN_METRIC})\b(\{{job="millrace")?', queries(ALERTS))
    assert selectors
    assert [name for name, job in selectors if not job] == []


def test_the_series_beyond_the_limit_add_up_in_one(cluster):
    [node] = cluster.start(settings={"millrace.metrics.series.max": 100})
    for half in (range(100), range(100, 200)):
        request = messages.create_topics(*(f"t{number}" for number in half), partitions=50)
        cluster.admin.checked_call("CreateTopics", 7, request)
    wait_for_total(cluster, 10_000, "kafka_topic_partition_replicas")
    assert len(node.metrics().values("kafka_topic_partition_replicas")) == 101


@pytest.mark.needs("systems")
def test_the_metrics_that_librdkafka_pushes_are_exported(cluster):
    [node] = cluster.start()
    millrace("config", "set", "client-metrics", "all", "metrics=*", "interval.ms=500", "-b", node.address)
    with contextlib.closing(Producer(cluster.client_config() | {"client.id": "pusher"})) as producer:
        producer.produce("pushed", b"value")
        assert producer.flush(TIMEOUT) == 0
        wait_until(
            lambda: node.metric("kafka_client_producer_node_request_latency_max", client_id="pusher") > 0,
            "the client's metrics are exported",
            retry_on=(LookupError,),
        )
        check_exposition(node)


def test_the_lag_of_a_share_group_is_exported(cluster):
    [node] = cluster.start()
    queue = Queue(cluster, "jobs")
    queue.begin()
    queue.write(range(7))
    wait_for_total(cluster, 7, "kafka_sharegroup_lag_sum")
    assert node.metrics().values("kafka_sharegroup_lag_sum") == [7]


def test_a_slow_request_is_logged_with_its_phases_and_an_escaped_client_id(cluster):
    [node] = cluster.start(settings={"millrace.slow.request.ms": 0})

    def is_logged():
        with node.connect(client_id="a\nb") as connection:
            connection.call("Metadata", 12, {"topics": None})
        return node.log_lines(r'slow \w+ total_ms=\d+ queue_ms=\d+ local_ms=\d+ remote_ms=\d+ .*client_id="a\\nb"')

    wait_until(is_logged, "a request is logged")
