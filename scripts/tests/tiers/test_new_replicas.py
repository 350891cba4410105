"""A new replica of a tiered partition copies only the local segments, and serves the remote ones too."""

import pytest

from harness import BROKER, Admin, wait_until
from harness.ledger import TRANSACTION_RECORDS, Ledger
from harness.tiering import EARLIEST_LOCAL, TIERED, offset, wait_until_tiered
from tests.tiers.topics import move

pytestmark = pytest.mark.needs("minio")


def test_a_new_replica_gets_epochs_producers_and_aborted_transactions_from_the_store(cluster, store):
    admin, rounds = cluster.admin, 4
    cluster.start(settings=store.settings)
    admin.create_topic("t", configs=TIERED)
    with Ledger(cluster.bootstrap, "t") as ledger:
        ledger.write(1)
        ledger.transact(rounds)
    wait_until_tiered(admin, "t")
    [second] = cluster.start(1, roles=BROKER, settings=store.settings)
    move(admin, "t", [second.id])
    second.restart()

    assert ledger.verify() == 1 + rounds * TRANSACTION_RECORDS
    assert offset(admin, "t", EARLIEST_LOCAL) > 1000
    request = {"topics": [{"name": "t", "partition_indexes": [0]}]}
    [partition] = Admin([second]).checked_call("DescribeProducers", 0, request)["topics"][0]["partitions"]
    if not second.is_kafka:  # which forgets the producer of the first record
        assert len(partition["active_producers"]) == 2


def test_a_shard_that_gets_a_replica_late_serves_its_history(cluster, store):
    admin = cluster.admin
    settings = store.settings | {"rlmm.config.remote.log.metadata.topic.num.partitions": 1}
    cluster.start(shards=2, settings=settings)
    admin.create_topic("t", partitions=3, configs=TIERED)
    with Ledger(cluster.bootstrap, "t", 3) as ledger:
        ledger.write(1500)
    wait_until_tiered(admin, "t")
    [second] = cluster.start(1, roles=BROKER, shards=2, settings=settings)
    # Both shards of the second broker read the remote log metadata before they get a replica of t.
    admin.create_topic("other", configs=TIERED, assignment=[[second.id]] * 2)
    with Ledger(cluster.bootstrap, "other", 2) as other:
        other.write(1000)
    wait_until_tiered(admin, "other")
    # These partitions have the same home shard, so one of them is assigned to the other shard.
    for partition in (2, 0):
        move(admin, "t", [second.id], partition)

    assert ledger.verify() == 1500
    assert offset(admin, "t", EARLIEST_LOCAL) > 0
    for topic in ("t", "other"):
        admin.delete_topic(topic)
    wait_until(lambda: not store.objects(), "the store is empty")
