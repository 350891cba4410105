"""What a row needs to run Apache Kafka, which writes to the page cache and has no metrics endpoint."""

import contextlib
import dataclasses
import itertools
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks.rivals import KAFKA_SETTINGS
from benchmarks.volumes import figures
from benchmarks.volumes.rows import Row
from benchmarks.volumes.samples import sample_cores
from harness import MIB, Cluster, Fields, Node
from harness.slow_volume import Written

# Linux's default lets Kafka accept gigabytes more than its volume has written, which takes minutes to reach.
DIRTY_BYTES_MAX = 64 * MIB


@dataclasses.dataclass(frozen=True)
class Sample:
    time: float
    # The mean size of the topic's logs on a broker. Every broker has a replica of every partition.
    log_bytes: float
    written: list[Written]


def prepare(node: Node, cluster: Cluster, cleanup: contextlib.ExitStack) -> None:
    """The metadata log is on the machine's disk, because its syncs would wait behind the volume's writeback."""
    node.settings |= KAFKA_SETTINGS | {"metadata.log.dir": cluster.directory / f"{node.name}-metadata"}
    cleanup.enter_context(_limited_dirty_pages(node.device))


def measure(cluster: Cluster, topic: str, row: Row) -> Fields:
    cores_before = sample_cores()
    series = [_sample(cluster, topic)]
    for _ in range(row.seconds):
        time.sleep(1)
        series.append(_sample(cluster, topic))
    cores = figures.of_cores(cores_before, sample_cores())
    first, last = series[0], series[-1]
    rate = _bytes_per_second(first, last)
    assert rate, "no record was produced"
    seconds = last.time - first.time
    return {
        "figures": figures.of_rate(row, rate),
        "brokers": [figures.of_volume(*pair, seconds, rate) for pair in zip(first.written, last.written, strict=True)],
        "rates": [_bytes_per_second(*pair) / 1e6 for pair in itertools.pairwise(series)],
        "cores": cores,
    }


def _sample(cluster: Cluster, topic: str) -> Sample:
    nodes = cluster.nodes
    sizes = [segment.stat().st_size for node in nodes for segment in node.data.glob(f"{topic}-*/*.log")]
    return Sample(time.monotonic(), sum(sizes) / len(nodes), [node.volume.written() for node in nodes])


def _bytes_per_second(before: Sample, after: Sample) -> float:
    return (after.log_bytes - before.log_bytes) / (after.time - before.time)


@contextlib.contextmanager
def _limited_dirty_pages(device: str) -> Iterator[None]:
    """A loop device keeps these settings for its next user, so they are restored."""
    directory = Path("/sys/class/bdi", device)
    assert (directory / "max_bytes").exists(), "a limit on the dirty pages of one device needs Linux 6.2"
    with contextlib.ExitStack() as restore:
        for file in (directory / "max_ratio_fine", directory / "strict_limit"):
            restore.callback(file.write_text, file.read_text())
        (directory / "max_bytes").write_text(str(DIRTY_BYTES_MAX))
        (directory / "strict_limit").write_text("1")
        yield
