"""Prints the rate of one producer and of one consumer over a link of 20 ms, on a broker with little memory.
Run it on a release build: `scripts/benchmark long-link`.

They run alone, and then beside throttled producers whose requests exceed the budget of the sockets."""

import contextlib
import os
import socket
import struct
import time

import pytest

from harness import MIB, Cluster, Connection, error_codes, fetch_request, messages, produce_request, record_batch
from harness.connection import FETCH_VERSION, PRODUCE_VERSION
from harness.long_link import FAR, NEAR, long_link
from harness.raw_load import PRODUCE, request_frame

ROUND_TRIP_SECONDS, WARM_UP_SECONDS, SECONDS = 0.02, 1, 3
RECORD_BYTES, IN_FLIGHT, THROTTLED_PRODUCERS = 950_000, 5, 600
RECORDS_PER_FETCH = 8
# The kernel would keep the unsent bytes of closed sockets for minutes, which slows the next run.
RESET_ON_CLOSE = struct.pack("ii", 1, 0)
REQUEST = produce_request("t", {0: record_batch([os.urandom(RECORD_BYTES)])})


def responses_per_second(port: int, api: str, version: int, request: bytes | dict, in_flight: int) -> float:
    with Connection(port, host=FAR) as connection:
        for _ in range(in_flight - 1):
            connection.send(api, version, request)
        for seconds in (WARM_UP_SECONDS, SECONDS):
            began, count = time.monotonic(), 0
            while time.monotonic() < began + seconds:
                assert not error_codes(connection.call(api, version, request))
                count += 1
        return count / (time.monotonic() - began)


def print_rates(phase: str, port: int) -> None:
    produced = responses_per_second(
        port, "Produce", PRODUCE_VERSION, PRODUCE.encode(REQUEST, PRODUCE_VERSION), IN_FLIGHT
    )
    fetch = fetch_request("t", {0: 0}, RECORDS_PER_FETCH * (RECORD_BYTES + 100))
    consumed = RECORDS_PER_FETCH * responses_per_second(port, "Fetch", FETCH_VERSION, fetch, 1)
    print(f"\n{phase}: produces {produced * RECORD_BYTES / 1e6:.0f}, consumes {consumed * RECORD_BYTES / 1e6:.0f} MB/s")


@pytest.mark.isolated
def test_one_connection_over_a_long_link(cluster: Cluster) -> None:
    with long_link(ROUND_TRIP_SECONDS), contextlib.ExitStack() as stack:
        node = cluster.add(settings={"millrace.memory.bytes": 384 * MIB, "millrace.journal.bytes": None})
        node.host = NEAR
        cluster.start(shards=1)
        cluster.admin.create_topic("t")
        cluster.admin.checked_call(
            "AlterClientQuotas", 1, messages.alter_quota("client-id", "slow", "producer_byte_rate", 1)
        )
        print_rates("alone", node.port)
        frame = request_frame("Produce", PRODUCE_VERSION, REQUEST, "slow")
        for _ in range(THROTTLED_PRODUCERS):
            connection = stack.enter_context(node.connect(client_id="slow"))
            connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE)
            connection.produce("t", 0, record_batch([bytes(1000)]))
            connection.socket.send(frame)
        print_rates("beside throttled producers", node.port)
        print("receive buffers were limited:", bool(node.log_lines("receive buffers are limited")))
