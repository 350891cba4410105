"""Millrace's kafka-*.sh know the options of Apache Kafka's, and the options take effect."""

import json
import re

import pytest

import paths
from harness import run
from own_scripts import CLASSES
from tests.commands.kafka_scripts import SETTINGS, Scripts, committed_offsets

pytestmark = pytest.mark.long

HELP_ENDS_THE_JVM = ("cluster", "verifiable-consumer", "verifiable-producer")
NUMBERS = [str(number) for number in range(3000)]


@pytest.fixture
def scripts(cluster):
    [node] = cluster.start(settings=SETTINGS)
    return Scripts(cluster.directory, node)


def help_text(runner, script, *subcommand):
    named = ["--topic", "t"] if script == "e2e-latency" else []  # or it takes --help for a positional argument
    _, out, err = runner.finished(CLASSES[script], *subcommand, *named, "--help")
    return out + err


def kafkas_help_text(kafka_tools, script, *subcommand):
    if script not in HELP_ENDS_THE_JVM:
        return help_text(kafka_tools, script, *subcommand)
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", paths.JARS, f"org.apache.kafka.tools.{CLASSES[script]}"]
    return run(*java, *subcommand, "--help", status=None).stdout


def subcommands(text):
    if listed := re.search(r"(?m)^  \{([a-z,-]+)\}", text):
        return listed[1].split(",")
    return re.findall(r"(?m)^    ([a-z][\w-]+)(?:  |$)", text.partition("COMMANDS")[2])


def test_the_scripts_know_every_option_in_kafkas_help(own_scripts, kafka_tools):
    unknown = []
    for script in CLASSES:
        top = kafkas_help_text(kafka_tools, script)
        texts = {(): top} | {(name,): kafkas_help_text(kafka_tools, script, name) for name in subcommands(top)}
        for subcommand, text in texts.items():
            options = set(re.findall(r"(?m)^(?:\* |  )?(?:-\w, )?(--[\w.-]*\w)", text))
            assert options, f"no option was found in the help of kafka-{script} {subcommand}"
            known = set(re.findall(r"--[\w.-]*\w", help_text(own_scripts, script, *subcommand)))
            unknown += [" ".join([script, *subcommand, option]) for option in sorted(options - known)]
    assert unknown == []


def test_jvm_classes_are_refused(scripts):
    for line in (
        "console-consumer --property value.deserializer=io.confluent.kafka.serializers.KafkaAvroDeserializer",
        "console-consumer --key-deserializer com.example.Deserializer",
        "console-consumer --formatter com.example.Formatter",
        "console-producer --line-reader com.example.Reader",
        "verifiable-consumer --group-id g --assignment-strategy com.example.Assignor",
    ):
        assert "needs a JVM class" in scripts.fails(f"{line} --topic t").stderr, line


def test_an_unset_shell_variable_does_not_name_the_default_entity(scripts):
    scripts.fails("configs --alter --entity-type users --entity-name '' --add-config request_percentage=1")


def events(scripts, line):
    return [json.loads(event) for event in scripts.run(line).splitlines()]


def values(scripts, topic, count, options=""):
    limits = f"--max-messages {count} --timeout-ms 60000"
    return scripts.run(f"console-consumer --topic {topic} --from-beginning {limits} {options}").split()


def test_the_options_of_the_verifiable_producer_and_consumer_take_effect(scripts):
    sent = events(scripts, "verifiable-producer --topic t --acks 0 --max-messages 3 --message-create-time 1000000")
    # Without a response the producer cannot know an offset.
    assert [event["offset"] for event in sent if event["name"] == "producer_send_success"] == [-1] * 3
    assert values(scripts, "t", 3) == ["0", "1", "2"]
    assert re.fullmatch(r"CreateTime:1\d{6}", values(scripts, "t", 1, "--property print.timestamp=true")[0])

    member = "--group-id static --group-instance-id one --enable-autocommit"
    assignor = "--assignment-strategy org.apache.kafka.clients.consumer.RoundRobinAssignor"
    read = events(scripts, f"verifiable-consumer --topic t --max-messages 3 {member} {assignor}")
    assert read and "offsets_committed" not in [event["name"] for event in read]
    assert committed_offsets(scripts, "static") == [3]
    # A static member stays in the group after it has closed.
    assert re.search(r"roundrobin +Stable +1", scripts.run("consumer-groups --describe --group static --state"))


@pytest.mark.parametrize(
    "options",
    [
        "--request-required-acks 0 --batch-size 100 --metadata-expiry-ms 0 --socket-buffer-size 8192",
        "--max-memory-bytes 1000 --timeout 5 --message-send-max-retries 100 --retry-backoff-ms 10",
    ],
    ids=["unacknowledged", "tuned"],
)
def test_the_console_producer_delivers_every_line_with_small_limits(scripts, options):
    scripts.run(f"console-producer --topic t {options}", "\n".join(NUMBERS))
    assert values(scripts, "t", len(NUMBERS)) == NUMBERS


def test_the_options_of_the_performance_tools_take_effect(scripts):
    load = "--num-records 50 --payload-monotonic --throughput 200 --transaction-duration-ms 20 --warmup-records 10"
    printed = scripts.run(f"producer-perf-test --topic t {load} --print-metrics")
    assert "\n40 steady state records sent" in printed and re.search(r"record-send-total.* : 50\.000", printed), printed
    assert values(scripts, "t", 50, "--isolation-level read_committed") == NUMBERS[:50]
    end_offset = int(scripts.run("get-offsets --topic t").split(":")[2])
    assert end_offset >= 52, "too few offsets for the markers of several transactions"
    assert "Avg latency" in scripts.run(f"e2e-latency {scripts.node.address} latency 3 all 10")
