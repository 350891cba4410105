"""A producer and the consumers of a queue, each a process, and the one history that they write."""

import contextlib
import json
import os
import subprocess
import threading
import time

from harness import TIMEOUT, wait_until
from harness.share_clients import QUEUE_PROGRAM


class Workers:
    """They run inside a `with` block. After it the history is complete."""

    def __init__(self, queue, consumers, history):
        self._options = ["-bootstrap", queue.cluster.bootstrap, "-name", queue.name]
        self._options += ["-partitions", str(len(queue.partitions))]
        self._confirmed = 0
        reading_end, self._events = os.pipe()
        self._writer = threading.Thread(target=self._write_history, args=(reading_end, history), daemon=True)
        self._writer.start()
        self._producer = self._spawn("feed")
        self._consumers = [self._spawn_consumer(number) for number in range(consumers)]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in (self._producer, *self._consumers):
            self._kill(process)
        os.close(self._events)
        self._writer.join()

    def wait_for_progress(self):
        target = self._confirmed + len(self._consumers)
        wait_until(lambda: self._confirmed >= target, "acknowledgements are confirmed", backoff=0.02)

    def replace_consumer(self, number):
        self.check_alive()
        self._kill(self._consumers[number])
        self._consumers[number] = self._spawn_consumer(number)

    def check_alive(self):
        assert all(consumer.poll() is None for consumer in self._consumers), "a consumer has exited"

    def stop_producer(self):
        self._producer.communicate(timeout=TIMEOUT)
        assert self._producer.returncode == 0, "the producer has failed"

    @contextlib.contextmanager
    def killing(self, **victim):
        """Records the beginning and the end of the kill of a `Node` or a `Process`."""
        self._record("killing", victim)
        yield
        self._record("killed", victim)

    def _kill(self, process):
        with self.killing(Process=process.pid):
            process.kill()
            process.wait()
        process.stdin.close()

    def _record(self, kind, victim):
        event = {"Kind": kind, "At": time.monotonic_ns(), **victim}
        os.write(self._events, f"{json.dumps(event)}\n".encode())

    def _spawn_consumer(self, number):
        return self._spawn("work", "-member", f"member-{number}")

    def _spawn(self, *arguments):
        return subprocess.Popen([QUEUE_PROGRAM, *arguments, *self._options], stdin=subprocess.PIPE, stdout=self._events)

    def _write_history(self, reading_end, history):
        with open(reading_end) as lines, history.open("w") as file:
            for line in lines:
                file.write(line)
                self._confirmed += '"acknowledged"' in line and '"Error"' not in line
