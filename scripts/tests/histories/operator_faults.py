"""Faults that destroy data of one broker or need an operator, and the manual's remedies.

Each begins in a healthy cluster, and only a `SecondFault` comes before the cluster is healthy again. So every
acknowledged record stays on a replica that the controller knows to be complete, and a correct cluster loses none."""

import contextlib
import os
import random
import shutil
import signal
import subprocess
import time

import error_lines
import paths
from harness import millrace, replica_files, run
from harness.segments import log_of
from tests.histories.cluster_faults import Fault, Power
from tests.histories.machines import COORDINATOR_TOPICS

# Partitions that seal a segment every two seconds and never remove a record.
TRANSACTED = [f"transacted-{index}" for index in range(3)]
GROWING = [*(f"written-{index}" for index in range(4)), *TRANSACTED]
# Steps of a repair, in the log of the broker.
DETECTED, WITHDRAWN, REOPENED = "is damaged", "replica cannot serve", "replica is back in service"
RESTARTED = ("loaded cluster metadata", "has been unfenced")
# The exit status of `millrace log verify` and `millrace log repair` when corruption remains.
CORRUPT = 3


class OperatorFault(Fault):
    area = "operator"
    alone = True


class ReplicaFault(OperatorFault):
    """Corrupts or deletes files of one replica, which the broker has to repair."""

    millrace_only = True
    maximum_seconds = 0.0
    errors = error_lines.CORRUPT_REPLICA
    repair_steps = (WITHDRAWN, REOPENED)
    candidates = GROWING

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.partition = chance.choice(self.candidates)
        self.directory = victim.data / self.partition
        self.what += f": {self.directory.name}"
        batch_chance = random.Random(chance.random())  # how many numbers it draws depends on the timing
        self.batch = cluster.wait_until(
            lambda: replica_files.sealed_batch(self.directory, batch_chance), "a segment is sealed"
        )
        self.stopped = False

    def inject(self):
        """Whether it was seen to take effect."""
        raise NotImplementedError

    def begin(self):
        if self.stopped:
            self.cluster.stop(self.victim)
        self.had_effect = self.inject()
        run("sync", "--file-system", self.victim.data)  # else a power cut may undo it

    def end(self):
        if self.stopped:
            self.victim.spawn()
        return int(self.had_effect)

    def has_intact_files(self):
        return self.batch.is_intact()


class UnattendedFault(ReplicaFault):
    """The broker is running or stopped when it happens, and gets no repair."""

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.stopped = chance.random() < 0.5
        self.what += " while stopped" if self.stopped else " while running"


class Deletion(UnattendedFault):
    """The directory of a partition is deleted; of a stopped broker, that of a coordinator's partition too."""

    errors = error_lines.DELETED_REPLICA

    def inject(self):
        removed = self.cluster.disks[self.victim.id].mount_point / "removed"
        self.directory.rename(removed)  # in one step, as a running broker adds files
        had_records = (removed / self.batch.segment.name).exists()
        shutil.rmtree(removed)
        coordinator_replica = self.victim.data / f"{self.chance.choice(COORDINATOR_TOPICS)}-{self.chance.randrange(3)}"
        if self.stopped and coordinator_replica.exists():
            shutil.rmtree(coordinator_replica)
        return had_records


class Corruption(UnattendedFault):
    """One byte of a sealed segment changes."""

    repair_steps = (DETECTED,)

    def inject(self):
        # A running broker could repair it before it is seen.
        with contextlib.nullcontext() if self.stopped else self.victim.paused():
            self.corrupt()
            return not self.batch.is_intact()

    def corrupt(self):
        self.batch.corrupt()


class Flip(Corruption):
    """One bit of a base offset in a sealed segment changes."""

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.bit = chance.randrange(chance.choice([8, 64]))  # a low bit gives an offset that the log has too
        self.what += f", bit {self.bit} of base offset {self.batch.offset}"

    def corrupt(self):
        self.batch.flip_base_offset(self.bit)


class Indexes(ReplicaFault):
    """Index files of a stopped broker are deleted, in a partition with aborted transactions."""

    repair_steps = ("rebuilt a missing",)
    candidates = TRANSACTED

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.stopped = True
        self.pattern = chance.choice(["*.index", "*index", "*index"])
        self.what += f"/{self.pattern}"

    def inject(self):
        active = max(self.directory.glob("*.log"))
        files = list(self.directory.glob(self.pattern))
        self.sealed_indexes = [file for file in files if file.stem < active.stem]
        for file in files:
            file.unlink()
        return bool(self.sealed_indexes)

    def has_intact_files(self):
        """A replica that was replicated again may have other segments."""
        missing = [file for file in self.sealed_indexes if not file.exists() and file.with_suffix(".log").exists()]
        return not missing and super().has_intact_files()


class Repair(ReplicaFault):
    """A replica of a stopped broker is corrupted, and the operator runs the matching form of `millrace log repair`."""

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.stopped = True
        self.form = chance.choice(
            [self.corrupt_batch, self.lost_directory, self.corrupt_offsets_file, self.corrupt_metadata_file]
        )
        self.what += f" with a {self.form.__name__.replace('_', ' ')}"

    def inject(self):
        options = self.form()
        found = self.log_tool("verify", "--partition", self.directory.name) == CORRUPT
        self.log_tool("repair", *options, "--execute")  # it may refuse, and leave the replica to the broker
        return found

    def corrupt_batch(self):
        self.batch.corrupt()
        return []

    def lost_directory(self):
        end = replica_files.log_end_offset(self.directory)
        shutil.rmtree(self.directory)
        return ["--partition", self.directory.name, "--log-start-offset", str(end)]

    def corrupt_offsets_file(self):
        """The operator does not know the log start offset, and gives one that is too high."""
        (self.directory / "partition.offsets").write_text("corrupt\n")
        end = replica_files.log_end_offset(self.directory)
        return ["--partition", self.directory.name, "--log-start-offset", str(end)]

    def corrupt_metadata_file(self):
        file = self.directory / "partition.metadata"
        topic_id = file.read_text().partition("topic_id: ")[2].split()[0]
        file.write_text("corrupt\n")
        return ["--partition", self.directory.name, f"--topic-id={topic_id}"]

    def log_tool(self, *arguments):
        with self.victim.log.open("ab") as log:
            command = [paths.MILLRACE, "log", *arguments, self.victim.data]
            status = subprocess.run(command, stdout=log, stderr=log).returncode
        assert status in (0, CORRUPT), f"millrace log {' '.join(arguments)} ended with status {status}"
        return status


class Failure(Power, OperatorFault):
    """Every access to the only disk of a broker fails. The operator repairs or replaces it, and restarts the broker."""

    area = "operator"
    until_failover = True
    repair_steps = RESTARTED

    def __init__(self, cluster, victim, chance):
        super().__init__(cluster, victim, chance)
        self.replaced = chance.random() < 0.5
        self.replaces_voter = self.replaced and not cluster.setup.separate_controller
        self.what += "'s disk, which is " + ("replaced" if self.replaced else "repaired")

    def begin(self):
        self.disk = self.cluster.disks[self.victim.id]
        self.disk.cut_power()

    def end(self):
        self.victim.kill()
        if not self.replaced:
            return super().end()
        had_effect = self.disk.restore_power()
        if self.replaces_voter:
            self.cluster.set_voter(self.victim, votes=False)
        self.cluster.install_disk(self.victim)
        self.victim.spawn()
        return int(had_effect)

    def recover(self):
        if self.replaces_voter:
            self.cluster.set_voter(self.victim, votes=True)


class Hang(OperatorFault):
    """Every write to the only disk of a broker blocks. When it responds again, the operator restarts the broker."""

    fails_over = until_failover = millrace_only = True
    errors = error_lines.HUNG_DISK
    repair_steps = RESTARTED

    def begin(self):
        self.disk = self.cluster.disks[self.victim.id]
        run("fsfreeze", "--freeze", self.disk.mount_point)
        self.writer = subprocess.Popen(["touch", self.disk.mount_point / "canary"])

    def end(self):
        was_blocked = self.writer.poll() is None
        run("fsfreeze", "--unfreeze", self.disk.mount_point)
        self.writer.wait()
        time.sleep(0.5)  # for the writes that were blocked
        self.victim.kill()
        self.victim.spawn()
        return int(was_blocked)


class Restore(OperatorFault):
    """A broker goes back to a snapshot of its running file system. With a separate controller all brokers stop for
    that, in the order that leaves the restored one eligible to lead, and it starts first."""

    maximum_seconds = 2.0
    repair_steps = RESTARTED

    def begin(self):
        self.disk = self.cluster.disks[self.victim.id]
        self.snapshot = self.disk.mount_point.with_name("snapshot")
        run("fsfreeze", "--freeze", self.disk.mount_point)
        try:
            run("cp", "--sparse=always", self.disk.device, self.snapshot)
        finally:
            run("fsfreeze", "--unfreeze", self.disk.mount_point)

    def end(self):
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
        self.victim.spawn()
        self.cluster.wait_until_serving(self.victim, self.cluster.limit)
        first.spawn()
        last.spawn()
        return lost

    def restore(self):
        """Returns how many bytes of segments the broker has lost."""
        before = self.segment_bytes()
        self.disk.unmount()
        if self.cluster.setup.slow_volumes:
            run("dd", f"if={self.snapshot}", f"of={self.disk.device}", "bs=1M", "conv=notrunc")
            self.snapshot.unlink()
        else:
            self.snapshot.replace(self.disk.device)
        self.disk.mount()
        return max(0, before - self.segment_bytes())

    def segment_bytes(self):
        """In an early snapshot a replica may have no directory yet."""
        replicas = [replica for name in GROWING for replica in self.victim.data.glob(name)]
        return sum(len(batch) for replica in replicas for batch in log_of(replica).values())


class Replacement(OperatorFault):
    """A broker hangs, another process with its id takes over on a new machine, and the first one wakes up. Then the
    new one is slow while another broker dies: records that only the former process has replicated would be lost."""

    separate_controller = True
    maximum_seconds = 0.0
    errors = error_lines.REPLACED_PROCESS
    exits = (error_lines.FATAL_EXIT, -signal.SIGKILL)

    def begin(self):
        self.former = self.victim.process
        os.kill(self.victim.pid, signal.SIGSTOP)
        self.cluster.wait_until_out_of_isr(self.victim)
        self.cluster.move_to_spare_machine(self.victim)
        self.victim.spawn()

    def end(self):
        self.cluster.wait_until_healthy()
        was_alive = self.former.poll() is None
        self.former.send_signal(signal.SIGCONT)
        time.sleep(1)
        other = self.chance.choice(self.cluster.others(self.victim))
        with self.victim.paused():
            time.sleep(1)
            other.kill()
            self.former.kill()
            self.former.wait()
        self.cluster.wait_until_out_of_isr(other)
        other.spawn()
        return int(was_alive)


class Recovery(OperatorFault):
    """Two of three nodes are lost with their disks. The third is in every ISR, and continues after `recover-quorum`."""

    separate_controller = False
    millrace_only = True
    maximum_seconds = 0.0

    def begin(self):
        for node in self.cluster.nodes:
            os.kill(node.pid, signal.SIGSTOP)  # all at once, so that none is dropped from an ISR
        for node in self.cluster.nodes:
            node.kill()
        millrace("cluster", "recover-quorum", "--config", self.victim.write_settings(), "--execute")

    def end(self):
        self.victim.spawn()
        self.cluster.wait_until_serving(self.victim, self.cluster.limit)
        lost = self.cluster.others(self.victim)
        for node in lost:
            self.cluster.install_disk(node)
            node.spawn()
        return int([self.cluster.set_voter(node, votes=True) for node in lost] == [2, 3])
