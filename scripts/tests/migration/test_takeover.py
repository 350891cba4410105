"""Millrace takes over a cluster of each Apache Kafka release while producers, transactions and a group keep running."""

import time

import pytest

from harness import TIMEOUT, error_codes, produce_request, record_batch, wait_until
from harness.admin import TOPIC_RESOURCE
from harness.mixed_cluster import snapshot_offsets
from harness.node import CLUSTER_ID
from logins import SCRAM_256, Login
from releases import REFERENCE, RELEASES
from tests.migration.takeover import IDEMPOTENT, REGISTRATION_TIMEOUT, SETTINGS, TOPICS, TakeoverCluster

INVALID_TIMESTAMP, UNSUPPORTED_VERSION, INVALID_UPDATE_VERSION = 32, 35, 95
BROKER_ID_NOT_REGISTERED, VOTER_NOT_FOUND = 102, 127
NEWEST_LEVEL = 33
HOURS_TO_BEFORE_1970 = -100 * 365 * 24
ANY_TIME, BOUNDED_TIME = "app-any-time", "app-bounded-time"
# Only Kafka 3 accepts these configs.
KAFKA_3_TOPICS = {
    "app-small-segments": {"segment.bytes": 100_000, "message.format.version": "3.0"},
    BOUNDED_TIME: {"message.timestamp.difference.max.ms": 60_000},
}
# What a node logs when it cannot use what another has sent.
KAFKA_FAULTS = "Encountered (fatal fault|metadata)|Error loading (offsets|transactions)"
MILLRACE_FAULTS = "voter set: (UNSUPPORTED_VERSION|the broker has no version)|rejected invalid Raft|ignored invalid"


def case(release, quorum, level=None, marks=(pytest.mark.long,)):
    needs = [] if release == REFERENCE else [pytest.mark.needs(f"kafka-{release}")]
    name = f"{release}-{quorum}" + (f"-level-{level}" if level else "")
    return pytest.param(release, level or release, quorum == "dynamic", id=name, marks=[*marks, *needs])


@pytest.mark.parametrize(
    ("release", "level", "is_dynamic"),
    [
        case(REFERENCE, "dynamic", marks=()),
        case("3.9", "dynamic"),
        *(case(release, "static") for release in RELEASES),
        case(REFERENCE, "static", level="3.3"),
    ],
)
def test_partitions_and_controllers_are_taken_over(new_cluster, release, level, is_dynamic):
    cluster = new_cluster(TakeoverCluster)
    cluster.start_kafka(release, level, is_dynamic)
    old_topics = KAFKA_3_TOPICS if cluster.release < (4, 0) else {}
    for topic in (*old_topics, ANY_TIME):
        cluster.create_topic(topic, old_topics.get(topic))

    with cluster.running_clients():
        move_partitions_there_and_back(cluster)
        with cluster.verified_step():
            (replace_dynamic_voter if is_dynamic else replace_static_voters)(cluster)
        check_millrace_controller(cluster, old_topics or TOPICS)
        if is_dynamic:
            check_upgrade(cluster)

    for node in cluster.nodes:
        assert not node.log_lines(KAFKA_FAULTS if node.is_kafka else MILLRACE_FAULTS), node.name


def move_partitions_there_and_back(cluster):
    broker = cluster.new_broker
    errors_of_kafka = timestamp_errors(cluster)
    with cluster.verified_step():
        cluster.launch(broker)
        cluster.reassign_all(broker, *cluster.old_voters)
        cluster.reassign_all(broker)
    assert timestamp_errors(cluster) == errors_of_kafka
    check_forwarding(cluster, broker)
    with cluster.verified_step():
        cluster.reassign_all(*cluster.old_voters)
        broker.stop()


def timestamp_errors(cluster):
    """The error code of a Produce request, by topic and by the timestamp in hours from now."""
    cases = [(ANY_TIME, HOURS_TO_BEFORE_1970)]
    if cluster.level == cluster.release:  # at a level of Kafka 3, Millrace has the limits of Kafka 3
        cases.append((ANY_TIME, 2))
    if cluster.release < (4, 0):
        cases += [(BOUNDED_TIME, hours) for hours in (-2, 0, 2)]

    def error(topic, hours):
        request = produce_request(topic, {0: record_batch([b"0"], timestamp=int(time.time() + hours * 3600) * 1000)})
        leader = cluster.admin.leader(topic)
        return error_codes(cluster.call_until_accepted("Produce", 9, request, leader, tolerated=[INVALID_TIMESTAMP]))

    return {(topic, hours): error(topic, hours) for topic, hours in cases}


def upgrade_request(level):
    return {"feature_updates": [{"feature": "metadata.version", "max_version_level": level, "upgrade_type": 1}]}


def check_forwarding(cluster, broker):
    """What Kafka's controller cannot do as requested fails, also in API versions that are newer than its own."""
    if cluster.release < (4, 1):
        grown = {"name": IDEMPOTENT, "partitions": [{"partition_index": 0, "replicas": [broker.id, 1]}]}
        request = {"allow_replication_factor_change": False, "topics": [grown]}
        assert error_codes(cluster.call("AlterPartitionReassignments", 1, request, broker)) == {UNSUPPORTED_VERSION}
    if cluster.release < (3, 6):
        with cluster.connect_as(cluster.alice, broker) as connection:
            response = connection.call("RenewDelegationToken", 2, {"hmac": b"unknown"})
        assert error_codes(response) == {UNSUPPORTED_VERSION}
    assert error_codes(cluster.call("UpdateFeatures", 2, upgrade_request(999), broker)) == {INVALID_UPDATE_VERSION}
    check_scram_needs_its_level(cluster)


def check_scram_needs_its_level(cluster):
    if cluster.mechanism != SCRAM_256:
        request = {"upsertions": [Login.of("carol", SCRAM_256).credential()]}
        assert error_codes(cluster.call("AlterUserScramCredentials", 0, request)) == {UNSUPPORTED_VERSION}


def replace_static_voters(cluster):
    def replace(index):
        cluster.old_voters[index].stop()
        cluster.wait_for_isrs(*cluster.running_brokers)
        cluster.launch(cluster.new_voters[index])
        cluster.wait_for_voter(cluster.new_voters[index])
        cluster.wait_for_isrs(*cluster.running_brokers)
        cluster.wait_for_clients()

    replace(2)
    replace(1)
    win_with_kafkas_vote(cluster, cluster.old_voters[0], *cluster.new_voters[1:])
    replace(0)


def win_with_kafkas_vote(cluster, kafka, second, third):
    """Only Kafka and the third node run. That one is still starting, and its log begins after the end of Kafka's."""
    kafka.stop()
    for topic in ("app-later", "app-snapshot-1", "app-snapshot-2"):
        cluster.create_topic(topic)
    second.stop()
    third.stop()

    third.settings[REGISTRATION_TIMEOUT] = 2000
    third.spawn()
    assert third.status_at_end(TIMEOUT) == 1
    assert third.log_lines("within 2 s: the metadata quorum has no leader")
    third.settings[REGISTRATION_TIMEOUT] = SETTINGS[REGISTRATION_TIMEOUT]

    cluster.launch(kafka, third)
    cluster.launch(second)
    cluster.wait_for_isrs(kafka, second, third)
    assert "app-later" in cluster.topics(kafka)
    assert any(snapshot_offsets(kafka)), "Kafka has not fetched a snapshot from Millrace"
    cluster.wait_for_clients()


def replace_dynamic_voter(cluster):
    [kafka], (controller, combined) = cluster.old_voters, cluster.new_voters
    for node in (controller, combined):
        cluster.launch(node)
        cluster.wait_for_voter(node)
    cluster.reassign_all(combined)
    directory_id = cluster.voters()[kafka.id]["replica_directory_id"]
    removal = {"cluster_id": CLUSTER_ID, "voter_id": kafka.id, "voter_directory_id": directory_id}
    cluster.call_until_accepted("RemoveRaftVoter", 0, removal, tolerated=[VOTER_NOT_FOUND])
    wait_until(lambda: cluster.voters().keys() == {controller.id, combined.id}, "only Millrace's nodes are voters")
    kafka.stop()
    cluster.wait_for_clients()


def check_millrace_controller(cluster, topics):
    """It changes the metadata, also that of topics with configs that only Kafka 3 accepts."""
    cluster.create_topic("app-last", replicas=cluster.new_voters[-1:])
    configs = [{"name": "retention.ms", "value": "90000000"}]
    resources = [{"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configs": configs} for topic in topics]
    cluster.call_until_accepted("IncrementalAlterConfigs", 1, {"resources": resources})
    check_scram_needs_its_level(cluster)


def check_upgrade(cluster):
    """The registration of a controller that has left does not hold the cluster at its levels."""
    cluster.call_until_accepted("UnregisterBroker", 0, {"broker_id": 1}, tolerated=[BROKER_ID_NOT_REGISTERED])
    cluster.call_until_accepted("UpdateFeatures", 2, upgrade_request(NEWEST_LEVEL))
