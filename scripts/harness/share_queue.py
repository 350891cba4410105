"""A topic and a share group of the same name, with methods to create, configure, fill and describe them."""

from collections.abc import Sequence

from harness.admin import TIMEOUT_MS, Admin
from harness.cluster import Cluster
from harness.connection import PRODUCE_VERSION, Fields, error_codes, produce_request
from harness.node import Node
from harness.records import record_batch
from harness.waiting import wait_until

GROUP_RESOURCE = 32
LOCK_DURATION = "share.record.lock.duration.ms"
DELIVERY_LIMIT = "share.delivery.count.limit"
# Broker settings: locks last unless a group shortens them, and members come and go quickly.
QUICK = {
    "group.share.record.lock.duration.ms": 600_000,
    "group.share.max.record.lock.duration.ms": 600_000,
    "group.share.min.record.lock.duration.ms": 1000,
    "group.share.max.delivery.count.limit": 25,
    "group.share.heartbeat.interval.ms": 300,
    "group.share.min.heartbeat.interval.ms": 300,
    "group.share.min.session.timeout.ms": 1000,
    "group.share.assignment.interval.ms": 0,
}


class Queue:
    def __init__(self, cluster: Cluster, name: str, partitions: int = 1, replicas: int = 1) -> None:
        self.cluster = cluster
        self.admin = cluster.admin
        self.name = name
        self.partitions = range(partitions)
        topic = {"name": name, "num_partitions": partitions, "replication_factor": replicas}
        [created] = self.admin.checked_call("CreateTopics", 7, {"topics": [topic], "timeout_ms": TIMEOUT_MS})["topics"]
        self.topic_id = created["topic_id"]
        self.admin.end_offsets(name)
        self.set("share.auto.offset.reset", "earliest")
        wait_until(lambda: not error_codes(self._offsets()), f"the coordinator of {name} has loaded it")

    def set(self, setting: str, value: object) -> None:
        """Returns when every running broker has the group's setting."""
        resource = {"resource_type": GROUP_RESOURCE, "resource_name": self.name}
        self.admin.alter_configs(GROUP_RESOURCE, self.name, {setting: str(value)})

        def has_setting(node: Node) -> bool:
            request = {"resources": [resource | {"configuration_keys": [setting]}]}
            [result] = Admin([node]).checked_call("DescribeConfigs", 4, request)["results"]
            return result["configs"][0]["value"] == str(value)

        running = [node for node in self.cluster.brokers if node.alive()]
        wait_until(lambda: all(map(has_setting, running)), f"{self.name} has {setting}={value}", backoff=0.02)

    def write(self, offsets: Sequence[int]) -> None:
        """One batch, in which the value of each record is the offset that it must get."""
        assert self.append(record_batch([b"%d" % offset for offset in offsets]))[0] == offsets[0]

    def append(self, batch: bytes) -> dict[int, int]:
        """Appends the batch to every partition. Returns the base offsets, by partition."""
        base_offsets: dict[int, int] = {}
        for node, led in self.admin.leaders(self.name).items():
            request = produce_request(self.name, dict.fromkeys(led, batch))
            [topic] = Admin([node]).checked_call("Produce", PRODUCE_VERSION, request)["responses"]
            base_offsets |= {part["index"]: part["base_offset"] for part in topic["partition_responses"]}
        return base_offsets

    def begin(self) -> None:
        """Sets the group's start offsets to 0, which also gives it state for consumers that fetch without joining."""
        partitions = [{"partition_index": index, "start_offset": 0} for index in self.partitions]
        request = {"group_id": self.name, "topics": [{"topic_name": self.name, "partitions": partitions}]}
        self._coordinator().checked_call("AlterShareGroupOffsets", 0, request)

    def lags(self) -> list[int] | None:
        """Of the partitions for which the group has state. None if the coordinator responds with an error."""
        [group] = self._offsets()["groups"]
        if group["error_code"]:
            return None
        return [part["lag"] for topic in group["topics"] for part in topic["partitions"]]

    def wait_until_done(self) -> None:
        def has_no_lag() -> bool:
            if self.lags() != [0] * len(self.partitions):
                raise LookupError(self._offsets())
            return True

        wait_until(has_no_lag, f"{self.name} has no lag", retry_on=(LookupError, ConnectionError))

    def members(self) -> int:
        [group] = self._coordinator().checked_call("ShareGroupDescribe", 1, {"group_ids": [self.name]})["groups"]
        return len(group["members"])

    def _coordinator(self) -> Admin:
        return Admin([self.admin.coordinator(self.name)])

    def _offsets(self) -> Fields:
        request = {"groups": [{"group_id": self.name, "topics": None}]}
        return self._coordinator().call("DescribeShareGroupOffsets", 1, request)
