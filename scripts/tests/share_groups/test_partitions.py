"""Share groups when partitions are added, or have another leader."""

from harness import Admin, kcat, wait_until
from harness.lifecycle import stop
from harness.partition_state import wait_until_leaderless
from harness.topologies import start_brokers

NOT_LEADER_OR_FOLLOWER = 6
ACCEPT = 1
NO_HINT = {"leader_id": -1, "leader_epoch": -1}


def id_of(cluster, topic):
    return cluster.admin.checked_call("Metadata", 12, {"topics": [{"name": topic}]})["topics"][0]["topic_id"]


def share_fetch(node, topic_id, partition):
    """The response for one partition, in a session of its own; empty if there is none."""
    request = {
        "group_id": "g",
        "member_id": "m",
        "max_wait_ms": 200,
        "max_records": 100,
        "batch_size": 100,
        "topics": [{"topic_id": topic_id, "partitions": [{"partition_index": partition}]}],
    }
    responses = Admin([node]).call("ShareFetch", 1, request)["responses"]
    return responses[0]["partitions"][0] if responses else {}


def test_a_share_group_gets_the_records_that_an_added_partition_had_before_it_was_assigned(cluster):
    """It does not get those from before the group."""
    (node,) = start_brokers(cluster, 1)
    cluster.admin.create_topic("t")
    kcat.produce(node, "t", ["before the group"])
    cluster.admin.coordinator("g")

    def assigned_partitions():
        request = {"group_id": "g", "member_id": "m", "member_epoch": 0, "subscribed_topic_names": ["t"]}
        assignment = cluster.admin.call("ShareGroupHeartbeat", 1, request)["assignment"]
        return assignment and sum(len(topic["partitions"]) for topic in assignment["topic_partitions"])

    wait_until(lambda: assigned_partitions() == 1, "the first partition is assigned")
    addition = {"topics": [{"name": "t", "count": 2, "assignments": None}], "timeout_ms": 60_000}
    cluster.admin.checked_call("CreatePartitions", 1, addition)
    wait_until(lambda: len(cluster.admin.end_offsets("t")) == 2, "the added partition is served")
    kcat.produce(node, "t", range(20), partition=1)
    wait_until(lambda: assigned_partitions() == 2, "the added partition is assigned")
    topic_id = id_of(cluster, "t")
    acquired = wait_until(lambda: share_fetch(node, topic_id, 1).get("acquired_records"), "its records are delivered")
    assert (acquired[0]["first_offset"], acquired[-1]["last_offset"]) == (0, 19)
    assert not share_fetch(node, topic_id, 0).get("acquired_records")


def test_a_share_fetch_names_the_leader_only_with_not_leader_or_follower(cluster):
    """`CurrentLeader` then has the leader, if any, and its epoch. Otherwise both are -1."""
    other, leader = start_brokers(cluster, 2)
    cluster.admin.create_topic("t", assignment=[[2]])
    topic_id, missing_partition = id_of(cluster, "t"), 7
    redirected = share_fetch(other, topic_id, 0)
    assert redirected["error_code"] == NOT_LEADER_OR_FOLLOWER
    assert redirected["current_leader"] == {"leader_id": 2, "leader_epoch": 0}
    unknown = share_fetch(other, topic_id, missing_partition)
    assert unknown["error_code"] != 0 and unknown["current_leader"] == NO_HINT

    member = {"group_id": "g", "member_id": "other"}
    batches = [{"first_offset": 0, "last_offset": 0, "acknowledge_types": [ACCEPT]}]
    partitions = [{"partition_index": missing_partition, "acknowledgement_batches": batches}]
    acknowledgement = {"share_session_epoch": 1, "topics": [{"topic_id": topic_id, "partitions": partitions}]}
    with other.connect() as session:
        session.call("ShareFetch", 1, member | {"max_records": 1, "batch_size": 1})
        acknowledged = session.call("ShareAcknowledge", 1, member | acknowledgement)
    assert acknowledged["responses"][0]["partitions"][0]["current_leader"] == NO_HINT

    stop(leader)
    wait_until_leaderless(other, "t")
    offline = share_fetch(other, topic_id, 0)["current_leader"]
    assert offline["leader_id"] == -1 and offline["leader_epoch"] > 0
