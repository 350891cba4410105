"""A node stays below its memory cap with consumers that catch up or stall, beside producers at full speed."""

import contextlib
import dataclasses
import functools
import subprocess

import pytest

from harness import GIB, KIB, MIB, Background, Limits, VerifiedLoad, batches, fetch_request, wait_until
from harness.connection import FETCH_VERSION

PARTITIONS = 64
BATCH_BYTES = 64 * KIB
# Fetch sizes are the defaults: 1 MiB for each partition. A stalled consumer has all partitions.
PARTITIONS_PER_READER = 8
RESPONSES_PER_READER = 2
# Seconds for all readers together.
READ_TIMEOUT = 300


@dataclasses.dataclass(frozen=True)
class Size:
    cap: int
    shards: int
    readers: int
    stalled: int
    backlog: int

    def backlog_offset(self, consumer):
        """Spreads the consumers over the first half of the backlog."""
        return consumer * 7 % (self.backlog // PARTITIONS // BATCH_BYTES // 2)


FULL_SIZE = [pytest.mark.long, pytest.mark.alone, pytest.mark.timeout(1800)]
SIZES = [
    pytest.param(Size(512 * MIB, 2, readers=16, stalled=120, backlog=256 * MIB), id="512MiB"),
    pytest.param(Size(GIB, 2, readers=250, stalled=250, backlog=GIB), id="1GiB", marks=FULL_SIZE),
    pytest.param(Size(4 * GIB, 16, readers=250, stalled=250, backlog=2 * GIB), id="4GiB", marks=FULL_SIZE),
]


class Reader:
    """Catches up on some partitions of the backlog, and checks offsets and checksums."""

    def __init__(self, number, offset):
        self.offsets = {(number + index) % PARTITIONS: offset for index in range(PARTITIONS_PER_READER)}
        self.responses = 0

    def fetch(self, connection):
        if self.responses == RESPONSES_PER_READER:
            return
        before = dict(self.offsets)
        for partition, response in connection.fetch("backlog", self.offsets).items():
            assert response["error_code"] == 0
            for batch in batches(response["records"]):
                assert batch.base_offset == self.offsets[partition]
                self.offsets[partition] = batch.next_offset
        self.responses += self.offsets != before


@contextlib.contextmanager
def producers_at_full_speed(cluster):
    options = [
        "--topic",
        "live",
        "--closed",
        "--subscriptions",
        0,
        "--producers",
        4,
        "--record-size",
        16 * KIB,
        "--duration",
        "10m",
        "--give-up",
        "5m",
    ]
    with subprocess.Popen(cluster.bench_command(*options), stdout=subprocess.DEVNULL) as producers:
        try:
            yield
        finally:
            producers.kill()


def wait_for_producers(cluster):
    before = cluster.admin.end_offsets("live")
    wait_until(
        lambda: all(end > before[index] for index, end in cluster.admin.end_offsets("live").items()),
        "the producers advance",
    )


def stall_consumers(cluster, size, connections):
    """Every fifth one stalls on the newest records, which are still in memory."""
    for number in range(size.stalled):
        if number % 5:
            request = fetch_request("backlog", dict.fromkeys(range(PARTITIONS), size.backlog_offset(number)))
        else:
            request = fetch_request(
                "live", {index: max(0, end - 64) for index, end in cluster.admin.end_offsets("live").items()}
            )
        connections.enter_context(cluster.nodes[0].connect(receive_buffer=64 * KIB)).send(
            "Fetch", FETCH_VERSION, request
        )


def catch_up(node, size):
    readers = [Reader(number, size.backlog_offset(number)) for number in range(size.readers)]
    with contextlib.ExitStack() as running:
        connections = [running.enter_context(node.connect(timeout=READ_TIMEOUT)) for _ in readers]
        for reader, connection in zip(readers, connections, strict=True):
            running.enter_context(Background(functools.partial(reader.fetch, connection), 0.2))
        wait_until(
            lambda: all(reader.responses == RESPONSES_PER_READER for reader in readers),
            "every reading consumer advances",
            READ_TIMEOUT,
        )


@pytest.mark.long
@pytest.mark.parametrize("tls", [False, True], ids=["plaintext", "tls"])
@pytest.mark.parametrize("size", SIZES)
def test_consumers_and_producers_fit_the_cap(cluster, size, tls):
    prompt_retention = dict.fromkeys(
        ["log.initial.task.delay.ms", "log.retention.check.interval.ms", "log.segment.delete.delay.ms"], 1000
    )
    [node] = cluster.start(limits=Limits(memory=size.cap), shards=size.shards, tls=tls, settings=prompt_retention)
    cluster.admin.create_topic("backlog", PARTITIONS)
    cluster.admin.create_topic("live", 16, configs={"segment.bytes": 32 * MIB, "retention.bytes": 64 * MIB})
    cluster.admin.create_topic("verified", size.shards)
    cluster.fill("backlog", size.backlog // PARTITIONS, BATCH_BYTES)

    with VerifiedLoad(cluster, "verified") as load:
        for phase in ("before the kill", "after the restart"):
            with producers_at_full_speed(cluster), contextlib.ExitStack() as stalled:
                wait_for_producers(cluster)
                stall_consumers(cluster, size, stalled)
                catch_up(node, size)
                wait_for_producers(cluster)
                load.wait_for_progress()
                produced = node.metric("kafka_server_brokertopicmetrics_bytesin_total", topic="live")
                print(
                    f"{phase}: peak anonymous RSS {node.peak_anonymous_rss() // MIB} of {size.cap // MIB} MiB, "
                    f"{produced // MIB:.0f} MiB produced"
                )
                node.kill()
            node.reset_peak()
            node.start()
    assert node.oom_kills() == 0
