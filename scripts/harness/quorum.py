"""The metadata quorum, as a node describes it."""

from harness.admin import call_until_accepted
from harness.connection import Fields
from harness.node import Node

METADATA_LOG = "__cluster_metadata-0"


def describe_quorum(node: Node) -> Fields:
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    return call_until_accepted(node, "DescribeQuorum", 2, {"topics": topics})["topics"][0]["partitions"][0]


def voter_ids(node: Node) -> set[int]:
    return {voter["replica_id"] for voter in describe_quorum(node)["current_voters"]}
