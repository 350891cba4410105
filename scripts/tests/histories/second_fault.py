"""A second fault that comes while a broker repairs a first one.

It destroys no durable record, and the third broker stays untouched, so a correct cluster loses nothing. Writes may
stop while it lasts."""

import os
import signal
import time

from tests.histories.cluster_faults import Isolation, Kill, Pause, Power

KINDS = [Kill, Pause, Isolation, Power]
# Not every repair has every step. The timeout is longer than the scrubber's interval.
STEP_TIMEOUT_SECONDS = 4.0
# Some steps take only milliseconds.
POLL_SECONDS = 0.002


class SecondFault:
    """Hits the repairing broker or its source, at once or when the broker logs a step of the repair.

    It is created before the first fault begins."""

    def __init__(self, first, chance, at_once):
        self.first = first
        self.log_position = first.victim.log.stat().st_size
        self.step = None if at_once or chance.random() < 0.25 else chance.choice(first.repair_steps)
        self.hits_source = chance.random() < 0.5
        self.kind = chance.choice(KINDS)
        self.chance = chance

    def begin(self):
        """The repairing broker is suspended meanwhile, so `interrupts_repair` still holds when the fault begins."""
        cluster, repairing = self.first.cluster, self.first.victim
        is_at_step = self.wait_for_step()
        os.kill(repairing.pid, signal.SIGSTOP)
        self.interrupts_repair = not (self.first.has_intact_files() and cluster.is_in_every_isr(repairing))
        victim = cluster.source_of(repairing, self.first.partition) if self.hits_source else repairing
        self.fault = self.kind(cluster, victim, self.chance)
        self.fault.begin()
        if self.hits_source or self.kind is Isolation:
            os.kill(repairing.pid, signal.SIGCONT)
        moment = "after the repair"
        if self.interrupts_repair:
            moment = f"at '{self.step}'" if is_at_step else "before the repair ends"
        self.what = f"{self.fault.what} ({'the source, ' if self.hits_source else ''}{moment})"

    def wait_for_step(self):
        if self.step is None:
            return False
        deadline = time.monotonic() + STEP_TIMEOUT_SECONDS
        with self.first.victim.log.open("rb") as log:
            log.seek(self.log_position)
            while time.monotonic() < deadline:
                if self.step.encode() in log.read():
                    return True
                time.sleep(POLL_SECONDS)
        return False
