"""The generator's reports account for every record: on secured listeners and through a failover, with the CPU time."""

import pytest

from certificates import PASSWORD
from harness import KafkaNode, Node, wait_until
from tests.generator.generator import GENTLE, RUN_SECONDS, SMALL, assert_no_password, complete_report
from tests.generator.production import PLAIN_USER, Production

pytestmark = pytest.mark.long

CPU_TIME_RECORDS = 1600


@pytest.fixture
def cluster(new_cluster):
    return new_cluster(Production).start_nodes()


@pytest.mark.parametrize("node_type", [Node, KafkaNode], ids=["millrace", "kafka"])
def test_secured_loads_are_complete_and_their_reports_have_no_password(cluster, node_type):
    short = [*SMALL, "--duration", "1s"]
    key_store_password = ["--command-property", f"ssl.keystore.password={PASSWORD}"]
    loads = [
        ("SASL_SSL (SCRAM-SHA-512)", "lz4", ["production-tls", *cluster.by_sasl(), *GENTLE, "--duration", "4s"]),
        ("SASL_SSL (PLAIN)", "zstd", ["production-zstd", *cluster.by_sasl(PLAIN_USER), *short]),
        ("SSL (mTLS)", "lz4", ["production-skewed", *cluster.by_certificate(), *short, *key_store_password]),
    ]
    for number, (security, compression, arguments) in enumerate(loads):
        directory = cluster.directory / f"report-{number}"
        report = complete_report(*arguments, "--broker-pid", cluster.pids, "--report", directory)
        expected = {
            "security": security,
            "replication_factor": 3,
            "acks": "all",
            "compression": compression,
            "shards": None if node_type.is_kafka else cluster.shards,
        }
        assert {name: report["target"][name] for name in expected} == expected
        assert report["account"]["received"] == report["account"]["acked"]
        assert security in (directory / "report.html").read_text()
        for file in directory.iterdir():
            assert_no_password(file.read_text())
    cluster.wait_until_no_topic_is_left()


def test_every_record_is_stored_once_after_the_first_bootstrap_server_is_killed(cluster):
    def kill_a_broker():
        cluster.wait_for_load(RUN_SECONDS)
        cluster.nodes[0].kill()

    arguments = ["production-lz4", *cluster.by_plaintext(), *SMALL, "--duration", "6s", "--keep-topics"]
    report = complete_report(*arguments, meanwhile=kill_a_broker, command="verify")
    assert cluster.stored_records() == report["account"]["acked"]
    assert report["retries"] > 0, "no producer noticed the kill"


@pytest.mark.parametrize("source", ["pid", "metrics"])
def test_the_cpu_time_of_all_brokers_agrees_with_the_kernel(node_type, cluster, source):
    """It lies between the kernel's counts inside and around the measured time, however busy the machine is."""
    if node_type.is_kafka:
        pytest.skip("Apache Kafka has no metrics endpoint")
    brokers = {"pid": cluster.pids, "metrics": ",".join(node.http_address for node in cluster.nodes)}[source]
    inner_samples = []

    def cpu_seconds():
        return sum(node.cpu_seconds() for node in cluster.nodes)

    def sample():
        """Keeps a sample only if it was taken after the first record was stored and before the last one."""
        has_begun, used = cluster.stored_records() > 0, cpu_seconds()
        has_ended = cluster.stored_records() >= CPU_TIME_RECORDS
        if has_begun and not has_ended:
            inner_samples.append(used)
        return has_ended

    before = cpu_seconds()
    # The topic stays until the last sample is taken.
    load = ["production-lz4", *cluster.by_plaintext(), *SMALL, "--records", CPU_TIME_RECORDS, "--keep-topics"]
    report = complete_report(
        *load,
        f"--broker-{source}",
        brokers,
        meanwhile=lambda: wait_until(sample, "all records are stored", RUN_SECONDS, backoff=0.2),
    )
    reported = report["broker"]["cpu_seconds"]
    inside = inner_samples[-1] - inner_samples[0] if inner_samples else 0
    assert reported > 0
    assert 0.7 * inside <= reported <= cpu_seconds() - before + 0.1
