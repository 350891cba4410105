"""The settings that Apache Kafka 4.4 adds."""

from harness import MIB, Node, error_codes, messages, produce_request, wait_until
from tests.security.bearer_tokens import accepts
from tests.tiers.ledger import VALUE_BYTES, Ledger
from tests.tiers.tiers import LATEST_TIERED, SETTINGS, TIERED, alter, create, offset
from values import batch

INVALID_CONFIG, INVALID_REQUEST, INVALID_RECORD = 40, 42, 87
GROUP_RESOURCE = 32
UNCOMPRESSED, GZIP = 0, 1
RECORD_OVERHEAD = 10  # with its key
MONTH_MS = 30 * 86_400_000
FOREVER_MS = 1 << 62


def test_audience_and_issuer_may_stay_unverified(secured_cluster):
    settings = {
        "sasl.oauthbearer.expected.audience": None,
        "sasl.oauthbearer.expected.issuer": None,
        "sasl.oauthbearer.allow.unverified.audience": True,
        "sasl.oauthbearer.allow.unverified.issuer": True,
    }
    [node] = secured_cluster.start(settings=settings)
    assert accepts(secured_cluster, secured_cluster.issuer.token("alice", aud="others", iss="others"))
    assert not node.log_lines("is not set: tokens")


def test_the_limit_of_a_decompressed_record_is_exact(cluster):
    limit, admin = "max.decompressed.message.bytes", cluster.admin
    cluster.start(settings={limit: 2000})
    admin.create_topic("t")

    def produce_errors(value_bytes, codec=GZIP):
        records = batch([bytes(100), bytes(value_bytes)], codec=codec)
        return error_codes(admin.call("Produce", 9, produce_request("t", {0: records})))

    assert not produce_errors(2000 - RECORD_OVERHEAD)
    assert produce_errors(2001 - RECORD_OVERHEAD) == {INVALID_RECORD}
    assert not produce_errors(5000, UNCOMPRESSED)
    assert alter(admin, "t", {limit: 0}) == {INVALID_CONFIG}
    admin.alter_topic("t", {limit: 500_000})
    wait_until(lambda: not produce_errors(400_000), "the topic's limit applies")
    assert produce_errors(600_000) == {INVALID_RECORD}


def test_dynamic_broker_and_group_configs_are_validated(cluster):
    cluster.start(settings={"group.streams.assignors": "sticky"})

    def errors(request):
        return error_codes(cluster.admin.call("IncrementalAlterConfigs", 1, request))

    def group_errors(name, value):
        return cluster.admin.alter_errors(GROUP_RESOURCE, "g", {name: value})

    assert errors(messages.alter_broker_config("log.remote.copy.lag.ms", MONTH_MS)) == {INVALID_REQUEST}
    assert not errors(messages.alter_broker_config("log.remote.copy.lag.ms", 1000))
    assert not group_errors("streams.assignor.name", "sticky")
    assert not group_errors("streams.rack.aware.assignment.tags", "zone")
    assert not group_errors("streams.num.warmup.replicas", "1")
    assert not group_errors("consumer.assignor.offload.enable", "false")
    assert group_errors("streams.assignor.name", "com.example.Assignor") == {INVALID_CONFIG}
    assert group_errors("streams.num.warmup.replicas", "21") == {INVALID_CONFIG}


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
