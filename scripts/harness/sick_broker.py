"""Three brokers with a topic on all of them. The test gives one a gray failure: its process keeps running."""

import contextlib
import enum
from collections.abc import Iterator, Mapping

from harness import network
from harness.admin import Admin
from harness.cluster import Cluster
from harness.connection import Fields
from harness.kafka_node import KafkaNode
from harness.load import VerifiedLoad
from harness.node import BROKER, COMBINED, CONTROLLER, Limits, Node
from harness.slow_volume import SlowVolume
from harness.units import GIB
from harness.waiting import assert_holds, wait_until

TOPIC = "events"
RECORDS_PER_SECOND = 40
RECORD_BYTES = 100
SHARDS = 4
SETTINGS = {"min.insync.replicas": 2}


class Layout(enum.Enum):
    """The role of the sick broker, and what the other nodes are."""

    VOTER = "voter"
    ACTIVE_CONTROLLER = "active-controller"
    SEPARATE_CONTROLLER = "separate-controller"
    KAFKA_CONTROLLER = "kafka-controller"
    KAFKA_BROKERS = "kafka-brokers"

    def __str__(self) -> str:
        return self.value


NODES = {
    Layout.VOTER: [(COMBINED, Node)] * 3,
    Layout.ACTIVE_CONTROLLER: [(COMBINED, Node)] * 3,
    Layout.SEPARATE_CONTROLLER: [(CONTROLLER, Node), *[(BROKER, Node)] * 3],
    Layout.KAFKA_CONTROLLER: [(CONTROLLER, KafkaNode), *[(BROKER, Node)] * 3],
    Layout.KAFKA_BROKERS: [(CONTROLLER, Node), (BROKER, KafkaNode), (BROKER, KafkaNode), (BROKER, Node)],
}


class SickBroker:
    """`node` gets the fault. It leads half of the partitions of TOPIC, and its two `peers` lead the others.

    With `file_system`, each broker has a volume in memory, which the other tests of a machine cannot delay. With
    `has_network`, each node is on the machine with its id, and the test must be `isolated`."""

    def __init__(
        self, cluster: Cluster, layout: Layout, *, file_system: str | None = None, has_network: bool = False
    ) -> None:
        self.cluster = cluster
        self._layout = layout
        volume = SlowVolume(size=2 * GIB, file_system=file_system) if file_system else None
        for roles, node_type in NODES[layout]:
            cluster.add(roles, node_type=node_type, limits=Limits(disk=volume if BROKER in roles else None))
        if has_network:
            self.network = network.Network(node.id for node in cluster.nodes)
            for node in cluster.nodes:
                node.host = network.address_of(node.id)
                node.prefix = network.enter(node.id)

    def start(
        self, shards: int = SHARDS, settings: Mapping[str, object] | None = None, leads: bool | None = None
    ) -> None:
        """From now on, the cluster's admin client uses the first peer. That is the active controller, if a peer is.

        With `leads`, the broker leads all partitions of TOPIC or none."""
        cluster = self.cluster
        has_kafka = any(node.is_kafka for node in cluster.nodes)
        cluster.start(shards=shards, settings={**SETTINGS, **(settings or {})}, dynamic_quorum=has_kafka)
        self.controller = cluster.node(cluster.admin.active_controller_id())
        brokers = sorted(cluster.brokers, key=lambda node: node is not self.controller)
        self.node = brokers.pop(0 if self._layout is Layout.ACTIVE_CONTROLLER else -1)
        self.peers = brokers
        cluster.admin = Admin([*self.peers, self.node])
        own, first, second = (node.id for node in (self.node, *self.peers))
        assignment = [[own, first, second], [own, second, first], [first, own, second], [second, first, own]]
        chosen = [replicas for replicas in assignment if leads in (None, replicas[0] == own)]
        cluster.admin.create_topic(TOPIC, assignment=chosen)

    @contextlib.contextmanager
    def load(self, record_bytes: int = RECORD_BYTES) -> Iterator[VerifiedLoad]:
        """At the end of the block, the broker must return to every ISR, and every record must be there."""
        # The consumer would otherwise create the offsets topic during the fault.
        self.cluster.admin.coordinator("verified-load")
        with VerifiedLoad(self.cluster, TOPIC, RECORDS_PER_SECOND, record_bytes) as load:
            load.wait_for_every_partition()
            self.wait_until_back()
            yield load
            self.wait_until_back()
            load.wait_for_every_partition()

    def partitions(self) -> list[Fields]:
        return list(self.cluster.admin.partitions(TOPIC).values())

    def leads(self) -> bool:
        return any(partition["leader_id"] == self.node.id for partition in self.partitions())

    def is_fenced(self) -> bool:
        return self.node.id not in self.cluster.admin.broker_ids()

    def are_isrs(self, *members: Node) -> bool:
        ids = {node.id for node in members}
        return all(set(found["isr_nodes"]) == ids and found["leader_id"] in ids for found in self.partitions())

    def wait_until_out(self) -> None:
        wait_until(lambda: self.are_isrs(*self.peers), f"every ISR consists of the peers of {self.node.name}")

    def wait_until_back(self) -> None:
        wait_until(lambda: self.are_isrs(self.node, *self.peers), "every ISR is complete")

    def wait_for_log_line(self, pattern: str) -> None:
        wait_until(lambda: self.node.log_lines(pattern), f"{self.node.name} logs {pattern!r}")

    def assert_stays(self, seconds: float) -> None:
        """The broker remains a leader, and no replica leaves an ISR."""
        assert_holds(
            lambda: self.leads() and self.are_isrs(self.node, *self.peers), "the ISRs and the leaders stay", seconds
        )

    def refuses_connections(self) -> bool:
        try:
            self.node.connect().close()
        except ConnectionRefusedError:
            return True
        except ConnectionResetError:  # the listener was closed during the handshake
            pass
        return False
