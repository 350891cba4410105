"""`millrace migrate check` and `run` against Apache Kafka 3.9, by the steps of deploy/docs/migration.md."""

import os
import shutil
import signal
import ssl

import pytest

from certificates import PASSWORD, Authority
from harness import BROKER, CONTROLLER, KIB, MIB, KafkaNode, VerifiedLoad, wait_until
from harness.cluster_tools import Tools
from harness.message_sets import message, now_ms, replace_log
from logins import PLAIN, SECRET_MARK, Login
from tests.migration.loads import CLIENT_CONFIG, recorded_producers
from tests.migration.migrate_command import BackgroundRun, Operator, PrintedNode, findings, printed_files

RELEASE = "3.9"
pytestmark = pytest.mark.needs(f"kafka-{RELEASE}")

LEADER_RATE = "leader.replication.throttled.rate"
LEADER_REPLICAS = "leader.replication.throttled.replicas"
FOLLOWER_REPLICAS = "follower.replication.throttled.replicas"
QUORUM_SERVERS = "controller.quorum.bootstrap.servers"
BLOCKER_STATUS = 3
ADMIN = Login.of("admin")
HIDDEN_SETTINGS = {
    "listener.name.secured.plain.sasl.jaas.config": ADMIN.jaas(["admin", "guest"]),
    "ssl.keystore.password": PASSWORD,
    "super.users": "User:admin;User:ANONYMOUS",
}
SECURED_SETTINGS = {
    **HIDDEN_SETTINGS,
    "sasl.enabled.mechanisms": PLAIN,
    "sasl.mechanism.inter.broker.protocol": PLAIN,
    "ssl.keystore.type": "PKCS12",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "num.io.threads": 2,
}


@pytest.fixture
def node_type():
    return KafkaNode.of_release(RELEASE)


def add_printed(cluster, roles, node_id):
    return cluster.add(roles, node_type=PrintedNode, node_id=node_id)


def assignments(cluster, node=None):
    return {partition: state["replica_nodes"] for partition, state in cluster.partitions(node).items()}


def check_all_replicas_are_on(cluster, *targets):
    """For a run that has completed. Some brokers may not have applied the last change yet."""

    def replica_ids(node):
        return set().union(*assignments(cluster, node).values())

    request = {"topics": None}
    assert not cluster.call_until_accepted("ListPartitionReassignments", 0, request)["topics"]
    ids = {node.id for node in targets}
    wait_until(lambda: all(replica_ids(node) == ids for node in cluster.running_brokers), f"all replicas are on {ids}")


def secure(node, authority):
    node.set_protocols(("SECURED", "SASL_SSL"), "PLAINTEXT")
    node.tls, node.login = ssl.create_default_context(cafile=authority.certificate), ADMIN
    return node


def test_a_secured_broker_is_checked_migrated_and_rolled_back(cluster):
    authority = Authority(cluster.directory / "certificates")
    key_store = authority.sign("server", "/O=Test/CN=broker").with_name("server.p12")
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}
    kafka = secure(cluster.add(settings=SECURED_SETTINGS | trust), authority)
    cluster.configure(
        settings={"ssl.keystore.location": key_store, "advertised.listeners": f"SECURED://{kafka.address}"}
    )

    def operator_as(login, name):
        config = {"security.protocol": "SASL_SSL", "sasl.mechanism": PLAIN, "sasl.jaas.config": login.jaas()}
        return Operator(cluster, config | trust, name)

    operator = operator_as(ADMIN, "admin")
    assert "no broker is reachable" in operator.migrate_error("check")
    cluster.launch(kafka)
    cluster.admin.create_topic("orders", 4, configs={LEADER_REPLICAS: "0:7"})
    cluster.admin.create_topic("all-throttled", configs={FOLLOWER_REPLICAS: "*", "preallocate": True})
    own_throttles = {("orders", LEADER_REPLICAS): "0:7", ("all-throttled", FOLLOWER_REPLICAS): "*"}
    records = operator.fill("orders", 16 * MIB)

    report = check_report(cluster, operator)
    assert "authentication" in operator_as(Login(PLAIN, "admin", "wrong"), "wrong").migrate_error("check")
    check_authorization(operator, operator_as(Login.of("guest"), "guest"))
    assert "no Millrace broker has joined" in operator.migrate_error("run")
    millrace = secure(add_printed(cluster, BROKER, 101), authority)
    millrace.configure_from(report, HIDDEN_SETTINGS)
    cluster.launch(millrace)
    check_mistakes_and_dry_run(cluster, operator)
    operator.wait_for_throttles(own_throttles)
    stall_and_cancel(operator)
    operator.wait_for_throttles(own_throttles)
    assert operator.moving_partitions() == 0

    operator.run("config", "set", "broker", kafka.id, f"{LEADER_RATE}={50 * MIB}")
    own_throttles[kafka.id, LEADER_RATE] = str(50 * MIB)
    operator.wait_for_throttles(own_throttles)
    with BackgroundRun(operator, "--throttle", "1KiB") as run:
        run.wait_for("warning", lambda row: "broker 1 keeps" in row["text"])
        run.wait_for("progress", lambda row: row["partitions_moving"] and row["bytes_left"])
    assert operator.run("migrate", "run").stdout.endswith("all partitions are on brokers 101\n")
    check_all_replicas_are_on(cluster, millrace)
    operator.wait_for_throttles(own_throttles)
    assert operator.read_all("orders") == records

    operator.bootstrap = millrace.address  # it forwards to a controller that has older request versions
    interrupt_rollback(operator)
    operator.wait_for_throttles(own_throttles)
    assert operator.rows("migrate", "run", "--back")[-1] == {"kind": "complete", "brokers": "1"}
    check_all_replicas_are_on(cluster, kafka)
    operator.wait_for_throttles(own_throttles)
    assert operator.read_all("orders") == records


def check_report(cluster, operator):
    def metadata():
        return assignments(cluster), operator.rows("config", "get", "broker", 1)

    before = metadata()
    report = operator.rows("migrate", "check")
    assert f"Apache Kafka {RELEASE} on brokers 1" in findings(report, "ok", "release")
    assert "metadata.version=" in findings(report, "ok", "features")
    assert "SASL_SSL, PLAIN" in findings(report, "ok", "authentication")
    assert "no partition" in findings(report, "ok", "message-formats")
    assert "ssl.keystore.password" in findings(report, "action", "settings")
    assert "too few static voters" in findings(report, "action", "controllers")
    assert "num.io.threads" in findings(report, "change", "settings")
    assert "preallocate of topic all-throttled" in findings(report, "change", "settings")
    text = operator.run("migrate", "check").stdout
    assert SECRET_MARK not in text and PASSWORD not in text
    output = cluster.directory / "nodes"
    operator.run("migrate", "check", "--output", output)
    for name, printed in printed_files(report).items():
        assert printed["text"] in text and (output / name).read_text() == printed["text"]
        assert printed["format_command"] in text
    assert "exists" in operator.migrate_error("check", "--output", output)
    assert metadata() == before
    return report


def check_authorization(admin, guest):
    """The command must not report success to a principal that cannot see every topic."""
    assert "is not authorized for Describe on the cluster" in guest.migrate_error("run")
    admin.run("acl", "add", "User:guest", "all", "cluster", "kafka-cluster")
    wait_until(lambda: "on the cluster" not in guest.migrate_error("run"), "the ACL applies")
    assert "not authorized to describe topic all-throttled, orders" in guest.migrate_error("run")
    assert "not authorized to describe topic" in guest.run("cluster", "decommission", 101, status=1).stderr


def check_mistakes_and_dry_run(cluster, operator):
    assert "broker 9 is not available" in operator.migrate_error("run", "--to", 9)
    assert "such as 50MiB" in operator.run("migrate", "run", "--throttle", "fast", status=2).stderr
    cluster.admin.create_topic("wide", replicas=2)
    cluster.wait_for_topics("wide")
    assert "too few for the 2 replicas of wide-0" in operator.migrate_error("run")
    cluster.admin.delete_topic("wide")
    wait_until(lambda: all("wide" not in cluster.topics(node) for node in cluster.nodes), "the topic is deleted")
    before = assignments(cluster)
    [target] = operator.rows("migrate", "run", "--dry-run")
    assert (target["id"], target["new_replicas"]) == (101, 5)
    assert 16 * MIB < target["new_bytes"] < 17 * MIB
    assert assignments(cluster) == before


def stall_and_cancel(operator):
    with BackgroundRun(operator, "--throttle", "1KiB", "--stall-timeout", "3") as run:
        run.wait_for("warning", lambda row: "no progress" in row["text"] and "throttle" in row["text"])
    assert int(operator.throttles()[1, LEADER_RATE]) == KIB
    assert operator.rows("migrate", "run", "--cancel")[-1]["reassignments"] > 0


def interrupt_rollback(operator):
    """After SIGINT the running reassignments complete."""
    with BackgroundRun(operator, "--back", "--throttle", "4MiB") as run:
        run.wait_for("progress", lambda row: row["partitions_moving"])
        os.kill(run.pid, signal.SIGINT)
        assert "waiting for the running reassignments" in run.output_at_end()
    assert operator.moving_partitions() == 0


@pytest.mark.long
def test_plugins_and_old_formats_are_reported_and_a_dynamic_voter_is_replaced(cluster):
    plugin = "ssl.engine.factory.class"
    [kafka] = cluster.start(settings={plugin: "java.lang.Object"}, dynamic_quorum=True)
    broker, controller = add_printed(cluster, BROKER, 101), add_printed(cluster, CONTROLLER, 201)
    operator = Operator(cluster)
    for topic in ("new", "old"):
        cluster.admin.create_topic(topic)
        operator.run("produce", topic, data="first\n")
    assert plugin in findings(operator.rows("migrate", "check", status=BLOCKER_STATUS), "blocker", "plugins")

    operator.run("config", "set", "broker", "", "log.retention.ms=3600000")
    operator.run("config", "set", "broker", kafka.id, "log.retention.ms=-1")
    kafka.stop()
    del kafka.settings[plugin]
    replace_log(kafka, "old", message(1, None, b"ancient", timestamp=now_ms()))
    kafka.start()
    operator.wait_until_healthy()
    report = operator.rows("migrate", "check")
    assert QUORUM_SERVERS in findings(report, "action", "controllers")
    assert "--entity-name 101 --add-config log.retention.ms=-1" in findings(report, "action", "settings")
    assert "offsets: old-0" in findings(report, "change", "message-formats")
    for printed in printed_files(report).values():
        assert f"\n{QUORUM_SERVERS}={kafka.controller_address}\n" in printed["text"]

    for node in (broker, controller):
        node.configure_from(report)
        node.settings[QUORUM_SERVERS] = f"{kafka.controller_address},{controller.controller_address}"
    cluster.launch(broker)
    operator.run("migrate", "run")
    controller.spawn()
    operator.wait_for_voter(controller)
    assert "out of the cluster" in operator.run("cluster", "decommission", kafka.id).stdout
    kafka.kill()
    operator.wait_until_healthy()
    assert (operator.read_all("old"), operator.read_all("new")) == (["ancient"], ["first"])


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_three_nodes_in_racks_are_migrated_and_rolled_back_under_load(cluster, own_scripts):
    for rack in ("r1", "r2", "r3"):
        cluster.add(settings={"broker.rack": rack})
    old = cluster.start(settings={"transaction.state.log.min.isr": 2, "broker.session.timeout.ms": 18_000})
    brokers = [add_printed(cluster, BROKER, 100 + node.id) for node in old]
    controllers = [add_printed(cluster, CONTROLLER, node.id) for node in old]
    operator = Operator(cluster)
    sizes = {"unique": (4, 3), "transactional": (4, 3), "steady": (1, 3), "bulk": (12, 2), "single": (3, 1)}
    for topic, (partitions, replicas) in sizes.items():
        cluster.admin.create_topic(topic, partitions, replicas)
    bulk, single, consumed = operator.fill("bulk", 48 * MIB), operator.fill("single", MIB), []

    def consume_in_group(count):
        consumed.extend(operator.read("single", count, "--group", "readers"))

    with (
        recorded_producers(cluster, "unique", rate=100),
        recorded_producers(cluster, "transactional", rate=100),
        VerifiedLoad(cluster, "steady", record_bytes=10, client_config=cluster.client_config() | CLIENT_CONFIG),
    ):
        consume_in_group(100)
        migrate_partitions(cluster, operator, brokers, controllers)
        consume_in_group(100)
        for kafka, controller in zip(old, controllers, strict=True):
            replace_voter(operator, kafka, controller)
            Tools(own_scripts, *brokers).cluster_tool("unregister", "--id", kafka.id)
        operator.wait_until_healthy()
        assert "all available brokers run Millrace" in findings(operator.rows("migrate", "check"), "ok", "release")
        assert "no Apache Kafka broker" in operator.migrate_error("run", "--back")
        consume_in_group(100)

        for kafka, controller in zip(old, controllers, strict=True):
            shutil.rmtree(kafka.data)
            replace_voter(operator, controller, kafka)
        operator.wait_until_healthy()
        kill_halfway_and_repeat(cluster, operator, old, "--back")
        for broker in brokers:
            broker.stop()
            operator.run("cluster", "decommission", broker.id)

    consume_in_group(len(single) - len(consumed))
    assert sorted(consumed) == single
    assert operator.read_all("bulk") == bulk


def migrate_partitions(cluster, operator, brokers, controllers):
    cluster.wait_for_topics("__consumer_offsets", "__transaction_state")
    report = operator.rows("migrate", "check")
    for node in brokers + controllers:
        node.configure_from(report)
    cluster.launch(*brokers)
    assert [row["rack"] for row in operator.status("broker")] == ["r1", "r2", "r3"] * 2
    assert "too few" in operator.migrate_error("run", "--to", "101,102")
    assert "cannot keep the 3 racks" in operator.migrate_error("run", "--to", "1,101,102")
    kill_halfway_and_repeat(cluster, operator, brokers)


def replace_voter(operator, old, new):
    old.stop()
    new.start()
    operator.wait_for_voter(new)


def kill_halfway_and_repeat(cluster, operator, targets, *options):
    """A topic is created during the second run."""

    def replication_factors():
        return {partition: len(replicas) for partition, replicas in assignments(cluster).items()}

    late = f"late-{targets[0].id}"
    expected = replication_factors() | {(late, index): 3 for index in range(6)}
    with BackgroundRun(operator, "--throttle", "1MiB", *options) as run:
        run.wait_for("progress", lambda row: row["bytes_copied"] * 2 > row["bytes_left"] > 0)
    assert operator.moving_partitions() and operator.throttles(), "the command was not killed halfway"
    with BackgroundRun(operator, "--throttle", "2MiB", *options) as run:
        run.wait_for("progress", lambda row: row["partitions_left"])
        os.kill(run.pid, signal.SIGSTOP)  # or it might finish first
        cluster.admin.create_topic(late, partitions=6, replicas=3)
        cluster.wait_for_topics(late)
        os.kill(run.pid, signal.SIGCONT)
        assert '"kind":"complete"' in run.output_at_end()
    check_all_replicas_are_on(cluster, *targets)
    assert replication_factors() == expected
    operator.wait_for_throttles({})
