"""Topics, records, groups, ACLs and quotas that a broker accepts, and that are far larger than usual or made to inflate."""
import struct
from collections.abc import Callable, Iterable

import usual
import zstandard
from acls import Acl, Kind, Operation, creation
from aiokafka import codec
from aiokafka.record.util import calc_crc32c
from caller import KEYS, PATIENCE, Caller, Fields, errors, soon
from transaction_wire import varint

RECORD_BYTES = 10_000_000
# The console opens batches of up to 16 MiB; a broker with 512 MiB accepts up to 64 MiB.
OPENED_BYTES, BOMB_BYTES = 16_000_000, 60_000_000
NAME_BYTES, TOPIC_NAME_BYTES = 32_000, 249
WIDE, WIDE_PARTITIONS = "wide".ljust(TOPIC_NAME_BYTES, "w"), 10_000
CONFIGURED = "configured"
ARRAY_ELEMENTS_MAX = 1_000_000  # of the decoder
MEMBERS = 200
CONNECTIONS = 100
MEMBER_ID_REQUIRED = 79


def zstd_with_largest_window(data: bytes) -> bytes:
    """Without a content size, so that a decoder has to provide the whole window of 128 MiB."""
    parameters = zstandard.ZstdCompressionParameters.from_level(1, window_log=27)
    stream = zstandard.ZstdCompressor(compression_params=parameters).compressobj()
    return stream.compress(data) + stream.flush()


CODECS: dict[str, tuple[int, Callable[[bytes], bytes]]] = {
    "none": (0, bytes), "gzip": (1, codec.gzip_encode), "snappy": (2, codec.snappy_encode), "lz4": (3, codec.lz4_encode),
    "zstd": (4, zstd_with_largest_window)}


def concurrently(port: int, api: str, version: int, requests: Iterable[Fields]) -> None:
    """On many connections, whose writes share their syncs."""
    callers, waiting = [Caller(port) for _ in range(CONNECTIONS)], iter(requests)
    while sent := list(zip(callers, waiting, strict=False)):
        for caller, request in sent:
            caller.connected(PATIENCE).sendall(caller.frame(KEYS[api], version, request))
        failed = errors([caller.answer(KEYS[api], version, caller.correlation) for caller, _ in sent])
        assert not failed, f"{api}: {failed}"
    for caller in callers:
        caller.close()


def topics(admin: Caller) -> None:
    admin.must("CreateTopics", 7, usual.new_topics(*(str(number).ljust(TOPIC_NAME_BYTES, "t") for number in range(2000))))
    admin.must("CreateTopics", 7, usual.new_topics(WIDE, partitions=WIDE_PARTITIONS // 2))  # a request may make 10,000 records
    admin.must("CreatePartitions", 3, {"topics": [{"name": WIDE, "count": WIDE_PARTITIONS, "assignments": None}]})
    replicas = ",".join(f"{number}:1" for number in range(4500))
    configs = [{"name": f"{side}.replication.throttled.replicas", "value": replicas} for side in ("leader", "follower")]
    admin.must("CreateTopics", 7, {"topics": [usual.new_topics(CONFIGURED)["topics"][0] | {"configs": configs}]})
    soon("the topics have leaders", lambda: not errors(admin.call("ListOffsets", 7, usual.ends(CONFIGURED))))


def record(value: bytes, index: int = 0, empty_headers: int = 0) -> bytes:
    body = b"\0\0" + varint(index) + varint(-1) + varint(len(value)) + value + varint(empty_headers) + b"\0\0" * empty_headers
    return varint(len(body)) + body


def batch(codec_name: str, payload: bytes, count: int = 1) -> bytes:
    number, compress = CODECS[codec_name]
    checked = struct.pack(">hiqqqhii", number, count - 1, 1, 1, -1, -1, -1, count) + compress(payload)
    return struct.pack(">qiibI", 0, len(checked) + 9, 0, 2, calc_crc32c(checked)) + checked


def write(admin: Caller, topic: str, data: bytes, copies: int = 1) -> None:
    usual.create_topic(admin, topic)
    for _ in range(copies):
        admin.must("Produce", 9, usual.produce(topic) | {"topic_data": [{"name": topic, "partition_data": [{"records": data}]}]})


def records(admin: Caller) -> list[str]:
    """Returns the topics."""
    tiny, bomb, opened = 300_000, record(bytes(BOMB_BYTES)), record(b"\x01" * OPENED_BYTES)  # JSON has six bytes for \x01
    batches = {
        "large-text": (batch("none", record("İ".encode() * (RECORD_BYTES // 2))), 2),  # longer in lower case
        "large-binary": (batch("none", record(b"a\xff" * (RECORD_BYTES // 2))), 2),
        "tiny-records": (batch("zstd", b"".join(record(b"", index) for index in range(tiny)), tiny), 2),
        "tiny-headers": (batch("zstd", record(b"", empty_headers=RECORD_BYTES // 2)), 2),
    }
    for name in list(CODECS)[1:]:
        batches[f"bomb-{name}"] = batch(name, bomb), 1
        batches[f"inflating-{name}"] = batch(name, opened), 4
    for topic, (data, copies) in batches.items():
        write(admin, topic, data, copies)
    return list(batches)


def commit(group: str, topic: str, partitions: int = 1, metadata: str = "") -> Fields:
    offsets = [{"partition_index": index, "committed_metadata": metadata} for index in range(partitions)]
    return {"group_id": group, "generation_id_or_member_epoch": -1, "topics": [{"name": topic, "partitions": offsets}]}


def embedded(entries: list[bytes]) -> bytes:
    """A classic subscription or assignment of version 0."""
    return struct.pack(">hi", 0, len(entries)) + b"".join(entries) + struct.pack(">i", -1)


def assigned(topic: str, partitions: range) -> bytes:
    return struct.pack(f">h{len(topic)}si{len(partitions)}i", len(topic), topic.encode(), len(partitions), *partitions)


def classic_group(port: int, group: str, metadata: bytes, assignments: list[bytes]) -> None:
    """A stable group with a member for each assignment."""
    join = usual.join(group) | {"protocol_type": "consumer", "protocols": [{"name": "range", "metadata": metadata}]}
    callers = [Caller(port) for _ in assignments]
    pending = [caller.call("JoinGroup", 5, join) for caller in callers]
    assert errors(pending) == {MEMBER_ID_REQUIRED}, f"{group}: {errors(pending)}"
    ids = [response["member_id"] for response in pending]
    # the first rebalance ends at once; the second, for changed metadata, waits for every member that has got an id
    callers[0].must("JoinGroup", 5, join | {"member_id": ids[0], "protocols": [{"name": "range", "metadata": b"first"}]})
    for caller, member in zip(callers, ids, strict=True):
        caller.connection.sendall(caller.frame(KEYS["JoinGroup"], 5, join | {"member_id": member}))
    joined = [caller.answer(KEYS["JoinGroup"], 5, caller.correlation) for caller in callers]
    assert not errors(joined), f"{group}: {errors(joined)}"
    callers[0].must("SyncGroup", 3, {
        "group_id": group, "generation_id": joined[0]["generation_id"], "member_id": joined[0]["leader"],
        "assignments": [{"member_id": member, "assignment": data} for member, data in zip(ids, assignments, strict=True)]})
    for caller in callers:
        caller.close()


def groups(admin: Caller) -> list[str]:
    """Few enough for the list of groups to have their lags. Returns the names."""
    share = WIDE_PARTITIONS // MEMBERS
    classic = {
        "many-members": (bytes(10_000), [embedded([assigned(WIDE, range(number * share, (number + 1) * share))])
                                         for number in range(MEMBERS)]),
        "long-topic": (b"", [embedded([assigned("t" * NAME_BYTES, range(32_000))])]),
        "invented-partitions": (b"", [embedded([assigned(WIDE, range(ARRAY_ELEMENTS_MAX))])]),
        "invented-topics": (b"", [embedded([assigned(f"{number:x}", range(1)) for number in range(200_000)])]),
    }
    for group, (metadata, assignments) in classic.items():
        classic_group(admin.port, group, metadata, assignments)
    members = [{"member_id": str(number).ljust(36, "m"), "rack_id": "r" * 1000, "rebalance_timeout_ms": 600_000}
               for number in range(MEMBERS)]
    subscribed = {"subscribed_topic_names": [CONFIGURED, *(str(number).ljust(TOPIC_NAME_BYTES, "t") for number in range(50))]}
    topology = {"subtopologies": [{"subtopology_id": "0", "source_topics": subscribed["subscribed_topic_names"]}]}
    streams = {"topology": topology, "process_id": "p", "active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
    modern: dict[str, tuple[str, int, Fields]] = {
        "consumer": ("ConsumerGroupHeartbeat", 1, subscribed | {"topic_partitions": []}),
        "share": ("ShareGroupHeartbeat", 1, {"subscribed_topic_names": [CONFIGURED]}),
        "streams": ("StreamsGroupHeartbeat", 0, streams),
    }
    for group, (api, version, fields) in modern.items():
        concurrently(admin.port, api, version, ({"group_id": group} | member | fields for member in members))
    concurrently(admin.port, "OffsetCommit", 8, (commit(f"many-offsets-{number}", WIDE, WIDE_PARTITIONS) for number in range(3)))
    concurrently(admin.port, "OffsetCommit", 8, [commit("long-metadata", WIDE, RECORD_BYTES // 4096, "m" * 4096)])
    return [*classic, *modern, "many-offsets-0", "long-metadata"]


def many_groups(admin: Caller) -> None:
    names = [f"group-{number}" for number in range(10_000)] + [str(number).ljust(NAME_BYTES, "g") for number in range(150)]
    concurrently(admin.port, "OffsetCommit", 8, (commit(name, CONFIGURED) for name in names))


def acls(admin: Caller) -> None:
    """The response has a name once that the table has in every row."""
    entries = (Acl(f"User:{number}", Operation.READ, Kind.GROUP, "g" * 700) for number in range(5000))
    admin.must("CreateAcls", 3, creation(*entries))


def quotas(admin: Caller, clients: int) -> None:
    keys = ("producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate")
    entries = [{"entity": [{"entity_type": "client-id", "entity_name": str(number).ljust(NAME_BYTES, "c")}],
                "ops": [{"key": key, "value": 1000} for key in keys]} for number in range(clients)]
    for start in range(0, clients, 30):
        admin.must("AlterClientQuotas", 1, {"entries": entries[start:start + 30]})
