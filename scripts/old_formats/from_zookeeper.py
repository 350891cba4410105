"""An Apache Kafka 3.9 cluster on ZooKeeper writes and compacts message formats v0 and v1, and migrates to KRaft. Millrace then replaces
its broker and its three controllers."""
import pathlib
import struct

import releases
from broker_client import OFFSETS_TOPIC, TIMEOUT, BrokerClient, Record, now_ms, with_metrics
from caller import Caller, errors
from cluster import QUICK_JAVA, VOTERS, WAITS_FOR_QUORUM, Cluster, Node
from message_sets import message, wrapper
from process import Process
from servers import until

from broker import fresh_directory

RELEASE = "3.9"
KAFKA_BROKER, MILLRACE_BROKER, ZOOKEEPER = 1, 2, 3
CONTROLLERS = (4, 5, 6)
START_TIMEOUT = 3 * TIMEOUT
# The `message.format.version` of each magic.
FORMATS = {0: "0.9.0", 1: "0.10.0"}
TOPICS = [f"{policy}-v{magic}" for policy in ("delete", "compact") for magic in FORMATS]
GROUPS = {"in-v0": 11, "in-v1": 22, "in-v2": 33}
OFFSETS = {"offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1}
PROTOCOLS = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"}


class ZooKeeper(Process):
    def __init__(self, directory: pathlib.Path, port: int) -> None:
        super().__init__("zookeeper", directory / "zookeeper.log")
        self.directory, self.port = directory, port

    def command(self) -> list[str]:
        file = self.directory / "zookeeper.properties"
        file.write_text(f"dataDir={self.directory}/zookeeper\nclientPortAddress=127.0.0.1\nclientPort={self.port}\nadmin.enableServer=false\n")
        logging = releases.logging_option(RELEASE, self.directory, "info")
        return [*QUICK_JAVA, logging, "-cp", releases.class_path(RELEASE), "org.apache.zookeeper.server.ZooKeeperServerMain", str(file)]


class ZooKeeperBroker(Node):
    def _format(self, tool: list[str]) -> None:
        """Such a broker formats its directory itself."""


def restart(kafka: BrokerClient, added: dict[str, object], removed: tuple[str, ...] = ()) -> None:
    kafka.node.stop(TIMEOUT)
    kafka.close()
    kafka.node.settings = {name: value for name, value in kafka.node.settings.items() if name not in removed} | added
    kafka.node.start(START_TIMEOUT)
    for topic in TOPICS:
        kafka.wait_until_leader(topic)


def magics_in(node: Node, topic: str) -> set[int]:
    magics = set()
    for segment in (node.data / f"{topic}-0").glob("*.log"):
        data, position = segment.read_bytes(), 0
        while position < len(data):
            size, magic = struct.unpack_from(">8xi4xb", data, position)
            magics.add(magic)
            position += 12 + size
    return magics


def fill(kafka: BrokerClient, topic: str, label: str, rounds: int) -> None:
    """Every third key is unique, so compaction leaves gaps inside of wrappers."""
    for number in range(rounds):
        codec = ("none", "gzip", "snappy", "lz4")[number % 4]
        keys = [f"{label}-{number}-{index}" if index % 3 == 1 else f"shared-{index}" for index in range(12)]
        inner = b"".join(message(1, key.encode(), f"{label}-{number}".encode(), index, now_ms()) for index, key in enumerate(keys))
        kafka.append(topic, wrapper(1, codec, inner))


def write_old_formats(kafka: BrokerClient) -> None:
    for topic in TOPICS:
        policy, magic = topic.split("-v")
        kafka.create(topic, cleanup_policy=policy, message_format_version=FORMATS[int(magic)], segment_bytes=2000,
                     min_cleanable_dirty_ratio=0)
        fill(kafka, topic, "old", 40)
    kafka.create_offsets_topic()
    kafka.commit("in-v0", TOPICS[0], GROUPS["in-v0"])
    kafka.configure(OFFSETS_TOPIC, "message.format.version", FORMATS[1])

    def commits_in_v1() -> bool:
        kafka.commit("in-v1", TOPICS[0], GROUPS["in-v1"])
        return 1 in magics_in(kafka.node, OFFSETS_TOPIC)

    until("a commit in format v1", commits_in_v1, TIMEOUT, kafka.node)
    compacted = [topic for topic in TOPICS if topic.startswith("compact")]
    until("compaction", lambda: all(len(kafka.read(topic)) < 240 for topic in compacted), TIMEOUT, kafka.node)


def controller(cluster: Cluster, kind: str, node_id: int, settings: dict[str, object]) -> Node:
    listeners = f"CONTROLLER://127.0.0.1:{cluster.port_of(node_id)}"
    cluster.nodes.append(Node(cluster, kind, node_id, {"process.roles": "controller", "listeners": listeners, **settings}))
    return cluster.nodes[-1]


def migrate_to_kraft(cluster: Cluster, kafka: BrokerClient, quorum: dict[str, object], cluster_id: str) -> list[Node]:
    """The steps of Kafka's documentation. Returns the controllers."""
    migration = {"zookeeper.metadata.migration.enable": "true", "zookeeper.connect": kafka.node.settings["zookeeper.connect"],
                 "inter.broker.listener.name": "PLAINTEXT", "zookeeper.session.timeout.ms": 40_000}
    controllers = [controller(cluster, "kafka", node_id, quorum | migration) for node_id in CONTROLLERS]
    for node in controllers:
        node.format_options = ["--cluster-id", cluster_id]
        node.spawn()

    def wait_for(line: str) -> None:
        until(line, lambda: any(node.said(line) for node in controllers), START_TIMEOUT, *controllers)

    restart(kafka, quorum | migration)
    wait_for("Completed migration of metadata from ZooKeeper to KRaft")
    restart(kafka, {"process.roles": "broker"}, (*migration, "inter.broker.protocol.version"))
    for node in controllers:
        node.stop(TIMEOUT)
    for node in controllers:
        node.settings = {name: value for name, value in node.settings.items() if name not in migration}
        node.spawn()
    wait_for("Completing the ZK migration")
    return controllers


def has_caught_up(voters: list[Node], node_id: int, since_ms: int) -> bool:
    """Whether the active controller reports that a voter has fetched since then, and has all committed metadata."""
    request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
    for voter in voters:
        caller = Caller(voter.port)
        response = caller.call("DescribeQuorum", 1, request, 5)
        caller.close()
        if not errors(response):
            partition = response["topics"][0]["partitions"][0]
            state = next(state for state in partition["current_voters"] if state["replica_id"] == node_id)
            return bool(state["last_fetch_timestamp"] > since_ms and state["log_end_offset"] >= partition["high_watermark"] > 0)
    return False


def replace_controllers(cluster: Cluster, voters: list[Node], settings: dict[str, object]) -> None:
    def wait_until_caught_up(node_id: int) -> None:
        since_ms = now_ms() + 1000  # after the last fetch of a stopped voter
        until(f"controller {node_id} catches up", lambda: has_caught_up(voters, node_id, since_ms), START_TIMEOUT, *voters)

    for node_id in CONTROLLERS:
        wait_until_caught_up(node_id)
    for index, node_id in enumerate(CONTROLLERS):
        voters[index].stop(TIMEOUT)
        voters[index] = with_metrics(controller(cluster, "millrace", node_id, settings))
        voters[index].spawn()
        wait_until_caught_up(node_id)


def content(broker: BrokerClient) -> tuple[dict[str, list[Record]], dict[str, int]]:
    return {topic: broker.read(topic) for topic in TOPICS}, {group: broker.committed(group, TOPICS[0])[0] for group in GROUPS}


def take_over(cluster: Cluster, zookeeper: ZooKeeper) -> str:
    settings = {
        "listeners": f"PLAINTEXT://127.0.0.1:{cluster.port_of(KAFKA_BROKER)}",
        "broker.id": KAFKA_BROKER,
        "zookeeper.connect": f"127.0.0.1:{zookeeper.port}",
        "zookeeper.connection.timeout.ms": TIMEOUT * 1000,
        "inter.broker.protocol.version": FORMATS[1],
        "log.message.format.version": FORMATS[0],
        "log.cleaner.backoff.ms": 200,
        "log.cleaner.dedupe.buffer.size": 8 << 20,
    }
    cluster.nodes.append(ZooKeeperBroker(cluster, "kafka", KAFKA_BROKER, settings | OFFSETS))
    kafka = BrokerClient(cluster.nodes[-1].start(START_TIMEOUT))
    write_old_formats(kafka)
    # Without a cleaner the records no longer change, and can be compared.
    restart(kafka, {"inter.broker.protocol.version": RELEASE, "log.cleaner.enable": "false"}, ("log.message.format.version",))
    cluster_id = kafka.must("Metadata", 2, {"topics": []})["cluster_id"]
    voters = ",".join(f"{node_id}@127.0.0.1:{cluster.port_of(node_id)}" for node_id in CONTROLLERS)
    quorum = {VOTERS: voters, "controller.listener.names": "CONTROLLER", **PROTOCOLS, **WAITS_FOR_QUORUM}
    controllers = migrate_to_kraft(cluster, kafka, quorum, cluster_id)
    zookeeper.kill()

    for topic in TOPICS:
        kafka.wait_until_leader(topic)
        fill(kafka, topic, "new", 4)
        assert magics_in(kafka.node, topic) == {int(topic[-1]), 2}, f"{topic} has the formats {magics_in(kafka.node, topic)}"
    kafka.commit("in-v2", TOPICS[0], GROUPS["in-v2"])
    assert magics_in(kafka.node, OFFSETS_TOPIC) == {0, 1, 2}
    before = content(kafka)
    assert before[1] == GROUPS

    listeners = f"PLAINTEXT://127.0.0.1:{cluster.port_of(MILLRACE_BROKER)}"
    settings = {"process.roles": "broker", "listeners": listeners, "log.cleaner.enable": "false", **quorum, **OFFSETS}
    cluster.nodes.append(with_metrics(Node(cluster, "millrace", MILLRACE_BROKER, settings)))
    millrace = BrokerClient(cluster.nodes[-1].start(START_TIMEOUT))
    millrace.take_over([*TOPICS, OFFSETS_TOPIC])
    kafka.node.stop(TIMEOUT)
    assert content(millrace) == before, "the content differs after the partitions have moved"

    replace_controllers(cluster, controllers, quorum | {"cluster.id": cluster_id})
    millrace.node.stop(TIMEOUT)
    millrace.close()
    millrace.node.start(START_TIMEOUT)
    millrace.create("afterwards")
    assert content(millrace) == before, "the content differs after the controllers were replaced"
    return f"{sum(map(len, before[0].values()))} records and the offsets of {len(GROUPS)} groups are the same with no Kafka process left"


def from_zookeeper() -> str:
    with Cluster(fresh_directory("from-zookeeper"), release=RELEASE) as cluster:
        zookeeper = ZooKeeper(cluster.directory, cluster.port_of(ZOOKEEPER))
        zookeeper.spawn()
        try:
            return take_over(cluster, zookeeper)
        finally:
            zookeeper.kill()
