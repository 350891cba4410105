"""`cluster status`, the probes and the health metrics. TEST_SEED sets the seed of the restarts."""
import concurrent.futures
import os
import random
import shutil
import time

import paths
import usual
from caller import Caller, errors
from certificates import Authority
from cluster import VOTERS, Cluster, Node
from health_cluster import FAILED, HEALTHY, TIMEOUT, UNHEALTHY, HealthCluster, Row, http_address, metric, probe, run_status, status
from health_restarts import run_rounds
from logins import Login
from node_access import output
from servers import Servers, main, until

SEED = int(os.environ.get("TEST_SEED", random.randrange(1_000_000)))
# Random, so that no compression makes it smaller than what a throttle needs minutes for.
BACKLOG = "".join(f"{random.randbytes(25_000).hex()}\n" for _ in range(200))
UNUSED_PORT = paths.FIRST_PORT + 30
SLOW_RATE = 10_000
DAY = 24 * 60 * 60
REQUEST_TIMED_OUT, TOPIC_ALREADY_EXISTS = 7, 36
TOPIC, CLUSTER = 2, 4
DESCRIBE, DESCRIBE_CONFIGS = 8, 10
LITERAL = ALLOW = 3


def with_one_replica(cluster: HealthCluster) -> None:
    """A partition with replication factor 1 is an obstacle that no wait removes."""
    one, _, three = cluster.nodes
    assert cluster.wait_for("--can-stop", 3).of("node") == [{"kind": "node", "id": 3, "can_stop": True}]
    unknown = cluster.status("--can-stop", 7, "--wait")
    assert unknown.exit_code == FAILED and "no node 7; there are 1, 2, 3" in unknown.errors, unknown
    assert probe(one, "/safe-to-stop?wait=soon")[0] == 400
    cluster.create_topic("single", [[3]])
    refused = cluster.status("--can-stop", 3, "--wait")
    assert refused.exit_code == UNHEALTHY and [row["unavoidable"] for row in refused.of("obstacle")] == [True], refused
    cluster.wait_for("--can-stop", 3, "--ignore-unavoidable")
    expected = "1 partition of single would go offline, because the replication factor is too low\n"
    assert probe(three, "/safe-to-stop?wait=3600") == (503, expected)


def with_one_killed(cluster: HealthCluster) -> None:
    one, two, three = cluster.nodes
    three.kill()
    until("the loss shows", lambda: "offline_partitions" in cluster.status().problems()[:1], TIMEOUT)
    shown = run_status(cluster.bootstrap)
    listed = [line.split()[0] for line in shown.stdout.split("\nPARTITION ")[1].splitlines()[1:]]
    assert shown.returncode == UNHEALTHY and listed[0] == "single-0" and listed[1].startswith("orders-"), shown.stdout
    assert cluster.status("--can-stop", 1, "--wait", "--timeout", 0).exit_code == UNHEALTHY
    code, reasons = probe(two, "/safe-to-stop")
    assert code == 503 and "majority" in reasons and "min.insync.replicas" in reasons, reasons
    until("the voter is missed", lambda: sum(metric(node, "millrace_quorum_missing_voters") for node in (one, two)) == 1, TIMEOUT)
    assert sum(node.said("voter does not fetch the metadata log") for node in (one, two))


def while_catching_up(cluster: HealthCluster) -> None:
    """Node 3 returns behind a throttle."""
    one, _, three = cluster.nodes
    cluster.throttle("orders", SLOW_RATE)
    cluster.produce("orders", BACKLOG)
    three.start(TIMEOUT)
    until("node 3 waits for its replicas", lambda: "catching up" in probe(three, "/readyz")[1], TIMEOUT, three)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(probe, one, "/safe-to-stop?wait=55")
        until("the throttle is named", lambda: "idle_throttle" in cluster.status().problems(), TIMEOUT)
        assert metric(three, "millrace_replication_throttle_bytes_per_second", role="follower") == SLOW_RATE
        assert probe(three, "/readyz")[0] == 503 and probe(three, "/healthz")[0] == 200 and not waiting.done()
        cluster.throttle("orders", None)
        assert waiting.result()[0] == 200, waiting.result()
    cluster.wait_until_ready([three])


def while_stopping(cluster: HealthCluster) -> None:
    """Of nodes with the same metadata, a check asks the last."""
    three = cluster.nodes[2]
    cluster.wait_for()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        checks = [pool.submit(cluster.status) for _ in range(8)]
        checks[0].result()
        three.kill()
        found = [check.result() for check in checks]
    assert {one.exit_code for one in found} <= {HEALTHY, UNHEALTHY}, found
    three.start(TIMEOUT)
    cluster.wait_for()


def while_moving(cluster: HealthCluster) -> None:
    one = cluster.nodes[0]
    cluster.create_topic("moved", [[1]])
    cluster.produce("moved", BACKLOG)
    cluster.throttle("moved", SLOW_RATE)
    move = {"name": "moved", "partitions": [{"partition_index": 0, "replicas": [1, 2]}]}
    Caller(one.port).must("AlterPartitionReassignments", 0, {"timeout_ms": 60_000, "topics": [move]})
    found = cluster.wait_for()
    [row] = found.of("move")
    assert (row["name"], row["adding"]) == ("moved-0", "2") and not found.problems(), found
    for bytes_left in (row["bytes_left"], metric(one, "millrace_reassignment_remaining_bytes")):
        assert 0.2 * len(BACKLOG) < bytes_left < 1.1 * len(BACKLOG), bytes_left
    assert metric(one, "kafka_server_replicamanager_reassigningpartitions") == 1
    assert probe(cluster.nodes[1], "/readyz")[0] == 200
    cluster.throttle("moved", None)


def with_two_killed(cluster: HealthCluster) -> None:
    _, two, three = cluster.nodes
    two.kill()
    three.kill()
    found = cluster.status()
    [summary] = found.of("cluster")
    assert found.exit_code == UNHEALTHY and found.problems()[0] == "no_quorum" and summary["stale"], found
    assert [state == "serving" for state in found.states("broker").values()] == [True, False, False], found
    [orders] = [row for row in found.of("topic") if row["name"] == "orders"]
    assert orders["leaderless"] + orders["under_min_isr"] == orders["partitions"], orders


def after_cold_start(cluster: HealthCluster) -> None:
    """Node 3 stays down, so that the topic `single` stays offline."""
    one, two, _ = cluster.nodes
    one.kill()
    assert cluster.status().exit_code == FAILED
    one.spawn()
    two.spawn()
    cluster.wait_until_ready([one, two])


def combined(servers: Servers) -> str:
    cluster = HealthCluster(servers)
    cluster.start()
    cluster.create_topic("orders", [[1, 2, 3], [2, 3, 1], [3, 1, 2]], min_isr=2)
    Caller(cluster.nodes[0].port).call("FindCoordinator", 3, {"key": "group"})
    until("the offsets topic exists", lambda: cluster.wait_for().of("cluster")[0]["partitions"] > 3, TIMEOUT)
    for step in (with_one_replica, with_one_killed, while_catching_up, while_stopping, while_moving, with_two_killed, after_cold_start):
        step(cluster)
    return "status and probes are right with one replica, one and two nodes killed, a catch-up, a move and a cold start"


def notices_stopped_controller(cluster: HealthCluster) -> Node:
    """Returns a voter that is still running."""
    followers = [node_id for node_id, state in cluster.wait_for().states("controller").items() if state == "follower"]
    stopped, other = (cluster.voters[node_id - 1] for node_id in followers)
    stopped.kill()
    found = cluster.status()
    assert found.exit_code == UNHEALTHY and found.states("controller").get(stopped.node_id) != "follower", found
    assert cluster.status("--can-stop", other.node_id).exit_code == UNHEALTHY
    cluster.wait_for("--can-stop", stopped.node_id)
    return other


def controllers(servers: Servers) -> str:
    cluster = HealthCluster(servers, separate_brokers=1)
    cluster.start()
    cluster.wait_until_ready(cluster.nodes)
    assert probe(cluster.voters[0], "/safe-to-stop?wait=55")[0] == 200
    other = notices_stopped_controller(cluster)
    assert probe(other, "/safe-to-stop")[0] == 503
    other.kill()
    found = cluster.status()
    assert found.problems()[:1] == ["no_quorum"], f"a leader without followers counts as a quorum: {found}"
    return "a dedicated controller that stopped a moment ago makes the cluster unhealthy and protects the other voters"


def hung(servers: Servers) -> str:
    """The session timeout is so long that the ISR lists the broker throughout."""
    cluster = HealthCluster(servers, separate_brokers=3)
    for node in cluster.nodes:
        node.settings |= {"broker.session.timeout.ms": 600_000, "replica.lag.time.max.ms": 600_000,
                          "millrace.fast.failure.detection.enable": "false"}
    cluster.start()
    cluster.create_topic("orders", [[5, 6, 4]], min_isr=2)
    four, five, _ = cluster.brokers

    def is_not_relied_on() -> None:
        found = cluster.status()
        assert found.states("broker")[4] == "unreachable" and found.of("partition")[0]["in_sync"] == "5,6,4", found
        assert cluster.status("--can-stop", 5).exit_code == UNHEALTHY
        assert probe(five, "/safe-to-stop")[0] == 503

    with four.frozen():
        is_not_relied_on()
    cluster.wait_for()
    four.kill()
    four.settings[VOTERS] = f"1@127.0.0.1:{UNUSED_PORT}"  # so that it stays in its startup
    four.spawn()
    until("the new process runs", lambda: probe(four, "/healthz")[0] == 200, TIMEOUT, four)
    is_not_relied_on()
    return "a broker that hangs, or has restarted and cannot register yet, does not count although the ISR lists it"


def empty_disk(servers: Servers) -> str:
    """With many partitions, the broker is unfenced before it has assigned them to its new directory."""
    cluster = HealthCluster(servers, separate_brokers=2)
    cluster.start()
    cluster.create_topic("orders", [[4, 5]] * 3)
    cluster.create_topic("many", [[4, 5]] * 600)
    cluster.produce("orders", BACKLOG)
    cluster.throttle("orders", SLOW_RATE)
    five = cluster.brokers[1]

    def is_catching_up() -> bool:
        code, reason = probe(five, "/readyz")
        assert code != 200, "a broker without its records is ready"
        return "catching up" in reason

    for _ in range(3):
        five.stop(TIMEOUT)
        shutil.rmtree(five.data)
        five.spawn()
        until("broker 5 waits for its replicas", is_catching_up, TIMEOUT, five, pause=0.005)
    cluster.throttle("orders", None)
    cluster.wait_until_ready([five])
    return "a broker with an empty disk is not ready before it has copied its replicas"


def while_removing(leader: Node) -> None:
    """Another voter is lost, so the removal of the leader cannot be committed."""
    def describe() -> Row:
        request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
        described: Row = Caller(leader.port).must("DescribeQuorum", 2, request)["topics"][0]["partitions"][0]
        return described

    [own] = [voter for voter in describe()["current_voters"] if voter["replica_id"] == leader.node_id]
    removal = {"cluster_id": None, "voter_id": leader.node_id, "voter_directory_id": own["replica_directory_id"]}
    assert errors(Caller(leader.port).call("RemoveRaftVoter", 0, removal)) == {REQUEST_TIMED_OUT}
    assert leader.node_id in [observer["replica_id"] for observer in describe()["observers"]], describe()
    found = status(leader.bootstrap)
    assert found.problems()[:1] == ["no_quorum"], found


def replaced_disk(servers: Servers) -> str:
    cluster = Cluster(servers.directory)
    first = cluster.controller("millrace", 1)
    others = [cluster.controller("millrace", node_id) for node_id in (2, 3)]
    servers.processes += cluster.nodes
    for node in cluster.nodes:
        node.settings |= {"controller.quorum.bootstrap.servers": f"{first.host}:{first.port + 1}", "millrace.pin.cores": "false",
                          "millrace.http.listener": http_address(node), "millrace.shards": servers.options.shards}
    first.settings["controller.quorum.fetch.timeout.ms"] = 60_000  # so that it keeps leading without a majority
    first.format_options = ["--ignore-formatted"]
    first.start(TIMEOUT)
    for node in others:
        node.settings["controller.quorum.auto.join.enable"] = "true"
        node.start(TIMEOUT)
    until("all vote", lambda: sorted(status(first.bootstrap).states("controller").values()) == ["follower", "follower", "leader"], TIMEOUT)
    replaced = others[1]
    replaced.stop(TIMEOUT)
    shutil.rmtree(replaced.data)
    replaced.settings["controller.quorum.auto.join.enable"] = "false"
    formatting = [paths.MILLRACE, "storage", "format", "-t", replaced.settings["cluster.id"], "-c", replaced.file]
    replaced.write_settings()
    output(*formatting, "--no-initial-controllers")
    replaced.start(TIMEOUT)
    until("the lost voter is explained", lambda: "new metadata directory" in run_status(first.bootstrap).stdout, TIMEOUT)
    until("the voter is missed", lambda: sum(metric(node, "millrace_quorum_missing_voters") for node in cluster.nodes) == 1, TIMEOUT)
    assert status(first.bootstrap, "--can-stop", 2).exit_code == UNHEALTHY
    while_removing(first)
    return "a controller that runs on a new disk counts as a lost voter, also while the leader is being removed"


def secured(servers: Servers) -> str:
    """The user `admin` may do everything, and clients of the PLAINTEXT listener only what they are granted."""
    [node] = Cluster(servers.directory).quorum({1: "millrace"})
    servers.processes.append(node)
    sasl_port, tls_port = paths.FIRST_PORT + 20, paths.FIRST_PORT + 21
    module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    node.settings |= {
        "listeners": f"{node.settings['listeners']},SASL_PLAINTEXT://127.0.0.1:{sasl_port},SSL://127.0.0.1:{tls_port}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SSL:SSL",
        "sasl.enabled.mechanisms": "PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{module} user_admin="secret";',
        "ssl.keystore.type": "PEM", "ssl.keystore.location": Authority(servers.directory / "tls").sign("node", "/CN=node", days=5),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
        "millrace.http.listener": http_address(node), "millrace.shards": servers.options.shards}
    node.start(TIMEOUT)
    admin = Caller(sasl_port, Login("PLAIN", "admin", "secret"))
    usual.create_topic(admin, "orders")

    def expect_denial(missing: str, resource_type: int, name: str, operation: int) -> None:
        def is_denied() -> bool:
            found = status(node.bootstrap, "--can-stop", 1, "--ignore-unavoidable", "--wait")
            return found.exit_code == FAILED and not found.rows and "not authorized" in found.errors.lower() and missing in found.errors
        until(f"the denial names {missing}", is_denied, TIMEOUT)
        acl = {"resource_type": resource_type, "resource_name": name, "resource_pattern_type": LITERAL, "principal": "User:ANONYMOUS",
               "host": "*", "operation": operation, "permission_type": ALLOW}
        admin.must("CreateAcls", 3, {"creations": [acl]})

    denied = run_status(node.bootstrap)
    assert denied.returncode == FAILED and not denied.stdout and "not authorized" in denied.stderr, denied
    expect_denial("Describe", CLUSTER, "kafka-cluster", DESCRIBE)
    expect_denial("orders", TOPIC, "orders", DESCRIBE)
    expect_denial("DescribeConfigs", TOPIC, "orders", DESCRIBE_CONFIGS)
    until("all is granted", lambda: status(node.bootstrap, "--can-stop", 1, "--ignore-unavoidable").exit_code == HEALTHY, TIMEOUT)

    wrong = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
             "sasl.jaas.config": f'{module} username="admin" password="no";'}
    assert status(f"127.0.0.1:{sasl_port}", "--wait", "--command-config", servers.properties("wrong", wrong)).exit_code == FAILED
    failures = "kafka_server_socket_server_metrics_failed_authentication_total"
    until("the failure is counted", lambda: metric(node, failures, listener="SASL_PLAINTEXT") > 0, TIMEOUT)
    assert metric(node, failures, listener="PLAINTEXT") == 0

    expires = metric(node, "millrace_tls_certificate_expiry_timestamp_seconds", listener="SSL", subject="CN=node")
    assert 4 * DAY < expires - time.time() <= 5 * DAY and node.said("TLS certificate expires soon") == 1

    assert errors(admin.call("CreateTopics", 7, usual.new_topics("orders"))) == {TOPIC_ALREADY_EXISTS}
    assert metric(node, "kafka_network_requestmetrics_errors_total", request="CreateTopics", error="TOPIC_ALREADY_EXISTS") == 1

    admin.must("AlterClientQuotas", 1, usual.quota("user", "admin", "producer_byte_rate", 1000))
    until("a produce is throttled", lambda: admin.must("Produce", 9, usual.produce("orders", bytes(20_000)))["throttle_time_ms"], TIMEOUT)
    assert metric(node, "millrace_throttled_requests_total") == 1 and metric(node, "millrace_throttle_time_seconds_total") > 0
    assert node.said("throttled a client") == 1
    return "denials are not outages; failed authentications, an expiring certificate, admin errors and throttling are reported"


def apache_kafka(servers: Servers) -> str:
    cluster = HealthCluster(servers, separate_brokers=1, kind="kafka")
    cluster.start()
    cluster.create_topic("single", [[4]])
    cluster.throttle("single", SLOW_RATE)
    until("the throttle is named", lambda: cluster.wait_for().problems() == ["idle_throttle"], TIMEOUT)
    [broker] = cluster.status().of("broker")
    assert 0 < broker["disk_free_bytes"] <= broker["disk_total_bytes"] and broker["version"] is None, broker
    assert cluster.status("--can-stop", 4, "--wait").exit_code == UNHEALTHY
    cluster.wait_for("--can-stop", 1)
    notices_stopped_controller(cluster)
    return "the same answers for a cluster of Apache Kafka"


main(__doc__, {
    "combined": combined,
    "controllers": controllers,
    "secured": secured,
    "round": lambda servers: run_rounds(HealthCluster(servers), 1, SEED),
    "hung": hung,
    "empty-disk": empty_disk,
    "replaced-disk": replaced_disk,
    "apache-kafka": apache_kafka,
    "rounds": lambda servers: run_rounds(HealthCluster(servers), 20, SEED),
    "rounds-dedicated": lambda servers: run_rounds(HealthCluster(servers, separate_brokers=3), 2, SEED),
})
