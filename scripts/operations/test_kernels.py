"""Boots Debian's oldest kernels that Millrace promises to run on, in an emulator; `guest` says what is done there."""
import functools
import json
import pathlib
import re

import paths
from node_access import output
from servers import Servers, main
from skips import skip_script_without

UNPACKED = paths.SYSTEMS / "unpacked"


def boot(version: str, servers: Servers) -> str:
    root, disk, ram_disk = (servers.directory / name for name in ("root", "disk", "initrd"))
    binaries = [paths.MILLRACE, paths.MILLRACE.with_name("millrace-bench")]
    output("install", "-Ds", "-t", root / "bin", *binaries, UNPACKED / "bin/busybox")
    output("install", pathlib.Path(__file__).with_name("guest"), root / "init")
    output("cp", "--parents", *set(re.findall(r"(/\S+) \(0x", output("ldd", *binaries))), root)
    output("sh", "-c", 'cd "$0" && find . | cpio -o -H newc >"$1"', root, ram_disk)
    output("mkfs.ext4", "-q", "-F", "-O", "^orphan_file", disk, "4G")
    (kernel,) = UNPACKED.glob(f"boot/vmlinuz-{version}.*")
    said = output("qemu-system-x86_64", "-nographic", "-no-reboot", "-nic", "none", "-cpu", "Westmere", "-smp", 2, "-m", 1536,
                  "-kernel", kernel, "-initrd", ram_disk, "-append", "console=ttyS0 loglevel=1 panic=-1",
                  "-drive", f"file={disk},format=raw,if=none,id=disk,cache=unsafe", "-device", "nvme,serial=1,drive=disk", seconds=420)
    (servers.directory / "console.log").write_text(said)
    reports = [json.loads(it)["account"] for it in re.findall(r"(?m)^report (\{.*\})", said)]
    assert len(reports) == 2 and "all done" in said, said[-4000:]
    assert all(it["is_complete"] and it["acked"] > 0 and it["lost"] == 0 for it in reports), reports
    for told in (r"io +io_uring", r"io +epoll", r"shards +1,", r"tmpfs: no direct I/O", r"millrace.tail.bytes\W+33554432", r"oom_kill 0"):
        assert re.search(told, said), f"{told} is not in: {said[-4000:]}"
    counts = " and ".join(str(it["acked"]) for it in reports)
    return f"{kernel.name}, 512 MiB and one core, killed under load: none of {counts} records is lost"


skip_script_without("disks qemu", "qemu-system-x86_64", "cpio", "mkfs.ext4")
main(__doc__, {version: functools.partial(boot, version) for version in ("5.10", "6.1")})
