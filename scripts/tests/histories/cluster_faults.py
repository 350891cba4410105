"""Faults of a running cluster. `end` returns the observed effect of one; 0 means that it had none."""

import contextlib
import math
import os
import signal
import time

import error_lines
from harness import KIB, MIB, wait_until
from harness.admin import Admin
from harness.network import CLIENTS
from harness.small_disks import leave_free
from tests.histories.machines import BROKERS, RESERVE, STARTUP_SECONDS

DAY = 24 * 3600
# A disk with less free space counts as full.
FULL_DISK_BYTES = 64 * KIB
QUOTA_BYTES_PER_SECOND = 50_000.0


class Fault:
    """`what` names the fault and its node in the history. A node suffers one fault of each `area` at a time."""

    area: str
    # It begins in a healthy cluster, comes with no other fault until its repair, and must leave a healthy cluster.
    alone = False
    # While it lasts, the other brokers have to accept writes to every partition.
    fails_over = False
    # It always lasts until they do; others only now and then, so that brokers also come back before a failover.
    until_failover = False
    # Its node keeps running. If it is the only fault, it lasts until Millrace accepts writes to every partition.
    is_gray = False
    # It delays writes rather than stops them, so it then also lasts until its node is in no ISR.
    delays_writes = False
    # Between `begin` and `end`, unless it waits for the failover.
    maximum_seconds = math.inf
    # It needs a cluster with or without a separate controller; None for either.
    separate_controller = None
    # Apache Kafka does not recover from it, or has no such tool.
    millrace_only = False
    # The ERROR lines and exit statuses that it may cause on its node.
    errors = ()
    exits = ()
    # Parts of the lines that its node may log during the repair. A fault that has some is followed by a second one.
    repair_steps = ()
    # A partition that it affects.
    partition = "written-0"

    @classmethod
    def is_possible(cls, setup):
        fits_controllers = cls.separate_controller in (None, setup.separate_controller)
        return fits_controllers and not (setup.is_kafka and cls.millrace_only)

    def __init__(self, cluster, victim, chance):
        victim.expect_errors(*self.errors)
        victim.expect_exit(*self.exits)
        self.cluster = cluster
        self.victim = victim
        self.chance = chance
        self.what = f"{type(self).__name__.lower()} of node {self.victim.id}"

    def begin(self):
        raise NotImplementedError

    def end(self):
        raise NotImplementedError

    def has_intact_files(self):
        """Whether the corruption that the metadata does not show is repaired."""
        return True

    def recover(self):
        """After a fault that comes alone, when every node runs again."""
        self.cluster.wait_until(self.has_intact_files, "the files are repaired")


class Kill(Fault):
    """The process is killed, and started again."""

    area = "process"
    fails_over = True

    def begin(self):
        self.was_alive = self.victim.alive()
        self.victim.kill()

    def end(self):
        self.victim.spawn()
        return int(self.was_alive)


class Pause(Fault):
    """The process is suspended."""

    area = "process"
    fails_over = True

    def begin(self):
        os.kill(self.victim.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, self.victim.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        self.cpu_seconds = self.victim.cpu_seconds()

    def end(self):
        was_idle = self.victim.cpu_seconds() == self.cpu_seconds
        os.kill(self.victim.pid, signal.SIGCONT)
        return int(was_idle)


class Stall(Pause):
    """A pause for which the writes of coordinators time out, before the broker is dropped from the ISR."""

    alone = until_failover = True

    @classmethod
    def is_possible(cls, setup):
        return setup.slow_failover

    def end(self):
        time.sleep(2)  # producers begin their next transactions, before the broker handles the delayed requests
        return super().end()


class NetworkPartition(Fault):
    """Packets between some machines are dropped; connections stay open on both sides."""

    area = "network"

    def pairs(self, chance):
        raise NotImplementedError

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.machine = cluster.machine_of[victim.id]
        self.others = [machine for machine in cluster.machine_of.values() if machine != self.machine]
        self.dropped = self.pairs(chance)

    def begin(self):
        self.cluster.network.cut(self.dropped)
        self.cluster.network.send_packet(*self.dropped[0])  # there may be nothing else to drop

    def end(self):
        packets = self.cluster.network.dropped()
        self.cluster.network.heal()
        return packets


def both_ways(one, others):
    return [pair for other in others for pair in ((one, other), (other, one))]


class Isolation(NetworkPartition):
    """A node is partitioned from all others, and half of the time from the clients too."""

    fails_over = True

    def pairs(self, chance):
        clients = [CLIENTS] if chance.random() < 0.5 else []
        self.what += " from the others" + (" and the clients" if clients else "")
        return both_ways(self.machine, self.others + clients)


class Deafness(NetworkPartition):
    """A one-way network partition: a node can send but not receive, or the other way round."""

    is_gray = True

    def pairs(self, chance):
        is_inbound = chance.random() < 0.5
        self.what += ", inbound" if is_inbound else ", outbound"
        return [(other, self.machine) if is_inbound else (self.machine, other) for other in self.others]


class Bridge(NetworkPartition):
    """Two brokers lose each other, and both still have the third: each sees a majority, and no two see the same."""

    is_gray = True

    def pairs(self, chance):
        return both_ways(self.others[-1], [self.others[-2]])


class Clock(Fault):
    """The wall clock of a node jumps, and back in the end."""

    area = "clock"
    fails_over = True
    errors = error_lines.CLOCK_JUMP

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.file = cluster.clocks[self.victim.id]
        self.seconds = chance.choice([-DAY, -60, -2, 2, 60, 3600, 30 * DAY])
        self.what += f" by {self.seconds} s"

    def begin(self):
        self.file.write_text(str(self.seconds))
        os.utime(self.file, (0, 0))
        self.cluster.wait_until(self.was_read, "the node reads its clock")

    def was_read(self):
        return self.file.stat().st_atime > 0

    def end(self):
        was_read = self.was_read()
        self.file.write_text("0")
        return int(was_read)


class Full(Fault):
    """Another file takes all the space on the disk of a node."""

    area = "process"  # it could not be started again
    fails_over = True
    errors = error_lines.FULL_DISK

    def begin(self):
        self.cluster.wait_until_serving(self.victim, STARTUP_SECONDS)
        self.disk = self.cluster.disks[self.victim.id]
        self.filler = self.disk.mount_point / "filler"
        self.was_full = self.cluster.wait_until(self.fill, "the disk is full")

    def fill(self):
        """The node may free some space meanwhile."""
        with self.filler.open("ab") as filler:
            for size in (MIB, 4 * KIB):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, size)
        return self.disk.free_bytes() < FULL_DISK_BYTES

    def end(self):
        empty_durably(self.filler)
        return int(self.was_full)


class Reserve(Fault):
    """The disk of a node falls below its reserve. In a third of the cases that of a second broker does too."""

    area = "process"
    millrace_only = True

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.nodes = [victim]
        if chance.random() < 0.33:
            self.nodes.append(chance.choice(cluster.others(victim)))
            self.what += f" and node {self.nodes[1].id}"

    def begin(self):
        for node in self.nodes:
            self.fill(node)

    def fill(self, node):
        node.expect_errors(*error_lines.FULL_DISK)
        self.cluster.wait_until_serving(node, STARTUP_SECONDS)
        leave_free(node, RESERVE // 2)

        def has_noticed():
            changes = node.log_lines("bytes are free below|produce requests are accepted")
            return changes and "free below" in changes[-1]

        self.cluster.wait_until(has_noticed, f"{node.name} notices the lack of space")

    def end(self):
        for node in self.nodes:
            empty_durably(node.data.with_name("filler"))
        return len(self.nodes)


def empty_durably(filler):
    with filler.open("wb") as emptied:
        os.fsync(emptied.fileno())  # else a power cut may bring it back


class Setting(Fault):
    """An operator changes a setting of the cluster, and takes it back."""

    def change(self, admin, is_set):
        raise NotImplementedError

    def apply(self, is_set):
        def attempt():
            self.change(Admin(self.cluster.others(self.victim)), is_set)
            return 1

        return wait_until(attempt, self.what, self.cluster.limit, retry_on=(AssertionError, OSError))

    def begin(self):
        self.apply(is_set=True)

    def end(self):
        return self.apply(is_set=False)


class Maintenance(Setting):
    """A broker leads only the partitions that no other can."""

    area = "maintenance"
    fails_over = millrace_only = True

    def change(self, admin, is_set):
        admin.alter_brokers({"millrace.maintenance.brokers": self.victim.id if is_set else ""})


class Quota(Setting):
    """All client ids get a low quota."""

    area = "quota"

    def change(self, admin, is_set):
        keys = ("producer_byte_rate", "consumer_byte_rate")
        entry = {
            "entity": [{"entity_type": "client-id", "entity_name": None}],
            "ops": [{"key": key, "value": QUOTA_BYTES_PER_SECOND, "remove": not is_set} for key in keys],
        }
        admin.checked_call("AlterClientQuotas", 1, {"entries": [entry]})


class Power(Fault):
    """A node loses its power, and with it whatever it has not synced."""

    area = "process"
    fails_over = True
    errors = (*error_lines.FAILED_DISK, "acknowledged records of a relaxed topic could not be written")
    exits = (error_lines.FATAL_EXIT,)

    def begin(self):
        self.disk = self.cluster.disks[self.victim.id]
        self.disk.cut_power()
        self.victim.kill()

    def end(self):
        had_effect = self.disk.restore_power()
        self.victim.spawn()
        return int(had_effect)


class Move(Fault):
    """A node's replicas are reassigned to the other brokers, and back."""

    area = "placement"
    fails_over = True

    def begin(self):
        self.cluster.assign_replicas([other.id for other in self.cluster.others(self.victim)])

    def end(self):
        moved = self.cluster.wait_until(self.moved, "replicas have moved")
        self.cluster.assign_replicas(BROKERS)
        return moved

    def moved(self):
        partitions = self.cluster.partitions(self.cluster.others(self.victim)[0])
        return sum(self.victim.id not in partition["replica_nodes"] for partition in partitions.values())


class Dismissal(Fault):
    """A controller is removed from the voters, and added again."""

    area = "quorum"
    fails_over = True
    separate_controller = False

    def begin(self):
        self.remaining_voters = self.cluster.set_voter(self.victim, votes=False)

    def end(self):
        return self.cluster.set_voter(self.victim, votes=True) - self.remaining_voters
