"""A standby cluster is set up, takes over and hands back, with the file and the commands of disaster-recovery.md."""

import contextlib
import json
import os
import shlex
import signal
from datetime import UTC, datetime

import pytest

import releases
from harness import TIMEOUT, KafkaNode, Node, json_rows, kcat, millrace, wait_until
from harness.manual import blocks, follow
from servers import JvmServer
from tests.manual.application import Application
from tests.manual.test_procedures import start_three_nodes, write_mirror_properties

PAGE = "disaster-recovery.md"
TOPIC = "orders"
RELAXED_TOPIC = "clicks"
GROUP = "connect-billing"  # MirrorMaker's default would exclude it
PARTITIONS = 3
RETENTION_MS = "777777777"
MIRROR_TIMEOUT = 3 * TIMEOUT
# What the page prescribes for a standby with fewer than three brokers.
INTERNAL_TOPICS = ("offset-syncs.topic", "checkpoints.topic", "offset.storage", "status.storage", "config.storage")
ONE_REPLICA = "replication.factor=1\n" + "".join(f"{topic}.replication.factor=1\n" for topic in INTERNAL_TOPICS)


class Sites:
    """The two clusters in their current roles, and MirrorMaker between them."""

    def __init__(self, primary, standby, directory):
        self.primary = primary
        self.standby = standby
        self.directory = directory
        self.since = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S")

    def follow(self, heading, block=0, topic=TOPIC):
        commands = f"set -e -o pipefail\ncd {shlex.quote(str(self.directory))}\n{blocks(heading, PAGE)[block]}"
        addresses = {"PRIMARY": self.primary.bootstrap, "STANDBY": self.standby.bootstrap}
        return follow(commands, TOPIC=topic, GROUP=GROUP, SINCE=self.since, **addresses)

    @contextlib.contextmanager
    def mirror_maker(self):
        """It is killed at the end of the block."""
        more = ONE_REPLICA if len(self.standby.brokers) == 1 else ""
        file = write_mirror_properties(self.directory, self.primary, self.standby, more)
        shorten_refresh_intervals(file)
        arguments = ["org.apache.kafka.connect.mirror.MirrorMaker", file]
        class_path = releases.class_path(releases.WITH_CONNECTORS)
        mirror = JvmServer("mirror", self.directory, arguments, class_path=class_path)
        mirror.spawn()
        try:
            wait_for(lambda: {TOPIC, RELAXED_TOPIC} <= topics(self.standby), "the topics are copied")
            yield mirror
        finally:
            mirror.kill()

    def missing_records(self, topic=TOPIC):
        self.follow("Check the standby", topic=topic)
        return [json.loads(line)["value"] for line in (self.directory / "missing.json").read_text().splitlines()]

    def change_retention(self, topic):
        """Returns when MirrorMaker has updated the configs of the copy."""
        self.primary.admin.alter_topic(topic, {"retention.ms": RETENTION_MS})
        wait_for(lambda: configs(self.standby, topic).get("retention.ms") == RETENTION_MS, "the config is copied")

    def reverse(self):
        self.primary, self.standby = self.standby, self.primary
        self.follow("Reverse the direction")
        self.since = "start"
        wait_for(lambda: not topics(self.standby), "the standby has no topics")
        wait_for(lambda: not committed_offsets(self.standby), "the standby has no committed offsets")

    def wait_until_caught_up(self):
        def is_group_at_end():
            return committed_offsets(self.standby) == self.standby.admin.end_offsets(TOPIC)

        wait_for(lambda: not self.missing_records() and not self.missing_records(RELAXED_TOPIC), "all is copied")
        wait_for(is_group_at_end, "the group has no lag on the standby")
        assert TOPIC in self.follow("Check the standby", block=1)


def shorten_refresh_intervals(file):
    """Only values change, so a setting that the page omits or misspells keeps its default of ten minutes."""
    file.write_text(file.read_text().replace(".interval.seconds=30\n", ".interval.seconds=3\n"))


def wait_for(condition, what):
    return wait_until(condition, what, MIRROR_TIMEOUT, backoff=1)


def rows(cluster, *command):
    return json_rows(millrace(*command, "--json", "-b", cluster.bootstrap))


def topics(cluster):
    return {row["topic"] for row in rows(cluster, "topic", "list") if not row["topic"].startswith("__")}


def configs(cluster, topic):
    return {row["setting"]: row["value"] for row in rows(cluster, "config", "get", "topic", topic)}


def committed_offsets(cluster):
    with cluster.admin.coordinator(GROUP).connect() as connection:
        found = connection.call("OffsetFetch", 7, {"group_id": GROUP, "topics": None})["topics"]
    partitions = [partition for topic in found for partition in topic["partitions"]]
    return {partition["partition_index"]: partition["committed_offset"] for partition in partitions}


def numbers_by_partition(cluster):
    node = cluster.brokers[0]
    return [[int(value) for value in kcat.consume(node, TOPIC, partition=index)] for index in range(PARTITIONS)]


def numbers(cluster):
    return {number for partition in numbers_by_partition(cluster) for number in partition}


def lose_the_primary(sites, application):
    """The link between the sites fails first, so that some acknowledged records are certainly not copied."""

    def has_copied_the_group():
        offsets = committed_offsets(sites.standby)
        return len(offsets) == PARTITIONS and min(offsets.values()) > 0

    with application.running_on(sites.primary):
        application.wait_for_progress()
        with sites.mirror_maker() as mirror:
            sites.change_retention(TOPIC)
            wait_for(has_copied_the_group, "the group is copied")
            os.kill(mirror.pid, signal.SIGSTOP)
            application.wait_for_progress()
            for node in sites.primary.nodes:
                node.kill()
        application.abandon()


@pytest.mark.long
@pytest.mark.needs(f"kafka-{releases.WITH_CONNECTORS}")
@pytest.mark.parametrize("standby_type", [Node, KafkaNode], ids=["millrace", "kafka"])
def test_a_failover_loses_only_uncopied_records_and_a_failback_none(new_cluster, directory, standby_type):
    first, second = new_cluster(), new_cluster(node_type=standby_type)
    start_three_nodes(first)
    if standby_type.is_kafka:
        second.start()
    else:
        start_three_nodes(second)
    sites = Sites(first, second, directory)
    first.admin.create_topic(TOPIC, PARTITIONS, configs={"millrace.compressed.batch.validation": "header"})
    first.admin.create_topic(RELAXED_TOPIC, configs={"millrace.durability": "relaxed"})
    kcat.produce(first.node(1), RELAXED_TOPIC, ["click"])
    application = Application(TOPIC, GROUP)

    lose_the_primary(sites, application)
    assert GROUP in sites.follow("Fail over")
    copied = numbers_by_partition(second)
    lost = application.acknowledged - numbers(second)
    positions = committed_offsets(second)
    skipped = {number for index, partition in enumerate(copied) for number in partition[: positions[index]]}
    assert lost and skipped and skipped <= application.consumed[0]

    with application.running_on(second):
        application.wait_for_progress()
        repeated = application.consumed[0] & application.consumed[1]
        assert not repeated & skipped

        first.launch(*first.nodes)
        application.close_abandoned_clients()
        for original, copy in zip(numbers_by_partition(first), copied, strict=True):
            assert copy == original[: len(copy)]
        missing = {int(value) for value in sites.missing_records()}
        assert lost <= missing == numbers(first) - numbers(second)
        sites.follow("Recover the missing records")
        assert not sites.missing_records()  # which compares the partitions and times too

        sites.reverse()
        with sites.mirror_maker() as mirror:
            sites.follow("Topics with Millrace's configs", topic=RELAXED_TOPIC)
            sites.change_retention(RELAXED_TOPIC)
            application.wait_for_progress()
            application.finish(lambda: numbers(second))
            sites.wait_until_caught_up()
            mirror.stop(TIMEOUT)

    assert numbers_by_partition(first) == numbers_by_partition(second)
    assert configs(first, TOPIC)["retention.ms"] == RETENTION_MS
    assert configs(first, RELAXED_TOPIC)["millrace.durability"] == "relaxed"
    first.admin.wait_for_isr(TOPIC, {1, 2, 3})

    sites.reverse()
    with sites.mirror_maker():
        with application.running_on(first):
            application.wait_for_progress()
            application.finish(lambda: numbers(first))
        sites.wait_until_caught_up()
    assert not application.consumed[2] & (application.consumed[0] | application.consumed[1])
    final = numbers_by_partition(first)
    assert final == numbers_by_partition(second)
    assert application.acknowledged <= numbers(first) and sum(map(len, final)) == len(numbers(first))
    print(f"{len(application.acknowledged)} acknowledged, {len(lost)} lost and recovered, {len(repeated)} repeated")
