"""The share consumers of three client libraries. A process reads commands, and writes one line for each:

    NAME open QUEUE explicit|implicit batch_optimized|record_limit MAX_RECORDS
    NAME poll                    returns OFFSET:DELIVERY_COUNT:VALUE of each record
    NAME commit OFFSET:TYPE...   returns the error code
    NAME close

NAME is one of the consumers of the process."""

import itertools
import select
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Self

import paths
from harness.kafka_node import KafkaNode
from harness.share_queue import Queue
from harness.waiting import TIMEOUT, wait_until

ACCEPT, RELEASE, REJECT, RENEW = range(1, 5)
CLIENTS = paths.SCRIPTS / "clients"
JAVA_LOGGING = f"-Dlog4j2.configurationFile={CLIENTS}/java/log4j2.properties"
COMMANDS: dict[str, list[str | Path]] = {
    "java": [*KafkaNode.java, JAVA_LOGGING, "-cp", paths.JARS, "Sharing"],
    "confluent-kafka": [paths.VENV_PYTHON, CLIENTS / "python/sharing.py"],
    "franz-go": [paths.GO_BIN / "sharing"],
}
NUMBERS = itertools.count()
QUEUE_PROGRAM = paths.GO_BIN / "queue"


class Client:
    """A process, which is killed at the end of the `with` block."""

    def __init__(self, library: str, bootstrap: str) -> None:
        self.library = library
        command = [*COMMANDS[library], bootstrap]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.communicate()

    def command(self, *words: object) -> list[str]:
        assert self._process.stdout
        print(*words, file=self._process.stdin, flush=True)
        assert select.select([self._process.stdout], [], [], TIMEOUT)[0], f"no response to {words}"
        line = self._process.stdout.readline()
        assert line, f"{self.library} exited at {words}"
        return line.split()


class Consumer:
    def __init__(
        self,
        client: Client,
        queue: Queue,
        acknowledgement: str = "explicit",
        acquire_mode: str = "batch_optimized",
        max_records: int = 500,
    ) -> None:
        self._client = client
        self._name = next(NUMBERS)
        self._held: list[int] = []
        client.command(self._name, "open", queue.name, acknowledgement, acquire_mode, max_records)

    def poll(self) -> list[tuple[int, int]]:
        """The offset and the delivery count of each record that arrives within a moment."""
        records = [word.split(":") for word in self._client.command(self._name, "poll")]
        assert all(offset == value for offset, _, value in records), f"records with wrong values: {records}"
        self._held = [int(offset) for offset, _, _ in records]
        return [(int(offset), int(count)) for offset, count, _ in records]

    def take(self) -> list[tuple[int, int]]:
        return wait_until(self.poll, "a record is delivered", backoff=0)

    def expect(self, offsets: Sequence[int], delivery_count: int = 1) -> None:
        assert self.take() == [(offset, delivery_count) for offset in offsets]

    def try_commit(self, types: Iterable[int]) -> int:
        """The types belong to the records of the last poll, in their order. Returns the error code."""
        words = [f"{offset}:{acknowledge_type}" for offset, acknowledge_type in zip(self._held, types, strict=False)]
        [error] = self._client.command(self._name, "commit", *words)
        return int(error)

    def commit(self, types: Iterable[int], error: int = 0) -> None:
        assert self.try_commit(types) == error

    def commit_all(self, acknowledge_type: int = ACCEPT, error: int = 0) -> None:
        self.commit(itertools.repeat(acknowledge_type), error)

    def close(self) -> None:
        self._client.command(self._name, "close")
