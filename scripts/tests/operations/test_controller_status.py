"""`cluster status` and the probes when a voter stops or loses its disk."""

import shutil

import pytest

from harness import Admin, KafkaNode, Node, error_codes, wait_until
from harness.health import UNHEALTHY, probe, run_status, status, wait_for_status
from tests.operations.health_cluster import SLOW_RATE, start, throttle, wait_for_missing_voter

REQUEST_TIMED_OUT = 7
AUTO_JOIN = "controller.quorum.auto.join.enable"


@pytest.fixture
def node_type():
    """Kafka has no probes."""
    return Node


def kill_a_follower(cluster):
    """The status must show that at once. Returns the other follower."""
    states = wait_for_status(cluster).states("controller")
    killed, other = (cluster.node(node_id) for node_id, state in states.items() if state == "follower")
    killed.kill()
    found = status(cluster.bootstrap)
    assert found.exit_code == UNHEALTHY and found.states("controller").get(killed.id) != "follower", found
    assert status(cluster.bootstrap, "--can-stop", other.id).exit_code == UNHEALTHY
    wait_for_status(cluster, "--can-stop", killed.id)
    return other


@pytest.mark.long
def test_a_controller_that_has_just_stopped_protects_the_other_voters(cluster):
    start(cluster, separate_brokers=1)
    assert probe(cluster.node(1), "/safe-to-stop?wait=55").status == 200
    other = kill_a_follower(cluster)
    assert probe(other, "/safe-to-stop").status == 503
    other.kill()
    found = status(cluster.bootstrap)
    assert found.problems()[:1] == ["no_quorum"], f"a leader without followers counts as a quorum: {found}"


@pytest.mark.long
def test_the_status_of_an_apache_kafka_cluster_is_the_same(new_cluster):
    cluster = new_cluster(node_type=KafkaNode)
    start(cluster, separate_brokers=1)
    cluster.admin.create_topic("single", assignment=[[4]])
    throttle(cluster, "single", SLOW_RATE)
    wait_until(lambda: wait_for_status(cluster).problems() == ["idle_throttle"], "the throttle is named", backoff=0.5)
    [broker] = status(cluster.bootstrap).of("broker")
    assert 0 < broker["disk_free_bytes"] <= broker["disk_total_bytes"]
    assert broker["version"] is None
    assert status(cluster.bootstrap, "--can-stop", 4, "--wait").exit_code == UNHEALTHY
    wait_for_status(cluster, "--can-stop", 1)
    kill_a_follower(cluster)


def begin_removal(leader):
    """Another voter is lost, so the removal of the leader cannot be committed."""
    admin = Admin([leader])

    def describe_quorum():
        request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
        return admin.checked_call("DescribeQuorum", 2, request)["topics"][0]["partitions"][0]

    [own] = [voter for voter in describe_quorum()["current_voters"] if voter["replica_id"] == leader.id]
    removal = {"cluster_id": None, "voter_id": leader.id, "voter_directory_id": own["replica_directory_id"]}
    assert error_codes(admin.call("RemoveRaftVoter", 0, removal)) == {REQUEST_TIMED_OUT}
    assert leader.id in [observer["replica_id"] for observer in describe_quorum()["observers"]]


@pytest.mark.long
def test_a_controller_on_a_new_disk_is_a_lost_voter_also_while_the_leader_is_removed(cluster):
    leads_without_majority = {"controller.quorum.fetch.timeout.ms": 60_000}
    [first] = cluster.start(dynamic_quorum=True, settings=leads_without_majority)
    _, replaced = cluster.start(2, settings={AUTO_JOIN: True})

    def all_vote():
        return sorted(status(first.address).states("controller").values()) == ["follower", "follower", "leader"]

    wait_until(all_vote, "all three vote", backoff=0.5)
    replaced.stop()
    shutil.rmtree(replaced.data)
    replaced.settings[AUTO_JOIN] = False
    replaced.start()
    wait_until(
        lambda: "new metadata directory" in run_status(first.address).stdout, "the lost voter is explained", backoff=0.5
    )
    wait_for_missing_voter(cluster.nodes)
    assert status(first.address, "--can-stop", 2).exit_code == UNHEALTHY
    begin_removal(first)
    found = status(first.address)
    assert found.problems()[:1] == ["no_quorum"], found
