"""Tiered storage. TEST_MEGABYTES is the size of the history that is read back."""
import os
import pathlib
import signal
import time
import zlib

import error_lines
import paths
import usual
from caller import Caller, errors, soon
from cluster import Cluster
from confluent_kafka import TopicPartition
from ledger import FIRST_TIME, VALUE_BYTES, Ledger, value_of
from node_access import output
from queues import SMALL
from servers import Servers, main, until
from tiers import (
    EARLIEST,
    EARLIEST_LOCAL,
    EARLIEST_PENDING,
    LATEST_TIERED,
    SECRET,
    SETTINGS,
    TIERED,
    Store,
    alter,
    create,
    move,
    offset,
    wait_until_tiered,
)

OUT_OF_RANGE, INVALID_CONFIG, STORAGE_ERROR = 1, 40, 56


def history(servers: Servers) -> str:
    size = int(os.environ.get("TEST_MEGABYTES", "240")) * 1_000_000
    broker = servers.broker(settings=Store(servers).start().settings)
    admin, ledger, count = Caller(broker.port), Ledger(broker.bootstrap, "history"), size // VALUE_BYTES
    assert not create(admin, "history", TIERED | {"segment.bytes": min(50_000_000, size // 20), "local.retention.bytes": size // 25})
    ledger.write(count)
    until("90 % are in the store only", lambda: offset(admin, "history", EARLIEST_LOCAL) >= 0.9 * count, 900, broker)
    broker.kill()
    broker.start()
    began = time.monotonic()
    assert ledger.check() == count
    seconds = time.monotonic() - began
    for first in range(7, count - 200, count // 9):
        with ledger.consumer() as consumer:
            assert consumer.offsets_for_times([TopicPartition("history", 0, FIRST_TIME + first)], 60)[0].offset == first
        ledger.check(first, 200)
    for start, first, wanted in ((0, 0, count), (count // 3, count // 3, 2000), (f"@{FIRST_TIME + count // 2}", count // 2, 2000)):
        found = output("java", "-cp", paths.JARS, "Digest", broker.bootstrap, "history", start, wanted, seconds=900).split()
        assert found == [str(zlib.crc32(value_of(it))) for it in range(first, first + wanted)], f"Java read something else from {start}"
    cached = sum(it.stat().st_size for it in pathlib.Path(f"/proc/{broker.pid}/fd").iterdir() if "/#" in os.path.realpath(it))
    assert cached <= 128 << 20 and (broker.kind == "kafka" or SECRET not in broker.log.read_text())
    return (f"{size / 1e6:,.0f} MB are equal by librdkafka ({size / 1e6 / seconds:.0f} MB/s) and Java; "
            f"the broker has {broker.rss_mib():.0f} MiB of memory and {cached >> 20} MiB of cache on disk")


def life(servers: Servers) -> str:
    store = Store(servers).start()
    broker = servers.broker(settings=store.settings)
    admin, ledger = Caller(broker.port), Ledger(broker.bootstrap, "t")
    for name, value in (("cleanup.policy", "compact"), ("retention.bytes", 5), ("remote.log.copy.disable", "true")):
        assert create(admin, "t", TIERED | {name: value}) == {INVALID_CONFIG}, name
    assert not create(admin, "t", TIERED)
    assert alter(admin, "t", {"remote.storage.enable": "false"}) == {INVALID_CONFIG}
    soon("nothing is copied", lambda: [offset(admin, "t", it) for it in (EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING)] == [0, -1, -1])
    ledger.write(2000)
    wait_until_tiered(admin, "t")
    soon("all sealed segments are copied", lambda: offset(admin, "t", LATEST_TIERED) + 1 == offset(admin, "t", EARLIEST_PENDING) > 1890)
    admin.must("DeleteRecords", 2, {"timeout_ms": 30_000, "topics": [{"name": "t", "partitions": [{"offset": 333}]}]})
    assert errors(admin.call("Fetch", 12, usual.fetch("t", 332))) == {OUT_OF_RANGE}
    assert offset(admin, "t", 1) == 333 and ledger.check(333)
    soon("deleted records leave the store", lambda: 220 < int(store.objects()[0].name[:20]) <= 333)
    assert not alter(admin, "t", {"retention.bytes": 1200 * VALUE_BYTES})
    soon("retention by size", lambda: 690 < offset(admin, "t", EARLIEST) <= 805)
    assert not alter(admin, "t", {"remote.log.copy.disable": "true", "local.retention.bytes": -2, "retention.bytes": -1})
    time.sleep(1)
    ledger.write(300)
    time.sleep(1)
    assert ledger.check(810) and offset(admin, "t", LATEST_TIERED) < 2000
    local = offset(admin, "t", EARLIEST_LOCAL)
    assert not alter(admin, "t", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    soon("the tier is deleted", lambda: offset(admin, "t", EARLIEST) == local and not store.objects())
    assert ledger.check(local)
    for topic in ("old", "deleted"):
        assert not create(admin, topic, TIERED | {"local.retention.ms": 1000})
        Ledger(broker.bootstrap, topic).write(300)
    soon("idle topics leave the disk", lambda: [offset(admin, it, EARLIEST_LOCAL) for it in ("old", "deleted")] == [300, 300])
    assert not alter(admin, "old", {"retention.ms": 60_000})
    admin.must("DeleteTopics", 5, {"topic_names": ["deleted"], "timeout_ms": 30_000})
    soon("the store is empty", lambda: offset(admin, "old", EARLIEST) == 300 and not store.objects())
    return "refused settings, special timestamps, DeleteRecords, both retentions, read-only, switched off, topic deleted"


def new_replica(servers: Servers) -> str:
    cluster, settings = Cluster(servers.directory), Store(servers).start().settings
    first, second = cluster.controller(servers.options.kind, 1, **settings), cluster.broker(servers.options.kind, 2, **settings)
    servers.processes += cluster.nodes
    admin, ledger = Caller(first.start().port), Ledger(first.bootstrap, "t", settings={"transactional.id": "one"})
    assert not create(admin, "t", TIERED)
    quiet = Ledger(first.bootstrap, "t")
    quiet.write(1)
    ledger.numbers = quiet.numbers
    ledger.transact(4)
    wait_until_tiered(admin, "t")
    second.start()
    move(admin, "t", [2])
    second.stop()
    second.start()
    assert ledger.check() == 681 and offset(Caller(second.port), "t", EARLIEST_LOCAL) > 1000
    known = Caller(second.port).must("DescribeProducers", 0, {"topics": [{"name": "t", "partition_indexes": [0]}]})
    assert len(known["topics"][0]["partitions"][0]["active_producers"]) == 2 or second.kind == "kafka", known  # it forgets the quiet one
    return "it takes epochs and producers from the store, and serves the history without the aborted records"


def late_shard(servers: Servers) -> str:
    store, kind = Store(servers).start(), servers.options.kind
    settings = store.settings | {"millrace.shards": 2, "rlmm.config.remote.log.metadata.topic.num.partitions": 1}
    cluster = Cluster(servers.directory)
    first, second = cluster.controller(kind, 1, **settings), cluster.broker(kind, 2, **settings)
    servers.processes += cluster.nodes
    admin, ledger = Caller(first.start().port), Ledger(first.bootstrap, "t", 3)
    assert not create(admin, "t", TIERED, [1], [1], [1])
    ledger.write(1500)
    wait_until_tiered(admin, "t")
    second.start()
    # Both shards of the second broker read the remote log metadata before they get a replica of t.
    assert not create(admin, "other", TIERED, [2], [2])
    Ledger(first.bootstrap, "other", 2).write(1000)
    wait_until_tiered(Caller(second.port), "other")
    # These partitions have the same home shard, so one of them is placed on the other shard.
    move(admin, "t", [2], 2)
    move(admin, "t", [2], 0)
    assert ledger.check() == 1500 and offset(Caller(second.port), "t", EARLIEST_LOCAL) > 0
    admin.must("DeleteTopics", 5, {"topic_names": ["t", "other"], "timeout_ms": 30_000})
    soon("the store is empty", lambda: not store.objects())
    return "a shard that gets a replica late serves its history, and deleted topics leave the store"


def queue(servers: Servers) -> str:
    broker = servers.broker(settings=Store(servers).start().settings | SMALL)
    admin, tools = Caller(broker.port), servers.tools(broker)
    assert not create(admin, "t", TIERED)
    Ledger(broker.bootstrap, "t").write(600)
    wait_until_tiered(admin, "t")
    tools.run("ConfigCommand", "--alter", "--group", "g", "--add-config", "share.auto.offset.reset=by_duration:P1D")
    shown = tools.run("consumer.ConsoleShareConsumer", "--topic", "t", "--group", "g", "--max-messages", "600",
                      "--formatter-property", "print.value=false", "--formatter-property", "print.offset=true")
    assert shown.split() == [f"Offset:{it}" for it in range(600)], shown[:200]
    return "a share group reads the history"


def hanging_store(servers: Servers) -> str:
    servers.expect_errors(*error_lines.FAILED_REMOTE_READ)
    store = Store(servers).start()
    broker = servers.broker(settings=store.settings)
    admin, ledger = Caller(broker.port), Ledger(broker.bootstrap, "t")
    assert not create(admin, "t", TIERED) and usual.create_topic(admin, "plain")
    ledger.write(600)
    wait_until_tiered(admin, "t")
    os.kill(store.pid, signal.SIGSTOP)
    ledger.write(600)
    admin.must("Produce", 9, usual.produce("plain"))
    both = {"max_wait_ms": 100_000, "min_bytes": 1, "topics": usual.fetch("t")["topics"] + usual.fetch("plain")["topics"]}
    assert [bool(it["partitions"][0]["records"]) for it in admin.must("Fetch", 12, both)["responses"]] == [False, True]
    assert ledger.check(600) and offset(admin, "t", EARLIEST_LOCAL) <= 600
    os.kill(store.pid, signal.SIGCONT)
    wait_until_tiered(admin, "t")
    return f"writes and local reads go on, also within one fetch; afterwards all {ledger.check()} records are there"


def bad_store(servers: Servers) -> str:
    servers.expect_errors(*error_lines.FAILED_REMOTE_READ, *error_lines.LOST_REMOTE_OBJECT)
    root = servers.directory / "store"
    root.mkdir()
    (root / "tests").touch()  # in the way of every object
    broker = servers.broker(settings=SETTINGS | {"rsm.config.storage.backend.class": "FileSystemStorage", "rsm.config.storage.root": root})
    admin, ledger = Caller(broker.port), Ledger(broker.bootstrap, "t")
    assert not create(admin, "t", TIERED)
    ledger.write(600)
    soon("the failure is logged", lambda: broker.log.read_text().count("has to wait for the next round") > 3)
    assert offset(admin, "t", EARLIEST_LOCAL) == 0 and not alter(admin, "t", {"local.retention.bytes": -2})
    (root / "tests").unlink()
    soon("it is copied", lambda: offset(admin, "t", LATEST_TIERED) > 400)
    min(root.rglob("*.log")).unlink()
    assert not alter(admin, "t", TIERED)
    wait_until_tiered(admin, "t")
    assert "the store has lost the copy" in broker.log.read_text()
    first = min(root.rglob("*.log"))
    whole = first.read_bytes()
    for content in (whole[:100] + b"damage" + whole[106:], whole[:5000], None):
        first.unlink()
        if content:
            first.write_bytes(content)
        assert errors(admin.call("Fetch", 12, usual.fetch("t") | {"max_wait_ms": 30_000, "min_bytes": 1})) == {STORAGE_ERROR}
    first.write_bytes(whole)
    assert ledger.check() == 600 and broker.stop()[0] == 0
    files = ",".join(map(str, broker.directory.glob("__remote_log_metadata-*/*.log")))
    shown = output("java", "-cp", paths.JARS, "org.apache.kafka.tools.DumpLogSegments", "--remote-log-metadata-decoder", "--files", files)
    assert shown.count("COPY_SEGMENT_STARTED") == shown.count("COPY_SEGMENT_FINISHED") == len(list(root.rglob("*.rsm-manifest"))), shown
    output(paths.MILLRACE, "log", "verify", broker.directory)
    broker.settings = {}
    broker.spawn()
    assert broker.status_at_end(60) != 0 and "has remote storage" in broker.log_tail()
    return "a lost copy is made again; a corrupt, short or missing object is an error, not a gap; Kafka's tool reads the metadata"


main(__doc__, {"history": history, "life": life, "replica": new_replica, "shard": late_shard, "queue": queue, "hanging": hanging_store,
               "bad": bad_store})
