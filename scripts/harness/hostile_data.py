"""Topics, records, groups, ACLs and quotas that a broker accepts, and that are far larger than usual or inflate.

`node` is the only broker of its cluster."""

import contextlib
import struct
from collections.abc import Iterable, Sequence

import google_crc32c
import zstandard
from aiokafka import codec

from harness import messages
from harness.acls import Acl, Operation, ResourceType, creation
from harness.admin import Admin
from harness.connection import Fields, error_codes, produce_request
from harness.node import Node
from harness.records import FRAME, HEADER, LOG_OVERHEAD, MAGIC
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
QUOTAS_PER_REQUEST = 30
MEMBER_ID_REQUIRED = 79


def zstd_with_largest_window(data: bytes) -> bytes:
    """Without a content size, so that a decoder has to provide the whole window of 128 MiB."""
    parameters = zstandard.ZstdCompressionParameters.from_level(1, window_log=27)
    stream = zstandard.ZstdCompressor(compression_params=parameters).compressobj()
    return stream.compress(data) + stream.flush()


CODECS = {
    "none": (0, bytes),
    "gzip": (1, codec.gzip_encode),
    "snappy": (2, codec.snappy_encode),
    "lz4": (3, codec.lz4_encode),
    "zstd": (4, zstd_with_largest_window),
}


def concurrently(node: Node, api: str, version: int, requests: Iterable[Fields]) -> None:
    """On many connections, whose writes share their syncs."""
    waiting = iter(requests)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for _ in range(CONNECTIONS)]
        while in_flight := list(zip(connections, waiting, strict=False)):
            for connection, request in in_flight:
                connection.send(api, version, request)
            assert not error_codes([connection.receive() for connection, _ in in_flight]), api


def long_topic_names(count: int) -> list[str]:
    return [str(number).ljust(TOPIC_NAME_BYTES, "t") for number in range(count)]


def topics(node: Node) -> None:
    admin = Admin([node])
    admin.checked_call("CreateTopics", 7, messages.create_topics(*long_topic_names(2000)))
    # A request may create 10,000 metadata records.
    admin.checked_call("CreateTopics", 7, messages.create_topics(WIDE, partitions=WIDE_PARTITIONS // 2))
    widened = {"name": WIDE, "count": WIDE_PARTITIONS, "assignments": None}
    admin.checked_call("CreatePartitions", 3, {"topics": [widened]})
    replicas = ",".join(f"{number}:1" for number in range(4500))
    configs = {f"{side}.replication.throttled.replicas": replicas for side in ("leader", "follower")}
    admin.create_topic(CONFIGURED, configs=configs)


def record(value: bytes, index: int = 0, empty_headers: int = 0) -> bytes:
    headers = varint(empty_headers) + b"\0\0" * empty_headers
    body = b"\0\0" + varint(index) + varint(-1) + varint(len(value)) + value + headers
    return varint(len(body)) + body


def batch(codec_name: str, payload: bytes, count: int = 1) -> bytes:
    attributes, compress = CODECS[codec_name]
    body = HEADER.pack(attributes, count - 1, 1, 1, -1, -1, -1, count) + compress(payload)
    return FRAME.pack(0, FRAME.size - LOG_OVERHEAD + len(body), 0, MAGIC, google_crc32c.value(body)) + body


def write(node: Node, topic: str, data: bytes, copies: int = 1) -> None:
    admin = Admin([node])
    admin.create_topic(topic, configs={"retention.ms": -1})  # the batches are dated 1970
    for _ in range(copies):
        admin.checked_call("Produce", 9, produce_request(topic, {0: data}))


def records(node: Node) -> list[str]:
    """Returns the topics."""
    tiny = 300_000
    bomb = record(bytes(BOMB_BYTES))
    opened = record(b"\x01" * OPENED_BYTES)  # JSON has six bytes for \x01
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
        write(node, topic, data, copies)
    return list(batches)


def commit(group: str, topic: str, partitions: int = 1, metadata: str = "") -> Fields:
    offsets = [{"partition_index": index, "committed_metadata": metadata} for index in range(partitions)]
    return {"group_id": group, "generation_id_or_member_epoch": -1, "topics": [{"name": topic, "partitions": offsets}]}


def embedded(entries: list[bytes]) -> bytes:
    """A classic subscription or assignment of version 0."""
    return struct.pack(">hi", 0, len(entries)) + b"".join(entries) + struct.pack(">i", -1)


def assigned(topic: str, partitions: Sequence[int]) -> bytes:
    name = topic.encode()
    return struct.pack(f">h{len(name)}si{len(partitions)}i", len(name), name, len(partitions), *partitions)


def classic_group(node: Node, group: str, metadata: bytes, assignments: list[bytes]) -> None:
    """A stable group with a member for each assignment."""
    protocols = [{"name": "range", "metadata": metadata}]
    join = messages.join_group(group) | {"protocol_type": "consumer", "protocols": protocols}
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for _ in assignments]
        pending = [connection.call("JoinGroup", 5, join) for connection in connections]
        assert error_codes(pending) == {MEMBER_ID_REQUIRED}, group
        ids = [response["member_id"] for response in pending]
        # The first rebalance ends at once. The second, for changed metadata, waits for every member that has an id.
        first = {"member_id": ids[0], "protocols": [{"name": "range", "metadata": b"first"}]}
        connections[0].checked_call("JoinGroup", 5, join | first)
        for connection, member in zip(connections, ids, strict=True):
            connection.send("JoinGroup", 5, join | {"member_id": member})
        joined = [connection.receive() for connection in connections]
        assert not error_codes(joined), group
        sync = {
            "group_id": group,
            "generation_id": joined[0]["generation_id"],
            "member_id": joined[0]["leader"],
            "assignments": [
                {"member_id": member, "assignment": data} for member, data in zip(ids, assignments, strict=True)
            ],
        }
        connections[0].checked_call("SyncGroup", 3, sync)


def groups(node: Node) -> list[str]:
    """Few enough for the list of groups to have their lags. Returns the names."""
    each = WIDE_PARTITIONS // MEMBERS
    shares = [range(number * each, (number + 1) * each) for number in range(MEMBERS)]
    classic = {
        "many-members": (bytes(10_000), [embedded([assigned(WIDE, share)]) for share in shares]),
        "long-topic": (b"", [embedded([assigned("t" * NAME_BYTES, range(32_000))])]),
        "invented-partitions": (b"", [embedded([assigned(WIDE, range(ARRAY_ELEMENTS_MAX))])]),
        "invented-topics": (b"", [embedded([assigned(f"{number:x}", range(1)) for number in range(200_000)])]),
    }
    for group, (metadata, assignments) in classic.items():
        classic_group(node, group, metadata, assignments)
    members = [
        {"member_id": str(number).ljust(36, "m"), "rack_id": "r" * 1000, "rebalance_timeout_ms": 600_000}
        for number in range(MEMBERS)
    ]
    subscribed = [CONFIGURED, *long_topic_names(50)]
    topology = {"subtopologies": [{"subtopology_id": "0", "source_topics": subscribed}]}
    streams = {"topology": topology, "process_id": "p", "active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
    modern: dict[str, tuple[str, int, Fields]] = {
        "consumer": ("ConsumerGroupHeartbeat", 1, {"subscribed_topic_names": subscribed, "topic_partitions": []}),
        "share": ("ShareGroupHeartbeat", 1, {"subscribed_topic_names": [CONFIGURED]}),
        "streams": ("StreamsGroupHeartbeat", 0, streams),
    }
    for group, (api, version, fields) in modern.items():
        concurrently(node, api, version, ({"group_id": group} | member | fields for member in members))
    many_offsets = (commit(f"many-offsets-{number}", WIDE, WIDE_PARTITIONS) for number in range(3))
    concurrently(node, "OffsetCommit", 8, many_offsets)
    concurrently(node, "OffsetCommit", 8, [commit("long-metadata", WIDE, RECORD_BYTES // 4096, "m" * 4096)])
    return [*classic, *modern, "many-offsets-0", "long-metadata"]


def many_groups(node: Node) -> None:
    names = [f"group-{number}" for number in range(10_000)]
    names += [str(number).ljust(NAME_BYTES, "g") for number in range(150)]
    concurrently(node, "OffsetCommit", 8, (commit(name, CONFIGURED) for name in names))


def acls(node: Node) -> None:
    """The response has a name once that the table has in every row."""
    entries = (Acl(f"User:{number}", Operation.READ, ResourceType.GROUP, "g" * 700) for number in range(5000))
    Admin([node]).checked_call("CreateAcls", 3, creation(*entries))


def quotas(node: Node, clients: int) -> None:
    keys = ("producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate")
    entries = [
        {
            "entity": [{"entity_type": "client-id", "entity_name": str(number).ljust(NAME_BYTES, "c")}],
            "ops": [{"key": key, "value": 1000} for key in keys],
        }
        for number in range(clients)
    ]
    for start in range(0, clients, QUOTAS_PER_REQUEST):
        Admin([node]).checked_call("AlterClientQuotas", 1, {"entries": entries[start : start + QUOTAS_PER_REQUEST]})
