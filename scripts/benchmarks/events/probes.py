"""Four probes that tell apart the delays of a produce request, the event loop, the disk and the machine."""

import contextlib
import ctypes
import gc
import mmap
import multiprocessing
import os
import time
from collections.abc import Callable, Iterator

from benchmarks.rivals import BROKER_CORE, GENERATOR_CORE
from harness import TIMEOUT, Node, record_batch

TOPIC = "probe"
PERIOD = 0.005
RECORD_BYTES = 100
Call = Callable[[], object]
# When each call was due, and the milliseconds from then until its end.
Samples = list[tuple[float, float]]


def produce(node: Node) -> Call:
    connection, batch = node.connect(), record_batch([bytes(RECORD_BYTES)])

    def call() -> None:
        response = connection.produce(TOPIC, 0, batch)
        assert response["error_code"] == 0, response

    return call


def loop(node: Node) -> Call:
    connection = node.connect()
    return lambda: connection.call("Metadata", 1, {"topics": []})


def disk(node: Node) -> Call:
    file = os.open(node.data, os.O_TMPFILE | os.O_WRONLY | os.O_DIRECT | os.O_DSYNC)
    aligned_page = mmap.mmap(-1, mmap.PAGESIZE)
    return lambda: os.pwrite(file, aligned_page, 0)


def machine(_: Node) -> Call:
    """Its only delay is that of waking up on the brokers' core."""
    os.sched_setaffinity(0, {BROKER_CORE})
    return lambda: None


PROBES: list[Callable[[Node], Call]] = [produce, loop, disk, machine]


@contextlib.contextmanager
def probing(node: Node) -> Iterator[dict[str, Samples]]:
    """Each probe is a process with real-time priority. Their samples are filled in at the end of the block."""
    forking = multiprocessing.get_context("fork")
    is_over, finished = forking.RawValue(ctypes.c_bool), forking.Queue()

    def run(probe: Callable[[Node], Call]) -> None:
        gc.disable()
        os.sched_setaffinity(0, {GENERATOR_CORE})
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
        finished.put((probe.__name__, repeat(probe(node), lambda: is_over.value)))

    with contextlib.ExitStack() as stack:
        processes = [forking.Process(target=run, args=[probe]) for probe in PROBES]
        for process in processes:
            process.start()
            stack.callback(process.join)
            stack.callback(process.kill)
        samples: dict[str, Samples] = {}
        yield samples
        assert all(process.is_alive() for process in processes), "a probe has failed"
        is_over.value = True
        samples.update(finished.get(timeout=TIMEOUT) for _ in PROBES)


def repeat(call: Call, is_over: Callable[[], bool]) -> Samples:
    """A late call stands for all that were due when it began, as a producer's batch would."""
    samples: Samples = []
    first = time.monotonic()
    while not is_over():
        time.sleep(max(0, first + len(samples) * PERIOD - time.monotonic()))
        due_calls = int((time.monotonic() - first) / PERIOD) + 1
        call()
        end = time.monotonic()
        due_times = [first + number * PERIOD for number in range(len(samples), due_calls)]
        samples += [(due, (end - due) * 1000) for due in due_times]
    return samples
