"""The parts of the load generator that measure capacity: prepared batches, the steady state and the limit."""

import json
import subprocess

import pytest

import paths
from harness import TIMEOUT, wait_until

LOAD = [
    "production-throughput",
    "--partitions",
    4,
    "--producers",
    2,
    "--consumers",
    2,
    "--rate",
    "2k",
    "--warm-up",
    "0s",
]
SHORT = [*LOAD, "--replication-factor", 1, "--duration", "2s"]


def assert_all_received(report):
    account = report["account"]
    assert account["is_complete"] and account["received"] == account["acked"] > 0, account
    assert not report["complaints"]


@pytest.mark.long
@pytest.mark.parametrize(
    "options",
    [
        [],
        ["-P", "compression.type=none", "--keys", "none", "--headers", 2],
        ["--topic-config", "compression.type=zstd", "--topic-config", "message.timestamp.type=LogAppendTime"],
        ["--content", "random", "--record-size", "uniform 100..9000", "--topic-config", "max.message.bytes=16384"],
    ],
    ids=["lz4", "uncompressed", "rewritten", "uneven"],
)
def test_prepared_batches_are_verified(cluster, options):
    cluster.start()
    report = json.loads(subprocess.check_output(cluster.bench_command(*SHORT, *options, command="verify")))
    assert report["workload"]["preparedBatches"]
    assert_all_received(report)


def test_a_load_that_cannot_be_prepared_runs_with_a_note(cluster):
    cluster.start()
    report = cluster.bench(*SHORT, "-P", "enable.idempotence=false")
    assert "preparedBatches" not in report["workload"]
    assert any("batches were not prepared" in warning for warning in report["warnings"])
    assert_all_received(report)


@pytest.mark.long
def test_prepared_batches_follow_a_leader_change(cluster):
    *_, killed = cluster.start(3)
    cluster.admin.create_topic("t", 4)
    command = cluster.bench_command(*LOAD, "--topic", "t", "--duration", "6s", "--give-up", "60s")
    with subprocess.Popen(command, stdout=subprocess.PIPE) as generator:
        wait_until(lambda: all(cluster.admin.end_offsets("t").values()), "every partition has records")
        killed.restart(clean=False)
        assert_all_received(json.loads(generator.communicate(timeout=5 * TIMEOUT)[0]))


@pytest.mark.long
def test_a_warm_up_that_ends_before_the_steady_state_is_noted(cluster):
    [node] = cluster.start()
    report = cluster.bench(*SHORT, "--until-steady", "1s", "--broker-pid", node.pid)
    assert any("was not level" in warning for warning in report["warnings"])
    assert report["seconds"] == pytest.approx(2, abs=0.1)
    assert 0 < report["utilization"]["broker_cpu"] <= 1


@pytest.mark.long
def test_the_measurement_begins_in_the_steady_state(cluster):
    cluster.start()
    report = cluster.bench(*SHORT, "--until-steady", "200s")
    assert any("is steady" in event for _, event in report["events"])
    assert 8 <= len(report["series"]) < 200
    assert_all_received(report)


@pytest.mark.long
@pytest.mark.alone
def test_the_result_of_a_search_is_the_rate_that_was_confirmed(cluster):
    """The quota's burst lets a short step exceed its rate."""
    cluster.start(settings={"quota.window.num": 3})
    quota = {"key": "producer_byte_rate", "value": 200_000.0}
    entry = {"entity": [{"entity_type": "client-id", "entity_name": None}], "ops": [quota]}
    cluster.admin.checked_call("AlterClientQuotas", 1, {"entries": [entry]})
    load = ["--record-size", 1000, "--producers", 1, "--partitions", 1, "--replication-factor", 1]
    search = ["--slo", "p99<500ms", "--from", 200, "--first-step", 50, "--settle", "0s", "--hold", "1s"]
    command = cluster.bench_command(*load, *search, "--confirm", "5s", command="search")
    report = json.loads(subprocess.check_output(command))
    *_, highest = (step for step in report["load_curve"] if step["is_confirmation"] and not step["missed"])
    assert [step for step in report["load_curve"] if step["is_best"]] == [highest]
    assert report["seconds"] == pytest.approx(5, abs=0.1)


@pytest.mark.on_demand
@pytest.mark.alone
@pytest.mark.timeout(1800)
def test_headline_measures_the_capacity_of_both_brokers(cluster):
    options = ["--only", "capacity", "--scale", "0.3", "--json", "--kafka", paths.CACHE / "jars"]
    command = [paths.BENCH, "headline", *options, "--broker", paths.MILLRACE, "--data", cluster.directory]
    results = json.loads(subprocess.check_output(command))
    *at_100_ms, at_20_ms = (min(figure["value"], figure["kafka_value"]) for figure in results["figures"])
    assert len(at_100_ms) == 2 and all(at_100_ms) and at_20_ms >= 0
    assert results["steps"][0]["limit"] and results["kafka"]["limit"]
    for step, value in ((results["steps"][0], "value"), (results["kafka"], "kafka_value")):
        assert [search["p99_ms"] for search in step["searches"]] == [100, 100, 100, 20]
        points = [point for search in step["searches"][:3] for point in search["report"]["load_curve"]]
        assert results["figures"][0][value] in [point["offered"] for point in points if point["is_best"]]
    assert not any(cluster.directory.iterdir())
