"""`millrace cluster balance` and `cluster replication-factor`, as deploy/docs/balancing.md describes them."""

import json
import os

import pytest

from harness import BROKER, KafkaNode, Node, VerifiedLoad, lifecycle, record_batch, wait_until
from harness.ledger import VALUE_BYTES
from tests.operations.balanced_cluster import (
    BALANCE,
    FOLLOWER_RATE,
    LEADER_RATE,
    POLL_SECONDS,
    RECORDS_PER_SECOND,
    BackgroundCommand,
    active_controller,
    assignments,
    bootstrap,
    create_offsets_topic,
    create_topic,
    expect_balanced,
    expect_throttles,
    moving,
    output,
    partitions,
    rows,
    sizes,
    throttles,
    watching_replicas,
)

LEADER_REPLICAS = "leader.replication.throttled.replicas"
FOLLOWER_REPLICAS = "follower.replication.throttled.replicas"
REPLICATION_FACTOR = "cluster replication-factor --disk-limit 100"
BROKERS = 5
# An operator's own, which the commands must leave as they are.
OWN_THROTTLES = {("orders", LEADER_REPLICAS): "0:7", ("1", LEADER_RATE): "50000000"}
ORDERS_PARTITIONS, ORDERS_RECORDS = 20, 2400


def create_skewed_topic(cluster):
    """Its partitions have from 1 to 64 records."""
    cluster.admin.create_topic("skewed", 10, 3)
    for node, led in cluster.admin.leaders("skewed").items():
        with node.connect() as connection:
            for partition in led:
                records = 2 ** (partition * 3 % 10 * 2 // 3)
                batch = record_batch([os.urandom(VALUE_BYTES)] * records)
                assert connection.produce("skewed", partition, batch)["error_code"] == 0


def is_disk_used(cluster):
    """The lowest disk limit is 1 %, which an almost empty disk does not reach."""
    return rows(cluster, BALANCE, "broker")[0]["disk_percent"] >= 1


def check_dry_runs(cluster):
    before = assignments(cluster)
    printed = output(cluster, BALANCE)
    assert "REPLICAS_AFTER" in printed and "add --execute" in printed, printed
    replicas = sum(map(len, before.values()))
    assert {row["replicas_after"] for row in rows(cluster, BALANCE, "broker")} == {replicas // BROKERS}
    moves = rows(cluster, f"{BALANCE} --exclude-topics ord*,single", "move")
    assert {row["topic"] for row in moves} == {"skewed", "pairs", "__consumer_offsets"}
    assert "ordres" in rows(cluster, f"{BALANCE} --exclude-topics ordres", "warning")[0]["text"]
    if is_disk_used(cluster):
        assert rows(cluster, "cluster balance --disk-limit 1", "plan")[0]["bytes"] == 0
        assert "would exceed the disk limit" in output(cluster, "cluster balance --disk-limit 1")
    assert "such as 50MiB" in output(cluster, f"{BALANCE} --throttle fast", status=2)
    assert assignments(cluster) == before
    assert not moving(cluster)


def check_stall_and_cancel(cluster, own_scripts, kafka_tools):
    """Another tool's reassignment, which its own throttle keeps from completing, is neither touched nor cancelled."""
    create_topic(cluster, "foreign", 1, 1, 800, {FOLLOWER_REPLICAS: "*"})
    target = 4 if assignments(cluster)["foreign", 0] == [5] else 5
    output(cluster, f"config set broker {target} {FOLLOWER_RATE}=1")
    all_throttles = OWN_THROTTLES | {("foreign", FOLLOWER_REPLICAS): "*", (str(target), FOLLOWER_RATE): "1"}
    expect_throttles(cluster, all_throttles)
    plan = {"version": 1, "partitions": [{"topic": "foreign", "partition": 0, "replicas": [target]}]}
    file = cluster.directory / "foreign.json"
    file.write_text(json.dumps(plan))
    own_scripts.run("ReassignPartitionsCommand", "--execute", "--reassignment-json-file", str(file))

    def explains_stall(row):
        return "no progress" in row["text"] and "raise the throttle" in row["text"]

    with BackgroundCommand(cluster, f"{BALANCE} --execute --throttle 1KiB --stall-timeout 2") as command:
        command.wait_for("warning", explains_stall, "a stall is explained")
    assert "orders-" in (kafka_tools or own_scripts).run("reassign.ReassignPartitionsCommand", "--list")
    printed = rows(cluster, "cluster balance --cancel")
    assert printed[-1]["reassignments"] > 0 and "foreign-0 continues" in printed[0]["text"], printed
    assert moving(cluster) == {("foreign", 0)}
    expect_throttles(cluster, all_throttles)
    cluster.admin.delete_topic("foreign")
    output(cluster, f"config set broker {target} --unset {FOLLOWER_RATE}")
    wait_until(lambda: ("foreign", 0) not in partitions(cluster), "the topic is deleted")
    wait_until(lambda: max(map(len, assignments(cluster).values())) == 3, "the cancelled replicas are deleted")


def balance_with_kills(cluster):
    """The first run is throttled below the inflow, so that every kill happens while partitions move."""
    with BackgroundCommand(cluster, f"{BALANCE} --execute --throttle 64KiB") as command:
        for role in ("controller", "target"):
            command.skip_output()
            command.wait_for("progress", lambda row: row["partitions_moving"] and row["bytes_left"], "partitions move")
            victim = active_controller(cluster) if role == "controller" else cluster.node(4)
            victim.kill()
            command.skip_output()
            command.wait_for("progress", lambda row: row["partitions_moving"], f"it continues without the {role}")
            lifecycle.start(victim)
        assert "is not available" in command.log.read_text()
    assert moving(cluster), "the command was not killed halfway"
    assert throttles(cluster)["4", FOLLOWER_RATE].lstrip("0") == "65536"
    printed = rows(cluster, f"{BALANCE} --execute --throttle 8MiB")
    progress = [row for row in printed if row["kind"] == "progress"][-1]
    assert printed[-1]["kind"] == "complete" and progress["bytes_copied"] > 0 and progress["bytes_left"] == 0, printed


def least_bytes(before, partition_sizes):
    """A lower bound: each of the two new brokers needs a fifth of every topic's replicas, of different partitions."""
    least = 0
    for topic in {topic for topic, _ in before}:
        names = [name for name in before if name[0] == topic]
        share = sum(len(before[name]) for name in names) // BROKERS
        least += 2 * sum(sorted(partition_sizes[name] for name in names)[:share])
    return least


def check_nothing_is_left_to_do(cluster):
    if is_disk_used(cluster):
        assert "raise --disk-limit" in output(cluster, "cluster balance --disk-limit 1 --execute", status=1)
    assert output(cluster, BALANCE).splitlines()[-1].startswith("nothing to do")
    assert not rows(cluster, BALANCE, "move")


def check_replication_factor(cluster):
    def replicas():
        return [set(ids) for (topic, _), ids in sorted(assignments(cluster).items()) if topic == "pairs"]

    assert "too few brokers" in output(cluster, f"{REPLICATION_FACTOR} 6 pairs --execute", status=1)
    assert "topic missing does not exist" in output(cluster, f"{REPLICATION_FACTOR} 2 missing", status=1)
    assert "min.insync.replicas=2" in rows(cluster, f"{REPLICATION_FACTOR} 1 orders", "warning")[0]["text"]
    with VerifiedLoad(cluster, "pairs", RECORDS_PER_SECOND) as load:
        for factor in (3, 1):
            before = replicas()
            assert rows(cluster, f"{REPLICATION_FACTOR} {factor} pairs", "plan")[0]["reassignments"] == len(before)
            assert replicas() == before
            output(cluster, f"{REPLICATION_FACTOR} {factor} pairs --execute")
            wait_until(lambda factor=factor: set(map(len, replicas())) == {factor}, f"there are {factor} replicas")
            assert all(old < new or new < old for old, new in zip(before, replicas(), strict=True))
            load.wait_for_progress(10)


def check_move_without_source(cluster):
    """A topic with one replica gains a second one, and loses the first meanwhile."""
    ledger = create_topic(cluster, "lone", 1, 1, 400, {"min.insync.replicas": 2})
    source = cluster.admin.leader("lone")
    add_replica, warning = f"{REPLICATION_FACTOR} 2 lone", "acks=all to lone-0 fail"
    assert warning in rows(cluster, add_replica, "warning")[0]["text"]
    with BackgroundCommand(cluster, f"{add_replica} --execute --throttle 1KiB") as command:
        command.wait_for("warning", lambda row: warning in row["text"], "it warns")
        wait_until(lambda: moving(cluster), "the partition moves")
    source.stop()
    wait_until(lambda: partitions(cluster)["lone", 0]["leader_id"] < 0, "the partition is offline")
    wait_until(
        lambda: "but not that of lone-0" in output(cluster, "cluster balance --cancel", status=1),
        "the reassignment is not cancelled",
        backoff=POLL_SECONDS,
    )
    assert {value for (_, name), value in throttles(cluster).items() if name == FOLLOWER_RATE} == {"01024"}
    lifecycle.start(source)
    output(cluster, f"{add_replica} --execute")
    ledger.verify()


@pytest.mark.parametrize(
    "node_type",
    [
        pytest.param(Node, id="millrace", marks=pytest.mark.long),
        pytest.param(KafkaNode, id="kafka", marks=[pytest.mark.long, pytest.mark.timeout(1800)]),
    ],
)
def test_three_brokers_grow_to_five_under_load_through_a_stall_and_kills(request, cluster, node_type, own_scripts):
    settings = {"offsets.topic.num.partitions": BROKERS}
    cluster.start(3, settings=settings)
    own_scripts.bootstrap = bootstrap(cluster)
    kafka_tools = None
    if node_type.is_kafka:
        kafka_tools = request.getfixturevalue("kafka_tools")
        kafka_tools.bootstrap = bootstrap(cluster)
    configs = {"min.insync.replicas": 2, LEADER_REPLICAS: OWN_THROTTLES["orders", LEADER_REPLICAS]}
    orders = create_topic(cluster, "orders", ORDERS_PARTITIONS, 3, ORDERS_RECORDS, configs)
    pairs = create_topic(cluster, "pairs", 10, 2, 200)
    single = create_topic(cluster, "single", 5, 1, 50)
    create_skewed_topic(cluster)
    create_offsets_topic(cluster)
    output(cluster, f"config set broker 1 {LEADER_RATE}={OWN_THROTTLES['1', LEADER_RATE]}")
    before, partition_sizes = assignments(cluster), sizes(cluster)

    with VerifiedLoad(cluster, "orders", RECORDS_PER_SECOND, VALUE_BYTES) as load:
        cluster.start(2, roles=BROKER, settings=settings)
        check_dry_runs(cluster)
        check_stall_and_cancel(cluster, own_scripts, kafka_tools)
        with watching_replicas(cluster) as seen:
            balance_with_kills(cluster)
            expect_balanced(cluster, range(1, BROKERS + 1))
        check_nothing_is_left_to_do(cluster)
        after = assignments(cluster)
        assert {name: len(ids) for name, ids in after.items()} == {name: len(ids) for name, ids in before.items()}
        moved_bytes = sum(partition_sizes[name] for name, broker in seen if broker not in before[name])
        assert 1 <= moved_bytes / least_bytes(before, partition_sizes) <= 1.2
        expect_throttles(cluster, OWN_THROTTLES)
        check_replication_factor(cluster)
    check_move_without_source(cluster)
    expect_throttles(cluster, OWN_THROTTLES)

    orders.verify(count=ORDERS_RECORDS // ORDERS_PARTITIONS)
    load.verify()
    pairs.verify(count=20)
    single.verify()
