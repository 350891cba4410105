"""Apache Kafka's brokers in a cluster with a Millrace controller."""

import json
import re

import pytest

from harness import BROKER, Admin, KafkaNode, VerifiedLoad, error_codes, kcat, messages, segments, wait_until
from harness.cluster_tools import POLL_SECONDS, Tools
from harness.mixed_cluster import (
    METADATA_LOG,
    SNAPSHOT_INTERVAL,
    TOPIC_ALREADY_EXISTS,
    MixedCluster,
    creation,
    internal_replicas,
    snapshot_offsets,
)

pytestmark = pytest.mark.long

# Long, so that a busy machine can tell what happens before a session expires.
SESSION_SECONDS = 30
RECORDS = 20_000
# What Kafka logs when it cannot use the controller's metadata.
KAFKA_FAULTS = "fatal fault|Encountered fatal|loading fault|Unexpected error"
DECODER_ERRORS = re.compile(r"Could not|Found invalid|Mismatch|Exception|unknown")


class KafkaBrokersCluster(MixedCluster):
    def check(self):
        super().check()
        assert not [line for node in self.nodes if node.is_kafka for line in node.log_lines(KAFKA_FAULTS)]


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    cluster = new_module_cluster(KafkaBrokersCluster)
    millrace = cluster.add(settings={SNAPSHOT_INTERVAL: 20_000, "broker.session.timeout.ms": SESSION_SECONDS * 1000})
    kafka = cluster.add(BROKER, node_type=KafkaNode)
    cluster.configure(settings=internal_replicas(1), dynamic_quorum=True)
    millrace.format_options = None
    cluster.launch(millrace, kafka)
    return cluster


@pytest.fixture
def millrace(cluster):
    return cluster.nodes[0]


@pytest.fixture
def kafka(cluster):
    return cluster.nodes[1]


@pytest.fixture
def follower(cluster):
    """A second Kafka broker, which the tests share."""
    if len(cluster.nodes) == 2:
        cluster.add(BROKER, node_type=KafkaNode)
        cluster.start(settings=internal_replicas(1))
    return cluster.nodes[2]


@pytest.fixture
def tools(kafka_tools, millrace):
    return Tools(kafka_tools, millrace)


def wait_for_state(tools, node, state):
    wait_until(lambda: tools.broker_state(node) == state, f"{node.name} is {state}", backoff=POLL_SECONDS)


def values(first, end):
    return [f"value {number}" for number in range(first, end)]


def test_kafkas_tools_describe_the_broker_and_the_controller(kafka_tools, tools, millrace, kafka):
    assert tools.broker_state(kafka) == "unfenced"
    assert tools.quorum_members()[kafka.id].status == "Observer"

    controller = ["--bootstrap-controller", millrace.controller_address]
    status, _ = kafka_tools.outcome("MetadataQuorumCommand", *controller, "describe", "--status")
    assert re.search(rf"LeaderId:\s+{millrace.id}\b", status)
    finalized = re.compile(r"Feature: (\S+).*FinalizedVersionLevel: ([1-9]\S*)")
    levels = dict(finalized.findall(kafka_tools.outcome("FeatureCommand", *controller, "describe")[0]))
    assert levels["kraft.version"] == "1"
    assert levels == dict(finalized.findall(Tools(kafka_tools, kafka).run("FeatureCommand", "describe")))
    endpoints, _ = kafka_tools.outcome("ClusterTool", "list-endpoints", *controller)
    assert re.search(rf"^{millrace.id}\s.*controller", endpoints, re.MULTILINE)


def test_topics_are_created_configured_written_and_read_through_either_broker(cluster, kafka_tools, millrace, kafka):
    def check(topic, first, second):
        admin, writer, reader = Admin([first]), Tools(kafka_tools, first), Tools(kafka_tools, second)
        request = creation(topic, [[millrace.id], [kafka.id]])
        admin.checked_call("CreateTopics", 7, request)
        assert error_codes(admin.call("CreateTopics", 7, request)) == {TOPIC_ALREADY_EXISTS}
        cluster.wait_for_topics(topic)
        admin.alter_topic(topic, {"retention.ms": 777777})
        describe = ["TopicCommand", "--describe", "--topic", topic]
        wait_until(lambda: "retention.ms=777777" in reader.run(*describe), "the config applies", backoff=POLL_SECONDS)

        writer.run("ConsoleProducer", "--topic", topic, data="\n".join(values(0, RECORDS)) + "\n")
        options = ["--group", topic, "--from-beginning", "--max-messages", RECORDS, "--timeout-ms", 60_000]
        consumed = reader.run("consumer.ConsoleConsumer", "--topic", topic, *options).splitlines()
        assert sorted(consumed) == sorted(values(0, RECORDS))

    check("by-kafka", kafka, millrace)
    check("by-millrace", millrace, kafka)


def test_a_killed_broker_is_detected_by_its_closed_connection(cluster, tools, millrace, kafka):
    """As the only replica of a topic, it is fenced only when its session expires."""
    cluster.admin.create_topic("unreplicated", assignment=[[kafka.id]])
    cluster.admin.create_topic("fails-over", assignment=[[kafka.id, millrace.id]])

    def has_failed_over():
        state = cluster.admin.partitions("fails-over")[0]
        return (state["leader_id"], state["isr_nodes"]) == (millrace.id, [millrace.id])

    kafka.kill()
    wait_until(has_failed_over, "the other replica leads before the session expires", SESSION_SECONDS / 2)
    wait_for_state(tools, kafka, "fenced")
    kafka.start()
    wait_for_state(tools, kafka, "unfenced")
    kafka.stop()
    assert tools.broker_state(kafka) == "fenced"
    kafka.start()
    wait_for_state(tools, kafka, "unfenced")


def test_a_broker_serves_clients_during_restarts_of_the_controller(cluster, tools, millrace, kafka):
    cluster.admin.create_topic("steady", assignment=[[kafka.id]])
    with VerifiedLoad(cluster, "steady") as load:
        load.wait_for_progress()
        for number, end in enumerate([millrace.kill, millrace.stop, millrace.kill]):
            end()
            load.wait_for_progress()
            millrace.start()
            wait_for_state(tools, kafka, "unfenced")
            Admin([kafka]).checked_call("CreateTopics", 7, messages.create_topics(f"after-{number}", partitions=2))


def test_the_controller_elects_leaders_and_maintains_the_isr(cluster, tools, millrace, kafka, follower):
    topic, written = "replicated", []
    cluster.admin.create_topic(topic, assignment=[[kafka.id, follower.id]])

    def produce_with_isr(leader, *followers):
        cluster.admin.wait_for_isr(topic, {node.id for node in (leader, *followers)}, leader.id)
        records = values(len(written), len(written) + RECORDS)
        kcat.produce(millrace, topic, records, *kcat.IDEMPOTENT)
        written.extend(records)

    produce_with_isr(kafka, follower)
    kafka.kill()
    produce_with_isr(follower)
    kafka.start()
    produce_with_isr(follower, kafka)
    tools.run("LeaderElectionCommand", "--election-type", "preferred", "--topic", topic, "--partition", 0)
    produce_with_isr(kafka, follower)
    kafka.stop()
    produce_with_isr(follower)
    kafka.start()
    produce_with_isr(follower, kafka)
    plan = cluster.directory / "plan.json"
    plan.write_text(
        json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": [kafka.id]}]})
    )
    tools.run("reassign.ReassignPartitionsCommand", "--execute", "--reassignment-json-file", plan)
    produce_with_isr(kafka)
    assert kcat.consume(kafka, topic) == written


def test_each_follows_the_other_and_their_logs_are_equal(cluster, millrace, kafka, follower):
    replicas = [millrace.id, kafka.id, follower.id]
    cluster.admin.create_topic("mixed", assignment=[replicas])
    kcat.produce(millrace, "mixed", values(0, RECORDS), *kcat.IDEMPOTENT)
    cluster.admin.wait_for_isr("mixed", set(replicas), millrace.id)
    millrace.stop()
    kcat.produce(kafka, "mixed", values(RECORDS, 2 * RECORDS))  # no controller allocates producer ids now
    millrace.start()
    cluster.admin.wait_for_isr("mixed", set(replicas), kafka.id)
    assert kcat.consume(millrace, "mixed") == values(0, 2 * RECORDS)
    millrace.stop()
    segments.compare("mixed-0", {node.id: node.data for node in cluster.nodes})
    cluster.launch(millrace)


def test_kafkas_decoder_reads_the_metadata_logs_and_snapshots(cluster, kafka_tools, millrace, kafka):
    for number in range(40):
        cluster.admin.create_topic(f"many-{number}", partitions=20, replicas=1)
    wait_until(lambda: any(snapshot_offsets(millrace)), "the controller has written a snapshot")
    millrace.stop()  # or the files would change while they are read
    for node in (millrace, kafka):
        files = [file for file in (node.data / METADATA_LOG).iterdir() if file.suffix in (".log", ".checkpoint")]
        names = ",".join(str(file) for file in files if file.stat().st_size)
        output = "".join(kafka_tools.outcome("DumpLogSegments", "--cluster-metadata-decoder", "--files", names))
        assert not list(filter(DECODER_ERRORS.search, output.splitlines())), node.name
        assert output.count("payload:") > 100, node.name
    cluster.launch(millrace)
