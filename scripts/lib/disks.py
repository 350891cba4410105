"""File systems in a file, mounted through a loop device: what a test does to them stays there."""
import os
import subprocess
import time

from broker import fresh_directory

os.environ["PATH"] += ":/usr/sbin:/sbin"


class Disk:
    """A file system in `work`; on the given device, or in a sparse file of `size`."""

    def __init__(self, work, kind="ext4", size="4G", device=None, options=()):
        self.device, self.options = device, []
        if device is None:
            self.options = ["-o", "loop"]
            self.device = work / "disk.img"
            command("truncate", "-s", size, self.device)
        self.mount_point = work / "mount"
        self.mount_point.mkdir()
        command(f"mkfs.{kind}", "-q", *options, self.device)
        self.mount()
        self.directory = self.mount_point / "data"

    def mount(self):
        command("mount", *self.options, self.device, self.mount_point)

    def unmount(self):
        """Returns when the file system has ended. Whoever still holds it, as a process that is being killed may, keeps it alive behind the
        unmounting, and what is mounted next is the same again."""
        for _ in range(100):
            if subprocess.run(["umount", self.mount_point], capture_output=True).returncode == 0:
                return self._wait_for_end()
            time.sleep(0.1)
        command("umount", self.mount_point)

    def _wait_for_end(self):
        deadline = time.monotonic() + 60
        while self.options and command("losetup", "--associated", self.device):
            if time.monotonic() > deadline:
                raise RuntimeError(f"{self.device} is unmounted, but a process or another mount namespace still holds it")
            time.sleep(0.1)

    def free_bytes(self):
        found = os.statvfs(self.mount_point)
        return found.f_bavail * found.f_bsize

    def cut_power(self):
        """Shuts the file system down, which throws away what it has not been asked to sync. Meanwhile a file grows: see `restore_power`."""
        self.canary = self.mount_point / "canary"
        canary = os.open(self.canary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        self.written = os.write(canary, b"x" * 4096)
        cut = subprocess.Popen(["xfs_io", "-x", "-c", "shutdown", self.mount_point])
        try:
            while cut.poll() is None:
                self.written += os.write(canary, b"x" * 4096)
                time.sleep(0.0001)
        except OSError:  # the file system is shut down
            pass
        os.close(canary)
        if cut.wait() != 0:
            raise RuntimeError("the file system was not shut down")

    def restore_power(self) -> bool:
        """Mounts the file system again, and returns whether a power cut discards unsynced data. A node's `syncfs` can come between the
        file's last write and the shutdown, so a whole file is tried again with a cut of the idle disk."""
        if self._is_canary_short_after_remount():
            return True
        self.cut_power()
        return self._is_canary_short_after_remount()

    def _is_canary_short_after_remount(self) -> bool:
        self.unmount()
        self.mount()
        lost = not self.canary.exists() or self.canary.stat().st_size < self.written
        self.canary.unlink(missing_ok=True)
        command("sync", "--file-system", self.mount_point)
        return lost


def command(*words):
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, words))}: {done.stderr.strip()}")
    return done.stdout


def missing():
    """Why no loop-mounted file system is to be had here, or None."""
    if os.geteuid() != 0:
        return "mounting needs root"
    try:
        Disk(fresh_directory("disk-probe"), size="16M").unmount()
        return None
    except (RuntimeError, OSError) as failure:
        return str(failure)
