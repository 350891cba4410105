"""Millrace's kafka-*.sh on two brokers, when a part fails.

An active group, an offline partition, a dead broker or a failing topic does not hide the others. The console producer
and consumer repeat and skip no record."""

import json
import subprocess

import pytest

from harness import TIMEOUT, Node, wait_until
from tests.commands.kafka_scripts import (
    KEYED,
    active_group,
    committed_offsets,
    consume_keyed,
    produce_keyed,
    start_brokers,
    wait_until_settled,
)
from tests.commands.transactions import begin_and_produce, transactional_producer

pytestmark = pytest.mark.long

POLL_SECONDS = 0.3


@pytest.fixture
def node_type():
    return Node


@pytest.fixture
def scripts(cluster):
    """Each broker has one partition of `split`. The long session keeps a killed broker in the metadata."""
    scripts = start_brokers(cluster, 2, {"broker.session.timeout.ms": 600_000})
    cluster.admin.create_topic("split", assignment=[[1], [2]])
    return scripts


def reassignment(scripts, *partitions):
    """The command line that executes this plan."""
    plan = scripts.directory / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": partitions}))
    return f"reassign-partitions --execute --reassignment-json-file {plan}"


def test_a_reset_of_all_groups_leaves_out_the_active_one(scripts):
    consume_keyed(scripts.node, "orders", "shipping")
    with active_group(scripts, "member"):
        printed = scripts.run("consumer-groups --reset-offsets --all-groups --topic orders --to-earliest --execute")
        assert "'member' is inactive" in printed and printed.count(" orders ") == 6, printed
        assert committed_offsets(scripts, "billing") == committed_offsets(scripts, "shipping") == [0] * 3
        assert sum(committed_offsets(scripts, "member")) == 60


def test_mistaken_changes_are_refused(scripts, directory):
    scripts.fails("consumer-groups --reset-offsets --group new --topic orders --shift-by 1 --execute")
    assert committed_offsets(scripts, "new") == []

    consume_keyed(scripts.node, "orders", "shipping")
    (directory / "one-group.csv").write_text("orders,0,2\n")
    scripts.fails(f"consumer-groups --reset-offsets --all-groups --from-file {directory}/one-group.csv --execute")
    scripts.fails("consumer-groups --delete --group billing --dry-run")
    scripts.fails("consumer-groups --delete-offsets --group billing --topic orders --dry-run")
    assert sum(committed_offsets(scripts, "billing")) == 60

    move = {"topic": "orders", "partition": 0, "replicas": [2]}
    scripts.fails(reassignment(scripts, move, move | {"replicas": [1]}))
    scripts.fails(reassignment(scripts, move | {"log_dirs": ["any", "any"]}))


def test_the_console_producer_retries_only_the_failed_batch(cluster, scripts):
    """With acks=1 a broker cannot detect a duplicate. Partition 0 moves while the producer has its old leader."""

    def record_count():
        return sum(cluster.admin.end_offsets("split").values())

    keyed = "--reader-property parse.key=true --reader-property key.separator=:"
    command = scripts.command(f"console-producer --topic split --request-required-acks 1 {keyed}")
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as producer:
        try:
            print("first:record", file=producer.stdin, flush=True)
            wait_until(record_count, "the first record is written")
            scripts.run(reassignment(scripts, {"topic": "split", "partition": 0, "replicas": [2]}))
            wait_until_settled(cluster)
            producer.communicate(KEYED * 50, TIMEOUT)
        finally:
            producer.kill()
    assert (producer.returncode, record_count()) == (0, 1 + 60 * 50)


def test_the_console_consumer_commits_what_it_printed_before_a_failure(scripts):
    produce_keyed(scripts.node, "numbers", "a:1234\nb:5678\nc:no integer\n")
    deserializer = "--value-deserializer org.apache.kafka.common.serialization.IntegerDeserializer"
    result = scripts.fails(f"console-consumer --topic numbers --group strict --from-beginning {deserializer}")
    assert len(result.stdout.split()) == 2
    assert committed_offsets(scripts, "strict") == [2]


def test_the_console_consumer_includes_internal_topics_on_request(scripts):
    internal = "--include __consumer_offsets --command-property exclude.internal.topics=false"
    only_offset = "--formatter-property print.offset=true --formatter-property print.value=false"
    first = "--from-beginning --max-messages 1 --timeout-ms 60000"
    assert scripts.run(f"console-consumer {internal} {first} {only_offset}") == "Offset:0\n"


def test_a_console_consumer_that_starts_at_the_end_gets_an_open_transaction(cluster, scripts):
    cluster.admin.create_topic("pending", assignment=[[1]])
    consumer = "console-consumer --topic pending --group late --isolation-level read_committed"
    with transactional_producer(cluster, "pending") as producer:
        begin_and_produce(producer, "pending", "open")
        with scripts.running(consumer, "consumer") as (out, _):
            offsets = wait_until(lambda: committed_offsets(scripts, "late"), "it has a position", backoff=POLL_SECONDS)
            assert offsets == [0]
            producer.commit_transaction(TIMEOUT)
            wait_until(lambda: out.read_text() == "open\n", "the committed record is printed")


def check_scripts_beside_offline_partition(scripts, online_records):
    result = scripts.attempt("get-offsets --topic split", status=0)
    assert result.stdout == f"split:0:{online_records}\n" and "split-1" in result.stderr, result
    assert len(committed_offsets(scripts, "split")) == 2
    printed = scripts.run("consumer-groups --reset-offsets --all-groups --all-topics --to-latest --execute")
    assert '"split-1" have no leader' in printed
    assert sum(committed_offsets(scripts, "billing")) == 60
    scripts.run("console-producer --topic split --batch-size 1", "a\nb\nc\nd\n")
    for group in ("", "--group reader"):
        read = scripts.run(
            f"console-consumer --topic split --from-beginning --max-messages {online_records + 4} {group}"
        )
        assert read.endswith("a\nb\nc\nd\n")


def test_an_offline_partition_does_not_hide_the_others(cluster, scripts):
    second = cluster.node(2)
    scripts.run("consumer-groups --reset-offsets --group billing --topic orders --to-earliest --execute")
    produce_keyed(scripts.node, "split")
    consume_keyed(scripts.node, "split", "split")
    end_offsets = cluster.admin.end_offsets("split")
    with scripts.running("console-consumer --topic split --partition 1 --from-beginning", "consumer") as (out, err):
        wait_until(out.read_text, "the consumer reads")
        second.stop()
        unavailable = "topics --describe --unavailable-partitions"
        wait_until(lambda: scripts.run(unavailable), "partition 1 is offline", backoff=POLL_SECONDS)
        check_scripts_beside_offline_partition(scripts, end_offsets[0])
        wait_until(lambda: "Waiting for a leader of split-1" in err.read_text(), "the consumer names the partition")
        second.start()
        produce_keyed(scripts.node, "split")
        wait_until(lambda: len(out.read_text().splitlines()) == 2 * end_offsets[1], "the consumer continues")


def test_a_dead_broker_or_a_failing_topic_does_not_hide_the_others(cluster, scripts):
    cluster.admin.create_topic("pending", assignment=[[1]])
    cluster.node(2).kill()
    result = scripts.fails("log-dirs --describe --broker-list 2,1")
    assert [found["broker"] for found in json.loads(result.stdout.splitlines()[-1])["brokers"]] == [1]
    assert "broker 2" in result.stderr
    printed = scripts.fails("configs --describe --entity-type brokers").stdout
    assert "for broker 1 are" in printed and "Default configs for brokers" in printed, printed
    # The first of the two topics already has more partitions.
    scripts.fails("topics --alter --topic orders|pending --partitions 2 --replica-assignment 1,1")
    wait_until(lambda: len(cluster.admin.partitions("pending")) == 2, "the other topic has grown")
