"""The counted loads. Each prepares a cluster, and then repeats one round of requests."""

import dataclasses
import functools
import itertools
from collections.abc import Callable, Mapping, Sequence

from benchmarks.counts.clients import TOPIC, Consumer, Member, Producer, Records, lz4_records, plain_records, receive
from benchmarks.counts.stepping import Stepper
from harness import KIB, MIB, Cluster, Connection, Node, SecuredCluster, acls, batches
from harness.admin import TOPIC_RESOURCE, TRANSACTION
from harness.secured_cluster import ALICE

CLIENTS, PARTITIONS = 64, 96
SINGLE, FULL, TINY = plain_records(1, KIB), plain_records(15, KIB), plain_records(1, 400)
FULL_LZ4 = lz4_records(110)
TINY_BATCHES = 30

# A round returns the number of its operations.
Round = Callable[[Stepper], int]


@dataclasses.dataclass(frozen=True)
class Load:
    operation: str
    prepare: Callable[[Cluster], Round]
    # The warm-up of a produce load lets each producer write to each of its partitions.
    warm_up_rounds: int
    # The rounds execute some hundred million instructions, beside which a stray timer is negligible.
    rounds: int
    nodes: int = 1
    shards: int = 1
    cluster_type: type[Cluster] = Cluster
    settings: Mapping[str, object] = dataclasses.field(default_factory=dict)

    @property
    def noise(self) -> float:
        """Returns the share by which the instructions of two runs may differ."""
        return 0.01 if self.nodes == self.shards == 1 else 0.03


def _complete(stepper: Stepper, connections: Sequence[Connection]) -> int:
    stepper.run(connections)
    return len([receive(connection) for connection in connections])


def _rotated(partitions: Sequence[int], by: int) -> list[int]:
    first = by % len(partitions)
    return [*partitions[first:], *partitions[:first]]


def produce(cluster: Cluster, records: Records, batch_count: int, connect: Callable[[Node], Connection]) -> Round:
    ids = [node.id for node in cluster.nodes]
    cluster.admin.create_topic(TOPIC, assignment=[_rotated(ids, partition) for partition in range(PARTITIONS)])
    leaders = itertools.islice(itertools.cycle(cluster.admin.leaders(TOPIC).items()), CLIENTS)
    producers = [Producer(connect(node), _rotated(led, index), records) for index, (node, led) in enumerate(leaders)]

    def run_round(stepper: Stepper) -> int:
        for producer in producers:
            producer.send(batch_count)
        return _complete(stepper, [producer.connection for producer in producers])

    return run_round


def plaintext(records: Records, batch_count: int = 1) -> Callable[[Cluster], Round]:
    return functools.partial(produce, records=records, batch_count=batch_count, connect=Node.connect)


def produce_with_tls_and_acls(cluster: Cluster) -> Round:
    assert isinstance(cluster, SecuredCluster)
    topics = [TOPIC, *(f"other-{number}" for number in range(99))]
    write = functools.partial(acls.Acl, f"User:{ALICE.user}", acls.Operation.WRITE, acls.ResourceType.TOPIC)
    acls.grant(cluster.admin, *map(write, topics))
    return produce(cluster, FULL, 1, functools.partial(cluster.connect, ALICE, "SECURED"))


def consume_at_the_tail(cluster: Cluster) -> Round:
    """The counts include the one produce request that wakes all consumers."""
    partitions, changed = range(100), 10
    [node] = cluster.nodes
    cluster.admin.create_topic(TOPIC, len(partitions))
    producer = Producer(node.connect(), partitions, SINGLE)
    consumers = [Consumer(node.connect(), partitions) for _ in range(CLIENTS)]

    def run_round(stepper: Stepper) -> int:
        for consumer in consumers:
            consumer.send()
        stepper.run()
        producer.send(changed)
        stepper.run([producer.connection, *(consumer.connection for consumer in consumers)])
        receive(producer.connection)
        assert {consumer.receive() for consumer in consumers} == {changed}, "a consumer has missed a batch"
        return len(consumers)

    return run_round


def read_files(cluster: Cluster) -> Round:
    """The records are far older than the tail. The warm-up brings them into the page cache."""
    batch_bytes, partitions = 16 * KIB, range(4)
    [node] = cluster.nodes
    cluster.admin.create_topic(TOPIC, len(partitions))
    cluster.fill(TOPIC, 16 * MIB, batch_bytes)
    connection = node.connect(receive_buffer=4 * MIB)

    def read_all() -> int:
        for partition in partitions:
            fetched = connection.fetch(TOPIC, {partition: 0})[partition]["records"]
            assert len(batches(fetched)) == MIB // batch_bytes - 1, "the response is not full"
        return len(partitions)

    read_before = node.metric("millrace_shard_disk_read_bytes_total")
    least_bytes = read_all() * (MIB - batch_bytes)
    assert node.metric("millrace_shard_disk_read_bytes_total") >= read_before + least_bytes, "no file was read"

    def run_round(stepper: Stepper) -> int:
        with stepper.released():  # a response can be larger than the socket's buffers
            return read_all()

    return run_round


def commit_offsets(cluster: Cluster) -> Round:
    partitions = range(10)
    cluster.admin.create_topic(TOPIC, len(partitions))
    groups = [f"group-{number}" for number in range(CLIENTS)]
    members = [Member(cluster.admin.coordinator(group).connect(), group) for group in groups]

    def run_round(stepper: Stepper) -> int:
        for member in members:
            member.send_commit(partitions)
        return _complete(stepper, [member.connection for member in members])

    return run_round


def commit_transactions(cluster: Cluster) -> Round:
    partitions = range(3)
    cluster.admin.create_topic(TOPIC, len(partitions))
    names = [f"producer-{number}" for number in range(CLIENTS)]
    producers = [
        Producer(cluster.admin.coordinator(name, TRANSACTION).connect(), partitions, SINGLE, name) for name in names
    ]
    connections = [producer.connection for producer in producers]

    def run_round(stepper: Stepper) -> int:
        for producer in producers:
            producer.send(len(partitions))
        _complete(stepper, connections)
        for producer in producers:
            producer.send_commit()
        stepper.run(connections)
        for producer in producers:
            producer.receive_commit()
        return len(producers)

    return run_round


def alter_configs(cluster: Cluster) -> Round:
    topics = [f"{TOPIC}-{number}" for number in range(32)]
    for topic in topics:
        cluster.admin.create_topic(topic)
    connection = cluster.nodes[0].connect()
    retentions = itertools.count(10**9)

    def run_round(stepper: Stepper) -> int:
        change = {
            "resource_type": TOPIC_RESOURCE,
            "configs": [{"name": "retention.ms", "value": str(next(retentions))}],
        }
        resources = [{**change, "resource_name": topic} for topic in topics]
        connection.send("IncrementalAlterConfigs", 1, {"resources": resources})
        _complete(stepper, [connection])
        return len(topics)

    return run_round


TINY_LOAD = Load("a produce request with 30 batches of one record", plaintext(TINY, TINY_BATCHES), 4, 16)
LOADS = {
    "singles": Load("a produce request with one record of 1 KiB", plaintext(SINGLE), PARTITIONS, 64),
    "default": Load("a produce request with 15 records of 1 KiB", plaintext(FULL), PARTITIONS, 64),
    "tiny": TINY_LOAD,
    "lz4": Load("a produce request with a full lz4 batch", plaintext(FULL_LZ4), PARTITIONS, 24),
    "tiny-four-shards": dataclasses.replace(TINY_LOAD, shards=4),
    "default-tls": Load(
        "a request of `default` with TLS and ACLs",
        produce_with_tls_and_acls,
        PARTITIONS,
        48,
        cluster_type=SecuredCluster,
    ),
    "tiny-three-replicas": dataclasses.replace(TINY_LOAD, nodes=3),
    "tail": Load("a fetch that waits for 100 partitions and returns 10 batches", consume_at_the_tail, 10, 20),
    "files": Load(
        "a fetch of 1 MiB from a file",
        read_files,
        4,
        64,
        settings={"millrace.tail.bytes": 8 * MIB, "millrace.tail.bytes.max": 0},
    ),
    "offset-commit": Load("an offset commit for 10 partitions", commit_offsets, 4, 32),
    "transaction": Load("a transaction with a record for each of three partitions", commit_transactions, 4, 12),
    "controller": Load("a change of a topic's configuration", alter_configs, 4, 24),
}
