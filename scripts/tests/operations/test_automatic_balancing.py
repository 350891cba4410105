"""Automatic balancing and `millrace cluster decommission`, as deploy/docs/balancing.md describes them."""

import json

import pytest

from harness import BROKER, COMBINED, Node, VerifiedLoad, lifecycle, millrace, wait_until
from harness.ledger import VALUE_BYTES
from logins import PLAIN, Login
from tests.operations.balanced_cluster import (
    BALANCE,
    POLL_SECONDS,
    RECORDS_PER_SECOND,
    active_controller,
    assignments,
    bootstrap,
    create_offsets_topic,
    create_topic,
    expect_balanced,
    expect_throttles,
    moving,
    output,
    rows,
)

PREFIX = "millrace.auto.balance"
SASL = "SASL_PLAINTEXT"
NODE, OPERATOR = Login.of("node"), Login.of("operator")
# Brokers reach each other over SASL. The test and the controller listener are ANONYMOUS; `operator` has only its ACLs.
SETTINGS = {
    "inter.broker.listener.name": SASL,
    "sasl.enabled.mechanisms": PLAIN,
    "sasl.mechanism.inter.broker.protocol": PLAIN,
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": NODE.jaas([NODE.user, OPERATOR.user]),
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:node",
    f"{PREFIX}.delay.ms": "1s",
    f"{PREFIX}.disk.limit.percent": 100,
}
ORDERS_PARTITIONS, ORDERS_RECORDS = 8, 2000


def add_nodes(cluster, count, roles):
    for _ in range(count):
        cluster.add(roles, node_type=Node).add_listener(SASL, SASL)
    return cluster.start(settings=SETTINGS)


def configure(cluster, *settings):
    millrace("config", "set", "broker", "", *(f"{PREFIX}.{setting}" for setting in settings), "-b", bootstrap(cluster))


def recorded_brokers(cluster):
    return [row["value"] for row in rows(cluster, "config get broker 1") if row["setting"] == f"{PREFIX}.brokers"]


def wait_for_recorded_brokers(cluster, ids):
    wait_until(lambda: recorded_brokers(cluster) == [ids], f"the brokers {ids} are recorded", backoff=POLL_SECONDS)


def is_logged(nodes, text):
    return any(node.log_lines(text) for node in nodes)


def wait_for_log(nodes, text):
    wait_until(lambda: is_logged(nodes, text), f"a node logs '{text}'", backoff=POLL_SECONDS)


def as_operator(cluster, command):
    first = cluster.node(1)
    properties = [f"security.protocol={SASL}", f"sasl.mechanism={PLAIN}", f"sasl.jaas.config={OPERATOR.jaas()}"]
    options = [f"--command-property={each}" for each in properties]
    return millrace(*command.split(), "-b", f"{first.host}:{first.listeners[SASL].port}", *options, status=None)


def grant_operator(cluster, acls, allowed_commands):
    for acl in acls:
        output(cluster, f"acl add User:operator {acl}")
    wait_until(
        lambda: all(as_operator(cluster, command).returncode == 0 for command in allowed_commands),
        "the ACLs apply",
        backoff=POLL_SECONDS,
    )


def fill_new_broker(cluster):
    """It waits for a node that restarts, and continues after a failover."""
    before, controller = assignments(cluster), active_controller(cluster)
    restarting = next(node for node in cluster.nodes if node is not controller)
    restarting.stop()
    [new] = add_nodes(cluster, 1, BROKER)
    wait_for_log(cluster.nodes, f"automatic balancing: broker {restarting.id} is not available")
    assert not moving(cluster)
    assert assignments(cluster) == before
    lifecycle.start(restarting)
    wait_for_log(cluster.nodes, "automatic balancing in progress")

    controller = active_controller(cluster)
    controller.kill()
    wait_for_log([node for node in cluster.nodes if node is not controller], "found new brokers")
    lifecycle.start(controller)
    assert moving(cluster)
    assert not is_logged(cluster.nodes, "automatic balancing completed")
    configure(cluster, "throttle.bytes.per.second=50MiB")
    wait_for_log(cluster.nodes, "automatic balancing completed")
    expect_balanced(cluster, [node.id for node in cluster.brokers])
    expect_throttles(cluster, {})
    after, pinned = assignments(cluster), [("pinned", index) for index in range(3)]
    assert [after[name] for name in pinned] == [before[name] for name in pinned]
    return new


def decommission_without_throttles(cluster, broker):
    """By a user who may not change the throttles of brokers."""
    command = f"cluster decommission {broker.id}"
    assert "User:operator is not authorized for Describe on the cluster" in as_operator(cluster, command).stderr
    grant_operator(cluster, ["describe topic *", "alter cluster kafka-cluster"], [BALANCE])
    assert as_operator(cluster, "cluster decommission 7 --if-exists").returncode == 0
    # Now it may throttle the topics but not the brokers, so the command has to take back what it has set.
    get_configs = [f"config get broker {node.id}" for node in cluster.brokers]
    grant_operator(cluster, ["all topic *", "describe-configs cluster kafka-cluster"], get_configs)
    refused = as_operator(cluster, f"{command} --throttle 100MiB")
    assert refused.returncode == 1 and "AlterConfigs on the cluster" in refused.stderr, refused
    assert not moving(cluster)
    result = as_operator(cluster, command)
    assert result.returncode == 0 and result.stderr.count("are not throttled") == 1, result
    assert "left in" in result.stdout and "out of the cluster" in result.stdout, result


def lose_new_broker(cluster, own_scripts):
    """The controller removes its throttles although no broker is left to fill."""
    configure(cluster, "throttle.bytes.per.second=1KiB")
    [new] = add_nodes(cluster, 1, BROKER)
    wait_until(lambda: moving(cluster), "partitions move")
    new.kill()
    own_scripts.bootstrap = bootstrap(cluster)
    own_scripts.outcome("ClusterTool", "unregister", "--bootstrap-server", bootstrap(cluster), "--id", str(new.id))
    wait_for_log(cluster.nodes, "its new brokers have left")
    stuck = [{"topic": topic, "partition": index, "replicas": [new.id]} for topic, index in moving(cluster)]
    file = cluster.directory / "stuck.json"
    file.write_text(json.dumps({"version": 1, "partitions": stuck}))
    cancel = ["--cancel", "--preserve-throttles", "--reassignment-json-file", str(file)]
    own_scripts.run("ReassignPartitionsCommand", *cancel)
    expect_throttles(cluster, {})


@pytest.mark.long
def test_the_controller_fills_a_new_broker_across_a_failover_and_undoes_no_decommissioning(cluster, own_scripts):
    add_nodes(cluster, 3, COMBINED)
    orders = create_topic(cluster, "orders", ORDERS_PARTITIONS, 3, ORDERS_RECORDS, {"min.insync.replicas": 2})
    pairs = create_topic(cluster, "pairs", 6, 2, 60)
    create_topic(cluster, "pinned", 3, 1, 3)
    create_offsets_topic(cluster)
    assert not recorded_brokers(cluster) and not is_logged(cluster.nodes, "automatic balancing"), "it is on by default"
    configure(cluster, "enable=true", "throttle.bytes.per.second=16KiB", "exclude.topics=pin*")
    wait_for_recorded_brokers(cluster, "1,2,3")

    with VerifiedLoad(cluster, "orders", RECORDS_PER_SECOND, VALUE_BYTES):
        new = fill_new_broker(cluster)
        assert "No node 7; there are 1, 2, 3, 4" in output(cluster, "cluster decommission 7", status=1)
        assert "No node 7" in output(cluster, "cluster decommission 7 --if-exists")
        decommission_without_throttles(cluster, new)
        wait_for_recorded_brokers(cluster, "1,2,3")
        new.kill()
        assert {broker for ids in assignments(cluster).values() for broker in ids} == {1, 2, 3}
    expect_throttles(cluster, {})
    orders.verify(count=ORDERS_RECORDS // ORDERS_PARTITIONS)
    pairs.verify()
    lose_new_broker(cluster, own_scripts)
