"""Followers catch up from any state of the leader's log, at the throttled rate, and report when they cannot."""
import concurrent.futures
import contextlib
import pathlib
import resource
import select
import socket
import struct
import time

import error_lines
from caller import KEYS, Caller, errors
from cluster import Node
from disks import Disk, command, missing
from harness import SURVIVES_FILE_LIMIT, TIMEOUT, Lab, case, consume, partition_state, produce, request, wait_for, wait_for_isr
from skips import Skipped, mount_namespace

EARLIEST_LOCAL, LATEST_TIERED = -4, -5
UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, TOPIC_AUTHORIZATION_FAILED = 3, 6, 29
SMALL_BATCHES = ("-X", "batch.num.messages=50")
STALLED = 'millrace_stalled_partitions{activity="replication"'
INTERNAL_LISTENER: dict[str, object] = {
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT",
    "inter.broker.listener.name": "INTERNAL",
}


def kilobytes(count: int, first: int = 0) -> list[str]:
    return [f"{number:0999}" for number in range(first, first + count)]


def configure(lab: Lab, node: Node, entity_type: str, name: str, option: str, settings: str) -> None:
    lab.tool("ConfigCommand", node, "--alter", "--entity-type", entity_type, "--entity-name", name, option, settings)


def make_leader(lab: Lab, node: Node, topic: str, replicas: list[int]) -> None:
    """Moves the leadership to the first of the replicas without stopping a broker."""
    lab.reassign(node, topic, replicas)
    wait_for("the replicas are reordered", lambda: partition_state(node, topic).replicas == replicas, node)
    lab.elect(node, topic)
    wait_for_isr(node, topic, set(replicas), leader=replicas[0])


def list_offset(node: Node, topic: str, timestamp: int) -> int:
    partition = {"partition_index": 0, "current_leader_epoch": -1, "timestamp": timestamp}
    response = request(node, "ListOffsets", 9, {"replica_id": -1, "topics": [{"name": topic, "partitions": [partition]}]})
    return int(response["topics"][0]["partitions"][0]["offset"])


def replica_sizes(node: Node, topic: str) -> dict[tuple[pathlib.Path, int], int]:
    """By log directory and partition."""
    results = request(node, "DescribeLogDirs", 4, {"topics": None})["results"]
    return {(pathlib.Path(result["log_dir"]), partition["partition_index"]): partition["partition_size"]
            for result in results for described in result["topics"] if described["name"] == topic
            for partition in described["partitions"]}


def log_bytes(node: Node, topic: str) -> int:
    return sum(replica_sizes(node, topic).values())


def launcher_with_addresses(lab: Lab, *addresses: str) -> list[str]:
    """The host name `broker` has these addresses, in a mount namespace of the process alone."""
    hosts = lab.directory / "hosts"
    hosts.write_text("".join(f"{address} broker\n" for address in addresses))
    return [*mount_namespace(), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]


@case
def start_inside_batch(lab: Lab) -> None:
    """A new replica copies a log that starts inside a batch, and does not bring the deleted records back."""
    one, two = lab.start_cluster(2)
    lab.create_topic(one, "t", "1")
    produce(one, "t", range(100), "-X", "linger.ms=1000")
    deletion = {"name": "t", "partitions": [{"partition_index": 0, "offset": 17}]}
    request(one, "DeleteRecords", 2, {"topics": [deletion], "timeout_ms": 30000})
    lab.reassign(one, "t", [2])
    wait_for_isr(two, "t", {2})
    kept = [str(number) for number in range(17, 100)]
    assert consume(two, "t") == kept
    two.kill()
    lab.start(two)
    wait_for_isr(two, "t", {2})
    assert consume(two, "t") == kept


@case
def deletion_during_leader_change(lab: Lab) -> None:
    """DeleteRecords does not succeed when the broker stops leading before a live follower has deleted the records."""
    one, two, three = lab.start_cluster(3, broker_session_timeout_ms=600_000, replica_lag_time_max_ms=600_000)
    lab.create_topic(one, "t", "1:2:3")
    produce(one, "t", range(100))
    deletion = {"topics": [{"name": "t", "partitions": [{"partition_index": 0, "offset": 17}]}], "timeout_ms": 60_000}
    reassignment = {"topics": [{"name": "t", "partitions": [{"partition_index": 0, "replicas": [2, 1, 3]}]}], "timeout_ms": 60_000}
    with concurrent.futures.ThreadPoolExecutor() as pool, three.frozen():
        response = pool.submit(request, one, "DeleteRecords", 2, deletion)
        wait_for("the leader has deleted the records", lambda: consume(one, "t", "-c", "1") == ["17"], one)
        request(one, "AlterPartitionReassignments", 0, reassignment)
        request(one, "ElectLeaders", 1, {"topic_partitions": [{"topic": "t", "partitions": [0]}], "timeout_ms": 60_000})
        wait_for_isr(two, "t", {1, 2, 3}, leader=2)
        assert response.result()["topics"][0]["partitions"][0]["error_code"] == NOT_LEADER_OR_FOLLOWER


@case
def deletion_stops_waiting(lab: Lab) -> None:
    """DeleteRecords waits neither for a deleted topic nor for a follower that is fenced in the meantime."""
    one, two = lab.start_cluster(2, broker_session_timeout_ms=12_000)
    expected = {"deleted": UNKNOWN_TOPIC_OR_PARTITION, "kept": 0}
    for topic in expected:
        lab.create_topic(one, topic, "1:2")
        produce(one, topic, range(100))

    def delete_records(topic: str) -> int:
        deletion = {"topics": [{"name": topic, "partitions": [{"partition_index": 0, "offset": 17}]}], "timeout_ms": 40_000}
        return int(request(one, "DeleteRecords", 2, deletion)["topics"][0]["partitions"][0]["error_code"])

    with concurrent.futures.ThreadPoolExecutor() as pool, two.frozen():
        errors = pool.map(delete_records, expected)
        wait_for("the leader has deleted the records", lambda: consume(one, "deleted", "-c", "1") == ["17"], one)
        request(one, "DeleteTopics", 1, {"topic_names": ["deleted"], "timeout_ms": 60_000})
        assert list(errors) == list(expected.values())


@case
def compacted_gap(lab: Lab) -> None:
    """A follower whose log ends inside a gap batch of its leader catches up, and is never sent a batch that Kafka would reject."""
    one, two, three = lab.start_cluster(3, log_cleaner_backoff_ms=200, log_initial_task_delay_ms=0)
    lab.create_topic(one, "t", "1:2:3", cleanup_policy="compact", segment_bytes=1 << 20)

    def write(count: int) -> None:
        produce(one, "t", [f"key:{value}" for value in kilobytes(count)], "-K:", *SMALL_BATCHES)

    write(100)
    two.stop()
    write(100)
    three.stop()
    write(2500)
    wait_for("the log is compacted", lambda: len(consume(one, "t")) < 1000, one)
    lab.start(two)
    wait_for_isr(one, "t", {1, 2})
    expected = consume(one, "t")
    one.stop()
    wait_for_isr(two, "t", {2})

    partition = {"partition": 0, "current_leader_epoch": -1, "fetch_offset": 200, "last_fetched_epoch": -1, "partition_max_bytes": 1 << 20}
    fetch = {"replica_id": 3, "max_bytes": 1 << 20, "session_epoch": -1, "topics": [{"topic": "t", "partitions": [partition]}]}
    records = request(two, "Fetch", 12, fetch)["responses"][0]["partitions"][0]["records"]
    assert struct.unpack_from(">q", records)[0] >= 200, records[:61]

    lab.start(three)
    wait_for_isr(two, "t", {2, 3})
    two.stop()
    wait_for_isr(three, "t", {3})
    assert consume(three, "t")[-1] == expected[-1]


@case
def several_addresses(lab: Lab) -> None:
    """A follower tries every address of its leader's name, and a listener binds every address of its own that the machine has."""
    launcher = launcher_with_addresses(lab, "::1", "127.0.0.2", "127.0.0.1")
    lab.separate_controller().spawn()
    one = lab.broker("millrace", 1, advertised_listeners=f"PLAINTEXT://broker:{lab.port_of(1)}")
    two = lab.broker("millrace", 2, listeners=f"PLAINTEXT://broker:{lab.port_of(2)}",
                     advertised_listeners=f"PLAINTEXT://127.0.0.1:{lab.port_of(2)}")
    for node in one, two:
        node.launcher = launcher
    lab.start(one, two)
    socket.create_connection(("127.0.0.2", two.port)).close()

    assignment = [{"partition_index": 0, "broker_ids": [1]}]
    topic = {"name": "t", "num_partitions": -1, "replication_factor": -1, "assignments": assignment}
    request(two, "CreateTopics", 5, {"topics": [topic], "timeout_ms": 30000})
    move = {"name": "t", "partitions": [{"partition_index": 0, "replicas": [1, 2]}]}
    request(two, "AlterPartitionReassignments", 0, {"topics": [move], "timeout_ms": 30000})
    wait_for_isr(two, "t", {1, 2})


@case
def working_address_first(lab: Lab) -> None:
    """A follower reconnects at the address that worked. Another one may drop packets, and cost a timeout each time."""
    launcher, port = launcher_with_addresses(lab, "127.0.0.1", "127.0.0.2"), lab.spare_port(0)
    lab.separate_controller().spawn()
    one, two = (lab.broker("millrace", node_id, **INTERNAL_LISTENER) for node_id in (1, 2))
    one.settings["listeners"] = f"PLAINTEXT://{one.bootstrap},INTERNAL://127.0.0.2:{port}"
    one.settings["advertised.listeners"] = f"PLAINTEXT://{one.bootstrap},INTERNAL://broker:{port}"
    two.settings["listeners"] = f"PLAINTEXT://{two.bootstrap},INTERNAL://{two.host}:{two.port + 1}"
    two.launcher = launcher
    lab.start(one, two)
    lab.create_topic(one, "t", "1")
    with socket.create_server(("127.0.0.1", port)) as other_address:
        other_address.settimeout(TIMEOUT)
        lab.reassign(one, "t", [1, 2])
        other_address.accept()[0].close()
        wait_for_isr(two, "t", {1, 2})
        lab.reassign(one, "t", [1])
        wait_for_isr(two, "t", {1})
        lab.reassign(one, "t", [1, 2])
        wait_for_isr(two, "t", {1, 2})
        assert not select.select([other_address], [], [], 0)[0], "the follower tried the other address again"


@case
def unclean_tier(lab: Lab) -> None:
    """After an unclean election the last remote segment has records that the leader lacks. A new replica starts before it."""
    store = lab.directory / "store"
    store.mkdir()
    one, two, three = lab.start_cluster(
        3, remote_log_storage_system_enable="true", rsm_config_storage_root=store, remote_log_manager_task_interval_ms=200,
        rsm_config_storage_backend_class="io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
        log_initial_task_delay_ms=0, log_retention_check_interval_ms=200)
    lab.tool("TopicCommand", one, "--create", "--topic", "__remote_log_metadata", "--replica-assignment", "3",
             "--config", "retention.ms=-1", status=None)
    lab.create_topic(one, "t", "1:2", segment_bytes=1 << 20, remote_storage_enable="true", local_retention_bytes=1,
                     unclean_leader_election_enable="true")
    produce(one, "t", kilobytes(2500), *SMALL_BATCHES)
    two.stop()
    produce(one, "t", kilobytes(1000, first=2500), *SMALL_BATCHES)
    wait_for("a segment beyond the stopped replica is copied", lambda: list_offset(one, "t", LATEST_TIERED) > 2500, one)
    one.stop()
    lab.start(two)
    wait_for_isr(two, "t", {2})
    wait_for("the new leader frees its disk", lambda: list_offset(two, "t", EARLIEST_LOCAL) > 0, two)
    produce(two, "t", kilobytes(10, first=9000))
    lab.reassign(two, "t", [3])
    wait_for_isr(three, "t", {3})
    assert consume(three, "t") == kilobytes(2500) + kilobytes(10, first=9000)


@case
def leader_throttle(lab: Lab) -> None:
    """The list names the replica that sends. Removing the rate takes effect at once."""
    rate = 10_000
    one, two = lab.start_cluster(2, replica_fetch_max_bytes=100_000)
    configure(lab, one, "brokers", "1", "--add-config", f"leader.replication.throttled.rate={rate}")
    lab.create_topic(one, "t", "1", leader_replication_throttled_replicas="0:1")
    produce(one, "t", kilobytes(4000), *SMALL_BATCHES)
    began = time.monotonic()
    lab.reassign(one, "t", [1, 2])
    wait_for("the copy begins", lambda: log_bytes(two, "t"), two)
    time.sleep(2)
    assert log_bytes(two, "t") <= rate * (time.monotonic() - began + 1) + 200_000
    configure(lab, one, "brokers", "1", "--delete-config", "leader.replication.throttled.rate")
    wait_for_isr(one, "t", {1, 2})


@case
def revoked_cluster_action_ends_a_session(lab: Lab) -> None:
    """The second fetch is authorized before the ACL changes, and is served afterwards. It must not leave the idle partition readable."""
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    one, two = lab.start_cluster(2, authorizer_class_name=authorizer, allow_everyone_if_no_acl_found="true")
    lab.create_topic(one, "t", "1:2")
    produce(one, "t", ["first"])
    fetch = {"replica_id": 2, "min_bytes": 1, "max_bytes": 10_000}
    partition = {"partition": 0, "fetch_offset": 1, "log_start_offset": 0, "partition_max_bytes": 10_000}
    all_on_cluster = {"resource_type": 4, "resource_name": "kafka-cluster", "resource_pattern_type": 3, "operation": 2}
    allow_only_brokers = all_on_cluster | {"principal": "User:*", "host": one.host, "permission_type": 3}
    with two.frozen(), contextlib.closing(Caller(one.port, source="127.0.0.2")) as follower:
        opened = follower.must("Fetch", 11, fetch | {"session_epoch": 0, "topics": [{"topic": "t", "partitions": [partition]}]})
        in_session = fetch | {"session_id": opened["session_id"]}
        pipelined = [in_session | {"session_epoch": 1, "max_wait_ms": 1500}, in_session | {"session_epoch": 2}]
        follower.connection.sendall(b"".join(follower.frame(KEYS["Fetch"], 11, fields) for fields in pipelined))
        assert not errors(request(one, "CreateAcls", 1, {"creations": [allow_only_brokers]}))
        follower.answer(KEYS["Fetch"], 11, follower.correlation - 1)
        follower.answer(KEYS["Fetch"], 11, follower.correlation)
        later = follower.call("Fetch", 11, in_session | {"session_epoch": 3, "max_wait_ms": 1000})
    assert errors(later) == {TOPIC_AUTHORIZATION_FAILED}, later


@case
def throttled_fetches_do_not_grow(lab: Lab) -> None:
    """With the default limits a backlog would be fetched 8 MiB at a time from the second round on."""
    rate, fetch_bytes = 500_000, 1 << 20
    one, two = lab.start_cluster(2)
    configure(lab, one, "brokers", "1", "--add-config", f"leader.replication.throttled.rate={rate}")
    lab.create_topic(one, "t", "1", leader_replication_throttled_replicas="0:1")
    produce(one, "t", kilobytes(12_000), *SMALL_BATCHES)
    began = time.monotonic()
    lab.reassign(one, "t", [1, 2])
    wait_for("the second round", lambda: log_bytes(two, "t") > fetch_bytes, two)
    time.sleep(1)
    assert log_bytes(two, "t") <= rate * (time.monotonic() - began + 1) + fetch_bytes


@case
def leader_throttle_counts_what_is_sent(lab: Lab) -> None:
    """A fetch spans the leader's shards, which together have more than fits into the response. The rest costs no budget."""
    rate, window, partitions = 100, 10_000, 16
    lab.separate_controller().spawn()
    one = lab.broker("millrace", 1, millrace_shards=8, replication_quota_window_size_seconds=window)
    two = lab.broker("millrace", 2, millrace_shards=1, replica_fetch_response_max_bytes=1)
    lab.start(one, two)
    lab.create_topic(one, "t", ",".join(["1:2"] * partitions), leader_replication_throttled_replicas="*")
    two.stop()
    for partition in range(partitions):
        wait_for_isr(one, "t", {1}, partition=partition)
        produce(one, "t", kilobytes(150), *SMALL_BATCHES, partition=partition)
    configure(lab, one, "brokers", "1", "--add-config", f"leader.replication.throttled.rate={rate}")
    lab.start(two)
    wait_for("one window's worth is copied", lambda: log_bytes(two, "t") >= 0.9 * rate * window, two)
    time.sleep(1)
    assert log_bytes(two, "t") <= 1.5 * rate * window


@case
def leader_throttle_is_shared_with_the_disk(lab: Lab) -> None:
    """A backlog on the disk gets its turn beside one in memory, although it is read later in the same fetch."""
    on_disk, in_memory, fetch_bytes = 0, 1, 100_000
    one, two = lab.start_cluster(2, millrace_shards=1, replica_fetch_max_bytes=fetch_bytes)
    lab.create_topic(one, "t", "1:2,1:2", leader_replication_throttled_replicas="*")
    configure(lab, one, "brokers", "1", "--add-config", f"leader.replication.throttled.rate={fetch_bytes // 2}")
    two.stop()
    wait_for_isr(one, "t", {1}, partition=on_disk)
    produce(one, "t", kilobytes(2000), *SMALL_BATCHES, partition=on_disk)
    one.stop()
    lab.start(one)
    produce(one, "t", kilobytes(2000), *SMALL_BATCHES, partition=in_memory)
    lab.start(two)

    def copied(partition: int) -> int:
        return sum(size for (_, index), size in replica_sizes(two, "t").items() if index == partition)

    wait_for("the backlog in memory has had several turns", lambda: copied(in_memory) > 2 * fetch_bytes, two)
    assert copied(on_disk) > 0


@case
def throttle_is_one_budget(lab: Lab) -> None:
    """One partition gets the broker's whole rate, as follower and between directories. Divided by the shards it would time out."""
    rate, shards = 1_000_000, 32
    lab.separate_controller().spawn()
    directories = [lab.directory / "first", lab.directory / "second"]
    one = lab.broker("millrace", 1, millrace_shards=1)
    two = lab.broker("millrace", 2, millrace_shards=shards, replica_fetch_max_bytes=100_000, log_dirs=",".join(map(str, directories)))
    lab.start(one, two)
    rates = f"follower.replication.throttled.rate={rate},replica.alter.log.dirs.io.max.bytes.per.second={rate}"
    configure(lab, two, "brokers", "2", "--add-config", rates)
    lab.create_topic(one, "t", "1", follower_replication_throttled_replicas="0:2", segment_bytes=1 << 20)
    produce(one, "t", kilobytes(4000), *SMALL_BATCHES)
    began = time.monotonic()
    lab.reassign(one, "t", [1, 2])

    def is_copied() -> bool:
        assert log_bytes(two, "t") <= rate * (time.monotonic() - began + 1) + 200_000
        return partition_state(one, "t").isr == {1, 2}

    wait_for("the replica is copied", is_copied, one, two)
    (target,) = (directory for directory in directories if (directory, 0) not in replica_sizes(two, "t"))
    request(two, "AlterReplicaLogDirs", 2, {"dirs": [{"path": str(target), "topics": [{"name": "t", "partitions": [0]}]}]})
    wait_for("the replica has moved", (target / "t-0").exists, two)
    produce(one, "t", ["after the move"])


@case
def rotation_without_session(lab: Lab) -> None:
    """A follower that gets no fetch session does not let a partition wait behind the backlog of another."""
    backlog = 3000
    one, two = lab.start_cluster(2, millrace_shards=1, max_incremental_fetch_session_cache_slots=0, replica_fetch_response_max_bytes=1)
    configure(lab, one, "brokers", "1", "--add-config", "leader.replication.throttled.rate=50000")
    lab.create_topic(one, "t", "1,1", leader_replication_throttled_replicas="*")
    for partition in 0, 1:
        produce(one, "t", kilobytes(backlog), *SMALL_BATCHES, partition=partition)
    partitions = [{"partition": index, "fetch_offset": 0, "partition_max_bytes": 1} for index in range(10)]
    fetch = {"replica_id": 3, "max_bytes": 1, "session_epoch": 0, "topics": [{"topic": "t", "partitions": partitions}]}
    sessions = [request(one, "Fetch", 12, fetch)["session_id"] for _ in range(3)]
    assert sessions[-1] == 0, f"the session cache is not full: {sessions}"
    lab.reassign(one, "t", [1, 2], partition=0)
    lab.reassign(one, "t", [1, 2], partition=1)
    wait_for("both partitions have records", lambda: sum(size > 0 for size in replica_sizes(two, "t").values()) == 2, two)
    assert log_bytes(two, "t") < backlog * 1000, replica_sizes(two, "t")


@case
def former_leader_fetches_at_once(lab: Lab) -> None:
    """A leader that wrote nothing has only its epoch to truncate. That is no reason to back off."""
    one, _ = lab.start_cluster(2, replica_fetch_backoff_ms=3_600_000, replica_lag_time_max_ms=3_600_000)
    lab.create_topic(one, "t", "1:2")
    produce(one, "t", ["before"])
    make_leader(lab, one, "t", [2, 1])
    make_leader(lab, one, "t", [1, 2])
    produce(one, "t", ["after"])
    assert consume(one, "t") == ["before", "after"]


@case
def stalled_follower_is_reported(lab: Lab) -> None:
    """A follower that cannot reach its leader warns and shows in the metric until that ends. The leader logs the ISR changes."""
    lab.separate_controller().spawn()
    one, two = (lab.broker("millrace", node_id, replica_lag_time_max_ms=2000, **INTERNAL_LISTENER) for node_id in (1, 2))
    for node in one, two:
        node.settings["listeners"] = f"PLAINTEXT://{node.bootstrap},INTERNAL://{node.host}:{node.port + 1}"
    one.settings["advertised.listeners"] = f"PLAINTEXT://{one.bootstrap},INTERNAL://{one.host}:{lab.spare_port(0)}"
    lab.start(one, two)
    lab.create_topic(one, "t", "1:2")
    wait_for("the stall shows", lambda: lab.metric(two, STALLED) == 1 and two.said("stalled:"), two)
    (warning,) = (line for line in two.log.read_text().splitlines() if "stalled:" in line)
    assert all(part in warning for part in ("partition=t-0", "peer=1", f"cannot connect to {one.host}:{lab.spare_port(0)}")), warning
    wait_for("the ISR shrinks", lambda: one.said("ISR shrank partition=t-0 from=1,2 to=1"), one)
    one.stop()
    del one.settings["advertised.listeners"]
    lab.start(one)
    wait_for("the ISR expands", lambda: one.said("ISR expanded partition=t-0 from=1 to=1,2"), one)
    wait_for("the stall has ended", lambda: lab.metric(two, STALLED) == 0, two)


@case
def failed_follower_without_backoff(lab: Lab) -> None:
    """With `replica.fetch.backoff.ms=0` a follower whose disk has failed does not spin in its shard."""
    lab.separate_controller().spawn()
    one, two = (lab.broker("millrace", node_id, replica_fetch_backoff_ms=0, millrace_shards=1) for node_id in (1, 2))
    two.launcher = SURVIVES_FILE_LIMIT
    lab.start(one, two)
    lab.create_topic(one, "t", "1:2")
    produce(one, "t", ["before"])
    two.expect_errors(*error_lines.FAILED_DISK)
    resource.prlimit(two.pid, resource.RLIMIT_FSIZE, (0, 0))
    produce(one, "t", ["after"], "-X", "acks=1")
    wait_for("the write fails", lambda: two.said("storage fenced"), two)
    assert "api_keys" in request(two, "ApiVersions", 0, {}), "the shard does not respond"


@case
def hung_follower_disk(lab: Lab) -> None:
    """While one log directory of a follower hangs, its partitions in another one keep replicating."""
    if reason := missing():
        raise Skipped(f"no loop-mounted file systems: {reason}")
    disk, healthy = Disk(lab.directory, size="2G"), lab.directory / "healthy"
    try:
        replicate_beside_frozen(lab, disk, healthy)
    finally:
        for node in lab.nodes:
            node.kill()
        disk.unmount()


def replicate_beside_frozen(lab: Lab, disk: Disk, healthy: pathlib.Path) -> None:
    lab.separate_controller().spawn()
    one = lab.broker("millrace", 1, replica_lag_time_max_ms=3_600_000)
    two = lab.broker("millrace", 2, millrace_shards=1, log_dirs=f"{healthy},{disk.directory}")
    lab.start(one, two)
    lab.create_topic(one, "t", "1:2,1:2")
    for partition in 0, 1:
        produce(one, "t", ["before"], partition=partition)
    partition_in = dict(replica_sizes(two, "t").keys())
    assert set(partition_in) == {healthy, disk.directory}, partition_in
    on_healthy = partition_in[healthy]
    two.expect_errors(*error_lines.HUNG_DISK)
    command("fsfreeze", "--freeze", disk.mount_point)
    try:
        produce(one, "t", ["during"], "-X", "acks=1", partition=1 - on_healthy)
        produce(one, "t", ["during"], partition=on_healthy)
        assert partition_state(one, "t", on_healthy).isr == {1, 2}
        assert consume(one, "t", partition=1 - on_healthy) == ["before"], "a record that is not durable was committed"
    finally:
        command("fsfreeze", "--unfreeze", disk.mount_point)
    produce(one, "t", ["after"], partition=1 - on_healthy)
    assert consume(one, "t", partition=1 - on_healthy) == ["before", "during", "after"]
