"""The sample windows of quotas decide the size of a burst, and how long usage counts."""

import time

from harness import BROKER, KIB, MIB, error_codes, produce_request, record_batch, wait_until

# For a transfer that must not go on.
SETTLE_SECONDS = 0.5


def set_default_client_quota(cluster, key, value):
    entry = {"entity": [{"entity_type": "client-id", "entity_name": None}], "ops": [{"key": key, "value": value}]}
    cluster.admin.checked_call("AlterClientQuotas", 1, {"entries": [entry]})


def replica_bytes(node, topic):
    with node.connect() as connection:
        response = connection.call("DescribeLogDirs", 4, {"topics": [{"topic": topic, "partitions": [0]}]})
    topics = (listed for directory in response["results"] for listed in directory["topics"])
    return sum(replica["partition_size"] for listed in topics for replica in listed["partitions"])


def assert_burst_of_two_mib(size):
    wait_until(lambda: size() >= MIB, "the burst is transferred")
    time.sleep(SETTLE_SECONDS)
    assert size() < 5 * MIB


def test_a_client_is_throttled_for_what_exceeds_its_burst(cluster):
    cluster.start(
        settings={
            "quota.window.num": 4,
            "quota.window.size.seconds": 200,
            "controller.quota.window.num": 3,
            "controller.quota.window.size.seconds": 100,
        }
    )
    cluster.admin.create_topic("t")
    set_default_client_quota(cluster, "producer_byte_rate", 100)
    set_default_client_quota(cluster, "controller_mutation_rate", 0.01)

    def throttle_seconds(api, version, request):
        return cluster.admin.call(api, version, request)["throttle_time_ms"] / 1000

    # 1000 s of quota, of which all windows but the current one are free
    produce = produce_request("t", {0: record_batch([bytes(100_000)])})
    assert 380 < wait_until(lambda: throttle_seconds("Produce", 12, produce), "the quota applies") < 402
    # 500 s of quota, of which all windows are free
    topic = {"name": "more", "num_partitions": 5, "replication_factor": 1}
    assert 180 < throttle_seconds("CreateTopics", 5, {"topics": [topic]}) <= 200


def test_one_window_of_replication_passes_in_a_burst(cluster):
    leader, follower = cluster.add(), cluster.add(BROKER)
    leader.settings["log.dirs"] = f"{leader.data},{leader.data}-2"
    cluster.start(
        settings={
            "replication.quota.window.size.seconds": 2048,
            "alter.log.dirs.replication.quota.window.size.seconds": 4096,
            "replica.fetch.max.bytes": 256 * KIB,
        }
    )
    cluster.admin.alter_brokers(
        {"leader.replication.throttled.rate": KIB, "replica.alter.log.dirs.io.max.bytes.per.second": KIB // 2}
    )
    cluster.admin.create_topic("t", assignment=[[1]], configs={"leader.replication.throttled.replicas": "*"})
    cluster.fill("t", 8 * MIB)
    cluster.admin.reassign("t", [1, 2])
    assert_burst_of_two_mib(lambda: replica_bytes(follower, "t"))
    target = f"{leader.data}-2" if (leader.data / "t-0").exists() else str(leader.data)
    move = {"path": target, "topics": [{"name": "t", "partitions": [0]}]}
    cluster.admin.checked_call("AlterReplicaLogDirs", 2, {"dirs": [move]})
    assert_burst_of_two_mib(lambda: sum(file.stat().st_size for file in leader.data.parent.glob("*/*-future/*.log")))


def test_in_sync_traffic_counts_for_all_windows(cluster):
    long = cluster.add(settings={"replication.quota.window.num": 3600})
    short = cluster.add(BROKER, settings={"replication.quota.window.num": 1})
    cluster.start()
    cluster.admin.alter_brokers({"leader.replication.throttled.rate": KIB})
    throttled = {"leader.replication.throttled.replicas": "*"}
    cluster.admin.create_topic("in-sync", assignment=[[1, 2], [2, 1]], configs=throttled)
    cluster.admin.create_topic("moved", assignment=[[1], [2]], configs=throttled)
    cluster.fill("moved", 1, 1)
    for partition, node in enumerate((long, short)):
        with node.connect() as connection:
            assert not error_codes(connection.produce("in-sync", partition, record_batch([bytes(900 * KIB)])))
    cluster.admin.reassign("moved", [1, 2], partition=0)
    cluster.admin.reassign("moved", [2, 1], partition=1)
    wait_until(lambda: cluster.admin.isr("moved", 1) == {1, 2}, "the leader with one window serves a new replica")
    time.sleep(SETTLE_SECONDS)
    assert cluster.admin.isr("moved", 0) == {1}
