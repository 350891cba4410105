"""Metrics, health checks and slow requests. TEST_DASHBOARDS may name a directory with other people's Grafana dashboards."""
import json
import os
import pathlib
import re

import confluent_kafka
import paths
import usual
from caller import Caller, soon
from certificates import Authority
from cluster import Cluster
from node_access import HTTP, HTTP_PORT, Series, http, millrace, output, scrape, values
from queues import SMALL, Queue
from servers import Servers, main

PROMTOOL = paths.SYSTEMS / "unpacked/usr/bin/promtool"
DEPLOY = paths.ROOT / "deploy"
SEEN = {"millrace.http.listener": HTTP, "group.initial.rebalance.delay.ms": 0}
# Of Confluent Server: Apache Kafka has none of them either.
COMMERCIAL = re.compile(r"kafka_tier_|kafka_log_log_tiersize|.*_straypartitions|.*transaction_coordinator_metrics_(?!partition_load)")


def missing(file: pathlib.Path, series: Series) -> tuple[int, set[str]]:
    """How many selectors the queries have for a broker, and those that find nothing."""
    text = file.read_text()
    queries = [json.loads(it) for it in re.findall(r'"expr": *("(?:\\.|[^"\\])*")', text)] + re.findall(r" expr: (.*)", text)
    selectors = re.findall(r"(?<![\w$])((?:kafka|process|millrace|redpanda)_\w+)(\{[^}]*\})?", "\n".join(queries))
    selectors = [it for it in selectors if not COMMERCIAL.match(it[0])]
    assert selectors, f"{file} has no queries"
    absent = set()
    for name, matchers in selectors:
        equal = dict(re.findall(r'\b(request|clientid)="(\w+)"', matchers))
        named = set(re.findall(r"\b(topic|partition|consumergroup|quantile|user|client_id|error)\b *[=!]", matchers))
        if not any(found == name and equal.items() <= labels.items() and named <= labels.keys() for found, labels, _ in series):
            absent.add(name + matchers)
    return len(selectors), absent


def in_cluster(servers: Servers) -> str:
    nodes = Cluster(servers.directory).quorum(dict.fromkeys((1, 2, 3), "millrace"))
    servers.processes += nodes
    addresses = [f"127.0.0.1:{HTTP_PORT + place}" for place in range(3)]
    for node, address in zip(nodes, addresses, strict=True):
        node.settings |= SEEN | {"millrace.http.listener": address, "offsets.topic.num.partitions": 1}
    nodes[0].settings |= {
        "listeners": f"{nodes[0].settings['listeners']},SSL://127.0.0.1:{paths.FIRST_PORT + 20}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
        "ssl.keystore.type": "PEM", "ssl.keystore.location": Authority(servers.directory / "tls").sign("node", "/CN=node")}
    nodes[0].spawn()
    soon("a node without its quorum lives", lambda: http("/healthz")[0] == 200)
    assert http("/readyz") == (503, "it is starting\n")
    for node in nodes[1:]:
        node.spawn()
    soon("all are ready", lambda: all(http("/readyz", at=it)[0] == 200 for it in addresses))

    def everything() -> Series:
        return [one for address in addresses for one in scrape(address)]

    def total(name: str, **labels: str) -> float:
        return sum(values(everything(), name, **labels))

    bootstrap, admin = nodes[0].bootstrap, Caller(nodes[0].port)
    for key in ("producer_byte_rate", "consumer_byte_rate", "request_percentage"):
        admin.must("AlterClientQuotas", 1, usual.quota("client-id", "millrace", key, 1e9))
    millrace(bootstrap, "topic create seen -p 3 -r 3")
    millrace(bootstrap, "produce seen -k :", data="".join(f"{number}:value\n" for number in range(300)))
    millrace(bootstrap, "consume seen -n 100 -g", 'odd\n"group"')
    admin.call("Produce", 9, usual.produce("absent"))
    soon("the lag is known", lambda: total("kafka_consumergroup_lag_sum", consumergroup=r"odd\n\"group\"") == 200)
    assert total("kafka_server_brokertopicmetrics_messagesin_total", topic="seen") == 300
    assert total("kafka_topic_partition_current_offset", topic="seen") == 300
    assert total("kafka_server_brokertopicmetrics_bytesin_total", topic="seen") * 3 == total("kafka_log_log_size", topic="seen")
    soon("one controller leads", lambda: total("kafka_controller_kafkacontroller_activecontrollercount") == 1)
    output(PROMTOOL, "check", "rules", DEPLOY / "alerts.yaml")
    for address in addresses:
        output(PROMTOOL, "check", "metrics", data=http("/metrics", at=address)[1])
    others = sorted(pathlib.Path(os.environ["TEST_DASHBOARDS"]).glob("*.json")) if "TEST_DASHBOARDS" in os.environ else []
    found = {file.name: missing(file, everything()) for file in [DEPLOY / "alerts.yaml", DEPLOY / "dashboard.json", *others]}
    assert not any(absent for _, absent in found.values()), found
    nodes[2].kill()
    soon("the loss shows", lambda: total("kafka_server_replicamanager_underreplicatedpartitions") == 3)
    assert total("kafka_server_replicamanager_isrshrinks_total") >= 3
    return "promtool is content; all selectors find series: " + ", ".join(f"{count} of {name}" for name, (count, _) in found.items())


def alert_test(name: str, fires: bool, **jobs: dict[str, str]) -> dict[str, object]:
    """For promtool. Each job has series with their values."""
    def of_job(series: str, job: str) -> str:
        metric, _, labels = series.removesuffix("}").partition("{")
        return f'{metric}{{job="{job}",{labels}}}'

    inputs = [{"series": of_job(one, job), "values": samples} for job, series in jobs.items() for one, samples in series.items()]
    firing = f'count(ALERTS{{alertname="{name}", alertstate="firing"}})'
    expected = [{"labels": "{}", "value": 1}] if fires else []
    return {"interval": "1m", "input_series": inputs, "promql_expr_test": [{"expr": firing, "eval_time": "90m", "exp_samples": expected}]}


def alerts(servers: Servers) -> str:
    """Each series has a value that is a fault and one that is not, as a start and a step for each minute."""
    errors = 'kafka_network_requestmetrics_errors_total{error="KAFKA_STORAGE_ERROR"}'
    expiry = 'millrace_tls_certificate_expiry_timestamp_seconds{store="keystore"}'
    cases = {
        "VoterMissing": {"millrace_quorum_missing_voters": ("1+0", "0+0")},
        "BrokerFenced": {"kafka_controller_kafkacontroller_fencedbrokercount": ("1+0", "1+0"),
                         "kafka_controller_kafkacontroller_activecontrollercount": ("1+0", "0+0")},
        "ReassignmentStuck": {"millrace_reassignment_remaining_bytes": ("9000+1", "9000-1")},
        "ThrottleLeftBehind": {"millrace_replication_throttle_bytes_per_second": ("1024+0", "1024+0"),
                               "kafka_server_replicamanager_reassigningpartitions": ("0+0", "1+0")},
        "CertificateExpiring": {expiry: (f"{5 * 86400}+0", f"{30 * 86400}+0")},
        "CertificateExpired": {expiry: ("60+0", "86400+0")},
        "AuthenticationsFail": {"kafka_server_socket_server_metrics_failed_authentication_total": ("0+60", "0+1")},
        "ClientsThrottled": {"millrace_throttle_time_seconds_total": ("0+60", "0+1")},
        "MemoryShort": {"millrace_memory_pressure": ("1+0", "0+0")},
        "MemoryExhausted": {"millrace_memory_pressure": ("2+0", "1+0")},
        "UncleanElection": {"kafka_controller_controllerstats_uncleanleaderelections_total": ("0+1", "7+0")},
        "DiskFull": {"redpanda_storage_disk_free_space_alert": ("2+0", "1+0")},
        "ServerErrors": {errors: ("0+1", "7+0")}}
    tests = []
    for name, series in cases.items():
        faulty, well = ({one: f"{both[column]}x90" for one, both in series.items()} for column in (0, 1))
        tests += [alert_test(name, True, millrace=faulty), alert_test(name, False, millrace=well, other=faulty)]
    needed = {"NoActiveController": "kafka_controller_kafkacontroller_activecontrollercount",
              "NoBrokerMetrics": "kafka_server_replicamanager_underminisrpartitioncount"}
    for name, metric in needed.items():
        present, vanished = {metric: "1+0x90"}, {metric: "1+0x70 stale"}
        tests += [alert_test(name, True, millrace=vanished, other=present), alert_test(name, False, millrace=present, other=present)]
    expressions = "\n".join(re.findall(r" expr: (.*)", (DEPLOY / "alerts.yaml").read_text()))
    of_any_job = re.findall(r'\b(?:up|(?:kafka|process|millrace|redpanda)_\w+)\b(?!\{job="millrace")', expressions)
    assert not of_any_job, f"these selectors do not name the job: {of_any_job}"
    file = servers.directory / "alerts-test.json"
    file.write_text(json.dumps({"rule_files": [str(DEPLOY / "alerts.yaml")], "tests": tests}))
    output(PROMTOOL, "test", "rules", file)
    return f"{len(cases) + len(needed)} alerts fire on their fault, and neither without it nor for another job"


def bounded(servers: Servers) -> str:
    broker = servers.broker(settings=SEEN | {"millrace.metrics.series.max": 100})
    for half in (range(100), range(100, 200)):
        Caller(broker.port).must("CreateTopics", 7, usual.new_topics(*(f"t{number}" for number in half), partitions=50))
    soon("all are counted", lambda: sum(values(scrape(), "kafka_topic_partition_replicas")) == 10_000)
    assert len(values(scrape(), "kafka_topic_partition_replicas")) == 101
    return "10,000 partitions add up in 101 series"


def of_clients(servers: Servers) -> str:
    broker = servers.broker(settings=SEEN | SMALL)
    millrace(broker.bootstrap, "config set client-metrics all metrics=* interval.ms=500")
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.bootstrap, "client.id": "pusher", "log_level": 0})
    producer.produce("pushed", b"value")
    producer.flush()
    soon("its metrics show", lambda: sum(values(scrape(), "kafka_client_producer_node_request_latency_max", client_id="pusher")) > 0)
    output(PROMTOOL, "check", "metrics", data=http("/metrics")[1])
    queue = Queue(broker.port, "jobs")
    queue.begin()
    queue.write(range(7))
    soon("a share group's lag shows", lambda: values(scrape(), "kafka_sharegroup_lag_sum") == [7])
    return "what librdkafka pushes is exported, and so is the lag of a share group"


def slow(servers: Servers) -> str:
    broker = servers.broker(settings=SEEN | {"millrace.slow.request.ms": 0})
    line = r'slow \w+ total_ms=\d+ queue_ms=\d+ local_ms=\d+ remote_ms=\d+ .*client_id="a\\nb"'
    soon("a request is logged", lambda: millrace(broker.bootstrap, "topic list --command-property", "client.id=a\nb")
         or re.search(line, broker.log.read_text()))
    return "a line has the phases, and the client's id as text"


main(__doc__, {"cluster": in_cluster, "alerts": alerts, "bounded": bounded, "clients": of_clients, "slow": slow})
