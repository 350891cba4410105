"""The p99 of producers while a history is copied to the store and read back, in turn with runs without that.

The store and the reader stand for other machines: they run when a core is idle. --store-in-memory takes the store off the brokers' disk."""
import argparse
import collections
import statistics
import subprocess
import sys
import time

import disks
import paths
from caller import Caller
from ledger import VALUE_BYTES
from load import bench
from servers import Servers, until
from tables import spread
from tiers import EARLIEST_LOCAL, TIERED, Store, alter, create, offset

LOAD = ["--partitions", "16", "--producers", "2", "--consumers", "0", "--rate", "10k", "--warm-up", "1s", "--duration", "5s"]
IDLE = ["chrt", "--idle", "0"]


def measure(servers: Servers, options: argparse.Namespace) -> None:
    store, figures = Store(servers), collections.defaultdict(list)
    store.launcher = IDLE
    broker = servers.broker(settings=store.start().settings | {"remote.log.manager.copy.max.bytes.per.second": options.rate * 1_000_000})
    admin, count = Caller(broker.port), options.megabytes * 1_000_000 // VALUE_BYTES

    def p99() -> float:
        return bench(broker, "run", *LOAD)["latency_us"]["response"]["p99"] / 1000

    for run in range(options.runs):
        topic, copying, reading = f"history-{run}", [], []
        assert not create(admin, topic, {"segment.bytes": 50_000_000})
        subprocess.run(["sh", "-c", 'yes "$0" | head -n "$1" | kcat -P -b "$2" -t "$3" -X queue.buffering.max.kbytes=50000',
                        "x" * VALUE_BYTES, str(count), broker.bootstrap, topic], check=True)
        subprocess.run(["sync"], check=True)
        figures["p99 ms alone"].append(statistics.median(p99() for _ in range(3)))
        assert not alter(admin, topic, TIERED)
        began = time.monotonic()
        while offset(admin, topic, EARLIEST_LOCAL) < count - 11_000:
            copying.append(p99())
        copied = time.monotonic()
        command = [*IDLE, sys.executable, f"{paths.SCRIPTS}/lib/steady_reader.py", str(broker.port), topic, "1", str(options.rate)]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as reader:
            while reader.poll() is None:
                reading.append(p99())
        assert reader.returncode == 0
        for name, found, seconds in (("copying", copying, copied - began), ("reading", reading, time.monotonic() - copied)):
            figures[f"p99 ms while {name}"].append(statistics.median(found))
            figures[f"MB/s {name}"].append(options.megabytes / seconds)
        admin.must("DeleteTopics", 5, {"topic_names": [topic], "timeout_ms": 30_000})
        until("the store is empty", lambda: not store.objects(), 300)
        disks.command("find", store.bucket.parent / ".minio.sys/tmp/.trash", "-ignore_readdir_race", "-type", "f", "-delete")
    for name, found in sorted(figures.items()):
        print(f"{name}: {spread(found)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kind", default="millrace", choices=["millrace", "kafka"])
    parser.add_argument("--store-in-memory", action="store_true")
    for name, default in (("runs", 5), ("shards", 1), ("megabytes", 5000), ("rate", 100)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    with Servers("compare-tiers", options) as servers:
        if options.store_in_memory:
            disks.command("mount", "--mkdir", "-t", "tmpfs", "store", servers.directory / "store")
        try:
            measure(servers, options)
        finally:
            if options.store_in_memory:
                disks.command("umount", "--lazy", servers.directory / "store")


main()
