"""A producer and consumers of a queue, each a process, and the one history that they write."""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import subprocess
import threading
import time
from collections.abc import Iterator

import paths
from caller import PATIENCE, soon
from queues import Queue

PROGRAM = str(paths.GO_BIN / "queue")


class Workers:
    """They end with the block, and then the history is whole."""

    def __init__(self, queue: Queue, bootstrap: str, count: int, history: pathlib.Path) -> None:
        self.options = ["-bootstrap", bootstrap, "-name", queue.name, "-partitions", str(len(queue.partitions))]
        self.confirmed = 0
        heard, self.told = os.pipe()
        self.writer = threading.Thread(target=self._write, args=(heard, history), daemon=True)
        self.writer.start()
        self.producer = self._spawn("feed")
        self.consumers = [self._consumer(number) for number in range(count)]

    def wait_for_progress(self) -> None:
        wanted = self.confirmed + len(self.consumers)
        soon("acknowledgements are confirmed", lambda: self.confirmed >= wanted)

    def replace(self, number: int) -> None:
        self.check_alive()
        with self.killing(Process=self.consumers[number].pid):
            self.consumers[number].kill()
            self.consumers[number].communicate()
        self.consumers[number] = self._consumer(number)

    def check_alive(self) -> None:
        assert all(consumer.poll() is None for consumer in self.consumers), "a consumer has ended by itself"

    def stop_producer(self) -> None:
        self.producer.communicate(timeout=PATIENCE)
        assert self.producer.returncode == 0, "the producer has failed"

    @contextlib.contextmanager
    def killing(self, **victim: int) -> Iterator[None]:
        self._note("killing", victim)
        yield
        self._note("killed", victim)

    def __enter__(self) -> Workers:
        return self

    def __exit__(self, *_: object) -> None:
        for process in (self.producer, *self.consumers):
            with self.killing(Process=process.pid):
                process.kill()
                process.wait()
        os.close(self.told)
        self.writer.join()

    def _note(self, kind: str, victim: dict[str, int]) -> None:
        os.write(self.told, json.dumps({"Kind": kind, "At": time.monotonic_ns(), **victim}).encode() + b"\n")

    def _consumer(self, number: int) -> subprocess.Popen[bytes]:
        return self._spawn("work", "-member", f"member-{number}")

    def _spawn(self, *arguments: str) -> subprocess.Popen[bytes]:
        return subprocess.Popen([PROGRAM, *arguments, *self.options], stdin=subprocess.PIPE, stdout=self.told)

    def _write(self, heard: int, history: pathlib.Path) -> None:
        with open(heard) as lines, history.open("w") as file:
            for line in lines:
                file.write(line)
                self.confirmed += '"acknowledged"' in line and '"Error"' not in line
