"""`millrace check --disk` finds a disk's limits and leaves nothing behind; `tune` writes files for the next boot."""

import json
import os
import shutil
import subprocess

import pytest

import paths
from harness import GIB, MIB, TIMEOUT, Disk, Limits, wait_until
from skips import Skipped, mount_namespace

BYTES_PER_SECOND, IOPS = 8_000_000, 300
HEADER = "# Written by `millrace tune --persist`, which replaces this file.\n"


def check_disk(node, *options):
    return [*node.launcher(), str(paths.MILLRACE), "check", "--disk", "--data", str(node.data.parent), *options]


def run(command, status=0):
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT)
    assert result.returncode == status, result
    return result


def figures(result):
    return {row["figure"]: row["value"] for row in map(json.loads, result.stdout.splitlines())}


# A busy machine may not reach the limits, so only the long run has a close lower bound.
@pytest.mark.long
@pytest.mark.parametrize(("seconds", "share_min"), [(1, 0.1), pytest.param(3, 0.8, marks=[pytest.mark.alone])])
def test_the_limits_of_a_disk_are_found(cluster, seconds, share_min):
    node = cluster.add(limits=Limits(disk=Disk(BYTES_PER_SECOND, IOPS, size=GIB)))
    result = run(check_disk(node, "--file-mib", "16", "--seconds", str(seconds), "--json"))
    found = figures(result)
    for direction in ("write", "read"):
        assert share_min < found[f"{direction} bandwidth"] * 1e6 / BYTES_PER_SECOND < 1.3, found
        assert share_min < found[f"{direction} IOPS"] / IOPS < 1.3, found
    assert found["shards"] == 1
    assert 0 < found["sync latency p50"] <= found["sync latency p99"]
    assert found["small batches"] <= found["default batches"] <= found["large batches"] == found["write bandwidth"]
    assert "warning" not in result.stderr
    assert os.listdir(node.data.parent) == ["lost+found"]


def test_a_measurement_spares_the_disk_and_its_broker(cluster):
    [node] = cluster.start(shards=1, limits=Limits(disk=Disk(BYTES_PER_SECOND, size=2 * GIB)))
    mount = node.data.parent
    free = shutil.disk_usage(mount).free
    refused = run(check_disk(node, "--file-mib", str(free // MIB - 300)), status=1)
    assert "would leave less than 512.0 MiB free" in refused.stderr

    with subprocess.Popen(check_disk(node, "--seconds", "60"), stderr=subprocess.PIPE, text=True) as command:
        try:
            assert command.stderr and f"a broker runs in {node.data}" in command.stderr.readline()
            assert shutil.disk_usage(mount).free < free - GIB // 2
        finally:
            command.kill()
    assert sorted(os.listdir(mount)) == ["data", "lost+found"]
    wait_until(lambda: shutil.disk_usage(mount).free > free - GIB // 2, "the space is free again")


@pytest.fixture
def on_mock_kernel(tmp_path):
    """Runs `millrace` where files stand in for /sys and /proc/sys."""
    try:
        launcher = mount_namespace()
    except Skipped as reason:
        pytest.skip(str(reason))
    device, core = tmp_path.stat().st_dev, min(os.sched_getaffinity(0))
    for path, text in {
        "proc/vm/swappiness": "60",
        "proc/net/core/somaxconn": "65535",
        "proc/net/ipv4/tcp_max_syn_backlog": "128",
        "proc/net/ipv4/tcp_wmem": "4096\t16384\t4194304",
        "proc/net/ipv4/tcp_rmem": "4096\t131072\t6291456",
        f"sys/devices/system/cpu/cpu{core}/cpufreq/scaling_governor": "powersave",
        "sys/devices/system/clocksource/clocksource0/current_clocksource": "hpet",
        "sys/devices/system/clocksource/clocksource0/available_clocksource": "tsc hpet",
        "sys/devices/nvme1n1/queue/scheduler": "[mq-deadline] none",
        "sys/devices/nvme1n1/queue/rotational": "0",
        "sys/devices/nvme1n1/wwid": "eui.0123",
        "sys/devices/nvme1n1/nvme1n1p1/partition": "1",
    }.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(f"{text}\n")
    link = tmp_path / f"sys/dev/block/{os.major(device)}:{os.minor(device)}"
    link.parent.mkdir(parents=True)
    link.symlink_to("../../devices/nvme1n1/nvme1n1p1")
    script = 'mount --bind "$0/sys" /sys && mount --bind "$0/proc" /proc/sys && exec "$@"'
    prefix = [*launcher, "sh", "-c", script, tmp_path, paths.MILLRACE]
    return lambda *words, status=0: run([*prefix, *words, "--data", tmp_path], status)


def test_tuning_is_written_as_files_for_the_next_boot(on_mock_kernel, tmp_path):
    def persisted(root):
        on_mock_kernel("tune", "--persist", "--root", root)
        return {str(file.relative_to(root)): file.read_text() for file in root.rglob("*") if file.is_file()}

    files = persisted(tmp_path / "root")
    assert files == {
        "etc/sysctl.d/60-millrace.conf": HEADER
        + "vm.swappiness = 1\nnet.core.somaxconn = 65535\nnet.ipv4.tcp_max_syn_backlog = 4096\n"
        + "net.ipv4.tcp_wmem = 4096 16384 33554432\nnet.ipv4.tcp_rmem = 4096 131072 33554432\n",
        "etc/tmpfiles.d/millrace-tuning.conf": HEADER
        + f"w /sys/devices/system/cpu/cpu{min(os.sched_getaffinity(0))}/cpufreq/scaling_governor - - - - performance\n"
        + "w /sys/devices/system/clocksource/clocksource0/current_clocksource - - - - tsc\n",
        "etc/udev/rules.d/90-millrace-nvme1n1.rules": HEADER
        + 'ACTION=="add|change", SUBSYSTEM=="block", ENV{DEVTYPE}=="disk", ATTRS{wwid}=="eui.0123", '
        + 'ATTR{queue/scheduler}="none"\n',
    }
    assert (tmp_path / "proc/vm/swappiness").read_text() == "60\n"

    on_mock_kernel("tune", "--apply")
    assert (tmp_path / "proc/net/ipv4/tcp_wmem").read_text() == "4096 16384 33554432"
    (tmp_path / "sys/devices/nvme1n1/queue/scheduler").write_text("mq-deadline [none]\n")
    assert persisted(tmp_path / "root") == files

    failed = on_mock_kernel("tune", "--persist", "--root", tmp_path / "proc/vm/swappiness", status=1)
    assert "Not a directory" in failed.stdout
    obstacle = tmp_path / "blocked/etc/sysctl.d/60-millrace.conf"
    obstacle.mkdir(parents=True)
    on_mock_kernel("tune", "--persist", "--root", tmp_path / "blocked", status=1)
    assert list(obstacle.parent.iterdir()) == [obstacle]


def test_each_recommendation_has_its_own_reason(on_mock_kernel):
    rows = map(json.loads, on_mock_kernel("check", "--json", status=3).stdout.splitlines())
    advice = {row["check"]: row["advice"] for row in rows}
    assert "all clients connect at once" in advice["tcp_max_syn_backlog"]
    assert "4096 16384 33554432" in advice["tcp_wmem"]
    assert advice["somaxconn"] is None
