"""A cluster of Millrace or of Kafka. Node 1 is the controller and has no replica, so any of the brokers may die."""

from harness import BROKER
from harness.segments import compare

BROKER_IDS = [2, 3, 4]
ROTATIONS = [[2, 3, 4], [3, 4, 2], [4, 2, 3]]
SETTINGS = {
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "offsets.topic.num.partitions": 5,
    "transaction.state.log.num.partitions": 5,
    "transaction.state.log.min.isr": 2,
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
}


def add_nodes(cluster):
    """Returns the controller and the three brokers."""
    return cluster.add(), *(cluster.add(BROKER, settings={"broker.rack": f"rack-{each}"}) for each in BROKER_IDS)


def stop_and_compare(cluster, *topics):
    """Stops the brokers. The segments of all replicas must have the same batches."""
    end_offsets = {topic: cluster.admin.end_offsets(topic) for topic in topics}
    assert any(any(offsets.values()) for offsets in end_offsets.values()), "no partition has a record"
    for node_id in BROKER_IDS:
        cluster.node(node_id).stop()
    for topic, offsets in end_offsets.items():
        partitions = cluster.admin.partitions(topic)
        for index, end_offset in offsets.items():
            log_dirs = {node_id: cluster.node(node_id).data for node_id in partitions[index]["replica_nodes"]}
            compare(f"{topic}-{index}", log_dirs, may_be_empty=end_offset == 0)
