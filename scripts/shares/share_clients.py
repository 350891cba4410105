"""Share consumers of three client libraries, steered line by line. Each line names a consumer of the process and gets one line back:

    NAME open QUEUE explicit|implicit batch_optimized|record_limit MAX_RECORDS
    NAME poll                    answered by OFFSET:DELIVERY_COUNT:VALUE of each record
    NAME commit OFFSET:TYPE...   answered by the error code
    NAME close"""
from __future__ import annotations

import enum
import itertools
import select
import subprocess
from collections.abc import Iterable

import paths
from caller import PATIENCE
from cluster import QUICK_JAVA
from queues import Queue
from servers import until

CLIENTS = paths.SCRIPTS / "clients"
COMMANDS = {
    "java": [*QUICK_JAVA, f"-Dlog4j2.configurationFile={CLIENTS}/java/log4j2.properties", "-cp", paths.JARS, "Sharing"],
    "confluent-kafka": [str(paths.VENV_PYTHON), f"{CLIENTS}/python/sharing.py"],
    "franz-go": [str(paths.GO_BIN / "sharing")],
}
NAMES = itertools.count()


class Verdict(enum.IntEnum):
    ACCEPT = 1
    RELEASE = 2
    REJECT = 3
    RENEW = 4


class Client:
    """A process, which is killed at the end of the block."""

    def __init__(self, library: str, bootstrap: str) -> None:
        self.library = library
        self.process = subprocess.Popen([*COMMANDS[library], bootstrap], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, *words: object) -> list[str]:
        assert self.process.stdin and self.process.stdout
        print(*words, file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], 2 * PATIENCE)[0], f"no response to {words}"
        line = self.process.stdout.readline()
        assert line, f"{self.library} ended at {words}"
        return line.split()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()


class Consumer:
    def __init__(self, client: Client, queue: Queue, acknowledges: str = "explicit", acquires: str = "batch_optimized",
                 most: int = 500) -> None:
        self.client, self.name = client, next(NAMES)
        self.held: list[int] = []
        client.ask(self.name, "open", queue.name, acknowledges, acquires, most)

    def poll(self) -> list[tuple[int, int]]:
        """Offsets and delivery counts of what comes within a moment."""
        records = [word.split(":") for word in self.client.ask(self.name, "poll")]
        assert all(offset == value for offset, _, value in records), f"records with the values of others: {records}"
        self.held = [int(offset) for offset, _, _ in records]
        return [(int(offset), int(count)) for offset, count, _ in records]

    def take(self) -> list[tuple[int, int]]:
        return until("a record is delivered", self.poll, PATIENCE, pause=0)

    def expect(self, offsets: Iterable[int], count: int = 1) -> None:
        found, wanted = self.take(), [(offset, count) for offset in offsets]
        assert found == wanted, f"offsets and delivery counts are {found} instead of {wanted}"

    def commit(self, verdicts: Iterable[Verdict], error: int = 0) -> None:
        """The verdicts go with the records of the last poll, in their order."""
        words = [f"{offset}:{verdict}" for offset, verdict in zip(self.held, verdicts, strict=False)]
        found = self.client.ask(self.name, "commit", *words)
        assert found == [str(error)], f"{words} returned {found} instead of {error}"

    def commit_all(self, verdict: Verdict = Verdict.ACCEPT, error: int = 0) -> None:
        self.commit(itertools.repeat(verdict), error)

    def close(self) -> None:
        self.client.ask(self.name, "close")
