"""A truncation removes the files that a round of compaction is writing."""

import os

from harness import KIB, record_batch, wait_until
from harness.topic_settings import EAGER, SINGLE_BATCHES
from harness.topologies import KEEP_IN_ISR, start_brokers

RATE = "log.cleaner.io.max.bytes.per.second"


def test_a_truncation_during_a_round_leaves_the_log_cleanable(cluster):
    first, second = start_brokers(cluster, 2, EAGER | KEEP_IN_ISR | {RATE: 100 * KIB})
    cluster.admin.create_topic("t", assignment=[[1, 2]], configs=SINGLE_BATCHES)

    def produce(count, acks):
        with first.connect() as connection:
            for _ in range(count):
                batch = record_batch([os.urandom(20 * KIB)], [os.urandom(8)])
                assert not connection.produce("t", 0, batch, acks=acks)["error_code"]

    produce(20, acks=-1)
    cluster.admin.alter_topic("t", {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0})
    wait_until(lambda: any(first.data.glob("t-0/*.cleaned")), "a round writes its files")
    cluster.admin.alter_brokers({RATE: 1})
    cluster.admin.reassign("t", [2, 1])
    with second.paused():
        produce(5, acks=1)  # a fetch in flight may still take the first ones
        cluster.admin.elect_leader("t")
        cluster.admin.wait_for_isr("t", {1, 2}, leader=2)
    wait_until(lambda: first.log_lines("truncated diverging log"), "the former leader truncates")
    cluster.admin.alter_brokers({RATE: 1 << 30})
    wait_until(lambda: first.log_lines("compacted partition=t-0|uncleanable"), "a round ends")
    assert not first.log_lines("uncleanable")
