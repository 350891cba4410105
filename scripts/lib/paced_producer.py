"""The Java producer, sending the load generator's JSON events with uniformly distributed keys at a fixed rate."""
import contextlib
import pathlib
import subprocess
from collections.abc import Iterator

import paths

KEYS, VALUES = 100_000, 20_000


class PacedProducer:
    """One JVM serves all runs. `content` are the load generator's options for the values."""

    def __init__(self, directory: pathlib.Path, content: list[str], rate: int) -> None:
        values = directory / "values.jsonl"
        with values.open("wb") as file:
            subprocess.run([paths.BENCH, "payloads", *content, "--count", str(VALUES)], stdout=file, check=True)
        command = ["java", "-Xmx512M", f"-Dlog4j2.configurationFile={paths.SCRIPTS}/clients/java/log4j2.properties", "-cp", paths.JARS,
                   "PacedProducer", str(values), str(rate), str(KEYS)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    @contextlib.contextmanager
    def running(self, bootstrap: str, topic: str, seconds: int, settings: list[str]) -> Iterator[None]:
        """Starts a run, and waits for its end after the block."""
        assert self.process.stdin and self.process.stdout
        print(topic, seconds, f"bootstrap.servers={bootstrap}", *settings, file=self.process.stdin, flush=True)
        yield
        if "done\n" not in self.process.stdout:
            raise RuntimeError("the Java producer failed")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
