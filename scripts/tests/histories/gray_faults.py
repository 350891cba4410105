"""Gray failures: a broker keeps running, but it is slow, or only some of its links work."""

import contextlib
import subprocess
import time
from pathlib import Path

import error_lines
from harness import SlowVolume, network
from harness.random_pauses import random_pauses
from tests.histories.cluster_faults import Fault
from tests.histories.machines import POLL_SECONDS, STARTUP_SECONDS

# A shard checks its log directories every second.
DIRECTORY_CHECK_SECONDS = 1.5
# The longest pause is shorter than a broker's session.
MEAN_RUN_SECONDS, PAUSE_SECONDS_MAX = 0.3, 1.5


class GrayFault(Fault):
    is_gray = fails_over = millrace_only = True


class VolumeFault(GrayFault):
    """A fault below the file system. If the broker takes its log directory offline, the operator restarts it."""

    area = "process"  # one that waits for its disk cannot be killed
    errors = error_lines.HUNG_DISK

    @classmethod
    def is_possible(cls, setup):
        return setup.slow_volumes and super().is_possible(setup)

    def applied(self, volume):
        """A context in which the volume has the fault."""
        raise NotImplementedError

    def begin(self):
        self.cluster.wait_until_serving(self.victim, STARTUP_SECONDS)
        self.earlier_hangs = self.hangs()
        disk = self.cluster.disks[self.victim.id]
        self.undo = contextlib.ExitStack()
        self.undo.enter_context(self.applied(disk.volume))
        self.canary = subprocess.Popen(["sh", "-c", 'echo >"$0" && sync "$0"', disk.mount_point / "canary"])

    def end(self):
        with self.undo:
            had_effect = self.had_effect()
        self.canary.wait()
        time.sleep(DIRECTORY_CHECK_SECONDS)
        if self.hangs() > self.earlier_hangs:
            self.victim.kill()
            self.victim.spawn()
        return int(had_effect)

    def had_effect(self):
        raise NotImplementedError

    def hangs(self):
        return len(self.victim.log_lines("log directory hangs"))


class SlowDisk(VolumeFault):
    """Every write to the disk of a broker takes a large part of a second."""

    delays_writes = True

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.latency_seconds = chance.choice([0.4, 0.8])
        self.what += f", {self.latency_seconds} s for a write"

    @contextlib.contextmanager
    def applied(self, volume):
        self.volume = volume
        volume.set_limits(SlowVolume(latency_seconds=self.latency_seconds))
        self.written = volume.written()
        try:
            yield
        finally:
            volume.set_limits(SlowVolume())

    def had_effect(self):
        return self.volume.written() != self.written


class HungVolume(VolumeFault):
    """The device of a broker completes no read or write. On ext4 that can block a shard."""

    def applied(self, volume):
        return volume.stopped()

    def had_effect(self):
        return self.canary.poll() is None


class Stutter(GrayFault):
    """The process is suspended again and again, each time too briefly for its session to expire."""

    area = "process"
    delays_writes = True

    def begin(self):
        self.undo = contextlib.ExitStack()
        self.undo.enter_context(random_pauses(self.victim, MEAN_RUN_SECONDS, PAUSE_SECONDS_MAX))
        self.was_suspended = self.cluster.wait_until(self.is_suspended, "the process is suspended")

    def is_suspended(self):
        return "T (stopped)" in Path(f"/proc/{self.victim.pid}/status").read_text()

    def end(self):
        self.undo.close()
        return int(self.was_suspended)


class FirewallFault(GrayFault):
    area = "network"

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.machine = cluster.machine_of[victim.id]

    def end(self):
        packets = self.cluster.network.dropped()
        self.cluster.network.heal()
        return packets


class BlockedPort(FirewallFault):
    """Connections fail in one direction: from the other brokers to a broker, or from it to them or the controllers."""

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        machine_of, brokers = cluster.machine_of, cluster.others(victim)
        controllers = [node for node in cluster.controllers if node is not victim]
        links = {
            "from the brokers": [(machine_of[node.id], self.machine, victim.port) for node in brokers],
            "to the brokers": [(self.machine, machine_of[node.id], node.port) for node in brokers],
            "to the controllers": [(self.machine, machine_of[node.id], node.controller_port) for node in controllers],
        }
        direction = chance.choice(["from the brokers", *links])
        self.links = links[direction]
        self.what += f", {direction}"

    def begin(self):
        self.cluster.network.block(self.links)
        self.cluster.network.send_packet(*self.links[0])  # there may be nothing else to drop


class DeadConnections(FirewallFault):
    """A firewall loses its state: the connections between a node and the others go silent, and new ones work."""

    def begin(self):
        others = [machine for machine in self.cluster.machine_of.values() if machine != self.machine]

        def drop_connections():
            self.cluster.network.drop(network.connections(self.machine, others))
            time.sleep(POLL_SECONDS)
            return self.cluster.network.dropped()

        self.cluster.wait_until(drop_connections, "a packet of an open connection is dropped")
