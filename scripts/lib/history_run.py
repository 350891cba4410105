"""One run in its own namespaces: a cluster, its clients and a series of faults; then recovery and the history check."""
from __future__ import annotations

import argparse
import contextlib
import json
import os
import pathlib
import random
import subprocess
import time
from collections.abc import Callable

import paths
from cluster_faults import Fault, Stall
from history_clients import start_franz, start_librdkafka
from history_plan import draw_period, draw_setup, possible, with_second_fault
from history_record import Line, Record
from machines import BROKERS, PERIOD, Machines
from second_fault import SecondFault

# Kinds of faults that every run has, however long they take. One that comes alone takes about twice as long, and counts twice.
SEVERAL = 3
# Seconds from the start of a burst to the faults that interrupt it.
BURST_LEAD = (0.1, 0.3)
# Seconds that a second fault lasts: some end before the failover, and some after it.
SECOND_PERIOD = (0.2, 4.0)
FAILURES = (AssertionError, OSError, RuntimeError, subprocess.SubprocessError)


class Run:
    def __init__(self, options: argparse.Namespace, directory: pathlib.Path) -> None:
        self.options = options
        self.directory = directory
        self.chance = random.Random(options.seed)
        self.setup = draw_setup(options.side, options.kinds, options.seed, self.chance)
        if options.shard_moves or self.setup.shard_moves:
            self.setup = self.setup.with_shard_moves()
        os.environ.update(self.setup.environment())
        self.histories = {name: directory / f"{name}.jsonl" for name in ("operations", "librdkafka", "faults")}
        self.record = Record(self.histories["faults"])
        self.faults: list[str] = []
        # Second faults that came during the repair, and those that came too late.
        self.pairs: list[str] = []
        self.missed_repairs = 0

    def run(self) -> dict:
        """Returns the outcome of the history check."""
        with Machines(self.setup, self.directory, dict(self.options.override), self.options.limit) as self.cluster:
            outcome = None
            try:
                self.trouble()
                outcome = self.check()
            finally:
                if self.options.keep or not outcome or outcome["findings"]:
                    self.cluster.keep_data()
        return outcome

    def trouble(self) -> None:
        self.cluster.start()
        self.franz = start_franz(self.cluster, self.histories["operations"], self.options.seed, self.options.acks)
        self.librdkafka = start_librdkafka(self.cluster, self.histories["librdkafka"], self.options.seed)
        self.make_faults()
        self.librdkafka.stop()
        self.expect_health()
        self.franz.execute("heal")
        self.librdkafka.finish()
        self.franz.finish()
        self.expect("replicas", "every replica is the same", self.cluster.stop_and_compare)

    def make_faults(self) -> None:
        """Stops when the cluster is stuck: a further fault could then destroy the last copy of a record."""
        kinds = possible(self.options.kinds, self.setup)
        paired = with_second_fault(kinds, self.setup)
        had: set[type[Fault]] = set()
        end = time.monotonic() + self.options.seconds
        is_live = self.expect_health()
        while is_live:
            if had and paired and not self.pairs:
                drawn = draw_period(paired, had, self.chance)
            elif time.monotonic() < end or sum(1 + kind.alone for kind in had) + len(self.pairs) < min(SEVERAL, len(kinds)):
                drawn = draw_period(kinds, had, self.chance)
            else:
                return
            had.update(drawn)
            is_live = self.period(drawn, random.Random(self.chance.random()))

    def period(self, kinds: list[type[Fault]], chance: random.Random) -> bool:
        """The faults of one broker from beginning to end; whether the cluster did in time all that it had to."""
        assert all(node.alive() for node in self.cluster.nodes), "a node has ended by itself"
        victim = chance.choice(self.cluster.brokers)
        seconds = min(chance.uniform(*PERIOD[self.options.side]), *(kind.maximum_seconds for kind in kinds))
        alone = kinds[0].alone
        until_failover = all(kind.fails_over for kind in kinds) and (kinds[0].until_failover or chance.random() < 0.33)
        if (alone or until_failover) and not self.expect_health():
            return False
        faults = [kind(self.cluster, victim, random.Random(chance.random())) for kind in kinds]
        second = None
        if with_second_fault(kinds, self.setup):
            second = SecondFault(faults[0], random.Random(chance.random()), at_once=self.missed_repairs > len(self.pairs))
        if Stall in kinds or chance.random() < 0.33:
            self.franz.execute("burst")
            self.librdkafka.execute("rush")
            time.sleep(chance.uniform(*BURST_LEAD))
        with contextlib.ExitStack() as ends:  # also after a failure: no process can be killed while it writes to a frozen disk
            for fault in faults:
                self.faults.append(fault.what)
                line = self.record.begin("fault", what=fault.what)
                fault.begin()
                ends.callback(self.end, fault, line)
            end = time.monotonic() + seconds
            is_live = not until_failover or self.franz.execute("probe")
            time.sleep(max(0, end - time.monotonic()))
        if is_live and second:
            self.interrupt_repair(second, chance.uniform(*SECOND_PERIOD))
        return is_live and (not alone or self.recover(faults[0]))

    def interrupt_repair(self, second: SecondFault, seconds: float) -> None:
        second.begin()
        line = self.record.begin("fault", what=second.what)
        self.faults[-1] += f" + {second.what}"
        if second.interrupts_repair:
            self.pairs.append(f"{type(second.first).__name__}+{second.kind.__name__}".lower())
        else:
            self.missed_repairs += 1
        time.sleep(seconds)
        self.end(second.fault, line)

    def end(self, fault: Fault, line: Line) -> None:
        self.record.finish(line, effect=fault.end())

    def recover(self, fault: Fault) -> bool:
        """The broker leads again afterwards, so that clients see what it has."""
        if not (self.expect("await", f"recovery from {fault.what}", fault.recover) and self.expect_health()):
            return False
        self.cluster.place(BROKERS)
        return True

    def expect_health(self) -> bool:
        return self.expect("await", "every replica catches up", self.cluster.wait_until_healthy)

    def expect(self, kind: str, what: str, check: Callable[[], object]) -> bool:
        """Of a cluster that is whole again."""
        line = self.record.begin(kind, what=what)
        try:
            check()
        except FAILURES as failure:
            self.record.finish(line, "fail", error=str(failure))
            return False
        self.record.finish(line)
        return True

    def check(self) -> dict:
        done = subprocess.run([str(paths.GO_BIN / "check-history"), *map(str, self.histories.values())], capture_output=True, text=True)
        assert done.returncode < 2, done.stderr
        moves = sum(node.log.read_text(errors="replace").count("moved replica") for node in self.cluster.nodes)
        assert moves or not self.setup.shard_moves, "no replica has moved between shards"
        return {**json.loads(done.stdout), "faults": self.faults, "pairs": self.pairs, "moves": moves, "setup": str(self.setup)}
