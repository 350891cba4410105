"""`cluster status` names faults that leave every node running, and allows the stop that ends such an outage."""

import pytest

import error_lines
from harness import BROKER, CONTROLLER, KIB, MIB, error_codes, kcat, record_batch, small_disks, wait_until
from harness.connection import HOST
from harness.health import HEALTHY, UNHEALTHY, probe, status, wait_for_status
from harness.lifecycle import start
from harness.tcp_proxy import proxy
from harness.topologies import CONTROLLER_ID, MIN_ISR_2, VOTERS, add_broker, spawn_controller

STORAGE_ERROR = 56
LONG_SESSION = {"broker.session.timeout.ms": 600_000}


def wait_for_message(cluster, problem):
    found = {}

    def is_reported():
        found.update({row["name"]: row["message"] for row in status(cluster.bootstrap).of("problem")})
        return problem in found

    wait_until(is_reported, f"the status has {problem}", backoff=0.5)
    return found[problem]


@pytest.mark.long
def test_a_remote_tier_that_fails_is_named_until_it_is_back(cluster):
    cluster.expect_errors(*error_lines.FAILED_REMOTE_READ, *error_lines.LOST_REMOTE_OBJECT)
    bucket, hidden = cluster.directory / "bucket", cluster.directory / "hidden"
    bucket.mkdir()
    settings = {
        "remote.log.storage.system.enable": True,
        "rsm.config.storage.backend.class": "FileSystemStorage",
        "rsm.config.storage.root": bucket,
        "remote.log.manager.task.interval.ms": 100,
    }
    [node] = cluster.start(settings=settings)
    configs = {"segment.bytes": MIB, "remote.storage.enable": True, "local.retention.bytes": 1}
    cluster.admin.create_topic("t", configs=configs)
    cluster.fill("t", 3 * MIB)
    wait_until(lambda: len(list(node.data.glob("t-0/*.log"))) == 1, "one segment is local")

    def read():
        with node.connect() as connection:
            wait_until(lambda: connection.fetch("t", {0: 0})[0]["error_code"] == STORAGE_ERROR, "a read fails")

    def write():
        cluster.fill("t", MIB)

    for use_tier in (read, write):
        bucket.rename(hidden)
        bucket.touch()
        use_tier()
        message = wait_for_message(cluster, "tier_failed")
        assert "broker 1" in message and "Not a directory" in message
        bucket.unlink()
        hidden.rename(bucket)
        wait_for_status(cluster)


def test_a_log_that_cannot_be_compacted_is_named_until_it_can(cluster):
    [node] = small_disks.start(cluster, 1)
    cluster.admin.create_topic("t", configs={"segment.bytes": 24 * MIB})
    with node.connect() as connection:
        for key in range(50):
            assert not error_codes(connection.produce("t", 0, record_batch([bytes(512 * KIB)], [b"%d" % key])))
    node.restart()
    small_disks.leave_free(node, small_disks.RESERVE)
    cluster.admin.alter_topic("t", {"cleanup.policy": "compact"})
    assert "One of them is t-0: " in wait_for_message(cluster, "uncleanable_logs")
    node.data.with_name("filler").unlink()
    wait_for_status(cluster)


@pytest.mark.long
def test_the_quorum_is_not_blamed_for_a_broker_that_is_cut_off(cluster):
    """The command asks the broker with the highest id first. That one knows only the address of the proxy."""
    port = cluster.reserve_port()
    controller = spawn_controller(cluster, LONG_SESSION | {"advertised.listeners": f"CONTROLLER://{HOST}:{port}"})
    other = add_broker(cluster, 1, LONG_SESSION)
    cut_off = add_broker(cluster, 2, LONG_SESSION | {VOTERS: f"{CONTROLLER_ID}@{HOST}:{port}"})
    with proxy(port, controller.controller_port):
        start(*cluster.brokers)
        wait_for_status(cluster)
    wait_until(lambda: other.log_lines("resumed fetching"), "broker 1 reaches the controller directly")
    found = status(cluster.bootstrap)
    assert found.problems() == ["broker_cut_off", "stale_metadata"], found
    assert all("broker 2" in row["message"] for row in found.of("problem"))
    assert status(cluster.bootstrap, "--can-stop", 2).exit_code == HEALTHY
    assert "is cut off from the active controller" in probe(cut_off, "/safe-to-stop").body
    cut_off.kill()


@pytest.mark.long
def test_a_leader_that_its_followers_cannot_reach_may_be_stopped(cluster):
    cluster.add(CONTROLLER, node_id=CONTROLLER_ID)
    brokers = [cluster.add(BROKER, node_id=node_id) for node_id in (1, 2, 3)]
    ports = [broker.add_listener("PEERS", "PLAINTEXT") for broker in brokers]
    leader, proxy_port = brokers[0], cluster.reserve_port()
    leader.settings["advertised.listeners"] = f"PLAINTEXT://{leader.address},PEERS://{HOST}:{proxy_port}"
    for broker in brokers:
        broker.settings["inter.broker.listener.name"] = "PEERS"
    with proxy(proxy_port, ports[0]):
        cluster.start(settings={"millrace.sick.replica.standby.enable": False, "replica.lag.time.max.ms": 10_000})
        cluster.admin.create_topic("t", assignment=[[1, 2, 3]], configs=MIN_ISR_2)
        cluster.admin.create_topic("other", assignment=[[2, 3]])
        kcat.produce(leader, "t", ["committed"])
    kcat.produce(leader, "t", ["unreplicated"], "-X", "acks=1")
    assert "t-0: their high watermark has waited" in wait_for_message(cluster, "offline_partitions")
    assert "can reach the leader" in wait_for_message(cluster, "under_min_isr")
    assert status(cluster.bootstrap, "--can-stop", 2).exit_code == UNHEALTHY
    assert status(cluster.bootstrap, "--can-stop", 1).exit_code == HEALTHY
    assert probe(leader, "/safe-to-stop").status == 200
    leader.stop()
    cluster.admin.wait_for_isr("t", {2, 3})
    kcat.produce(brokers[1], "t", ["later"])
    assert kcat.consume(brokers[1], "t") == ["committed", "unreplicated", "later"]
