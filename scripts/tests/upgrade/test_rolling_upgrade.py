"""A rolling upgrade from the last release and back, while clients produce and consume.

The producer gets no error, a consumer group reads every record, and the logs of all replicas are equal."""

import pytest

import paths
from harness import BROKER, COMBINED, Background, VerifiedLoad, segments, wait_until
from tests.upgrade.group import Member

pytestmark = [pytest.mark.long, pytest.mark.needs("last-release")]

TOPIC, OFFSETS_TOPIC = "steady", "__consumer_offsets"
REPLICAS = 3
MAX_POLL_RECORDS = 1000
SETTINGS = {
    "default.replication.factor": REPLICAS,
    "min.insync.replicas": 2,
    "transaction.state.log.min.isr": 2,
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
}


def has_complete_isrs(cluster, topic):
    partitions = cluster.admin.partitions(topic).values()
    return bool(partitions) and all(len(partition["isr_nodes"]) == REPLICAS for partition in partitions)


def roll(cluster, load, binary):
    """Restarts one node after the other with this binary."""
    for node in cluster.nodes:
        load.highest_latency = 0
        status, _ = node.stop()
        assert status == 0, f"{node.name} stopped with status {status}"
        node.binary = binary
        cluster.launch(node)
        for topic in (TOPIC, OFFSETS_TOPIC):
            wait_until(lambda topic=topic: has_complete_isrs(cluster, topic), f"every replica of {topic} is in the ISR")
        load.wait_for_progress()
        print(f"{node.name} runs {binary}; the highest produce latency was {load.highest_latency:.2f} s")


def test_clients_lose_nothing_in_an_upgrade_and_a_downgrade(cluster):
    for node_id, roles in enumerate([COMBINED, BROKER, BROKER, BROKER], start=1):
        cluster.add(roles, settings={"broker.rack": f"rack-{node_id}"}).binary = paths.OLD_RELEASE
    _, *replicas = cluster.start(settings=SETTINGS, dynamic_quorum=True)
    cluster.admin.create_topic(TOPIC, assignment=[[node.id for node in replicas]])
    read_offsets = set()

    with Member(cluster, "steady", TOPIC, {"enable.auto.commit": True}) as member:

        def read():
            read_offsets.update(message.offset() for message in member.poll(MAX_POLL_RECORDS))

        with Background(read):
            with VerifiedLoad(cluster, TOPIC, record_bytes=100) as load:
                wait_until(lambda: read_offsets, "the group reads")
                roll(cluster, load, paths.MILLRACE)
                roll(cluster, load, paths.OLD_RELEASE)
            wait_until(lambda: read_offsets == set(range(load.sent)), "the group has read every record")

    for node in replicas:
        assert node.stop()[0] == 0
    segments.compare(f"{TOPIC}-0", {node.id: node.data for node in replicas})
