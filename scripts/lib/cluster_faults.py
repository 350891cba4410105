"""Faults of a running cluster. Each begins, ends, and reports its observed effect; 0 means that the fault had none."""
from __future__ import annotations

import contextlib
import math
import os
import random
import signal
import time

import error_lines
from cluster import Node
from history_setup import Setup
from machines import BROKERS, Machines
from network import CLIENTS
from servers import until

DAY = 24 * 3600


class Fault:
    """`what` names the fault and its node in the history. A node suffers one fault of each `area` at a time."""
    area: str
    # It begins in a healthy cluster, comes with no other fault until its repair, and the cluster has to be healthy again after it.
    alone = False
    # While it lasts, the other brokers have to accept writes to every partition.
    fails_over = False
    # It always lasts until they do; others only now and then, so that brokers also come back before a failover.
    until_failover = False
    # Between `begin` and `end`, unless it waits for the failover.
    maximum_seconds = math.inf
    # It needs a cluster with or without a separate controller; None for either.
    separate_controller: bool | None = None
    # Apache Kafka does not recover from it, or has no such tool.
    millrace_only = False
    # The ERROR lines and exit statuses that it may cause on its node.
    errors: tuple[str, ...] = ()
    exits: tuple[int, ...] = ()
    # Parts of the lines that its node may log during the repair. A fault that has some is followed by a second one.
    repair_steps: tuple[str, ...] = ()
    # A partition that it affects.
    partition = "written-0"

    @classmethod
    def is_possible(cls, setup: Setup) -> bool:
        return cls.separate_controller in (None, setup.separate_controller) and (setup.kind == "millrace" or not cls.millrace_only)

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        victim.expect_errors(*self.errors)
        victim.expect_exit(*self.exits)
        self.cluster = cluster
        self.victim = victim
        self.chance = chance
        self.what = f"{type(self).__name__.lower()} of node {self.victim.node_id}"

    def begin(self) -> None:
        raise NotImplementedError

    def end(self) -> int:
        raise NotImplementedError

    def has_intact_files(self) -> bool:
        """Whether the damage that the metadata does not show is repaired."""
        return True

    def recover(self) -> None:
        """After a fault that comes alone, when every node runs again."""
        until("the files are repaired", self.has_intact_files, self.cluster.limit, self.victim)


class Kill(Fault):
    """The process ends at once, and is started again."""
    area = "process"
    fails_over = True

    def begin(self) -> None:
        self.lived = self.victim.alive()
        self.victim.kill()

    def end(self) -> int:
        self.victim.spawn()
        return int(self.lived)


class Pause(Fault):
    """The process does nothing, and does not notice."""
    area = "process"
    fails_over = True

    def begin(self) -> None:
        os.kill(self.victim.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, self.victim.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        self.used = self.victim.cpu_seconds()

    def end(self) -> int:
        idle = self.victim.cpu_seconds() == self.used
        os.kill(self.victim.pid, signal.SIGCONT)
        return int(idle)


class Stall(Pause):
    """A pause for which the writes of coordinators time out, before the broker is dropped from the ISR."""
    alone = until_failover = True

    @classmethod
    def is_possible(cls, setup: Setup) -> bool:
        return setup.slow_failover

    def end(self) -> int:
        time.sleep(2)  # producers begin their next transactions, before what the broker has held up goes on
        return super().end()


class Cut(Fault):
    """Packets between some machines are dropped; connections stay open on both sides."""
    area = "network"

    def pairs(self, chance: random.Random) -> list[tuple[int, int]]:
        raise NotImplementedError

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        super().__init__(cluster, victim, chance)
        self.machine = cluster.machine_of[victim.node_id]
        self.others = [machine for machine in cluster.machine_of.values() if machine != self.machine]
        self.dropped = self.pairs(chance)

    def begin(self) -> None:
        self.cluster.network.cut(self.dropped)
        self.cluster.network.knock(*self.dropped[0])  # there may be nothing else to drop

    def end(self) -> int:
        met = self.cluster.network.dropped()
        self.cluster.network.cut([])
        return met


def both_ways(one: int, others: list[int]) -> list[tuple[int, int]]:
    return [pair for other in others for pair in ((one, other), (other, one))]


class Isolation(Cut):
    """A node hears no other and is not heard; half of the time the clients lose it too."""
    fails_over = True

    def pairs(self, chance: random.Random) -> list[tuple[int, int]]:
        clients = [CLIENTS] if chance.random() < 0.5 else []
        self.what += " from the others" + (" and the clients" if clients else "")
        return both_ways(self.machine, self.others + clients)


class Deafness(Cut):
    """A one-way network partition: a node can send but not receive, or the other way round."""

    def pairs(self, chance: random.Random) -> list[tuple[int, int]]:
        victim, deaf = self.machine, chance.random() < 0.5
        self.what += "" if deaf else " turned round"
        return [(other, victim) if deaf else (victim, other) for other in self.others]


class Bridge(Cut):
    """Two brokers lose each other, and both still have the third: each sees a majority, and no two see the same."""

    def pairs(self, chance: random.Random) -> list[tuple[int, int]]:
        return both_ways(self.others[-1], [self.others[-2]])


class Clock(Fault):
    """The wall clock of a node jumps, and back in the end."""
    area = "clock"
    fails_over = True
    errors = error_lines.CLOCK_JUMP

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        super().__init__(cluster, victim, chance)
        self.file = cluster.clocks[self.victim.node_id]
        self.seconds = chance.choice([-DAY, -60, -2, 2, 60, 3600, 30 * DAY])
        self.what += f" by {self.seconds} s"

    def begin(self) -> None:
        self.file.write_text(str(self.seconds))
        os.utime(self.file, (0, 0))
        until("the node reads its clock", self.was_read, self.cluster.limit, self.victim)

    def was_read(self) -> bool:
        return self.file.stat().st_atime > 0

    def end(self) -> int:
        was_read = self.was_read()
        self.file.write_text("0")
        return int(was_read)


class Full(Fault):
    """Others take all the space on the disk of a node."""
    area = "process"  # it could not be started again
    fails_over = True
    errors = error_lines.FULL_DISK

    def begin(self) -> None:
        self.victim.wait_until_ready()
        self.disk = self.cluster.disks[self.victim.node_id]
        self.filler = self.disk.mount_point / "filler"
        self.was_full = until("the disk is full", self.fill, self.cluster.limit)

    def fill(self) -> bool:
        """The node may free some space meanwhile."""
        with self.filler.open("ab") as filler:
            for size in (1 << 20, 1 << 12):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, size)
        return self.disk.free_bytes() < 1 << 16

    def end(self) -> int:
        with self.filler.open("wb") as emptied:
            os.fsync(emptied.fileno())  # else a power cut may bring it back
        return int(self.was_full)


class Power(Fault):
    """A node loses its power, and with it whatever it has not synced."""
    area = "process"
    fails_over = True
    errors = error_lines.FAILED_DISK
    exits = (error_lines.FATAL_EXIT,)

    def begin(self) -> None:
        self.disk = self.cluster.disks[self.victim.node_id]
        self.disk.cut_power()
        self.victim.kill()

    def end(self) -> int:
        had_effect = self.disk.restore_power()
        self.victim.spawn()
        return int(had_effect)


class Move(Fault):
    """A node gives its replicas away, and gets them back."""
    area = "placement"
    fails_over = True

    def begin(self) -> None:
        self.cluster.place([number for number in BROKERS if number != self.victim.node_id])

    def end(self) -> int:
        moved = until("replicas have moved", self.moved, self.cluster.limit)
        self.cluster.place(BROKERS)
        return moved

    def moved(self) -> int:
        placed = self.cluster.placed(self.cluster.others(self.victim)[0])
        return sum(self.victim.node_id not in one.replicas for one in placed.values())


class Dismissal(Fault):
    """A controller is removed from the voters, and added again."""
    area = "quorum"
    fails_over = True
    separate_controller = False

    def begin(self) -> None:
        self.left = self.cluster.let_vote(self.victim, votes=False)

    def end(self) -> int:
        return self.cluster.let_vote(self.victim, votes=True) - self.left
