"""Limits on counts are off by default, and one that is reached is logged and is a health problem."""

import pytest

from harness import BROKER, CONTROLLER, messages, millrace, record_batch, wait_until
from harness.admin import TRANSACTION
from harness.coordinator_load import create_groups, create_transactional_ids

ONE_PARTITION = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
LIMITS = ("topics", "groups.per.coordinator", "transactional.ids.per.coordinator", "producers")


def prepare(cluster):
    cluster.admin.create_topic("t")
    cluster.admin.coordinator("any")
    cluster.admin.coordinator("any", TRANSACTION)


@pytest.mark.long
def test_only_memory_limits_groups_and_transactional_ids_by_default(cluster):
    count = 20_100
    [node] = cluster.start(settings=ONE_PARTITION)
    prepare(cluster)
    create_transactional_ids(node, range(count))
    create_groups(node, "t", range(count))
    assert len(cluster.admin.checked_call("ListGroups", 4, {})["groups"]) == count
    assert len(cluster.admin.checked_call("ListTransactions", 0, {})["transaction_states"]) == count
    assert node.metric("kafka_coordinator_group_groupmetadatamanager_numgroupsempty") == count


def test_a_reached_limit_is_named_in_the_log_and_in_the_status(cluster):
    names = [f"millrace.{limit}.max" for limit in LIMITS]
    _, node = cluster.add(CONTROLLER), cluster.add(BROKER)
    cluster.start(settings=ONE_PARTITION | dict.fromkeys(names, 1))
    prepare(cluster)
    create_transactional_ids(node, range(1))
    create_groups(node, "t", range(1))
    with node.connect() as connection:
        connection.call("CreateTopics", 7, messages.create_topics("other"))
        connection.call("OffsetCommit", 7, messages.commit_offsets("other", "t", {0: 0}))
        connection.call("InitProducerId", 1, {"transactional_id": "other", "transaction_timeout_ms": 1000})
        for producer_id in range(2):
            connection.produce("t", 0, record_batch([b"value"], producer_id=producer_id))
    wait_until(lambda: all(node.log_lines(f"{name} is reached") for name in names), "each limit is logged")
    status = millrace("cluster", "status", "--wait", "--json", "-b", node.address).stdout
    assert "limit_reached" in status and [name for name in names if name not in status] == []
