"""A producer process that sends one small record every few milliseconds. It reports its highest latency, and the CPU time of the
broker's first shard meanwhile."""
import multiprocessing
import pathlib
import time
from multiprocessing.connection import Connection

from plain_wire import Batches, PlainWire

from broker import Broker

RECORDS_PER_SECOND = 200
RECORD_BYTES = 100
FIRST_SHARD = "shard-0"


class SteadyProducer:
    def __init__(self, broker: Broker, topic: str) -> None:
        tasks = pathlib.Path(f"/proc/{broker.pid}/task").iterdir()
        shard = next(task for task in tasks if (task / "comm").read_text().strip() == FIRST_SHARD)
        self.questions, questions = multiprocessing.Pipe()
        self.process = multiprocessing.Process(target=_produce, args=(broker.port, topic, shard / "schedstat", questions), daemon=True)
        self.process.start()

    def longest(self) -> tuple[float, float]:
        """The longest work of the shard during one wait, and the longest wait, in milliseconds, since the last call.

        Returns after the answer for which the producer waits now."""
        self.questions.send(None)
        if not self.questions.poll(60):
            raise TimeoutError("the steady producer has had no response for 60 s")
        return self.questions.recv()

    def stop(self) -> None:
        self.process.kill()
        self.process.join()


def _produce(port: int, topic: str, shard: pathlib.Path, questions: Connection) -> None:
    wire, batches = PlainWire(port), Batches()
    most_work = longest = 0.0
    due = time.monotonic()
    while True:
        worked, began = _worked(shard), time.monotonic()
        error, _ = wire.produce(topic, 0, batches.next(RECORD_BYTES))
        if error:
            raise RuntimeError(f"the steady producer's record was refused: error {error}")
        longest = max(longest, (time.monotonic() - began) * 1000)
        most_work = max(most_work, _worked(shard) - worked)
        if questions.poll():
            questions.recv()
            questions.send((most_work, longest))
            most_work = longest = 0.0
        due = max(due + 1 / RECORDS_PER_SECOND, time.monotonic())
        time.sleep(max(due - time.monotonic(), 0))


def _worked(thread: pathlib.Path) -> float:
    """Milliseconds for which the thread has run."""
    return int(thread.read_text().split()[0]) / 1e6
