"""`millrace produce --json` writes the records of its lines or fails, and can keep their partitions and times."""

import pytest
from confluent_kafka import Producer

from harness import TIMEOUT
from tests.commands.command_line import CommandLine

RECORD = '{"key":"a","value":"é"}'
TOMBSTONE = '{"key":"b","value":null}'
NEW_YEAR_MS = 1_767_225_600_000


@pytest.fixture
def shell(cluster):
    cluster.start(settings={"log.retention.ms": -1})
    return CommandLine(cluster.directory, f"-b {cluster.bootstrap}")


def test_a_line_is_a_record_or_an_error(shell):
    shell.create("users")
    for data, cause in (
        (f'{{"key":"a","value":"1","remarks":"checked"}}\n{TOMBSTONE}\n', 'unknown field "remarks"'),
        (f"```json\n{RECORD}\n```\n", "not a JSON object"),
        (f"# users\n{RECORD}\n", "not a JSON object"),
        (f"[{RECORD},{TOMBSTONE}]\n", "jq -c '.[]'"),
        ('{\n  "key": "a",\n  "value": "1"\n}\n', "jq -c ."),
        ('{"key":"a"}\n', "missing field `value`"),
        ('{"key":"a","value":1}\n', "expected a string"),
        ('{"value":"1","partition":0}\n', "needs --keep partition"),
        (f"{RECORD}\r{TOMBSTONE}\r", "carriage return"),
        (f"{RECORD}\n".encode("utf-16"), "UTF-16"),
        (f"{RECORD}\n".encode("latin-1"), "not UTF-8"),
    ):
        shell.fails("produce users --json", "line 1:", cause, data=data)
    shell.fails("produce users --json -k :", "exclude each other", data=RECORD)
    assert shell.rows("consume users --until end") == []

    saved = f'\ufeff\r\n {RECORD} \r\n\r\n\ufeff{TOMBSTONE}\n{{"value":""}}'
    assert not shell.attempt("produce users --json", saved, status=0).stderr
    shell.run("produce users", RECORD)
    written = [(row["key"], row["value"]) for row in shell.rows("consume users --until end")]
    assert written == [("a", "é"), ("b", None), (None, ""), (None, RECORD)]


def test_a_copy_keeps_the_partitions_and_times_on_request(cluster, shell):
    """librdkafka's partitioner differs from that of Java, which `produce` uses."""

    def records(topic, fields):
        return sorted(shell.run(rf"consume {topic} --until end -f '%k {fields}\n'").splitlines())

    for topic in ("primary", "standby", "rehashed"):
        shell.create(topic, "-p 6")
    with Producer(cluster.client_config()) as producer:
        for number in range(200):
            producer.produce("primary", "value", f"customer-{number}", timestamp=NEW_YEAR_MS - 1001 * number)
        assert producer.flush(TIMEOUT) == 0
    lines = shell.run("consume primary --until end --json")
    assert not shell.attempt("produce standby --json --keep partition,time", lines, status=0).stderr
    assert records("standby", "%p %o %T") == records("primary", "%p %o %T")
    assert shell.attempt("produce rehashed --json", lines, status=0).stderr.count(b"--keep partition") == 1
    assert records("rehashed", "%p") != records("primary", "%p")

    shell.create("stamped", "-c message.timestamp.type=LogAppendTime")
    shell.fails("produce stamped --json --keep time", "LogAppendTime", data=lines)
    for field, line, cause in (
        ("partition", '{"value":"v","partition":6}', "there is no partition standby-6"),
        ("partition", RECORD, 'there is no "partition"'),
        ("time", '{"value":"v","time":1767225600}', "expected a time"),
    ):
        shell.fails(f"produce standby --json --keep {field}", cause, data=line)
    assert records("standby", "%p %T") == records("primary", "%p %T")
