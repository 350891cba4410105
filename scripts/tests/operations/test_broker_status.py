"""`cluster status`, the probes and the health metrics, while brokers are killed, hang, catch up or get new replicas."""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import Node, wait_until
from harness.health import FAILED, HEALTHY, UNHEALTHY, probe, run_status, status, wait_for_problems, wait_for_status
from tests.operations.health_cluster import (
    BACKLOG_BYTES,
    SLOW_RATE,
    produce_backlog,
    start,
    throttle,
    wait_for_missing_voter,
)


@pytest.fixture
def node_type():
    """Kafka has no probes."""
    return Node


@pytest.fixture
def nodes(cluster):
    """Three combined nodes with the topic `orders` and the offsets topic."""
    start(cluster)
    assignment = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
    cluster.admin.create_topic("orders", configs={"min.insync.replicas": 2}, assignment=assignment)
    cluster.admin.coordinator("group")
    wait_until(lambda: wait_for_status(cluster).of("cluster")[0]["partitions"] > 3, "the offsets topic is counted")
    return cluster.nodes


@pytest.mark.long
def test_a_partition_with_one_replica_is_an_obstacle_that_no_wait_removes(cluster, nodes):
    one, _, three = nodes
    assert wait_for_status(cluster, "--can-stop", 3).of("node") == [{"kind": "node", "id": 3, "can_stop": True}]
    unknown = status(cluster.bootstrap, "--can-stop", 7, "--wait")
    assert unknown.exit_code == FAILED and "no node 7; there are 1, 2, 3" in unknown.errors, unknown
    assert probe(one, "/safe-to-stop?wait=soon").status == 400

    cluster.admin.create_topic("single", assignment=[[3]])
    refused = status(cluster.bootstrap, "--can-stop", 3, "--wait")
    assert refused.exit_code == UNHEALTHY, refused
    assert [row["unavoidable"] for row in refused.of("obstacle")] == [True]
    wait_for_status(cluster, "--can-stop", 3, "--ignore-unavoidable")
    expected = "1 partition of single would go offline, because the replication factor is too low\n"
    assert probe(three, "/safe-to-stop?wait=3600") == (503, expected)


def expect_protection_of_the_rest(cluster):
    one, two, _ = cluster.nodes
    wait_for_problems(cluster, lambda problems: problems[:1] == ["offline_partitions"], "the loss is the first problem")
    result = run_status(cluster.bootstrap)
    listed = [line.split()[0] for line in result.stdout.split("\nPARTITION ")[1].splitlines()[1:]]
    assert result.returncode == UNHEALTHY, result
    assert listed[0] == "single-0" and listed[1].startswith("orders-"), result.stdout
    assert status(cluster.bootstrap, "--can-stop", 1, "--wait", "--timeout", 0).exit_code == UNHEALTHY
    code, reasons = probe(two, "/safe-to-stop")
    assert code == 503 and "majority" in reasons and "min.insync.replicas" in reasons, reasons
    wait_for_missing_voter([one, two])
    assert any(node.log_lines("voter does not fetch the metadata log") for node in (one, two))


@pytest.mark.long
def test_the_others_may_not_stop_until_a_killed_node_has_caught_up(cluster, nodes):
    one, _, three = nodes
    cluster.admin.create_topic("single", assignment=[[3]])
    three.kill()
    expect_protection_of_the_rest(cluster)

    throttle(cluster, "orders", SLOW_RATE)
    produce_backlog(cluster, "orders")
    three.spawn()
    wait_until(lambda: "catching up" in probe(three, "/readyz").body, "node 3 waits for its replicas")
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(probe, one, "/safe-to-stop?wait=55")
        wait_for_problems(cluster, lambda problems: "idle_throttle" in problems, "the throttle is named")
        assert three.metric("millrace_replication_throttle_bytes_per_second", role="follower") == SLOW_RATE
        assert probe(three, "/readyz").status == 503
        assert probe(three, "/healthz").status == 200
        assert not waiting.done(), waiting.result()
        throttle(cluster, "orders", None)
        assert waiting.result().status == 200, waiting.result()
    three.wait_until_ready()


@pytest.mark.long
def test_a_check_survives_the_death_of_the_node_that_it_uses(cluster, nodes):
    """Of the nodes with the same metadata, a check uses the last."""
    three = nodes[2]
    with ThreadPoolExecutor(4) as pool:
        checks = [pool.submit(status, cluster.bootstrap) for _ in range(8)]
        checks[0].result()
        three.kill()
        results = [check.result() for check in checks]
    assert {result.exit_code for result in results} <= {HEALTHY, UNHEALTHY}, results
    three.start()
    wait_for_status(cluster)


@pytest.mark.long
def test_a_reassignment_is_healthy_and_reports_its_remaining_bytes(cluster, nodes):
    source, target, _ = nodes
    cluster.admin.create_topic("moved", assignment=[[source.id]])
    produce_backlog(cluster, "moved")
    throttle(cluster, "moved", SLOW_RATE)
    cluster.admin.reassign("moved", [source.id, target.id])
    found = wait_for_status(cluster)
    [move] = found.of("move")
    assert (move["name"], move["adding"]) == ("moved-0", "2")
    assert not found.problems()
    for bytes_left in (move["bytes_left"], source.metric("millrace_reassignment_remaining_bytes")):
        assert 0.2 * BACKLOG_BYTES < bytes_left < 1.1 * BACKLOG_BYTES
    assert source.metric("kafka_server_replicamanager_reassigningpartitions") == 1
    assert probe(target, "/readyz").status == 200


@pytest.mark.long
def test_a_lost_quorum_is_reported_and_a_majority_is_ready_after_a_cold_start(cluster, nodes):
    one, two, three = nodes
    cluster.admin.create_topic("single", assignment=[[3]])
    two.kill()
    three.kill()
    found = status(cluster.bootstrap)
    [summary] = found.of("cluster")
    assert found.exit_code == UNHEALTHY and found.problems()[0] == "no_quorum" and summary["stale"], found
    assert [state == "serving" for state in found.states("broker").values()] == [True, False, False], found
    [orders] = [row for row in found.of("topic") if row["name"] == "orders"]
    assert orders["leaderless"] + orders["under_min_isr"] == orders["partitions"]

    one.kill()
    assert status(cluster.bootstrap).exit_code == FAILED
    cluster.launch(one, two)  # although `single` stays offline


@pytest.mark.long
def test_a_broker_that_hangs_or_cannot_register_does_not_count_although_it_is_in_the_isr(cluster):
    never_fenced = {
        "broker.session.timeout.ms": 600_000,
        "replica.lag.time.max.ms": 600_000,
        "millrace.fast.failure.detection.enable": False,
    }
    start(cluster, separate_brokers=3, settings=never_fenced)
    cluster.admin.create_topic("orders", configs={"min.insync.replicas": 2}, assignment=[[5, 6, 4]])
    four, five, _ = cluster.brokers

    def expect_that_it_does_not_count():
        found = status(cluster.bootstrap)
        assert found.states("broker")[4] == "unreachable", found
        assert found.of("partition")[0]["in_sync"] == "5,6,4", found
        assert status(cluster.bootstrap, "--can-stop", 5).exit_code == UNHEALTHY
        assert probe(five, "/safe-to-stop").status == 503

    with four.paused():
        expect_that_it_does_not_count()
    wait_for_status(cluster)
    four.kill()
    four.settings["controller.quorum.voters"] = f"1@{four.host}:{cluster.reserve_port()}"  # so that it stays in startup
    four.spawn()
    wait_until(lambda: probe(four, "/healthz").status == 200, "the new process runs")
    expect_that_it_does_not_count()


@pytest.mark.long
def test_a_broker_with_an_empty_disk_is_not_ready_before_it_has_copied_its_replicas(cluster):
    """With many partitions, the broker is unfenced before it has assigned them to its new directory."""
    start(cluster, separate_brokers=2)
    cluster.admin.create_topic("orders", assignment=[[4, 5]] * 3)
    cluster.admin.create_topic("many", assignment=[[4, 5]] * 600)
    produce_backlog(cluster, "orders")
    throttle(cluster, "orders", SLOW_RATE)
    five = cluster.node(5)

    def is_catching_up():
        code, reason = probe(five, "/readyz")
        assert code != 200, "a broker without its records is ready"
        return "catching up" in reason

    for _ in range(3):
        five.stop()
        shutil.rmtree(five.data)
        five.spawn()
        wait_until(is_catching_up, "broker 5 waits for its replicas", backoff=0.005)  # a wrong readiness is brief
    throttle(cluster, "orders", None)
    five.wait_until_ready()
