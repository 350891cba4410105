"""Rounds of load, crash, restart and reading back; how a crash is made and where the data lies is the caller's `Ground`.

A round starts the traffic on topics of every kind (see `traffic`), crashes the broker at a random time and restarts it, often on
another number of shards. In some rounds the producers live through it and must finish everything; in the others they are killed with
the broker. Some restarts are crashed again while they recover, and some rounds end with a clean stop."""
import argparse
import itertools
import random
import shutil
import subprocess
import sys
import time

import paths
import traffic
from broker import Broker, fresh_directory
from node_check import check_remaining_nodes
from traffic import Failure, Traffic

SHARDS = [1, 2, 4, 8]
# Every second start has a budget of disk writes that is low for its shards.
WRITE_BUDGETS = [{"millrace.disk.writes.per.second": 200}, {}]
START_LIMIT = 30
STOP_LIMIT = 30
# From so many rounds on, each topic from which records may go must have lost some: else the test proves less than it says.
ENOUGH_ROUNDS = 20


class Ground:
    """The data directory on the machine's own file system; a crash is the end of the process."""

    def __init__(self, work):
        self.directory = work / "data"

    def crash(self, broker):
        broker.kill()

    def clean_up(self):
        pass


def arguments(description, rounds):
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("kind", nargs="?", default="millrace", choices=["kafka", "millrace"])
    parser.add_argument("--rounds", type=int, default=rounds)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--check-every", type=int, default=10, help="rounds between two readings of everything (and at the end)")
    parser.add_argument("--topics", default=",".join(traffic.KINDS), help="kinds of topics (default: %(default)s)")
    parser.add_argument("--keep", action="store_true", help="keep data and histories also when all is well")
    return parser


class Rounds:
    def __init__(self, options, name, ground=Ground):
        self.options = options
        self.random = random.Random(options.seed)
        self.work = fresh_directory(name)
        self.ground = ground(self.work)
        self.broker = Broker(options.kind, paths.FIRST_PORT + 20, self.ground.directory, settings=traffic.SETTINGS)
        self.broker.log = self.work / "broker.log"
        self.traffic = [Traffic(kind, self.work) for kind in options.topics.split(",")]
        self.slowest_start = 0.0
        self.budgets = itertools.cycle(WRITE_BUDGETS)

    def run(self):
        began = time.monotonic()
        print(f"{self.options.rounds} rounds, seed {self.options.seed}", flush=True)
        try:
            for number in range(self.options.rounds):
                self.round(number)
                last = number + 1 == self.options.rounds
                if last or (number + 1) % self.options.check_every == 0:
                    self.check()
            self.check_that_records_went()
            check_remaining_nodes()
        except (AssertionError, Failure, OSError, RuntimeError, subprocess.SubprocessError) as failure:
            print(f"FAIL in round {number}, seed {self.options.seed}: {failure}\n{self.broker.log_tail()}\n"
                  f"data and histories: {self.work}\n0 passed, 1 failed", flush=True)
            self.broker.kill()
            self.end_producers()
            self.ground.clean_up()
            return 1
        self.broker.kill()
        self.ground.clean_up()
        if not self.options.keep:
            shutil.rmtree(self.work, ignore_errors=True)
        acked = sum(one.report["acked"] for one in self.traffic)
        print(f"{self.options.rounds} rounds in {time.monotonic() - began:.0f} s, {acked} records acknowledged, none lost, doubled, moved, damaged "
              f"or back again; slowest restart {self.slowest_start * 1000:.0f} ms\n1 passed, 0 failed", flush=True)
        return 0

    def round(self, number):
        if not self.broker.alive():
            self.start()
        before = self.broker.shards
        outlive = self.random.random() < 0.5
        for one in self.traffic:
            one.start(self.broker, number, self.options.seed, self.random)
        pause = self.random.uniform(0.1, 1.5)
        time.sleep(pause)
        if not self.broker.alive():
            raise Failure(f"the broker ended by itself with {self.broker.process.returncode}")
        if not outlive and self.random.random() < 0.5:
            self.end_producers()
        self.ground.crash(self.broker)
        if not outlive:
            self.end_producers()
        restart = self.restart()
        if outlive:
            time.sleep(self.random.uniform(0.05, 0.5))
            for one in self.traffic:
                one.finish(self.broker)
        stopped = ""
        if self.random.random() < 0.25:
            stopped = self.stop()
        print(f"round {number}: shards {before} -> {self.broker.shards}, producers {'lived on' if outlive else 'killed too'}, "
              f"crash after {pause:.2f} s, {restart}{stopped}", flush=True)

    def start(self):
        if self.options.kind == "millrace":
            self.broker.shards = self.random.choice(SHARDS)
            self.broker.settings = traffic.SETTINGS | next(self.budgets)
        began = time.monotonic()
        self.broker.start(START_LIMIT)
        took = time.monotonic() - began
        self.slowest_start = max(self.slowest_start, took)
        return f"restart {took * 1000:.0f} ms"

    def restart(self):
        again = 0
        while self.options.kind == "millrace" and self.random.random() < 0.2:
            self.broker.spawn()
            time.sleep(self.random.uniform(0, 0.05))
            self.ground.crash(self.broker)
            again += 1
        return self.start() + (f" after {again} crashes in recovery" if again else "")

    def stop(self):
        status, took = self.broker.stop(STOP_LIMIT)
        if self.options.kind == "millrace" and status != 0:
            raise Failure(f"exit status {status} after SIGTERM")
        return f", clean stop {took * 1000:.0f} ms"

    def end_producers(self):
        for one in self.traffic:
            one.kill()

    def check(self):
        if not self.broker.alive():
            self.start()
        for one in self.traffic:
            one.check(self.broker)
        print("  nothing wrong; records acknowledged, and of these rightly gone: " +
              ", ".join(f"{one.name} {one.report['acked']} {one.report['gone']}" for one in self.traffic), flush=True)

    def check_that_records_went(self):
        for one in self.traffic:
            if one.kind.drops and one.report["gone"] == 0 and self.options.rounds >= ENOUGH_ROUNDS:
                raise Failure(f"{one.name}: not one record went: the load does not work")


def main(description, name, rounds, ground=Ground):
    sys.exit(Rounds(arguments(description, rounds).parse_args(), name, ground).run())
