"""A topic and a share group of the same name, with helpers to create, configure, fill and describe them."""
from caller import Caller, Fields, errors, soon
from cluster import ONE_REPLICA
from values import batch

GROUP = 32  # as a resource with settings
SMALL = {**ONE_REPLICA, "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 1,
         "share.coordinator.state.topic.num.partitions": 3}
# Locks last unless a group shortens them, and members come and go quickly.
QUICK = {**SMALL, "group.share.record.lock.duration.ms": 600_000, "group.share.max.record.lock.duration.ms": 600_000,
         "group.share.min.record.lock.duration.ms": 1000, "group.share.max.delivery.count.limit": 25,
         "group.share.heartbeat.interval.ms": 300, "group.share.min.heartbeat.interval.ms": 300,
         "group.share.min.session.timeout.ms": 1000, "group.share.assignment.interval.ms": 0}


class Queue:
    def __init__(self, port: int, name: str, partitions: int = 1, replicas: int = 1) -> None:
        self.admin, self.name, self.partitions = Caller(port), name, range(partitions)
        self.bootstrap = f"127.0.0.1:{port}"
        topic = {"name": name, "num_partitions": partitions, "replication_factor": replicas}
        self.topic_id = self.admin.must("CreateTopics", 7, {"topics": [topic], "timeout_ms": 60_000})["topics"][0]["topic_id"]
        self.set("share.auto.offset.reset", "earliest")
        soon("the group has a coordinator", lambda: not errors(self._offsets()))

    def set(self, setting: str, value: object) -> None:
        """Returns when the broker shows the group's setting."""
        request = {"resources": [{"resource_type": GROUP, "resource_name": self.name, "configuration_keys": [setting],
                                  "configs": [{"name": setting, "value": str(value)}]}]}
        self.admin.must("IncrementalAlterConfigs", 1, request)
        soon(setting, lambda: self.admin.must("DescribeConfigs", 4, request)["results"][0]["configs"][0]["value"] == str(value))

    def write(self, offsets: range) -> None:
        """One batch; each record has the offset that it is to get for its value."""
        assert self.append(batch([b"%d" % offset for offset in offsets]))[0] == offsets[0]

    def append(self, records: bytes) -> list[int]:
        """One batch to every partition; returns where they begin."""
        data = [{"index": index, "records": records} for index in self.partitions]
        request = {"acks": -1, "timeout_ms": 60_000, "topic_data": [{"name": self.name, "partition_data": data}]}
        return [part["base_offset"] for part in self.admin.must("Produce", 9, request)["responses"][0]["partition_responses"]]

    def begin(self) -> None:
        """Gives the group its state, for consumers that fetch without having joined."""
        topic = {"topic_name": self.name, "partitions": [{"partition_index": index, "start_offset": 0} for index in self.partitions]}
        coordinator = Caller(self.admin.must("FindCoordinator", 3, {"key": self.name})["port"])
        coordinator.must("AlterShareGroupOffsets", 0, {"group_id": self.name, "topics": [topic]})

    def lags(self) -> list[int]:
        return [part["lag"] for group in self._offsets().get("groups", []) for topic in group["topics"] for part in topic["partitions"]]

    def wait_until_done(self) -> None:
        try:
            soon(f"{self.name} has no lag", lambda: self.lags() == [0] * len(self.partitions))
        except AssertionError as failure:
            raise AssertionError(f"{failure}: {self._offsets()}") from None

    def members(self) -> int:
        return len(self.admin.must("ShareGroupDescribe", 1, {"group_ids": [self.name]})["groups"][0]["members"])

    def _offsets(self) -> Fields:
        found = self.admin.call("FindCoordinator", 3, {"key": self.name})
        if errors(found):
            return found
        return Caller(found["port"]).call("DescribeShareGroupOffsets", 1, {"groups": [{"group_id": self.name, "topics": None}]})
