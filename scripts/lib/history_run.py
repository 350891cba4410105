"""One run in namespaces of its own: a cluster, its clients, and faults one after another; then everything heals and is judged."""
from __future__ import annotations

import argparse
import json
import pathlib
import random
import subprocess
import time
from collections.abc import Callable

import paths
from cluster_faults import draw
from history_record import Record
from machines import PERIOD, Machines

# After the last fault, before the clients are asked to finish.
REST = 2
# Kinds of faults that every run has, however long they take.
SEVERAL = 3
# The clients wait most of the time; more threads would spend it looking for work.
THRIFTY = ["GOMAXPROCS=1", "GOGC=400"]


class Run:
    def __init__(self, options: argparse.Namespace, directory: pathlib.Path) -> None:
        self.options = options
        self.directory = directory
        self.chance = random.Random(options.seed)
        self.histories = [directory / "operations.jsonl", directory / "faults.jsonl"]
        self.record = Record(self.histories[1])
        self.faults: list[str] = []

    def run(self) -> dict:
        """The judgement."""
        disk = self.chance.choice(["ext4", "xfs"])
        shards = {"millrace.shards": self.chance.choice(["1", "2"])}
        with Machines(self.options.side, self.directory, disk, shards | dict(self.options.override)) as cluster:
            judgement = None
            try:
                self.trouble(cluster)
                judgement = self.judge()
            finally:
                if self.options.keep or not judgement or judgement["findings"]:
                    cluster.keep_data()
        return judgement

    def trouble(self, cluster: Machines) -> None:
        cluster.start()
        clients = self.start_clients(cluster.bootstrap)
        self.make_faults(cluster)
        self.expect("await", "every node answers", cluster.wait_until_ready)
        self.tell(clients, "heal")
        time.sleep(REST)
        self.tell(clients, "stop")
        status = clients.wait(600)
        assert status == 0, f"the clients ended with status {status}"
        self.expect("replicas", "every replica is the same", cluster.stop_and_compare)

    def start_clients(self, bootstrap: str) -> subprocess.Popen[str]:
        options = {"bootstrap": bootstrap, "history": self.histories[0], "seed": self.options.seed, "acks": self.options.acks}
        command = ["env", *THRIFTY, str(paths.GO_BIN / "operate"), *(f"-{name}={value}" for name, value in options.items())]
        clients = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert clients.stdout
        assert clients.stdout.readline() == "ready\n", "the clients do not start"
        return clients

    def tell(self, clients: subprocess.Popen[str], word: str) -> None:
        assert clients.stdin
        clients.stdin.write(word + "\n")
        clients.stdin.flush()

    def make_faults(self, cluster: Machines) -> None:
        """A quarter of the periods has none, so that recovery is seen."""
        end = time.monotonic() + self.options.seconds
        time.sleep(1)
        kinds: set[type] = set()
        while time.monotonic() < end or len(kinds) < min(SEVERAL, len(set(self.options.kinds))):
            assert all(node.alive() for node in cluster.nodes), "a node has ended by itself"
            length = self.chance.uniform(*PERIOD[self.options.side])
            if self.chance.random() < 0.25:
                time.sleep(length)
                continue
            begun = []
            for fault in draw(self.options.kinds, cluster, self.chance):
                kinds.add(type(fault))
                self.faults.append(fault.what)
                begun.append((fault, self.record.begin("fault", what=fault.what)))
                fault.begin()
            time.sleep(length)
            for fault, line in reversed(begun):
                self.record.finish(line, effect=fault.end())

    def expect(self, kind: str, what: str, check: Callable[[], object]) -> None:
        """Of a cluster that is whole again."""
        line = self.record.begin(kind, what=what)
        try:
            check()
        except (AssertionError, OSError, RuntimeError, subprocess.SubprocessError) as failure:
            self.record.finish(line, "fail", error=str(failure))
        else:
            self.record.finish(line)

    def judge(self) -> dict:
        done = subprocess.run([str(paths.GO_BIN / "judge"), *map(str, self.histories)], capture_output=True, text=True)
        assert done.returncode < 2, done.stderr
        return {**json.loads(done.stdout), "faults": self.faults}
