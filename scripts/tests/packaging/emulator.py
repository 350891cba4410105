"""An emulated machine without a network. It has a kernel of Debian, cgroup v2, and a script of guests/ to run."""

import json
import re
from pathlib import Path

import paths
from harness import run

GUESTS = Path(__file__).with_name("guests")
ARM64_LIBRARIES = Path("/usr/aarch64-linux-gnu/lib")
EMULATOR_SECONDS = 800


class Guest:
    """The files in `root` become its root directory, and those in `disk_files` its directory /ext4."""

    def __init__(self, directory):
        self.directory, self.disk = directory, directory / "disk"
        self.root, self.disk_files = directory / "root", directory / "disk-files"
        self.root.mkdir()
        self.disk_files.mkdir()

    def boot(self, script, version, *programs):
        binaries = [paths.MILLRACE, paths.BENCH, *programs]
        run("install", "-Ds", "-t", self.root / "bin", *binaries)
        needed = run("ldd", *binaries, status=None).stdout
        # The guest's loader searches only the default directories, and a compiler may keep its libraries elsewhere.
        run("install", "-Dt", self.root / "lib", *set(re.findall(r"=> (/\S+) \(0x", needed)))
        run("cp", "--parents", *set(re.findall(r"(?m)^\s+(/\S+) \(0x", needed)), self.root)
        return self._run(script, paths.SYSTEMS, version, "ttyS0", "qemu-system-x86_64 -cpu Westmere")

    def boot_arm64(self, script, package):
        run("dpkg-deb", "--extract", package, self.root)
        names = ("ld-linux-aarch64.so.1", "libc.so.6", "libm.so.6", "libgcc_s.so.1")
        run("install", "-Dt", self.root / "lib", *(ARM64_LIBRARIES / name for name in names))
        emulator = "qemu-system-aarch64 -machine virt -cpu neoverse-n1"
        return self._run(script, paths.CACHE / "arm64/debian", "6.1", "ttyAMA0", emulator)

    def _run(self, script, system, version, terminal, emulator):
        """Returns the output of the console. The script must end, and the kernel must kill nothing."""
        ram_disk, log = self.directory / "initrd", self.directory / "console.log"
        run("install", "-Dt", self.root / "bin", system / "unpacked/bin/busybox")
        run("install", GUESTS / "init", self.root)
        run("install", GUESTS / script, self.root / "test")
        run("sh", "-c", 'find . | cpio -o -H newc >"$0"', ram_disk, directory=self.root)
        run("mkfs.ext4", "-q", "-F", "-O", "^orphan_file", "-d", self.disk_files, self.disk, "8G")
        [kernel] = system.glob(f"unpacked/boot/vmlinuz-{version}.*")
        machine = f"{emulator} -display none -no-reboot -nic none -smp 2 -m 3072".split()
        linux = ["-kernel", kernel, "-initrd", ram_disk, "-append", f"console={terminal} loglevel=1 panic=-1"]
        drive = f"file={self.disk},format=raw,if=none,id=disk,cache=unsafe"
        devices = ["-serial", f"file:{log}", "-drive", drive, "-device", "nvme,serial=1,drive=disk"]
        run(*machine, *linux, *devices, timeout=EMULATOR_SECONDS)
        console = log.read_text(errors="replace")
        expect(console, "oom_kill 0", "all done")
        return console


def expect(console, *patterns):
    for pattern in patterns:
        assert re.search(pattern, console), f"{pattern} is not in: {console[-4000:]}"


def expect_complete_loads(console, count):
    accounts = [json.loads(report)["account"] for report in re.findall(r"(?m)^report (\{.*\})", console)]
    assert len(accounts) == count, console[-4000:]
    for account in accounts:
        assert account["is_complete"] and account["acked"] > 0 and account["lost"] == 0, account
