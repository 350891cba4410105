"""A cluster with nodes of both Apache Kafka and Millrace."""

import time
from collections.abc import Iterable, Mapping
from typing import Any

from harness.admin import TIMEOUT_MS
from harness.cluster import INTERNAL_TOPICS, NO_INITIAL_CONTROLLERS, Cluster
from harness.connection import Fields, error_codes
from harness.node import BROKER, Node, config_text
from harness.waiting import TIMEOUT, wait_until

# For what has to outlast the startup of a JVM, which can take minutes on a busy machine.
JVM_TIMEOUT = 2 * TIMEOUT
# For a request that is sent again.
ATTEMPT_TIMEOUT = 20
TOPIC_ALREADY_EXISTS = 36
METADATA_LOG = "__cluster_metadata-0"
SNAPSHOT_INTERVAL = "metadata.log.max.record.bytes.between.snapshots"


class MixedCluster(Cluster):
    """Requests go to the running broker that was added last, unless they name a node."""

    @property
    def controllers(self) -> list[Node]:
        return list({node.id: node for node in super().controllers}.values())

    @property
    def running_brokers(self) -> list[Node]:
        return [node for node in self.brokers if node.alive()]

    def add_successor(self, old: Node, settings: Mapping[str, object] | None = None) -> Node:
        """A Millrace node with the id, the roles and the addresses of another node, and an empty directory."""
        node = self.add(old.roles, settings=settings, node_type=Node, node_id=old.id)
        node.port, node.controller_port, node.listeners = old.port, old.controller_port, old.listeners
        return node

    def configure(self, **options: Any) -> list[Node]:  # noqa: ANN401
        """Kafka gets none of Millrace's settings, and a Millrace broker has the cluster's id only in its directory.

        A dynamic quorum begins with the first controller as its only voter."""
        new = super().configure(**options)
        for node in new:
            if node.is_kafka:
                node.settings |= dict.fromkeys(name for name in node.settings if name.startswith("millrace."))
            if node.is_kafka or node.roles == BROKER:
                node.settings["cluster.id"] = None
            if self._has_dynamic_quorum and node in self.controllers:
                node.format_options = ["--standalone" if node is self.controllers[0] else NO_INITIAL_CONTROLLERS]
        return new

    def call(
        self, api: str, version: int, request: Fields, node: Node | None = None, timeout: float = TIMEOUT
    ) -> Fields:
        with (node or self.running_brokers[-1]).connect(timeout=timeout) as connection:
            return connection.call(api, version, request)

    def call_until_accepted(
        self, api: str, version: int, request: Fields, node: Node | None = None, tolerated: Iterable[int] = ()
    ) -> Fields:
        """`tolerated` are the errors that show that an earlier attempt has succeeded."""

        def attempt() -> Fields:
            response = self.call(api, version, request, node, ATTEMPT_TIMEOUT)
            if error_codes(response) - set(tolerated):
                raise LookupError(response)
            return response

        return wait_until(attempt, f"{api} succeeds", JVM_TIMEOUT, 0.2, retry_on=(OSError, LookupError))

    def partitions(self, node: Node | None = None) -> dict[tuple[str, int], Fields]:
        """All of them, by topic and index."""
        topics = self.call("Metadata", 1, {"topics": None}, node)["topics"]
        return {(topic["name"], state["partition_index"]): state for topic in topics for state in topic["partitions"]}

    def topics(self, node: Node | None = None) -> set[str]:
        return {topic for topic, _ in self.partitions(node)}

    def wait_for_topics(self, *topics: str) -> None:
        def are_listed() -> bool:
            return all(self.topics(node) >= set(topics) for node in self.running_brokers)

        wait_until(are_listed, "every broker has the topics")

    def quorum(self, node: Node | None = None) -> Fields:
        """The metadata partition in a DescribeQuorum response."""
        request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
        response = self.call_until_accepted("DescribeQuorum", 2 if self._has_dynamic_quorum else 1, request, node)
        return response["topics"][0]["partitions"][0]

    def voters(self, node: Node | None = None) -> dict[int, Fields]:
        return {voter["replica_id"]: voter for voter in self.quorum(node)["current_voters"]}

    def wait_for_voter(self, node: Node) -> None:
        """Returns when it has all that was committed before. The last fetch of its predecessor does not count."""
        committed, began_ms = self.quorum()["high_watermark"], time.time() * 1000

        def has_caught_up() -> bool:
            voter = self.voters()[node.id]
            return voter["last_fetch_timestamp"] > began_ms and voter["log_end_offset"] >= committed

        wait_until(has_caught_up, f"voter {node.id} has caught up", JVM_TIMEOUT, 0.2, retry_on=(KeyError,))


def internal_replicas(count: int) -> dict[str, int]:
    return {f"{topic}.replication.factor": count for topic in INTERNAL_TOPICS}


def creation(topic: str, assignment: list[list[int]], configs: Mapping[str, object] | None = None) -> Fields:
    """A CreateTopics request."""
    described = {
        "name": topic,
        "num_partitions": -1,
        "replication_factor": -1,
        "assignments": [{"partition_index": index, "broker_ids": ids} for index, ids in enumerate(assignment)],
        "configs": [{"name": name, "value": config_text(value)} for name, value in (configs or {}).items()],
    }
    return {"topics": [described], "timeout_ms": TIMEOUT_MS}


def snapshot_offsets(node: Node) -> list[int]:
    """The end offsets of its metadata snapshots, in ascending order."""
    return sorted(int(file.name.split("-")[0]) for file in (node.data / METADATA_LOG).glob("*.checkpoint"))
