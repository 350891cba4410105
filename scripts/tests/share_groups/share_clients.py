"""The share consumers of three client libraries. A process reads commands, and writes one line for each:

    NAME open QUEUE explicit|implicit batch_optimized|record_limit MAX_RECORDS
    NAME poll                    returns OFFSET:DELIVERY_COUNT:VALUE of each record
    NAME commit OFFSET:TYPE...   returns the error code
    NAME close

NAME is one of the consumers of the process."""

import itertools
import select
import subprocess

import paths
from harness import TIMEOUT, KafkaNode, wait_until

ACCEPT, RELEASE, REJECT, RENEW = range(1, 5)
CLIENTS = paths.SCRIPTS / "clients"
JAVA_LOGGING = f"-Dlog4j2.configurationFile={CLIENTS}/java/log4j2.properties"
COMMANDS = {
    "java": [*KafkaNode.java, JAVA_LOGGING, "-cp", paths.JARS, "Sharing"],
    "confluent-kafka": [paths.VENV_PYTHON, CLIENTS / "python/sharing.py"],
    "franz-go": [paths.GO_BIN / "sharing"],
}
NUMBERS = itertools.count()


class Client:
    """A process, which is killed at the end of the `with` block."""

    def __init__(self, library, bootstrap):
        self.library = library
        command = [*COMMANDS[library], bootstrap]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.communicate()

    def command(self, *words):
        print(*words, file=self._process.stdin, flush=True)
        assert select.select([self._process.stdout], [], [], TIMEOUT)[0], f"no response to {words}"
        line = self._process.stdout.readline()
        assert line, f"{self.library} exited at {words}"
        return line.split()


class Consumer:
    def __init__(self, client, queue, acknowledgement="explicit", acquire_mode="batch_optimized", max_records=500):
        self._client = client
        self._name = next(NUMBERS)
        self._held = []
        client.command(self._name, "open", queue.name, acknowledgement, acquire_mode, max_records)

    def poll(self):
        """The offset and the delivery count of each record that arrives within a moment."""
        records = [word.split(":") for word in self._client.command(self._name, "poll")]
        assert all(offset == value for offset, _, value in records), f"records with wrong values: {records}"
        self._held = [int(offset) for offset, _, _ in records]
        return [(int(offset), int(count)) for offset, count, _ in records]

    def take(self):
        return wait_until(self.poll, "a record is delivered", backoff=0)

    def expect(self, offsets, delivery_count=1):
        assert self.take() == [(offset, delivery_count) for offset in offsets]

    def try_commit(self, types):
        """The types belong to the records of the last poll, in their order. Returns the error code."""
        words = [f"{offset}:{acknowledge_type}" for offset, acknowledge_type in zip(self._held, types, strict=False)]
        [error] = self._client.command(self._name, "commit", *words)
        return int(error)

    def commit(self, types, error=0):
        assert self.try_commit(types) == error

    def commit_all(self, acknowledge_type=ACCEPT, error=0):
        self.commit(itertools.repeat(acknowledge_type), error)

    def close(self):
        self._client.command(self._name, "close")
