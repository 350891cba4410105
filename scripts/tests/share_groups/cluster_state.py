"""The partitions and the configs of a cluster, as its nodes describe them."""

from harness import Admin, wait_until

# For three brokers.
MIN_ISR_2 = {"min.insync.replicas": 2, "share.coordinator.state.topic.min.isr": 2}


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
