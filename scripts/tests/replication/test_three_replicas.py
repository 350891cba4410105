"""ISR changes, failover, truncation and reassignment, with Apache Kafka's tools. All of it holds for Kafka too."""

import json
import re
import subprocess

import pytest

import paths
from harness import Admin, kcat, run, wait_until
from harness.kcat import LEADER_ACK
from harness.lifecycle import start, wait_until_unfenced
from harness.log_directories import replica_sizes
from harness.partition_state import wait_until_leaderless
from harness.segments import wait_for_segment
from harness.topologies import MIN_ISR_2
from tests.replication.three_replicas import BROKER_IDS, ROTATIONS, SETTINGS, add_nodes, stop_and_compare

RECORDS = 5000
FULL_ISR = set(BROKER_IDS)
MIN_ISR_1 = {"min.insync.replicas": 1}
REASSIGN = "reassign.ReassignPartitionsCommand"


@pytest.fixture
def nodes(cluster, kafka_tools):
    controller, *_ = add_nodes(cluster)
    kafka_tools.bootstrap = controller.address
    # Only fencing removes a follower from the ISR.
    return cluster.start(settings=SETTINGS | {"replica.lag.time.max.ms": 600_000})


def values(*bounds):
    return [f"value {number}" for number in range(*bounds)]


def write(node, first, count=RECORDS):
    """Without idempotence, a record whose leader changes may be there twice."""
    kcat.produce(node, "t", values(first, first + count), *kcat.IDEMPOTENT)


def wait_until_moved(cluster, assignment):
    """In the metadata of every broker, since a tool may use any of them."""

    def replicas_at(node):
        return {index: partition["replica_nodes"] for index, partition in Admin([node]).partitions("t").items()}

    wait_until(lambda: all(replicas_at(node) == assignment for node in cluster.brokers), "the partitions have moved")


def elect(kafka_tools, election):
    kafka_tools.run("LeaderElectionCommand", "--election-type", election, "--topic", "t", "--partition", "0")


def test_a_killed_leader_is_replaced_and_too_few_replicas_refuse_writes_but_serve_reads(cluster, nodes, kafka_tools):
    controller, preferred, *followers = nodes
    admin = cluster.admin
    admin.create_topic("t", assignment=[BROKER_IDS], configs=MIN_ISR_2)
    write(controller, 0)
    admin.wait_for_isr("t", FULL_ISR)
    preferred.kill()
    admin.wait_for_isr("t", {3, 4})
    write(controller, RECORDS)
    assert admin.isr("t") == {3, 4}
    start(preferred)
    admin.wait_for_isr("t", FULL_ISR)
    elect(kafka_tools, "preferred")
    admin.wait_for_isr("t", FULL_ISR, leader=preferred.id)

    for node in followers:
        node.kill()
    Admin([preferred]).wait_for_isr("t", {preferred.id})
    with pytest.raises(AssertionError, match="Delivery failed"):
        kcat.produce(preferred, "t", ["refused"], *kcat.IDEMPOTENT, "-X", "message.timeout.ms=3000")
    assert kcat.consume(controller, "t") == values(2 * RECORDS)
    start(*followers)
    admin.wait_for_isr("t", FULL_ISR)
    write(controller, 2 * RECORDS)
    assert kcat.consume(controller, "t") == values(3 * RECORDS)
    stop_and_compare(cluster, "t")


@pytest.mark.long
def test_a_former_leader_truncates_the_records_that_only_it_had(cluster, nodes, kafka_tools):
    controller, leader, *followers = nodes
    admin = cluster.admin
    admin.create_topic("t", assignment=[BROKER_IDS], configs=MIN_ISR_1 | {"unclean.leader.election.enable": False})
    write(controller, 0)
    admin.wait_for_isr("t", FULL_ISR)
    for node in followers:
        node.kill()
    admin.wait_for_isr("t", {leader.id})
    kcat.produce(controller, "t", ["truncated"] * 100, *LEADER_ACK)
    leader.kill()
    wait_until_leaderless(controller, "t")
    start(*followers)
    elect(kafka_tools, "unclean")
    wait_until(lambda: admin.leader("t") in followers, "a follower leads")
    write(controller, RECORDS)
    start(leader)
    admin.wait_for_isr("t", FULL_ISR)
    assert kcat.consume(controller, "t") == values(2 * RECORDS)
    stop_and_compare(cluster, "t")


@pytest.mark.long
def test_a_paused_follower_leaves_the_isr_and_catches_up(cluster, nodes):
    controller, *_, follower = nodes
    cluster.admin.create_topic("t", assignment=[BROKER_IDS], configs=MIN_ISR_2)
    write(controller, 0, 100)
    with follower.paused():
        cluster.admin.wait_for_isr("t", {2, 3})
        write(controller, 100)
    cluster.admin.wait_for_isr("t", FULL_ISR)
    assert kcat.consume(controller, "t") == values(100 + RECORDS)
    stop_and_compare(cluster, "t")


def test_a_partition_moves_to_another_broker_while_it_is_written_to(cluster, nodes, kafka_tools):
    controller, source, *_ = nodes
    cluster.admin.create_topic("t", assignment=[[2, 3]], configs=MIN_ISR_1)
    # As one batch they go to the segment. Smaller ones would stay in the journal.
    kcat.produce(controller, "t", values(RECORDS), "-X", f"batch.num.messages={RECORDS}", "-X", "linger.ms=10000")
    wait_for_segment(source.data / "t-0")
    plan = cluster.directory / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [4, 3]}]}))
    kafka_tools.run(REASSIGN, "--reassignment-json-file", str(plan), "--execute")
    write(controller, RECORDS)
    wait_until_moved(cluster, {0: [4, 3]})
    assert "is completed" in kafka_tools.run(REASSIGN, "--reassignment-json-file", str(plan), "--verify")
    write(controller, 2 * RECORDS)
    assert kcat.consume(controller, "t") == values(3 * RECORDS)
    wait_until(lambda: not (source.data / "t-0").exists(), "the old replica is deleted")
    stop_and_compare(cluster, "t")


def test_a_group_continues_at_its_offset_after_its_coordinator_dies(cluster, nodes, kafka_tools):
    controller, *brokers = nodes
    cluster.admin.create_topic("__consumer_offsets", assignment=ROTATIONS, configs={"cleanup.policy": "compact"})
    cluster.admin.create_topic("t", assignment=[BROKER_IDS], configs=MIN_ISR_2)
    write(controller, 0)

    def consume_half():
        options = ["--topic", "t", "--group", "workers", "--timeout-ms", "60000", "--max-messages", str(RECORDS // 2)]
        earliest = ["--command-property", "auto.offset.reset=earliest"]
        return kafka_tools.run("consumer.ConsoleConsumer", *options, *earliest).splitlines()

    first_half = consume_half()
    state = kafka_tools.run("consumer.group.ConsumerGroupCommand", "--describe", "--group", "workers", "--state")
    (coordinator,) = (node for node in brokers if node.address in state)
    coordinator.kill()
    assert first_half + consume_half() == values(RECORDS)
    coordinator.start()
    wait_until_unfenced(*nodes)
    options = ["--bootstrap-server", controller.address, "--include-fenced-brokers"]
    endpoints, _ = kafka_tools.outcome("ClusterTool", "list-endpoints", *options)
    assert len(re.findall(r"\bunfenced\b", endpoints)) == len(nodes)
    stop_and_compare(cluster, "t", "__consumer_offsets")


@pytest.mark.long
def test_a_consumer_reads_from_the_replica_in_its_rack(cluster, nodes):
    cluster.admin.create_topic("t", assignment=[BROKER_IDS], configs=MIN_ISR_2)
    write(nodes[0], 0)
    in_rack = ["-X", "client.rack=rack-4", "-d", "fetch"]
    consumer = run("kcat", "-C", "-e", "-b", cluster.bootstrap, "-t", "t", "-o", "beginning", *in_rack)
    assert consumer.stdout.splitlines() == values(RECORDS)
    fetched_from = re.findall(r"/(\d): Fetch topic t ", consumer.stderr)
    assert (fetched_from[0], fetched_from[-1]) == ("2", "4")
    stop_and_compare(cluster, "t")


def verified_lag(cluster):
    """The first report of the verification tool that covers all replicas. The tool would go on for ever."""
    java = ["java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", paths.JARS]
    options = ["--broker-list", cluster.bootstrap, "--topics-include", "t", "--report-interval-ms", "1000"]
    command = [*java, "org.apache.kafka.tools.ReplicaVerificationTool", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as tool:
        try:
            for line in tool.stdout:
                if report := re.search(r"max lag is (\d+)", line):
                    return int(report[1])
        finally:
            tool.kill()
    pytest.fail("the verification tool has ended without a report")


@pytest.mark.long
def test_kafkas_tools_plan_throttle_and_verify_a_reassignment(cluster, nodes, kafka_tools):
    creation = ["--topic", "t", "--replica-assignment", "2:3,3:4,4:2", "--config", "min.insync.replicas=1"]
    kafka_tools.run("TopicCommand", "--create", *creation)
    cluster.admin.end_offsets("t")
    write(nodes[0], 0)
    topics, plan = cluster.directory / "topics.json", cluster.directory / "plan.json"
    topics.write_text(json.dumps({"version": 1, "topics": [{"topic": "t"}]}))
    proposal = kafka_tools.run(
        REASSIGN, "--topics-to-move-json-file", str(topics), "--broker-list", "3,4", "--generate"
    )
    plan.write_text(proposal.strip().splitlines()[-1])
    kafka_tools.run(REASSIGN, "--reassignment-json-file", str(plan), "--execute", "--throttle", "50000000")
    assignment = {move["partition"]: move["replicas"] for move in json.loads(plan.read_text())["partitions"]}
    assert [set(replicas) for replicas in assignment.values()] == [{3, 4}] * 3
    wait_until_moved(cluster, assignment)
    wait_until(lambda: not replica_sizes(cluster.node(2), "t"), "the old replicas are deleted")
    verified = kafka_tools.run(REASSIGN, "--reassignment-json-file", str(plan), "--verify")
    assert verified.count("is completed") == 3 and "Clearing topic-level throttles" in verified
    described = json.loads(kafka_tools.run("LogDirsCommand", "--describe", "--topic-list", "t").splitlines()[-1])
    log_dirs = [log_dir for broker in described["brokers"] for log_dir in broker["logDirs"]]
    sizes = [replica["size"] for log_dir in log_dirs for replica in log_dir["partitions"]]
    assert len(sizes) == 6 and sum(size > 0 for size in sizes) == 2
    kafka_tools.run("LeaderElectionCommand", "--election-type", "preferred", "--all-topic-partitions")
    assert verified_lag(cluster) == 0
    stop_and_compare(cluster, "t")
