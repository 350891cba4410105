"""Requests to one broker, in versions that old clients use. Those about a topic are for its first partition."""

from typing import NamedTuple

from harness import Admin, error_codes, kcat, produce_request, wait_until
from harness.admin import TIMEOUT_MS
from harness.connection import LATEST
from harness.mixed_cluster import creation

OFFSETS_TOPIC = "__consumer_offsets"


class Record(NamedTuple):
    """A null key or value is `NULL`."""

    offset: int
    timestamp: int
    key: str
    value: str


class BrokerClient(Admin):
    def __init__(self, node):
        super().__init__([node])
        self.node = node

    def create(self, topic, configs=None):
        """A topic whose one partition is on this broker only. Returns its name."""
        self.checked_call("CreateTopics", 4, creation(topic, [[self.node.id]], configs))
        self.wait_until_leader(topic)
        return topic

    def offset(self, topic, timestamp=LATEST):
        """None unless this broker leads the partition."""
        topics = [{"name": topic, "partitions": [{"timestamp": timestamp}]}]
        response = self.call("ListOffsets", 1, {"replica_id": -1, "topics": topics})
        return None if error_codes(response) else response["topics"][0]["partitions"][0]["offset"]

    def wait_until_leader(self, *topics):
        wait_until(lambda: None not in map(self.offset, topics), f"{self.node.name} leads {topics}")

    def produce(self, topic, records, version=2):
        """The partition's part of the response."""
        response = self.call("Produce", version, produce_request(topic, {0: records}))
        return response["responses"][0]["partition_responses"][0]

    def append(self, topic, records):
        self.checked_call("Produce", 2, produce_request(topic, {0: records}))

    def read(self, topic):
        """From the partition's leader, with librdkafka."""
        lines = kcat.consume(self.node, topic, "-Z", "-X", "check.crcs=true", "-f", r"%o %T %k %s\n")
        fields = (line.split(" ", 3) for line in lines)
        records = [Record(int(offset), int(timestamp), key, value) for offset, timestamp, key, value in fields]
        if self.node.is_kafka:
            # librdkafka reports the missing timestamp of a v0 message as 0, Kafka's own consumer as -1.
            return [record._replace(timestamp=record.timestamp or -1) for record in records]
        return records

    def delete_records(self, topic, before):
        topics = [{"name": topic, "partitions": [{"offset": before}]}]
        self.checked_call("DeleteRecords", 1, {"topics": topics, "timeout_ms": TIMEOUT_MS})

    def take_over(self, *topics):
        """Makes this broker the only replica."""
        for topic in topics:
            self.reassign(topic, [self.node.id])
        self.wait_until_leader(*topics)

    def create_offsets_topic(self):
        self.coordinator("any")

    def commit(self, group, topic, offset):
        partitions = [{"committed_offset": offset, "committed_metadata": f"at {offset}"}]
        request = {"group_id": group, "topics": [{"name": topic, "partitions": partitions}]}
        self._call_coordinator("OffsetCommit", request)

    def committed(self, group, topic):
        """The offset and its metadata."""
        request = {"group_id": group, "topics": [{"name": topic, "partition_indexes": [0]}]}
        [partition] = self._call_coordinator("OffsetFetch", request)["topics"][0]["partitions"]
        return partition["committed_offset"], partition["metadata"]

    def _call_coordinator(self, api, request):
        what = f"{self.node.name} coordinates {request['group_id']}"
        return wait_until(lambda: self.checked_call(api, 2, request), what, retry_on=(AssertionError,))
