"""A producer of one small record every few milliseconds, which measures how long other requests delay it.

It is a process of its own, so that the test's threads do not add to its latency."""

import multiprocessing
import time
from multiprocessing.connection import Connection as Pipe
from pathlib import Path
from typing import NamedTuple, Self

from harness.connection import Connection
from harness.node import Node
from harness.records import record_batch

RECORDS_PER_SECOND = 200
RECORD_BYTES = 100
FIRST_SHARD = "shard-0"
RESPONSE_TIMEOUT_SECONDS = 60


class Delay(NamedTuple):
    """The most CPU time that the node's first shard used during one Produce request, and the highest latency."""

    cpu_ms: float
    latency_ms: float


class SteadyProducer:
    """Produces to the first partition of the topic, in plaintext, until `stop` or the end of a `with` block."""

    def __init__(self, node: Node, topic: str) -> None:
        threads = Path(f"/proc/{node.pid}/task").iterdir()
        shard = next(thread for thread in threads if (thread / "comm").read_text().strip() == FIRST_SHARD)
        context = multiprocessing.get_context("spawn")  # a fork would keep the test's connections open
        self._pipe, other_end = context.Pipe()
        arguments = (node.host, node.port, topic, shard / "schedstat", other_end)
        self._process = context.Process(target=_produce, args=arguments, daemon=True)
        with other_end:
            self._process.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def longest(self) -> Delay:
        """Since the last call. Returns after the response that the producer is waiting for."""
        try:
            self._pipe.send(None)
            responds = self._pipe.poll(RESPONSE_TIMEOUT_SECONDS)
            assert responds, f"the steady producer has had no response for {RESPONSE_TIMEOUT_SECONDS} s"
            return self._pipe.recv()
        except EOFError, ConnectionError:
            raise AssertionError("the steady producer has failed; see its output") from None

    def stop(self) -> None:
        self._process.kill()
        self._process.join()
        self._pipe.close()


def _produce(host: str, port: int, topic: str, schedstat: Path, pipe: Pipe) -> None:
    connection = Connection(port, host=host)
    batch = record_batch([bytes(RECORD_BYTES)])
    cpu_ms = latency_ms = 0.0
    due = time.monotonic()
    while True:
        cpu_before, began = _cpu_ms(schedstat), time.monotonic()
        error = connection.produce(topic, 0, batch)["error_code"]
        assert not error, f"the steady producer's record was refused with error {error}"
        latency_ms = max(latency_ms, (time.monotonic() - began) * 1000)
        cpu_ms = max(cpu_ms, _cpu_ms(schedstat) - cpu_before)
        if pipe.poll():
            pipe.recv()
            pipe.send(Delay(cpu_ms, latency_ms))
            cpu_ms = latency_ms = 0.0
        due = max(due + 1 / RECORDS_PER_SECOND, time.monotonic())
        time.sleep(max(due - time.monotonic(), 0))


def _cpu_ms(schedstat: Path) -> float:
    return int(schedstat.read_text().split()[0]) / 1e6
