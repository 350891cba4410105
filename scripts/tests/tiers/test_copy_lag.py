"""The copy lag delays the upload of sealed segments."""

from harness import MIB, Node, wait_until
from harness.ledger import VALUE_BYTES, Ledger
from harness.tiering import LATEST_TIERED, SETTINGS, TIERED, offset
from tests.tiers.topics import create

INVALID_CONFIG = 40
FOREVER_MS = 1 << 62


def test_segments_are_copied_after_their_lag_which_the_local_retention_limits(cluster):
    root, admin, count = cluster.directory / "store", cluster.admin, 600
    root.mkdir()
    store = {"rsm.config.storage.backend.class": "FileSystemStorage", "rsm.config.storage.root": root}
    node = cluster.add(node_type=Node)  # Kafka would need a plugin
    cluster.start(settings=SETTINGS | store | {"log.remote.copy.lag.ms": FOREVER_MS})
    assert create(admin, "t", TIERED | {"remote.copy.lag.bytes": 2 * MIB}) == {INVALID_CONFIG}
    assert create(admin, "t", TIERED | {"local.retention.ms": 1000}) == {INVALID_CONFIG}
    for topic in ("age", "size"):
        admin.create_topic(topic, configs=TIERED | {"local.retention.bytes": -2})
        with Ledger(node.address, topic) as ledger:
            ledger.write(count)

    def base_offset(topic, segment):
        return sorted(int(file.stem) for file in node.data.glob(f"{topic}-0/*.log"))[segment]

    def is_copied_before(topic, segment):
        return offset(admin, topic, LATEST_TIERED) + 1 == base_offset(topic, segment)

    admin.alter_topic("size", {"remote.copy.lag.bytes": (count - base_offset("size", 2)) * VALUE_BYTES})
    wait_until(lambda: is_copied_before("size", 2), "the segments with enough bytes after them are copied")
    assert is_copied_before("age", 0)
    admin.alter_topic("age", {"remote.copy.lag.ms": 60_000})  # the records are two hours old
    wait_until(lambda: is_copied_before("age", -1), "all sealed segments are copied")
    assert is_copied_before("size", 2)
