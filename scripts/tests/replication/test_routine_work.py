"""A leader that keeps its partition fails no write, although reassignments and healing begin new leader epochs."""

import collections
import contextlib
import itertools
import shutil

import pytest
from confluent_kafka import Producer

import error_lines
from harness import (
    BROKER,
    CONTROLLER,
    Admin,
    Background,
    batches,
    error_codes,
    produce_request,
    record_batch,
    wait_until,
)
from harness.admin import call_until_accepted
from harness.connection import PRODUCE_VERSION
from harness.lifecycle import start, stop
from harness.log_directories import directories_of, move
from harness.topologies import KEEP_IN_ISR, ONE_REPLICA

ACKS = (0, 1, -1)
IN_FLIGHT = 4
REASSIGNMENTS = 20
OFFSETS, TRANSACTIONS, SHARE_STATES = "__consumer_offsets", "__transaction_state", "__share_group_state"
ACCEPT = 1
SHARD_MOVES = "millrace_shard_moved_replicas_total"


def start_three_brokers(cluster, shards, settings=None):
    """Each has two log directories."""
    cluster.add(CONTROLLER, node_id=9, settings={"millrace.shards": 1})
    for node_id in (1, 2, 3):
        node = cluster.add(BROKER, node_id=node_id)
        node.settings["log.dirs"] = f"{node.data},{node.data}-2"
    cluster.start(shards=shards, settings=ONE_REPLICA | {"auto.leader.rebalance.enable": False} | (settings or {}))
    return cluster.brokers


def state_of(leader, topic, partition=0):
    return Admin([leader]).partitions(topic)[partition]


def reassign(leader, topic, replicas):
    """Returns when the leader knows that the reassignment is complete."""
    Admin([leader]).reassign(topic, replicas)
    wait_until(lambda: state_of(leader, topic)["replica_nodes"] == replicas, f"{topic} is on {replicas}", backoff=0.01)


@contextlib.contextmanager
def without_retries(leader, acks, sent):
    """Always has requests in flight, and fails at the first error. With `acks=0` that is a closed connection."""
    name = f"raw {acks}"
    with leader.connect() as connection:

        def send():
            batch = record_batch([f"{name}:{sent[name]}".encode()])
            connection.send("Produce", PRODUCE_VERSION, produce_request("t", {0: batch}, acks))
            sent[name] += 1

        def step():
            send()
            assert acks == 0 or not error_codes(connection.receive())

        for _ in range(IN_FLIGHT):
            send()
        with Background(step, 0.002):
            yield
        for _ in range(IN_FLIGHT if acks else 0):
            assert not error_codes(connection.receive())
        connection.checked_call("ApiVersions", 0, {})


@contextlib.contextmanager
def with_librdkafka(leader, acks, sent):
    """By default it retries, and is not idempotent."""
    name, errors = f"librdkafka {acks}", []
    producer = Producer({"bootstrap.servers": leader.address, "acks": acks, "linger.ms": 1})

    def step():
        value = f"{name}:{sent[name]}"
        producer.produce("t", value, partition=0, on_delivery=lambda error, _: errors.extend([error] if error else []))
        sent[name] += 1
        producer.poll(0)

    with Background(step, 0.002):
        yield
    assert producer.flush(60) == 0 and not errors


def numbers_by_producer(leader):
    found, offset = collections.defaultdict(list), 0
    with leader.connect() as connection:
        while fetched := batches(connection.fetch("t", {0: offset})[0]["records"] or b""):
            for record in itertools.chain.from_iterable(batch.records() for batch in fetched):
                name, number = record.value.decode().split(":")
                found[name].append(int(number))
            offset = fetched[-1].next_offset
    return found


def lose_replica(node):
    node.expect_errors(*error_lines.OFFLINE_REPLICA)
    replica = directories_of(node, "t")[0] / "t-0"
    stop(node)
    shutil.rmtree(replica)
    start(node)


def move_to_other_directory(node):
    [target] = {node.data, node.data.with_name(f"{node.data.name}-2")} - {directories_of(node, "t")[0]}
    move(node, "t", target)


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 4])
def test_producers_without_idempotence_get_no_error_duplicate_or_loss(cluster, monkeypatch, shards):
    monkeypatch.setenv("TEST_SHARD_MOVES_MS", "100")
    leader, follower, _ = start_three_brokers(cluster, shards)
    cluster.admin.create_topic("t", assignment=[[1, 2]])
    sent = collections.Counter()
    with contextlib.ExitStack() as producers:
        for acks in ACKS:
            producers.enter_context(without_retries(leader, acks, sent))
            producers.enter_context(with_librdkafka(leader, acks, sent))
        wait_until(lambda: cluster.admin.end_offsets("t")[0], "the follower has records")
        lose_replica(follower)
        Admin([leader]).wait_for_isr("t", {1, 2}, leader=1)
        assert state_of(leader, "t")["leader_epoch"] > 0, "healing begins a leader epoch"
        for other in itertools.islice(itertools.cycle([3, 2]), REASSIGNMENTS):
            reassign(leader, "t", [1, other])
        for replicas in ([1], [1, 2, 3], [1, 2]):
            reassign(leader, "t", replicas)
        for node in (leader, follower, leader):
            move_to_other_directory(node)
        if shards > 1:
            moves = leader.metric(SHARD_MOVES)
            wait_until(lambda: leader.metric(SHARD_MOVES) >= moves + 3, "the leader's replica moves between shards")
    assert state_of(leader, "t")["leader_epoch"] > REASSIGNMENTS
    wait_until(lambda: cluster.admin.end_offsets("t")[0] >= sent.total(), "every record is committed")
    assert numbers_by_producer(leader) == {name: list(range(count)) for name, count in sent.items()}


@pytest.mark.parametrize("shards", [1, 4])
class TestWaitingRequests:
    """Broker 1 leads, broker 2 is a follower that a request waits for, and a reassignment removes broker 3."""

    @pytest.fixture
    def brokers(self, cluster, shards):
        brokers = start_three_brokers(cluster, shards, KEEP_IN_ISR)
        for topic in (OFFSETS, TRANSACTIONS, SHARE_STATES, "t"):
            cluster.admin.create_topic(topic, assignment=[[1, 2, 3]])
        return brokers

    def call_across_new_epoch(self, brokers, topic, api, version, request):
        leader, follower, _ = brokers
        reassign(leader, topic, [1, 2, 3])
        Admin([leader]).wait_for_isr(topic, {1, 2, 3})
        epoch = state_of(leader, topic)["leader_epoch"]
        with leader.connect() as connection:
            with follower.paused():
                connection.send(api, version, request)
                reassign(leader, topic, [1, 2])
            assert state_of(leader, topic)["leader_epoch"] == epoch + 1
            return connection.receive()

    def test_produces_markers_and_coordinator_writes_succeed(self, brokers):
        leader = brokers[0]
        topics = [{"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 1}]}]
        marker = {"producer_id": 7, "topics": [{"name": "t", "partition_indexes": [0]}]}
        for topic, *request in [
            ("t", "Produce", PRODUCE_VERSION, produce_request("t", {0: record_batch([b"x"])})),
            ("t", "WriteTxnMarkers", 1, {"markers": [marker]}),
            (OFFSETS, "OffsetCommit", 8, {"group_id": "g", "topics": topics}),
            (TRANSACTIONS, "InitProducerId", 1, {"transactional_id": "id", "transaction_timeout_ms": 600_000}),
        ]:
            call_until_accepted(leader, *request)
            assert not error_codes(self.call_across_new_epoch(brokers, topic, *request)), request[0]

        # A share consumer keeps the locks on its records.
        admin, member = Admin([leader]), {"group_id": "share", "member_id": "m"}
        admin.alter_configs(32, "share", {"share.auto.offset.reset": "earliest"})
        topic_id = admin.checked_call("Metadata", 12, {"topics": [{"name": "t"}]})["topics"][0]["topic_id"]
        heartbeat = member | {"member_epoch": 0, "subscribed_topic_names": ["t"]}
        reassign(leader, "t", [1, 2, 3])

        def is_assigned():
            assignment = admin.call("ShareGroupHeartbeat", 1, heartbeat)["assignment"]
            return assignment and assignment["topic_partitions"]

        def of_partition(**fields):
            return {"topics": [{"topic_id": topic_id, "partitions": [{"partition_index": 0, **fields}]}]}

        wait_until(is_assigned, "the partition is assigned")
        with leader.connect() as session:
            fetch = member | of_partition() | {"max_wait_ms": 30_000, "max_records": 100, "batch_size": 100}
            assert session.checked_call("ShareFetch", 1, fetch)["responses"][0]["partitions"][0]["acquired_records"]
            reassign(leader, "t", [1, 2])
            accepted = [{"first_offset": 0, "last_offset": 1, "acknowledge_types": [ACCEPT]}]
            acknowledgement = member | of_partition(acknowledgement_batches=accepted) | {"share_session_epoch": 1}
            session.checked_call("ShareAcknowledge", 1, acknowledgement)

    def test_a_produce_outlasts_skipped_epochs_and_a_later_change_of_the_leader(self, cluster, brokers):
        leader, follower, other = brokers
        cluster.admin.create_topic("other", assignment=[[1, 3]])
        with leader.connect() as connection:
            with follower.paused():
                for topic in ("t", "other"):
                    connection.send("Produce", PRODUCE_VERSION, produce_request(topic, {0: record_batch([b"x"])}))
                # This record is committed, but its response is behind the first one.
                wait_until(lambda: cluster.admin.end_offsets("other") == {0: 1}, "the second record is committed")
                reassign(leader, "other", [3])
                with leader.paused():
                    for replicas in ([1, 2], [1]):
                        reassign(other, "t", replicas)
            assert not error_codes([connection.receive(), connection.receive()])
