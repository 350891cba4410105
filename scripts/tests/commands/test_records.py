"""`millrace produce`, `consume`, `topic size` and `transaction`, on one broker."""

import base64
import contextlib
import datetime
import http.server
import json
import struct
import threading
import time

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from harness import TIMEOUT, wait_until
from harness.connection import HOST
from tests.commands.command_line import CommandLine, json_lines
from tests.commands.transactions import (
    WITHOUT_VERIFICATION,
    begin_and_produce,
    expect_fenced,
    init_producer,
    produce_in_transaction,
    transactional_producer,
)

HOUR_MS = 3_600_000
NEW_YEAR_MS = 1_767_225_600_000  # 2026-01-01T00:00:00Z


@pytest.fixture
def shell(cluster):
    cluster.start(settings=WITHOUT_VERIFICATION | {"log.retention.ms": -1})
    return CommandLine(cluster.directory, f"-b {cluster.bootstrap}", TZ="Asia/Tokyo")


@pytest.fixture
def producer(cluster, shell):
    with Producer(cluster.client_config()) as producer:
        yield producer


def test_records_survive_a_round_trip_through_json_and_have_a_size(cluster, shell, producer):
    written = [
        (b"\xff\x00", None, [("h", b"\xfe"), ("h", None), ("", b"")]),
        (None, b"two\nlines \x1b\xe2\x80\xa8", []),
        (b"", b'{"base64":"AA=="}', []),
    ]
    for topic in ("original", "copy"):
        shell.create(topic)
    for key, value, headers in written:
        producer.produce("original", value, key, headers=headers)
    assert producer.flush(TIMEOUT) == 0
    shell.run("produce copy --json", shell.run("consume original --json --until end -d hex"))
    with Consumer(cluster.client_config() | {"group.id": "unused"}) as consumer:
        consumer.assign([TopicPartition("copy", 0, 0)])
        copied = consumer.consume(len(written), TIMEOUT)
    assert [(record.key(), record.value(), record.headers() or []) for record in copied] == written
    printed = shell.run("consume original --json -n 1")
    shell.fails(
        "produce copy --json", "line 2", "not a record like those of `consume --json`", data=printed + printed[:-5]
    )
    shell.create("documents")
    inputs = ["text\n\n", '\ufeff{"id": 1}\n', '{"key": "k", "value": "v", "id": 1}\n' + printed]
    for lines in inputs:
        shell.run("produce documents", lines)
    assert shell.run("consume documents --until end") == "".join(inputs)

    (row,) = shell.rows("topic size original")
    stored = sum(len(key or b"") + len(value or b"") for key, value, _ in written)
    assert stored < row["size"] == row["replicated_size"] < 1000, row
    assert json_lines(shell.fails("topic size absent original --json", 'there is no topic "absent"')) == [row]


def test_produce_splits_lines_and_consume_formats_them(shell):
    shell.create("lines")
    shell.run("produce lines -k :", "\ufeffa:1\r\n\r\n  \nb:\n\n")
    shell.fails("produce lines -k :", "line 2 (the lines before it were produced)", data="c:3\nd\ne:5\n")
    shell.fails("produce lines -k :", "UTF-16", data="f:6\n".encode("utf-16"))
    shell.run("produce lines -H h=v", "\n")
    printed = shell.run(r"consume lines --until end -f '%t/%p@%o %k=%v %K,%S [%h]\n'")
    assert printed == "lines/0@0 a=1 1,1 []\nlines/0@1 b= 1,0 []\nlines/0@2 c=3 1,1 []\nlines/0@3 = -1,0 [h=v]\n"
    shell.run("produce lines -k :", b"\xff\xfe:binary key\n")
    assert shell.attempt("consume lines --last 1 -f %k").stdout == b"\xff\xfe"


def test_consume_starts_and_ends_at_times_offsets_and_counts(shell, producer):
    """Records 0 to 5 are 12 hours apart, with the new year between 2 and 3. Record 6 is new. Partition 2 is empty."""

    def values(options):
        return [int(value) for value in shell.run(f"consume times {options}").split()]

    shell.create("times", "-p 3")
    for number in range(6):
        producer.produce(
            "times", str(number), partition=number % 2, timestamp=NEW_YEAR_MS - (30 - 12 * number) * HOUR_MS
        )
    producer.produce("times", "6", partition=0, timestamp=int(time.time() * 1000))
    assert producer.flush(TIMEOUT) == 0
    assert sorted(values("--from 2026-01-01 --until end")) == [3, 4, 5, 6]
    assert sorted(values("--from 2026-01-01T06:00:00 --until '2026-01-02 06:00'")) == [3, 4]
    assert sorted(values("--from 2026-01-01T06:00:00-01:00 --until end")) == [4, 5, 6]
    assert values("--from -15m --until end") == [6]
    assert sorted(values("--until 1")) == [0, 1] and values("-p 2 --until end") == []
    assert values("--last 3") == [4, 5, 6] and values("--last 99") == list(range(7))
    assert values("--last 2 -p 1") == [3, 5] and values("--last 2 --until 2026-01-01") == [1, 2]
    first = datetime.datetime.fromisoformat(shell.run("consume times -p 0 -n 1 -f %d"))
    assert first.timestamp() * 1000 == NEW_YEAR_MS - 30 * HOUR_MS
    # The group commits no offset beyond the end that it was given.
    assert sorted(values("-g readers --until 2")) == [0, 1, 2, 3]
    assert sorted(values("-g readers --until end")) == [4, 5, 6]
    assert shell.column("group reset readers --to -15m", "offset") == [3, 3, 0]


class Registry(http.server.BaseHTTPRequestHandler):
    """Serves one Avro schema, and records the credentials of each request. The console's tests use a real registry."""

    def do_GET(self):
        self.server.credentials.append(self.headers["Authorization"])
        fields = [{"name": "id", "type": "long"}, {"name": "item", "type": "string"}]
        body = json.dumps({"schema": json.dumps({"type": "record", "name": "Order", "fields": fields})}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def running_registry(port):
    """Yields the list of the credentials that it receives."""
    with http.server.ThreadingHTTPServer((HOST, port), Registry) as server:
        server.credentials = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.credentials
        finally:
            server.shutdown()


def test_consume_decodes_with_a_registry_and_reports_what_it_cannot_decode(cluster, shell, producer):
    valid = b"\0\0\0\0\x07\x54\x06tea"
    truncated = valid[:-1]
    shell.create("encoded")
    for value in (truncated, valid):
        producer.produce("encoded", value, struct.pack(">q", -5))
    assert producer.flush(TIMEOUT) == 0
    assert shell.attempt("consume encoded --last 1").stdout == valid + b"\n"
    assert shell.run(r"consume encoded --last 1 --key-decoding int64 -d hex -f '%k %v\n'") == f"-5 {valid.hex()}\n"
    shell.fails("consume encoded --last 1 -d registry", "needs --schema-registry")

    port = cluster.reserve_port()
    url = f"http://{HOST}:{port}"
    secret = "--command-property basic.auth.user.info=user:secret"
    shell.run(f"profile set shop --schema-registry {url} {secret}")
    profile = shell.with_options("--profile shop")
    with running_registry(port) as credentials:
        printed = profile.fails("consume encoded --until end", "1 of the keys and values could not be decoded")
        wrong, right = printed.decode().splitlines()
        assert wrong.startswith(f"{truncated.hex()} (cannot be decoded: ")
        assert json.loads(right) == {"id": 42, "item": "tea"}
        wrong_row, row = json_lines(profile.fails("consume encoded --until end --json --key-decoding int64"))
        assert wrong_row["value_error"] and wrong_row["value"] == truncated.decode(), wrong_row
        assert (row["key_decoded"], row["value_decoded"], row["value_schema_id"]) == (-5, {"id": 42, "item": "tea"}, 7)
        assert set(credentials) == {f"Basic {base64.b64encode(b'user:secret').decode()}"}
        profile.run(f"consume encoded --last 1 --schema-registry {url}/other")
        assert credentials[-1] is None
    printed = profile.fails(f"consume encoded --last 1 -b {cluster.bootstrap}").decode()
    assert printed.startswith(f"{valid.hex()} (cannot be decoded: ") and url in printed, printed


def test_transactions_are_listed_described_and_aborted(cluster, shell):
    producer = transactional_producer(cluster, "live")
    shell.create("ledger", "-p 2")
    for value in ("a", "b", "c"):
        begin_and_produce(producer, "ledger", value)
        producer.commit_transaction(TIMEOUT)
    begin_and_produce(producer, "ledger", "open")
    assert shell.run("consume ledger --last 3") == "a\nb\nc\n"  # although every second offset is a marker
    committed = "consume ledger -p 0"
    assert shell.run(f"{committed} --until end") == shell.run(f"{committed} --last 5") == "a\nb\nc\n"
    with cluster.node(1).connect() as connection:
        lost = init_producer(connection)
        assert produce_in_transaction(connection, lost, "ledger", 1, b"hanging") == 0

    assert shell.column("transaction list --state ongoing", "transactional_id") == ["live"]
    assert shell.rows("transaction list --state Empty") == shell.rows("transaction list --older-than 1h") == []
    assert shell.column("transaction describe live", "partitions") == [["ledger-0"]]
    (hanging,) = shell.rows("transaction find-hanging --older-than 0s")
    assert hanging.items() >= {"topic": "ledger", "partition": 1, "start_offset": 0, "producer_id": lost}.items()
    shell.fails("transaction abort -t ledger -p 0 --start-offset 6", "does not hang")
    shell.fails("transaction abort absent", "there is no transactional id")
    shell.run("transaction abort -t ledger -p 1 --start-offset 0")
    assert shell.rows("transaction find-hanging --older-than 0s") == []
    shell.run("transaction abort live")
    wait_until(lambda: shell.rows("transaction list --state Ongoing") == [], "the transaction is aborted")
    shell.fails("transaction abort live", "has no open transaction")
    expect_fenced(producer)
    assert shell.run(f"{committed} --until end") == "a\nb\nc\n"
