"""Faults that destroy data of one broker or need an operator, and the manual's remedies.

Each begins in a healthy cluster and comes alone, and only a `SecondFault` comes before the cluster is healthy again. So every
acknowledged record stays on a replica that the controller knows to be complete, and a correct cluster loses none."""
from __future__ import annotations

import contextlib
import os
import random
import shutil
import signal
import subprocess
import time

import error_lines
import paths
import replica_files
from cluster import Node
from cluster_faults import Fault, Power
from disks import command
from machines import OF_COORDINATORS, Machines
from replicas import log_of
from servers import until

# Partitions that seal a segment every two seconds and never remove a record.
TRANSACTED = [f"transacted-{index}" for index in range(3)]
GROWING = [*(f"written-{index}" for index in range(4)), *TRANSACTED]
# Steps of a repair, in the log of the broker.
DETECTED, WITHDRAWN, REOPENED = "is damaged", "replica cannot serve", "replica is back in service"
RESTARTED = ("loaded cluster metadata", "has been unfenced")
# The exit status of `millrace log verify` and `millrace log repair` when damage remains.
DAMAGED = 3


class OperatorFault(Fault):
    area = "operator"
    alone = True


class ReplicaFault(OperatorFault):
    """Damages one replica, which the broker has to repair."""
    millrace_only = True
    maximum_seconds = 0.0
    errors: tuple[str, ...] = error_lines.CORRUPT_REPLICA
    repair_steps: tuple[str, ...] = (WITHDRAWN, REOPENED)
    candidates = GROWING

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        super().__init__(cluster, victim, chance)
        self.partition = chance.choice(self.candidates)
        self.directory = victim.data / self.partition
        self.what += f": {self.directory.name}"
        of_batch = random.Random(chance.random())  # how many numbers it draws depends on the timing
        self.batch = until("a segment is sealed", lambda: replica_files.sealed_batch(self.directory, of_batch), cluster.limit, victim)
        self.stopped = False

    def damage(self) -> bool:
        """Whether it was seen to take effect."""
        raise NotImplementedError

    def begin(self) -> None:
        if self.stopped:
            self.cluster.stop(self.victim)
        self.damaged = self.damage()
        command("sync", "--file-system", self.victim.data)  # else a power cut may undo it

    def end(self) -> int:
        if self.stopped:
            self.victim.spawn()
        return int(self.damaged)

    def has_intact_files(self) -> bool:
        return self.batch.is_intact()


class UnattendedFault(ReplicaFault):
    """The broker is running or stopped when it happens, and gets no repair."""

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        super().__init__(cluster, victim, chance)
        self.stopped = chance.random() < 0.5
        self.what += " while stopped" if self.stopped else " while running"


class Deletion(UnattendedFault):
    """The directory of a partition is deleted; of a stopped broker, that of a coordinator's partition too."""
    errors = error_lines.DELETED_REPLICA

    def damage(self) -> bool:
        removed = self.cluster.disks[self.victim.node_id].mount_point / "removed"
        self.directory.rename(removed)  # in one step, as a running broker adds files
        had_records = (removed / self.batch.segment.name).exists()
        shutil.rmtree(removed)
        of_coordinator = self.victim.data / f"{self.chance.choice(OF_COORDINATORS)}-{self.chance.randrange(3)}"
        if self.stopped and of_coordinator.exists():
            shutil.rmtree(of_coordinator)
        return had_records


class Corruption(UnattendedFault):
    """One byte of a sealed segment changes."""
    repair_steps = (DETECTED,)

    def damage(self) -> bool:
        with contextlib.nullcontext() if self.stopped else self.victim.frozen():  # else it may be repaired before it is seen
            self.corrupt()
            return not self.batch.is_intact()

    def corrupt(self) -> None:
        self.batch.corrupt()


class Flip(Corruption):
    """One bit of a base offset in a sealed segment changes."""

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        super().__init__(cluster, victim, chance)
        self.bit = chance.randrange(chance.choice([8, 64]))  # a low bit gives an offset that the log has too
        self.what += f", bit {self.bit} of base offset {self.batch.offset}"

    def corrupt(self) -> None:
        self.batch.flip_base_offset(self.bit)


class Indexes(ReplicaFault):
    """Index files of a stopped broker are deleted, in a partition with aborted transactions."""
    repair_steps = ("rebuilt a missing",)
    candidates = TRANSACTED

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        super().__init__(cluster, victim, chance)
        self.stopped = True
        self.pattern = chance.choice(["*.index", "*index", "*index"])
        self.what += f"/{self.pattern}"

    def damage(self) -> bool:
        active = max(self.directory.glob("*.log"))
        files = list(self.directory.glob(self.pattern))
        self.of_sealed_segments = [file for file in files if file.stem < active.stem]
        for file in files:
            file.unlink()
        return bool(self.of_sealed_segments)

    def has_intact_files(self) -> bool:
        """A replica that was replicated again may have other segments."""
        missing = [file for file in self.of_sealed_segments if not file.exists() and file.with_suffix(".log").exists()]
        return not missing and super().has_intact_files()


class Repair(ReplicaFault):
    """A replica of a stopped broker is corrupted, and the operator runs the form of `millrace log repair` that is meant for that."""

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        super().__init__(cluster, victim, chance)
        self.stopped = True
        self.form = chance.choice([self.corrupt_batch, self.lost_directory, self.corrupt_offsets_file, self.corrupt_metadata_file])
        self.what += f" with a {self.form.__name__.replace('_', ' ')}"

    def damage(self) -> bool:
        options = self.form()
        found = self.log_tool("verify", "--partition", self.directory.name) == DAMAGED
        self.log_tool("repair", *options, "--execute")  # it may refuse, and leave the replica to the broker
        return found

    def corrupt_batch(self) -> list[str]:
        self.batch.corrupt()
        return []

    def lost_directory(self) -> list[str]:
        end = replica_files.log_end_offset(self.directory)
        shutil.rmtree(self.directory)
        return ["--partition", self.directory.name, "--log-start-offset", str(end)]

    def corrupt_offsets_file(self) -> list[str]:
        """The operator does not know the log start offset, and gives one that is too high."""
        (self.directory / "partition.offsets").write_text("corrupt\n")
        return ["--partition", self.directory.name, "--log-start-offset", str(replica_files.log_end_offset(self.directory))]

    def corrupt_metadata_file(self) -> list[str]:
        file = self.directory / "partition.metadata"
        topic_id = file.read_text().partition("topic_id: ")[2].split()[0]
        file.write_text("corrupt\n")
        return ["--partition", self.directory.name, f"--topic-id={topic_id}"]

    def log_tool(self, *arguments: str) -> int:
        with self.victim.log.open("ab") as log:
            status = subprocess.run([paths.MILLRACE, "log", *arguments, self.victim.data], stdout=log, stderr=log).returncode
        assert status in (0, DAMAGED), f"millrace log {' '.join(arguments)} ended with status {status}"
        return status


class Failure(Power, OperatorFault):
    """Every access to the only disk of a running broker fails. The operator repairs or replaces the disk, and restarts the broker."""
    area = "operator"
    until_failover = True
    repair_steps = RESTARTED

    def __init__(self, cluster: Machines, victim: Node, chance: random.Random) -> None:
        super().__init__(cluster, victim, chance)
        self.replaced = chance.random() < 0.5
        self.replaces_voter = self.replaced and not cluster.setup.separate_controller
        self.what += "'s disk, which is " + ("replaced" if self.replaced else "repaired")

    def begin(self) -> None:
        self.disk = self.cluster.disks[self.victim.node_id]
        self.disk.cut_power()

    def end(self) -> int:
        self.victim.kill()
        if not self.replaced:
            return super().end()
        had_effect = self.disk.restore_power()
        if self.replaces_voter:
            self.cluster.let_vote(self.victim, votes=False)
        self.cluster.install_disk(self.victim)
        self.victim.spawn()
        return int(had_effect)

    def recover(self) -> None:
        if self.replaces_voter:
            self.cluster.let_vote(self.victim, votes=True)


class Hang(OperatorFault):
    """Every write to the only disk of a broker blocks. When it responds again, the operator restarts the broker."""
    fails_over = until_failover = millrace_only = True
    errors = error_lines.HUNG_DISK
    repair_steps = RESTARTED

    def begin(self) -> None:
        self.disk = self.cluster.disks[self.victim.node_id]
        command("fsfreeze", "--freeze", self.disk.mount_point)
        self.writer = subprocess.Popen(["touch", self.disk.mount_point / "canary"])

    def end(self) -> int:
        was_blocked = self.writer.poll() is None
        command("fsfreeze", "--unfreeze", self.disk.mount_point)
        self.writer.wait()
        time.sleep(0.5)  # for the writes that were blocked
        self.victim.kill()
        self.victim.spawn()
        return int(was_blocked)


class Restore(OperatorFault):
    """A broker goes back to a snapshot of its running file system. With a separate controller all brokers stop for that, in the order
    that leaves the restored one eligible to lead, and it starts first."""
    maximum_seconds = 2.0
    repair_steps = RESTARTED

    def begin(self) -> None:
        self.disk = self.cluster.disks[self.victim.node_id]
        self.snapshot = self.disk.device.with_suffix(".snapshot")
        command("fsfreeze", "--freeze", self.disk.mount_point)
        try:
            command("cp", "--sparse=always", self.disk.device, self.snapshot)
        finally:
            command("fsfreeze", "--unfreeze", self.disk.mount_point)

    def end(self) -> int:
        first, last = self.cluster.others(self.victim)
        if not self.cluster.setup.separate_controller:
            self.cluster.stop(self.victim)
            # A controller forgets votes and records too: the other two have to be a quorum without it first.
            self.cluster.wait_until_out_of_isr(self.victim)
            lost = self.restore()
            self.victim.spawn()
            return lost
        self.cluster.wait_until_healthy()
        for node in (first, self.victim, last):
            self.cluster.stop(node)
        lost = self.restore()
        self.victim.start(self.cluster.limit)
        first.spawn()
        last.spawn()
        return lost

    def restore(self) -> int:
        """Returns how many bytes of segments the broker has lost."""
        before = self.segment_bytes()
        self.disk.unmount()
        self.snapshot.replace(self.disk.device)
        self.disk.mount()
        return max(0, before - self.segment_bytes())

    def segment_bytes(self) -> int:
        return sum(len(batch) for name in GROWING for batch in log_of(self.victim.data / name).values())


class Replacement(OperatorFault):
    """A broker hangs, another process with its id takes over on a new machine, and the first one wakes up. Then the new one is slow while
    another broker dies: records that only the former process has replicated would be lost."""
    separate_controller = True
    maximum_seconds = 0.0
    errors = error_lines.REPLACED_PROCESS
    exits = (error_lines.FATAL_EXIT, -signal.SIGKILL)

    def begin(self) -> None:
        assert self.victim.process
        self.former: subprocess.Popen[bytes] = self.victim.process
        os.kill(self.victim.pid, signal.SIGSTOP)
        self.cluster.wait_until_out_of_isr(self.victim)
        self.cluster.move_to_spare_machine(self.victim)
        self.victim.spawn()

    def end(self) -> int:
        self.cluster.wait_until_healthy()
        was_alive = self.former.poll() is None
        self.former.send_signal(signal.SIGCONT)
        time.sleep(1)
        other = self.chance.choice(self.cluster.others(self.victim))
        with self.victim.frozen():
            time.sleep(1)
            other.kill()
            self.former.kill()
            self.former.wait()
        self.cluster.wait_until_out_of_isr(other)
        other.spawn()
        return int(was_alive)


class Recovery(OperatorFault):
    """Two of three nodes are lost with their disks. The third is in every ISR, and goes on by `millrace cluster recover-quorum`."""
    separate_controller = False
    millrace_only = True
    maximum_seconds = 0.0

    def begin(self) -> None:
        for node in self.cluster.nodes:
            os.kill(node.pid, signal.SIGSTOP)  # all at once, so that none is dropped from an ISR
        for node in self.cluster.nodes:
            node.kill()
        command(paths.MILLRACE, "cluster", "recover-quorum", "--config", self.victim.file, "--execute")

    def end(self) -> int:
        self.victim.start(self.cluster.limit)
        lost = self.cluster.others(self.victim)
        for node in lost:
            self.cluster.install_disk(node)
            node.spawn()
        return int([self.cluster.let_vote(node, votes=True) for node in lost] == [2, 3])
