"""Transactional producers of librdkafka, which has no transaction version 2.

`python -m tests.histories.recorded_transactions BOOTSTRAP HISTORY SEED LIMIT PRODUCERS`

Each line of standard input makes them work without pauses for a moment; at the end of the input they finish."""

import collections
import itertools
import os
import pathlib
import random
import struct
import sys
import threading
import time
import zlib

from confluent_kafka import KafkaException, Producer

from tests.histories.recorder import Recorder

TOPIC, PARTITIONS = "transacted", 3
# Above the numbers that `operate` gives its clients.
CLIENT_NUMBERS = itertools.count(1_000_000)
# Mean seconds for which a transaction stays open after each send. A late marker shows only in an open transaction.
OPEN_SECONDS = 0.8
RUSH_SECONDS = 0.5
SETTINGS = {
    "log_level": 0,
    "linger.ms": 0,
    "transaction.timeout.ms": 15000,
    "socket.timeout.ms": 3000,
    "request.timeout.ms": 3000,
    "socket.connection.setup.timeout.ms": 2000,
    "reconnect.backoff.max.ms": 500,
    "retry.backoff.max.ms": 300,
    "topic.metadata.refresh.interval.ms": 1000,
    "metadata.max.age.ms": 60000,
}


class Pace:
    """When the producers pause, and when they stop."""

    def __init__(self):
        self.changed = threading.Condition()
        self.rush_until = 0.0
        self.stopping = False

    def pause(self, seconds):
        with self.changed:
            self.changed.wait_for(lambda: self.stopping or time.monotonic() < self.rush_until, seconds)

    def rush(self):
        with self.changed:
            self.rush_until = time.monotonic() + RUSH_SECONDS
            self.changed.notify_all()

    def stop(self):
        with self.changed:
            self.stopping = True
            self.changed.notify_all()


class Session:
    """One producer with a transactional id, until its first error that is not retriable."""

    def __init__(self, bootstrap, transactional_id, recorder, limit):
        self.producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": transactional_id, **SETTINGS})
        self.identity = {"client": next(CLIENT_NUMBERS), "id": transactional_id}
        self.recorder = recorder
        self.limit = limit
        self.sequences = collections.Counter()

    def run(self, pace, chance):
        if not self.call("init", self.producer.init_transactions):
            return
        for transaction in itertools.count(1):
            if pace.stopping:
                return
            self.producer.begin_transaction()
            for _ in range(chance.randint(1, 2)):
                if not self.send(transaction, chance.sample(range(PARTITIONS), chance.randint(1, PARTITIONS))):
                    return
                pace.pause(chance.uniform(0, 2 * OPEN_SECONDS))
            ends = [("commit", self.producer.commit_transaction), ("abort", self.producer.abort_transaction)]
            kind, end = chance.choice(ends)
            if not self.call(kind, end, transaction=transaction):
                return

    def call(self, kind, function, **fields):
        line = self.recorder.begin(kind, **self.identity, **fields)
        try:
            function(self.limit)
        except KafkaException as failure:
            self.recorder.finish(line, "info", error=str(failure))
            return False
        self.recorder.finish(line)
        return True

    def send(self, transaction, partitions):
        """One record to each of the partitions; whether all are acknowledged."""
        sent = {
            partition: {"on": f"{TOPIC}-{partition}", "seq": self.sequences[partition], "at": -1, "phase": "info"}
            for partition in partitions
        }
        self.sequences.update(partitions)
        line = self.recorder.begin("send", **self.identity, transaction=transaction, sent=list(sent.values()))

        def delivered(error, message):
            outcome = {"error": str(error)} if error else {"at": message.offset(), "phase": "ok"}
            sent[message.partition()].update(outcome)

        try:
            for partition in partitions:
                header = struct.pack(">iiq", self.identity["client"], partition, sent[partition]["seq"])
                value = header + struct.pack(">I", zlib.crc32(header))
                self.producer.produce(TOPIC, value, partition=partition, on_delivery=delivered)
            self.producer.flush(self.limit)
        finally:
            acknowledged = all(one["phase"] == "ok" for one in sent.values())
            self.recorder.finish(line, "ok" if acknowledged else "info")
        return acknowledged


def main():
    bootstrap, history, seed, limit = sys.argv[1], pathlib.Path(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4])
    producers = int(sys.argv[5])
    recorder, pace = Recorder(history), Pace()

    def work(number):
        chance = random.Random(seed * producers + number)
        while not pace.stopping:
            try:
                Session(bootstrap, f"librdkafka-{number}", recorder, limit).run(pace, chance)
            # Fenced, or the transaction has to be aborted, which the next session does. A fatal error that
            # confluent-kafka raises between two delivery callbacks arrives as a SystemError.
            except KafkaException, SystemError:
                pace.pause(0.1)

    def fail(failure):
        threading.__excepthook__(failure)
        os._exit(2)

    threading.excepthook = fail
    workers = [threading.Thread(target=work, args=[number]) for number in range(producers)]
    for worker in workers:
        worker.start()
    print("ready", flush=True)
    for _ in sys.stdin:
        pace.rush()
        print("ok", flush=True)
    pace.stop()
    for worker in workers:
        worker.join()


if __name__ == "__main__":
    main()
