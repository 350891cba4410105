"""A topic and a share group of the same name, with methods to create, configure, fill and describe them."""

from harness import Admin, error_codes, produce_request, record_batch, wait_until
from harness.admin import TIMEOUT_MS
from harness.connection import PRODUCE_VERSION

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
# For three brokers.
MIN_ISR_2 = {"min.insync.replicas": 2, "share.coordinator.state.topic.min.isr": 2}


class Queue:
    def __init__(self, cluster, name, partitions=1, replicas=1):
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

    def set(self, setting, value):
        """Returns when every running broker has the group's setting."""
        resource = {"resource_type": GROUP_RESOURCE, "resource_name": self.name}
        self.admin.alter_configs(GROUP_RESOURCE, self.name, {setting: str(value)})

        def has_setting(node):
            request = {"resources": [resource | {"configuration_keys": [setting]}]}
            [result] = Admin([node]).checked_call("DescribeConfigs", 4, request)["results"]
            return result["configs"][0]["value"] == str(value)

        running = [node for node in self.cluster.brokers if node.alive()]
        wait_until(lambda: all(map(has_setting, running)), f"{self.name} has {setting}={value}", backoff=0.02)

    def write(self, offsets):
        """One batch, in which the value of each record is the offset that it must get."""
        assert self.append(record_batch([b"%d" % offset for offset in offsets]))[0] == offsets[0]

    def append(self, batch):
        """Appends the batch to every partition. Returns the base offsets, by partition."""
        base_offsets = {}
        for node, led in self.admin.leaders(self.name).items():
            request = produce_request(self.name, dict.fromkeys(led, batch))
            [topic] = Admin([node]).checked_call("Produce", PRODUCE_VERSION, request)["responses"]
            base_offsets |= {part["index"]: part["base_offset"] for part in topic["partition_responses"]}
        return base_offsets

    def begin(self):
        """Sets the group's start offsets to 0, which also gives it state for consumers that fetch without joining."""
        partitions = [{"partition_index": index, "start_offset": 0} for index in self.partitions]
        request = {"group_id": self.name, "topics": [{"topic_name": self.name, "partitions": partitions}]}
        self._coordinator().checked_call("AlterShareGroupOffsets", 0, request)

    def lags(self):
        """Of the partitions for which the group has state. None if the coordinator responds with an error."""
        [group] = self._offsets()["groups"]
        if group["error_code"]:
            return None
        return [part["lag"] for topic in group["topics"] for part in topic["partitions"]]

    def wait_until_done(self):
        def has_no_lag():
            if self.lags() != [0] * len(self.partitions):
                raise LookupError(self._offsets())
            return True

        wait_until(has_no_lag, f"{self.name} has no lag", retry_on=(LookupError, ConnectionError))

    def members(self):
        [group] = self._coordinator().checked_call("ShareGroupDescribe", 1, {"group_ids": [self.name]})["groups"]
        return len(group["members"])

    def _coordinator(self):
        return Admin([self.admin.coordinator(self.name)])

    def _offsets(self):
        request = {"groups": [{"group_id": self.name, "topics": None}]}
        return self._coordinator().call("DescribeShareGroupOffsets", 1, request)


def all_partitions(node):
    """Of all topics, as in this node's Metadata response."""
    topics = Admin([node]).call("Metadata", 1, {"topics": None})["topics"]
    return [partition for topic in topics for partition in topic["partitions"]]


def wait_for_full_isrs(nodes):
    def are_full(node):
        partitions = all_partitions(node)
        return partitions and all(len(each["isr_nodes"]) == len(each["replica_nodes"]) for each in partitions)

    wait_until(lambda: all(map(are_full, nodes)), "all replicas are in the ISR")


def configs_of(admin, resource_type, name):
    resource = {"resource_type": resource_type, "resource_name": name, "configuration_keys": None}
    [result] = admin.checked_call("DescribeConfigs", 4, {"resources": [resource]})["results"]
    return {config["name"]: config["value"] for config in result["configs"]}
