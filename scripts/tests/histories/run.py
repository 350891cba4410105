"""One run: a cluster, its clients and a series of faults; then recovery and the check of the history."""

import contextlib
import dataclasses
import json
import random
import subprocess
import time

import paths
from harness import run
from tests.histories import clients
from tests.histories.cluster_faults import Stall
from tests.histories.lossy_topics import LossyTopics
from tests.histories.machines import BROKERS
from tests.histories.plan import draw_period, with_second_fault
from tests.histories.recorder import Recorder
from tests.histories.second_fault import SecondFault

# Seconds that a fault lasts: mostly long enough for a failover.
PERIOD, KAFKA_PERIOD = (1.5, 4.5), (5, 12)
# Seconds from the start of a burst to the faults that interrupt it.
BURST_LEAD = (0.1, 0.3)
# Seconds that a second fault lasts: some end before the failover, and some after it.
SECOND_PERIOD = (0.2, 4.0)
FAILURES = (AssertionError, OSError, RuntimeError, subprocess.SubprocessError)
HAS_FINDINGS = 1


@dataclasses.dataclass(frozen=True)
class Options:
    limit: float
    acks: int
    overrides: dict[str, str]
    shard_moves: bool


class Run:
    def __init__(self, cluster, plan, chance, options):
        self.cluster = cluster
        self.plan = plan
        self.chance = chance
        self.options = options
        self.setup = plan.setup.with_shard_moves() if options.shard_moves else plan.setup
        self.histories = {name: cluster.directory / f"{name}.jsonl" for name in ("operations", "librdkafka", "faults")}
        self.descriptions = []
        # The kinds that had an effect, without those of second faults.
        self.effective = set()
        # Second faults that came during the repair, and those that came too late.
        self.interrupted_repairs = 0
        self.missed_repairs = 0

    def execute(self):
        """Fails on any finding, and then keeps the nodes' data. Returns the kinds of faults that had an effect."""
        print(f"seed {self.plan.seed}: {self.setup}")
        self.cluster.set_up(self.setup, self.options.overrides, self.options.limit)
        try:
            self._record_history()
            self._check_history()
        except BaseException:
            self.cluster.keep_data()
            raise
        return self.effective

    def _record_history(self):
        cluster, seed = self.cluster, self.plan.seed
        cluster.start_nodes()
        with (
            contextlib.closing(Recorder(self.histories["faults"])) as self.recorder,
            clients.franz(cluster, self.histories["operations"], seed, self.options.acks) as self.franz,
            clients.librdkafka(cluster, self.histories["librdkafka"], seed) as self.librdkafka,
        ):
            lossy = LossyTopics(cluster)
            with lossy.writing() if self.setup.lossy_topics else contextlib.nullcontext():
                self._inject_faults()
            self.librdkafka.stop()
            self._expect_health()
            self.franz.execute("heal")
            self.librdkafka.finish()
            self.franz.finish()
            if self.setup.lossy_topics:
                self._expect("await", "refusals were reported, and background work ends", lossy.check)
            self._expect("replicas", "every replica is the same", lambda: cluster.stop_and_compare(self._deleted()))

    def _deleted(self):
        """The highest offset before which a client has asked to delete the records."""
        with self.histories["operations"].open() as lines:
            deletions = [json.loads(line) for line in lines if '"kind":"delete"' in line]
        return max((offset for deletion in deletions for offset in deletion["offsets"].values()), default=0)

    def _inject_faults(self):
        """Stops when the cluster is stuck: a further fault could then destroy the last copy of a record."""
        paired = with_second_fault(self.plan.kinds, self.setup)
        drawn = set()
        end = time.monotonic() + self.plan.seconds
        is_live = self._expect_health()
        while is_live:
            if drawn and paired and not self.interrupted_repairs:
                kinds = draw_period(paired, drawn, self.chance)
            elif time.monotonic() < end or not self.plan.has_enough_kinds(drawn, self.interrupted_repairs):
                kinds = draw_period(self.plan.kinds, drawn, self.chance)
            else:
                return
            drawn.update(kinds)
            is_live = self._run_period(kinds, random.Random(self.chance.random()))

    def _run_period(self, kinds, chance):
        """The faults of one broker from beginning to end. Returns whether the cluster met every limit."""
        assert all(node.alive() for node in self.cluster.nodes), "a node has exited by itself"
        victim = chance.choice(self.cluster.brokers)
        seconds = chance.uniform(*(KAFKA_PERIOD if self.setup.is_kafka else PERIOD))
        seconds = min(seconds, *(kind.maximum_seconds for kind in kinds))
        alone = kinds[0].alone
        until_failover = all(kind.fails_over for kind in kinds) and (kinds[0].until_failover or chance.random() < 0.33)
        is_gray = len(kinds) == 1 and kinds[0].is_gray and not self.setup.is_kafka
        until_failover |= is_gray
        if (alone or until_failover) and not self._expect_health():
            return False
        faults = [kind(self.cluster, victim, random.Random(chance.random())) for kind in kinds]
        second = None
        if with_second_fault(kinds, self.setup):
            at_once = self.missed_repairs > self.interrupted_repairs
            second = SecondFault(faults[0], random.Random(chance.random()), at_once)
        if Stall in kinds or chance.random() < 0.33:
            self.franz.execute("burst")
            self.librdkafka.execute("rush")
            time.sleep(chance.uniform(*BURST_LEAD))
        # Faults end after a failure too: no process can be killed while it writes to a frozen disk.
        with contextlib.ExitStack() as ends:
            for fault in faults:
                line = self._record_fault(fault.what)
                fault.begin()
                ends.callback(self._end, fault, line)
            end = time.monotonic() + seconds
            is_live = not (is_gray and kinds[0].delays_writes) or self._expect_standby(victim)
            is_live = is_live and (not until_failover or self.franz.execute("probe"))
            time.sleep(max(0, end - time.monotonic()))
        if is_live and second:
            self._interrupt_repair(second, chance.uniform(*SECOND_PERIOD))
        return is_live and (not alone or self._recover(faults[0]))

    def _record_fault(self, what):
        print(what, flush=True)
        self.descriptions.append(what)
        return self.recorder.begin("fault", what=what)

    def _end(self, fault, line):
        effect = fault.end()
        self.recorder.finish(line, effect=effect)
        if effect:
            self.effective.add(type(fault))

    def _interrupt_repair(self, second, seconds):
        second.begin()
        line = self._record_fault(f"+ {second.what}")
        if second.interrupts_repair:
            self.interrupted_repairs += 1
        else:
            self.missed_repairs += 1
        time.sleep(seconds)
        self.recorder.finish(line, effect=second.fault.end())

    def _recover(self, fault):
        """The broker leads again afterwards, so that clients see what it has."""
        if not (self._expect("await", f"recovery from {fault.what}", fault.recover) and self._expect_health()):
            return False
        self.cluster.assign_replicas(BROKERS)
        return True

    def _expect_health(self):
        return self._expect("await", "every replica catches up", self.cluster.wait_until_healthy)

    def _expect_standby(self, node):
        return self._expect("await", f"{node.name} leaves every ISR", lambda: self.cluster.wait_until_out_of_isr(node))

    def _expect(self, kind, what, check):
        """A failure becomes a finding of the history's check."""
        line = self.recorder.begin(kind, what=what)
        try:
            check()
        except FAILURES as failure:
            self.recorder.finish(line, "fail", error=str(failure))
            return False
        self.recorder.finish(line)
        return True

    def _check_history(self):
        result = run(paths.GO_BIN / "check-history", *self.histories.values(), status=None)
        assert result.returncode in (0, HAS_FINDINGS), result.stderr
        outcome = json.loads(result.stdout)
        summary = f"seed {self.plan.seed}: {outcome['findings']}; histories and data: {self.cluster.directory}"
        assert not outcome["findings"], "\n".join([summary, *self.descriptions, *outcome["examples"]])
        assert outcome["acked"] > 0
        moves = sum(len(node.log_lines("moved replica")) for node in self.cluster.nodes)
        assert moves or not self.setup.shard_moves, "no replica has moved between shards"
        print(f"{outcome['acked']} records acknowledged, {moves} replicas moved between shards")
