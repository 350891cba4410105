"""The bytes of each rack are those that zones.md states, with the settings and commands that it prints."""

import re
import textwrap

import pytest
from confluent_kafka import Producer, TopicCollection
from confluent_kafka.admin import AdminClient

import paths
from harness import BROKER, MIB, TIMEOUT, VerifiedLoad, run, wait_until
from harness.manual import blocks, follow
from servers import OPTIONS as JVM_OPTIONS
from tests.manual.test_procedures import with_addresses

PAGE = "zones.md"
PRINTED_ZONE = "zone-a"
ZONES = ("zone-a", "zone-b", "zone-c")
TOPIC = "orders"
RECORDS = 1200
RECORD_BYTES = 1000
# On a busy machine a follower may fetch a batch twice, or leave the ISR for a moment.
TOLERANCE = 0.05


def printed_settings(block, zone):
    return dict(re.findall(r"(\S+)=(\S+)", block.replace(PRINTED_ZONE, zone)))


def consumer_settings(zone):
    [block] = blocks("Keep consumers in their zone", PAGE)
    return printed_settings(block, zone)


@pytest.fixture
def brokers(cluster):
    """The broker of each zone, in a cluster that has the page's topic."""
    settings, create_topic = blocks("Set up the brokers", PAGE)
    nodes = {zone: cluster.add(settings=printed_settings(settings, zone)) for zone in ZONES}
    cluster.start()
    follow(with_addresses(create_topic, cluster))
    cluster.admin.end_offsets(TOPIC)
    return nodes


def counted(node, name):
    """The broker's total, which is the first series of the metric."""
    return node.metrics().values(f"kafka_server_brokertopicmetrics_{name}_total")[0]


def by_zone(brokers, name):
    return {zone: counted(node, name) for zone, node in brokers.items()}


def shares(brokers, name, action):
    """Each zone's share of the bytes that the metric counts during the action."""
    before = by_zone(brokers, name)
    action()
    added = {zone: total - before[zone] for zone, total in by_zone(brokers, name).items()}
    print(name, added)
    return {zone: count / sum(added.values()) for zone, count in added.items()}


def only(zone):
    return pytest.approx({other: float(other == zone) for other in ZONES}, abs=TOLERANCE)


EVEN = pytest.approx(dict.fromkeys(ZONES, 1 / 3), abs=TOLERANCE)


@pytest.mark.long
def test_each_byte_is_replicated_to_two_zones_and_consumed_in_the_consumers_zone(cluster, brokers):
    for zone in (None, *ZONES):
        settings = consumer_settings(zone) if zone else {}
        load = VerifiedLoad(cluster, TOPIC, RECORDS, RECORD_BYTES, cluster.client_config() | settings)

        def run_load(load=load):
            with load:
                load.wait_for_progress(RECORDS)

        assert shares(brokers, "bytesout", run_load) == (only(zone) if zone else EVEN)

    produced = by_zone(brokers, "bytesin")
    total = sum(produced.values())
    assert total > 4 * RECORDS * RECORD_BYTES
    from_other_zones = {zone: total - own for zone, own in produced.items()}
    to_other_zones = {zone: 2 * own for zone, own in produced.items()}
    print("produced", produced, "replicated", by_zone(brokers, "replicationbytesin"))
    assert by_zone(brokers, "replicationbytesin") == pytest.approx(from_other_zones, rel=TOLERANCE)
    assert by_zone(brokers, "replicationbytesout") == pytest.approx(to_other_zones, rel=TOLERANCE)
    assert not any(by_zone(brokers, "reassignmentbytesin").values())
    assert not any(by_zone(brokers, "reassignmentbytesout").values())


@pytest.mark.long
def test_the_load_continues_without_the_consumers_zone(cluster, brokers):
    lost = brokers[PRINTED_ZONE]
    config = cluster.client_config() | consumer_settings(PRINTED_ZONE)
    with VerifiedLoad(cluster, TOPIC, client_config=config) as load:
        load.wait_for_progress()
        lost.kill()
        load.wait_for_every_partition()


@pytest.mark.long
def test_a_librdkafka_producer_stays_in_its_zone_only_if_it_chooses_the_partitions(cluster, brokers):
    _, lookup = blocks("Keep producers in their zone", PAGE)
    with_rack = Producer(cluster.client_config() | {"client.rack": PRINTED_ZONE, "sticky.partitioning.linger.ms": 0})
    with_defaults = Producer(cluster.client_config())

    def produce(producer, partitions):
        for number in range(RECORDS):
            producer.produce(TOPIC, bytes(RECORD_BYTES), partition=partitions[number % len(partitions)])
        assert producer.flush(TIMEOUT) == 0

    # A new producer draws again if a broker's thread has not taken over the partition yet, which gives the zone
    # of the first thread up to 5/9 of the records. So every partition is written to before the bytes are counted.
    produce(with_rack, list(cluster.admin.end_offsets(TOPIC)))
    any_partition = [-1]
    assert shares(brokers, "bytesin", lambda: produce(with_rack, any_partition))[PRINTED_ZONE] < 1 / 2
    for zone in ZONES:
        names = {"admin": AdminClient(cluster.client_config()), "TopicCollection": TopicCollection}
        exec(textwrap.dedent(lookup).replace(PRINTED_ZONE, zone), names)
        assert shares(brokers, "bytesin", lambda names=names: produce(with_defaults, names["partitions"])) == only(zone)


@pytest.mark.long
def test_java_clients_stay_in_their_zone(cluster, brokers, directory):
    zone = ZONES[1]
    producer_block, _ = blocks("Keep producers in their zone", PAGE)

    def run_tool(name, settings, *options):
        file = directory / "client.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        java = ["java", *JVM_OPTIONS, "-cp", paths.JARS, f"org.apache.kafka.tools.{name}"]
        common = ["--bootstrap-server", cluster.bootstrap, "--command-config", file, "--topic", TOPIC]
        run(*java, *common, *options)

    def produce():
        load = ["--num-records", RECORDS, "--record-size", RECORD_BYTES, "--throughput", -1]
        run_tool("ProducerPerformance", printed_settings(producer_block, zone), *load)

    def consume():
        # Its records are all in partitions that are led from another zone.
        run_tool("ConsumerPerformance", consumer_settings(ZONES[2]), "--num-records", RECORDS, "--timeout", 60_000)

    assert shares(brokers, "bytesin", produce) == only(zone)
    assert sum(cluster.admin.end_offsets(TOPIC).values()) == RECORDS
    assert shares(brokers, "bytesout", consume) == only(ZONES[2])


def test_only_the_new_replica_of_a_reassignment_counts_as_reassignment_bytes(cluster):
    leader, follower, added = cluster.add(), cluster.add(BROKER), cluster.add(BROKER)
    cluster.start()
    cluster.admin.create_topic(TOPIC, assignment=[[1, 2]])
    cluster.fill(TOPIC, 4 * MIB)
    copied = counted(leader, "bytesin")
    cluster.admin.reassign(TOPIC, [1, 2, 3])
    cluster.admin.wait_for_isr(TOPIC, {1, 2, 3})
    reassigning = "kafka_server_replicamanager_reassigningpartitions"
    wait_until(lambda: leader.metric(reassigning) == 0, "the reassignment is complete")
    cluster.fill(TOPIC, 4 * MIB)

    names = ("replicationbytesin", "replicationbytesout", "reassignmentbytesin", "reassignmentbytesout")
    for node, copies in (leader, (0, 4, 0, 1)), (follower, (2, 0, 0, 0)), (added, (2, 0, 1, 0)):
        assert [counted(node, name) / copied for name in names] == pytest.approx(copies, rel=TOLERANCE)
