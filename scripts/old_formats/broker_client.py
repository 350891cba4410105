"""The requests that the parts send to one broker."""
import subprocess
import time
import typing
import urllib.request

from caller import Caller, Fields, errors
from cluster import Node
from servers import until

OFFSETS_TOPIC = "__consumer_offsets"
TIMEOUT = 120
TOPIC_RESOURCE = 2
HTTP_PORT_DISTANCE = 100


class Record(typing.NamedTuple):
    """A null key or value is `NULL`."""
    offset: int
    timestamp: int
    key: str
    value: str


def now_ms() -> int:
    return int(time.time() * 1000)


def with_metrics(node: Node) -> Node:
    """Gives a Millrace node several shards and an HTTP listener."""
    node.settings |= {"millrace.shards": 3, "millrace.http.listener": f"{node.host}:{node.port + HTTP_PORT_DISTANCE}"}
    return node


class BrokerClient(Caller):
    def __init__(self, node: Node) -> None:
        super().__init__(node.port)
        self.node = node

    def create(self, topic: str, **config: object) -> None:
        """Creates a topic whose one partition is on this broker only."""
        configs = [{"name": name.replace("_", "."), "value": str(value)} for name, value in config.items()]
        assignments = [{"partition_index": 0, "broker_ids": [self.node.node_id]}]
        created = {"name": topic, "num_partitions": -1, "replication_factor": -1, "assignments": assignments, "configs": configs}
        self.must("CreateTopics", 4, {"topics": [created], "timeout_ms": 60_000})
        self.wait_until_leader(topic)

    def configure(self, topic: str, name: str, value: object) -> None:
        configs = [{"name": name, "config_operation": 0, "value": str(value)}]
        resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configs": configs}
        self.must("IncrementalAlterConfigs", 0, {"resources": [resource]})

    def offset(self, topic: str, timestamp: int = -1) -> int | None:
        """The log end offset, or with -2 the log start offset. None unless this broker leads the partition."""
        topics = [{"name": topic, "partitions": [{"partition_index": 0, "timestamp": timestamp}]}]
        response = self.call("ListOffsets", 1, {"replica_id": -1, "topics": topics})
        return None if errors(response) else int(response["topics"][0]["partitions"][0]["offset"])

    def wait_until_leader(self, topic: str) -> None:
        until(f"{self.node.name} leads {topic}", lambda: self.offset(topic) is not None, TIMEOUT, self.node)

    def produce(self, topic: str, records: bytes, version: int = 2, acks: int = -1) -> Fields:
        """Returns the response for the partition."""
        topics = [{"name": topic, "partition_data": [{"index": 0, "records": records}]}]
        response = self.call("Produce", version, {"acks": acks, "timeout_ms": 60_000, "topic_data": topics})
        if acks == 0:
            return {}
        assert "responses" in response, f"{self.node.name}: {response}"
        partition: Fields = response["responses"][0]["partition_responses"][0]
        return partition

    def append(self, topic: str, records: bytes) -> None:
        response = self.produce(topic, records)
        assert not errors(response), f"{self.node.name}: {topic}: {response}"

    def read(self, topic: str) -> list[Record]:
        """Reads the partition from its leader, with librdkafka."""
        command = ["kcat", "-C", "-b", self.node.bootstrap, "-t", topic, "-p", "0", "-e", "-q", "-Z", "-X", "check.crcs=true",
                   "-X", "fetch.wait.max.ms=10", "-f", r"%o %T %k %s\n"]
        lines = subprocess.run(command, text=True, capture_output=True, timeout=TIMEOUT, check=True).stdout.splitlines()
        fields = (line.split(" ", 3) for line in lines)
        records = [Record(int(offset), int(timestamp), key, value) for offset, timestamp, key, value in fields]
        if self.node.kind == "kafka":
            # librdkafka reports the missing timestamp of a v0 message as 0, Kafka's own consumer as -1.
            return [record._replace(timestamp=record.timestamp or -1) for record in records]
        return records

    def delete_records(self, topic: str, before: int) -> None:
        topics = [{"name": topic, "partitions": [{"partition_index": 0, "offset": before}]}]
        self.must("DeleteRecords", 1, {"topics": topics, "timeout_ms": 60_000})

    def reassign(self, topics: list[str], replicas: list[int]) -> None:
        partitions = [{"partition_index": 0, "replicas": replicas}]
        request = {"timeout_ms": 60_000, "topics": [{"name": topic, "partitions": partitions} for topic in topics]}
        self.must("AlterPartitionReassignments", 0, request)

    def isr(self, topic: str) -> set[int]:
        response = self.must("Metadata", 1, {"topics": [{"name": topic}]})
        return set(response["topics"][0]["partitions"][0]["isr_nodes"])

    def take_over(self, topics: list[str]) -> None:
        """Makes this broker the only replica."""
        self.reassign(topics, [self.node.node_id])
        for topic in topics:
            self.wait_until_leader(topic)

    def create_offsets_topic(self) -> None:
        until("a group coordinator", lambda: not errors(self.call("FindCoordinator", 0, {"key": "any"})), TIMEOUT, self.node)

    def commit(self, group: str, topic: str, offset: int) -> None:
        partitions = [{"partition_index": 0, "committed_offset": offset, "committed_metadata": f"at {offset}"}]
        request = {"group_id": group, "generation_id_or_member_epoch": -1, "retention_time_ms": -1,
                   "topics": [{"name": topic, "partitions": partitions}]}
        until(f"{group} commits", lambda: not errors(self.call("OffsetCommit", 2, request)), TIMEOUT, self.node)

    def committed(self, group: str, topic: str) -> tuple[int, str]:
        """The offset and its metadata, once this broker is the group's coordinator."""
        def fetched() -> Fields | None:
            response = self.call("OffsetFetch", 2, {"group_id": group, "topics": [{"name": topic, "partition_indexes": [0]}]})
            return None if errors(response) else response

        partition = until(f"{self.node.name} coordinates {group}", fetched, TIMEOUT, self.node)["topics"][0]["partitions"][0]
        return partition["committed_offset"], partition["metadata"]

    def metric(self, series: str) -> float:
        address = f"http://{self.node.settings['millrace.http.listener']}/metrics"
        with urllib.request.urlopen(address, timeout=TIMEOUT) as response:
            lines = response.read().decode().splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith((f"{series} ", f"{series}{{")))
