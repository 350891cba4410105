"""Producing and consuming text with kcat, a real client that retries."""

from collections.abc import Iterable

from harness.commands import run
from harness.node import Node
from harness.waiting import TIMEOUT

IDEMPOTENT = ("-X", "enable.idempotence=true")
LEADER_ACK = ("-X", "acks=1")
SINGLE_RECORD_BATCHES = ("-X", "batch.num.messages=1")
SMALL_BATCHES = ("-X", "batch.num.messages=50")


def produce(node: Node, topic: str, values: Iterable[object], *options: str, partition: int = 0) -> None:
    """One record for each value, with `acks=all`. Fails unless all are acknowledged."""
    settings = ["-X", "acks=all", "-X", f"message.timeout.ms={TIMEOUT * 1000:.0f}"]
    lines = "".join(f"{value}\n" for value in values)
    run("kcat", "-b", node.address, "-P", "-t", topic, "-p", partition, *settings, *options, data=lines)


def consume(node: Node, topic: str, *options: str, partition: int = 0) -> list[str]:
    """The committed values from the log start offset to the last stable offset."""
    settings = ["-o", "beginning", "-e", "-q", "-X", "fetch.wait.max.ms=50"]
    return run("kcat", "-b", node.address, "-C", "-t", topic, "-p", partition, *settings, *options).stdout.splitlines()


def numbers(*bounds: int) -> list[str]:
    """The values of a range, as a consumer prints them."""
    return [str(number) for number in range(*bounds)]


def kilobytes(count: int, first: int = 0) -> list[str]:
    return [f"{number:0999}" for number in range(first, first + count)]
