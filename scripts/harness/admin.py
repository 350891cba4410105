"""The admin client of a cluster."""

from collections.abc import Mapping

from harness.connection import EARLIEST, LATEST, Fields, error_codes
from harness.node import BROKER, Node, config_text
from harness.waiting import TIMEOUT, wait_until

TOPIC_RESOURCE, BROKER_RESOURCE = 2, 4
SET, DELETE = 0, 1
GROUP, TRANSACTION = 0, 1
PREFERRED, UNCLEAN = 0, 1
PREFERRED_LEADER_NOT_AVAILABLE, ELECTION_NOT_NEEDED = 80, 84
MAX_DEFAULT_REPLICAS = 3
TIMEOUT_MS = int(TIMEOUT * 1000)


class Admin:
    """Sends its requests to the first running broker, and keeps no connection open."""

    def __init__(self, nodes: list[Node]) -> None:
        self._nodes = nodes

    def call(self, api: str, version: int, request: Fields) -> Fields:
        with self._running_brokers()[0].connect() as connection:
            return connection.call(api, version, request)

    def checked_call(self, api: str, version: int, request: Fields) -> Fields:
        with self._running_brokers()[0].connect() as connection:
            return connection.checked_call(api, version, request)

    def create_topic(
        self,
        topic: str,
        partitions: int = 1,
        replicas: int | None = None,
        configs: Mapping[str, object] | None = None,
        assignment: list[list[int]] | None = None,
    ) -> None:
        """By default on up to three brokers. Returns when every partition is served."""
        replicas = replicas or min(MAX_DEFAULT_REPLICAS, len(self._running_brokers()))
        described = {
            "name": topic,
            "num_partitions": -1 if assignment else partitions,
            "replication_factor": -1 if assignment else replicas,
            "assignments": [
                {"partition_index": index, "broker_ids": ids} for index, ids in enumerate(assignment or [])
            ],
            "configs": _config_entries(configs or {}),
        }
        self.checked_call("CreateTopics", 7, {"topics": [described], "timeout_ms": TIMEOUT_MS})
        self.end_offsets(topic)

    def delete_topic(self, topic: str) -> None:
        self.checked_call("DeleteTopics", 5, {"topic_names": [topic], "timeout_ms": TIMEOUT_MS})

    def alter_configs(self, resource_type: int, name: object, configs: Mapping[str, object]) -> None:
        self.checked_call("IncrementalAlterConfigs", 1, config_changes(resource_type, name, configs))

    def alter_errors(self, resource_type: int, name: object, configs: Mapping[str, object]) -> set[int]:
        """Like `alter_configs`, but returns the error codes."""
        return error_codes(self.call("IncrementalAlterConfigs", 1, config_changes(resource_type, name, configs)))

    def alter_broker(self, name: str, value: object, node_id: int = 1) -> None:
        self.alter_configs(BROKER_RESOURCE, node_id, {name: value})

    def alter_topic(self, topic: str, configs: Mapping[str, object]) -> None:
        self.alter_configs(TOPIC_RESOURCE, topic, configs)

    def reassign(self, topic: str, replicas: list[int], partition: int = 0) -> None:
        described = {"name": topic, "partitions": [{"partition_index": partition, "replicas": replicas}]}
        self.checked_call("AlterPartitionReassignments", 0, {"timeout_ms": TIMEOUT_MS, "topics": [described]})

    def alter_brokers(self, configs: Mapping[str, object]) -> None:
        self.alter_configs(BROKER_RESOURCE, "", configs)

    def partitions(self, topic: str) -> dict[int, Fields]:
        """As in a Metadata response, by index. Empty for an unknown topic."""
        response = self.call("Metadata", 12, {"topics": [{"name": topic}], "allow_auto_topic_creation": False})
        return {partition["partition_index"]: partition for partition in response["topics"][0]["partitions"]}

    def leaders(self, topic: str) -> dict[Node, list[int]]:
        """The partitions by their leader, once each has a running one."""

        def find() -> dict[Node, list[int]] | None:
            running = {node.id: node for node in self._running_brokers()}
            led: dict[Node, list[int]] = {}
            for index, partition in sorted(self.partitions(topic).items()):
                if partition["leader_id"] not in running:
                    return None
                led.setdefault(running[partition["leader_id"]], []).append(index)
            return led

        return wait_until(find, f"every partition of {topic} has a leader")

    def leader(self, topic: str, partition: int = 0) -> Node:
        return next(node for node, led in self.leaders(topic).items() if partition in led)

    def isr(self, topic: str, partition: int = 0) -> set[int]:
        return set(self.partitions(topic)[partition]["isr_nodes"])

    def wait_for_isr(self, topic: str, isr: set[int], leader: int | None = None, partition: int = 0) -> None:
        """Without `leader`, any member of the ISR may lead."""

        def check() -> bool:
            state = self.partitions(topic)[partition]
            if set(state["isr_nodes"]) != isr or state["leader_id"] not in (isr if leader is None else {leader}):
                raise LookupError(state)
            return True

        what = f"{topic}-{partition} has the ISR {isr} and the leader {leader}"
        wait_until(check, what, retry_on=(LookupError, ConnectionError))

    def elect_leader(self, topic: str, partition: int = 0, election: int = PREFERRED) -> None:
        """Fails unless there is an election, or none is needed. It waits for the preferred replica, because one that
        was replicated again may join the ISR before its broker has reported that it can lead."""
        partitions = [{"topic": topic, "partitions": [partition]}]
        request = {"election_type": election, "topic_partitions": partitions, "timeout_ms": TIMEOUT_MS}

        def attempt() -> Fields | None:
            response = self.call("ElectLeaders", 2, request)
            return None if PREFERRED_LEADER_NOT_AVAILABLE in error_codes(response) else response

        response = wait_until(attempt, f"the preferred replica of {topic}-{partition} can lead")
        assert error_codes(response) <= {ELECTION_NOT_NEEDED}, f"ElectLeaders failed: {response}"

    def broker_ids(self) -> set[int]:
        """Of the unfenced brokers."""
        return {broker["node_id"] for broker in self.call("Metadata", 12, {"topics": []})["brokers"]}

    def active_controller_id(self) -> int:
        request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}

        def find() -> int | None:
            response = self.call("DescribeQuorum", 0, request)
            return None if error_codes(response) else response["topics"][0]["partitions"][0]["leader_id"]

        return wait_until(find, "a controller is active")

    def coordinator(self, key: str, key_type: int = GROUP) -> Node:
        def find() -> Node | None:
            node_id = self.call("FindCoordinator", 3, {"key": key, "key_type": key_type})["node_id"]
            return next((node for node in self._running_brokers() if node.id == node_id), None)

        return wait_until(find, f"{key} has a coordinator")

    def start_offsets(self, topic: str) -> dict[int, int]:
        return self._offsets(topic, EARLIEST)

    def end_offsets(self, topic: str) -> dict[int, int]:
        return self._offsets(topic, LATEST)

    def _offsets(self, topic: str, timestamp: int) -> dict[int, int]:
        def find() -> dict[int, int] | None:
            offsets: dict[int, int] = {}
            for node, led in self.leaders(topic).items():
                with node.connect() as connection:
                    offsets |= connection.list_offsets(topic, led, timestamp)
                if not offsets.keys() >= set(led):
                    return None
            return offsets

        return wait_until(find, f"every partition of {topic} is served", retry_on=(ConnectionError,))

    def _running_brokers(self) -> list[Node]:
        running = [node for node in self._nodes if BROKER in node.roles and node.alive()]
        if not running:
            raise ConnectionError("no broker is running")
        return running


def config_changes(resource_type: int, name: object, configs: Mapping[str, object]) -> Fields:
    """An IncrementalAlterConfigs request for one resource. None deletes a config."""
    entries = _config_entries(configs)
    changes = [entry | {"config_operation": DELETE if configs[entry["name"]] is None else SET} for entry in entries]
    return {"resources": [{"resource_type": resource_type, "resource_name": str(name), "configs": changes}]}


def _config_entries(configs: Mapping[str, object]) -> list[Fields]:
    return [{"name": name, "value": config_text(value)} for name, value in configs.items()]


def call_until_accepted(node: Node, api: str, version: int, request: Fields) -> Fields:
    """Repeats a request until its response has no error."""
    return wait_until(
        lambda: Admin([node]).checked_call(api, version, request),
        f"{node.name} accepts {api}",
        retry_on=(AssertionError, ConnectionError),
    )
