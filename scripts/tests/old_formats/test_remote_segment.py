"""A remote segment with an old message format is not converted."""

import error_lines
from harness import error_codes, fetch_request, wait_until
from harness.message_sets import message, now_ms
from harness.tiering import EARLIEST_LOCAL, PLUGIN, SETTINGS, offset
from tests.old_formats.broker_client import BrokerClient

KAFKA_STORAGE_ERROR = 56


def test_the_fetch_fails_and_the_format_is_logged(cluster):
    store = cluster.directory / "store"
    store.mkdir()
    storage = {
        "rsm.config.storage.backend.class": f"{PLUGIN}.storage.filesystem.FileSystemStorage",
        "rsm.config.storage.root": store,
    }
    [node] = cluster.start(settings=SETTINGS | storage)
    broker = BrokerClient(node)
    topic = broker.create("tiered", {"remote.storage.enable": True, "local.retention.ms": 1, "retention.ms": -1})
    old = message(1, b"key", bytes(100), 0, now_ms())
    broker.append(topic, old)
    wait_until(lambda: offset(broker, topic, EARLIEST_LOCAL) == 1, "the record is only in the remote tier")

    [segment] = store.rglob("*.log")
    node.expect_errors(*error_lines.FAILED_REMOTE_READ)
    segment.write_bytes(old.ljust(segment.stat().st_size, b"\0"))
    request = fetch_request(topic, {0: 0}, max_wait_ms=10_000)
    assert wait_until(lambda: error_codes(broker.call("Fetch", 6, request)), "the fetch fails") == {KAFKA_STORAGE_ERROR}
    wait_until(lambda: node.log_lines("it has message format v1 at byte 0"), "the format is logged")
