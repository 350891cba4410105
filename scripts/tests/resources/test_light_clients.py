"""Small requests do not queue behind bulk."""

from concurrent.futures import ThreadPoolExecutor

from harness import BROKER, KIB, MIB, Disk, Limits, error_codes, produce_request, record_batch, run, wait_until
from harness.connection import PRODUCE_VERSION

BATCH_BYTES, BULK_PRODUCERS = 900 * KIB, 4
SMALL = record_batch([b"x"])


def test_a_small_produce_passes_a_full_backlog_but_not_its_own_connection(cluster):
    [node] = cluster.start(shards=1, limits=Limits(disk=Disk()), settings={"millrace.tail.bytes": 8 * MIB})
    cluster.admin.create_topic("t")
    node.throttle_disk(4 * MIB)
    requests = [produce_request("t", {0: batch}) for batch in [record_batch([bytes(BATCH_BYTES)]), SMALL] * 8]

    def produce_bulk(_):
        with node.connect() as connection:
            for request in requests:
                connection.send("Produce", PRODUCE_VERSION, request)
            responses = [connection.receive() for _ in requests]
        assert not error_codes(responses)
        return [response["responses"][0]["partition_responses"][0]["base_offset"] for response in responses]

    with ThreadPoolExecutor(BULK_PRODUCERS) as producers, node.connect() as light:
        bulk_offsets = producers.map(produce_bulk, range(BULK_PRODUCERS))
        wait_until(lambda: node.metric("millrace_shard_request_memory_bytes") > 12 * MIB, "appends are queued")
        assert light.produce("t", 0, SMALL)["base_offset"] < BULK_PRODUCERS * len(requests) - 4
        assert all(offsets == sorted(offsets) for offsets in bulk_offsets)


def fetcher_ports(leader):
    listed = run("ss", "-Htn", "state", "established", f"dport = :{leader.port}").stdout
    return {line.split()[2] for line in listed.splitlines()}


def start_replicas(cluster):
    leader, follower = cluster.start(2, shards=1)
    for topic in ("bulk", "light"):
        cluster.admin.create_topic(topic, assignment=[[leader.id, follower.id]], configs={"min.insync.replicas": 2})
        cluster.fill(topic, 1, 1)
    return leader, follower


def test_a_backlog_is_replicated_without_a_second_connection(cluster):
    leader, _ = start_replicas(cluster)
    with leader.connect() as producer:
        assert producer.produce("light", 0, SMALL)["error_code"] == 0
        cluster.admin.alter_brokers({"listener.name.plaintext.max.connections": 2})
        for _ in range(8):
            assert producer.produce("bulk", 0, record_batch([bytes(BATCH_BYTES)]))["error_code"] == 0


def test_a_partition_with_a_backlog_has_its_own_fetcher_for_a_while(cluster):
    leader, follower = start_replicas(cluster)

    def wait_for_fetchers(count):
        wait_until(lambda: len(fetcher_ports(leader)) == count, f"there are {count} fetchers")

    wait_for_fetchers(1)
    ordinary = fetcher_ports(leader)
    cluster.fill("bulk", 8 * MIB, BATCH_BYTES)
    wait_for_fetchers(2)
    cluster.fill("light", 1, 1)
    wait_for_fetchers(1)
    assert fetcher_ports(leader) == ordinary
    cluster.fill("bulk", 1, 1)
    assert cluster.admin.isr("bulk") == {leader.id, follower.id}


def test_the_second_fetcher_ends_when_its_partition_leaves_during_a_slow_write(cluster):
    leader, follower = cluster.add(), cluster.add(BROKER, limits=Limits(disk=Disk()))
    cluster.start(shards=1, settings={"message.max.bytes": 40 * MIB})
    for topic in ("bulk", "light"):
        cluster.admin.create_topic(topic, assignment=[[leader.id, follower.id]])
        cluster.fill(topic, 1, 1)
    cluster.fill("bulk", 16 * MIB, BATCH_BYTES)
    wait_until(lambda: len(fetcher_ports(leader)) == 2, "there is a second fetcher")
    follower.throttle_disk(2 * MIB)
    with leader.connect() as producer:
        assert producer.produce("bulk", 0, record_batch([bytes(30 * MIB)]), acks=1)["error_code"] == 0
    wait_until(lambda: follower.log_lines("waiting for a write"), "the partition is suspended")
    cluster.admin.reassign("bulk", [leader.id])
    wait_until(lambda: len(fetcher_ports(leader)) == 1, "the second fetcher has ended")
    follower.throttle_disk()
