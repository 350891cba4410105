"""The CPU time for compressed batches of the Java producer, which are recorded once and replayed to brokers of one shard and to Kafka."""
import argparse
import contextlib
import functools
import itertools
import os
import shutil
import struct
import time

import paths
from caller import KEYS, PATIENCE, Caller, errors
from figures import Figures, Row, Runs
from paced_producer import PacedProducer
from plain_wire import split
from production import LATEST
from servers import until
from sharded import cpu_seconds

from broker import Broker, fresh_directory

BARS = {"lz4": 4.0, "zstd": 3.5}
CONTENT = ["--content", "json", "--record-size", "400"]
# The first batches of a producer with the default batch.size. Later ones hold more records, as its estimate of the compression improves.
SAMPLE_RECORDS = 3000
SAMPLE_SETTINGS = ["acks=all", "enable.idempotence=false", "linger.ms=1000"]
HEADER_ONLY = {"millrace.compressed.batch.validation": "header"}
PARTITIONS, CONNECTIONS, IN_FLIGHT = 16, 8, 5
SECONDS, MILLRACE_WARM_UP_SECONDS = 3, 1
PRODUCE_VERSION = 7
CPU, RECORDS_PER_BATCH = "CPU µs per record", "records per batch"
VALIDATING, TRUSTING, KAFKA = "Millrace", "Millrace, header only", "Apache Kafka"
TOPIC_NUMBERS = itertools.count()


def create_topic(caller: Caller, partitions: int, configs: dict[str, str]) -> str:
    topic = f"replay-{next(TOPIC_NUMBERS)}"
    named = [{"name": name, "value": value} for name, value in configs.items()]
    caller.must("CreateTopics", 7, {"topics": [{"name": topic, "num_partitions": partitions, "replication_factor": 1, "configs": named}]})
    until(f"{topic} is served", lambda: not errors(end_offsets(caller, topic, partitions)), PATIENCE, pause=0.05)
    return topic


def end_offsets(caller: Caller, topic: str, partitions: int) -> list[dict[str, int]]:
    wanted = [{"partition_index": index, "timestamp": LATEST} for index in range(partitions)]
    response = caller.call("ListOffsets", 1, {"replica_id": -1, "topics": [{"name": topic, "partitions": wanted}]})
    return list(response["topics"][0]["partitions"])


def record_batches(java: PacedProducer, broker: Broker, codec: str) -> list[bytes]:
    """The full batches of one run of the Java producer, as it sent them."""
    with contextlib.closing(Caller(broker.port)) as caller:
        topic = create_topic(caller, 1, {})
        with java.running(broker.bootstrap, topic, 1, [*SAMPLE_SETTINGS, f"compression.type={codec}"]):
            pass
        everything = {"partition": 0, "fetch_offset": 0, "partition_max_bytes": 16 << 20}
        response = caller.must("Fetch", 11, {"topics": [{"topic": topic, "partitions": [everything]}]})
    *full, _ = split(response["responses"][0]["partitions"][0]["records"]).values()
    epoch_and_magic = struct.pack(">ib", -1, 2)
    return [struct.pack(">qi", 0, len(epoch_and_magic + rest)) + epoch_and_magic + rest for rest in full]


def replay(broker: Broker, batches: list[bytes], configs: dict[str, str], seconds: int) -> Figures:
    """Sends one batch a request to a new topic, as fast as the broker responds."""
    with contextlib.ExitStack() as stack:
        admin, *callers = (stack.enter_context(contextlib.closing(Caller(broker.port))) for _ in range(1 + CONNECTIONS))
        topic = create_topic(admin, PARTITIONS, configs)
        placed = zip(itertools.cycle(range(PARTITIONS)), batches * PARTITIONS)
        data = ({"name": topic, "partition_data": [{"index": index, "records": batch}]} for index, batch in placed)
        frames = [admin.frame(KEYS["Produce"], PRODUCE_VERSION, {"acks": -1, "timeout_ms": 60_000, "topic_data": [one]}) for one in data]
        before = cpu_seconds(broker.pid)
        requests = send(callers, frames, seconds)
        cpu = cpu_seconds(broker.pid) - before
        records = sum(partition["offset"] for partition in end_offsets(admin, topic, PARTITIONS))
        admin.must("DeleteTopics", 5, {"topic_names": [topic], "timeout_ms": 60_000})
    counts = itertools.cycle(map(record_count, batches))
    assert records == sum(itertools.islice(counts, requests)), f"{broker.kind} stored {records} records of {requests} batches"
    until("the topic's files are removed", lambda: not any(broker.directory.glob(f"{topic}-*")), 300, broker)
    os.sync()
    return {CPU: cpu / records * 1e6, RECORDS_PER_BATCH: records / requests}


def record_count(batch: bytes) -> int:
    return int(struct.unpack_from(">i", batch, 57)[0])


def send(callers: list[Caller], frames: list[bytes], seconds: int) -> int:
    """Returns the number of requests. The responses are not decoded, which would make this process the limit."""
    unsent = itertools.cycle(frames)
    for caller in callers * IN_FLIGHT:
        caller.connected(PATIENCE).sendall(next(unsent))
    requests, end = len(callers) * IN_FLIGHT, time.monotonic() + seconds
    while time.monotonic() < end:
        for caller in callers:
            caller.next_frame()
            caller.connection.sendall(next(unsent))
        requests += len(callers)
    for caller in callers * IN_FLIGHT:
        caller.next_frame()
    return requests


def compare(options: argparse.Namespace) -> list[Row]:
    directory = fresh_directory("compare-scaling")
    settings = {"log.segment.delete.delay.ms": 1000, "log.initial.task.delay.ms": 0}
    millrace = Broker("millrace", paths.FIRST_PORT, directory / "millrace", 1, settings | {"millrace.http.listener": "off"})
    kafka = Broker("kafka", paths.FIRST_PORT + 10, directory / "kafka", settings=settings)
    rows = []
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, directory)
        for broker in (millrace, kafka):
            stack.callback(broker.kill)
            broker.start()
        with contextlib.closing(PacedProducer(directory, CONTENT, SAMPLE_RECORDS)) as java:
            samples = {codec: record_batches(java, millrace, codec) for codec in BARS}
        mixed = [batch for batches in samples.values() for batch in batches]
        for configs in ({}, HEADER_ONLY):
            replay(millrace, mixed, configs, MILLRACE_WARM_UP_SECONDS)
        replay(kafka, mixed, {}, options.kafka_warm_up)
        for codec, batches in samples.items():
            targets = {VALIDATING: (millrace, {}), TRUSTING: (millrace, HEADER_ONLY), KAFKA: (kafka, {})}
            sides = {side: functools.partial(replay, broker, batches, configs, options.seconds or SECONDS)
                     for side, (broker, configs) in targets.items()}
            runs = Runs(f"compressed, {codec}", sides, options.runs)
            rows += [runs.row(CPU, KAFKA, VALIDATING, at_least=BARS[codec]), runs.row(CPU, KAFKA, TRUSTING),
                     runs.row(RECORDS_PER_BATCH, KAFKA, VALIDATING)]
    return rows
