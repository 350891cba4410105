"""The rates that clients get when they demand several times their quota and ignore the throttle times.

It is a measurement, and needs an idle core."""

import concurrent.futures
import contextlib
import dataclasses
import functools
import time
import uuid
from collections.abc import Callable
from pathlib import Path

import pytest

from harness import SecuredCluster, error_codes, messages
from harness.connection import API_KEYS, MESSAGES
from harness.frames import receive_frame
from tests.quotas.quota_users import (
    OPEN,
    THROTTLING_QUOTA_EXCEEDED,
    TOPIC,
    is_accepted,
    limited_connections,
    set_quota,
)

# A quota is counted over 11 s, and 11 s' worth passes at once. That burst recurs, so only whole periods are measured.
BURST_SECONDS, SECONDS = 18, 33
DEMAND_FACTOR = 3
TOLERANCE = 0.1
CONNECTIONS = (1, 8)
BYTES, PERCENT, MUTATIONS, NEW_CONNECTIONS = 100_000, 5, 2, 10  # the limits, per second
VALUE = bytes(20_000)
# The quota does not count the event loop and io_uring's transfers, so a request must take much longer than they do.
# A connection is muted for at most a second, so one request of each must also fit into a second's quota.
MISSING_TOPICS = 4000


@dataclasses.dataclass
class Load:
    """Each client makes one request, and returns how much of the quota's unit it got.

    `meter` returns the sum where only the broker knows it."""

    name: str
    limit: float
    clients: list[Callable[[], float]]
    meter: Callable[[], float] | None = None
    amounts: list[float] = dataclasses.field(default_factory=list)

    def total(self):
        return self.meter() if self.meter else sum(self.amounts)

    def run(self, client, end):
        while (began := time.monotonic()) < end:
            amount = client()
            self.amounts.append(amount)
            due = began + amount * len(self.clients) / (DEMAND_FACTOR * self.limit)
            time.sleep(max(0.002, due - time.monotonic()))


def encode(api, version, request):
    return MESSAGES["request", API_KEYS[api]].encode(request, version)


def produce(connection):
    body = encode("Produce", 9, messages.produce(TOPIC, VALUE))
    connection.checked_call("Produce", 9, body)
    return len(body)


def fetch(connection):
    response = connection.checked_call("Fetch", 12, messages.fetch(TOPIC, size=len(VALUE)))
    return sum(len(partition["records"]) for topic in response["responses"] for partition in topic["partitions"])


def create_topic(connection):
    errors = error_codes(connection.call("CreateTopics", 7, messages.create_topics(uuid.uuid4().hex)))
    assert errors <= {THROTTLING_QUOTA_EXCEEDED}
    return not errors


def user_load(cleanup, cluster, key, limit, count, step, meter=None):
    connections = limited_connections(cleanup, cluster, key, limit, count)
    return Load(key, limit, [functools.partial(step, connection) for connection in connections], meter)


def connection_loads(cluster, count, listener):
    address, address_key, listener_key = (
        f"127.0.0.{count + 1}",
        "connection_creation_rate",
        "max.connection.creation.rate",
    )
    set_quota(cluster, "ip", address, address_key, NEW_CONNECTIONS)
    cluster.admin.alter_broker(f"listener.name.{listener.lower()}.{listener_key}", NEW_CONNECTIONS)
    return [
        Load(address_key, NEW_CONNECTIONS, [lambda: is_accepted(cluster, source=address)] * count),
        Load(listener_key, NEW_CONNECTIONS, [lambda: is_accepted(cluster, listener)] * count),
    ]


def counted_loads(cleanup, cluster):
    cluster.admin.create_topic(TOPIC)
    produce(cluster.admin)
    loads = [user_load(cleanup, cluster, "producer_byte_rate", 10 * BYTES, 64, produce)]
    for count, listener in zip(CONNECTIONS, ("BRIEF", "PLAINTEXT"), strict=True):
        loads += [
            *connection_loads(cluster, count, listener),
            user_load(cleanup, cluster, "producer_byte_rate", BYTES, count, produce),
            user_load(cleanup, cluster, "consumer_byte_rate", BYTES, count, fetch),
            user_load(cleanup, cluster, "controller_mutation_rate", MUTATIONS, count, create_topic),
        ]
    return loads


def timed_load(cleanup, cluster, count):
    """The only load of its broker, against the CPU time of the threads that serve requests."""
    [node] = cluster.nodes
    thread_name = "data-plane" if node.is_kafka else "shard"
    threads = [task for task in Path(f"/proc/{node.pid}/task").iterdir() if thread_name in (task / "comm").read_text()]
    assert threads
    # It costs the broker much. It costs the client little, which encodes it once and does not decode the response.
    missing = [{"name": f"missing-{number}"} for number in range(MISSING_TOPICS)]
    body = encode("Metadata", 9, {"topics": missing, "allow_auto_topic_creation": False})

    def request_metadata(connection):
        connection.send("Metadata", 9, body)
        receive_frame(connection)
        return 0

    def cpu_centiseconds():
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e7

    return user_load(cleanup, cluster, "request_percentage", PERCENT, count, request_metadata, cpu_centiseconds)


def measure_rates(loads):
    end = time.monotonic() + BURST_SECONDS + SECONDS
    with concurrent.futures.ThreadPoolExecutor(sum(len(load.clients) for load in loads)) as pool:
        runs = [pool.submit(load.run, client, end) for load in loads for client in load.clients]
        time.sleep(end - SECONDS - time.monotonic())
        before = [load.total() for load in loads]
        time.sleep(SECONDS)
        rates = [(load.total() - earlier) / SECONDS for load, earlier in zip(loads, before, strict=True)]
    for run in runs:
        run.result()
    return rates


@pytest.mark.long
@pytest.mark.alone
def test_every_rate_is_close_to_its_quota(new_cluster):
    def start_cluster():
        cluster = new_cluster(SecuredCluster)
        cluster.start(settings=OPEN)
        return cluster

    with contextlib.ExitStack() as cleanup:
        loads = counted_loads(cleanup, start_cluster())
        loads += [timed_load(cleanup, start_cluster(), count) for count in CONNECTIONS]
        loads.sort(key=lambda load: (load.name, len(load.clients)))
        rates = measure_rates(loads)
    missed = []
    for load, rate in zip(loads, rates, strict=True):
        line = f"{load.name:29} {len(load.clients):2} connections: {rate:11,.1f} of {load.limit:9,}"
        print(line)
        if abs(rate / load.limit - 1) > TOLERANCE:
            missed.append(line)
    assert not missed
