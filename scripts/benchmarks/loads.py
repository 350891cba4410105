"""The loads of the benchmarks, as options of `millrace-bench run`."""

import shlex

KEYS = "--keys 'uniform 1000000'"
KIB_RECORDS = "--closed --record-size 1024"
LOADS = {
    "production": "production-throughput",
    "sparse": "production-lz4",
    "transactions": "transactions",
    "default": f"{KIB_RECORDS} --producers 32 --partitions 100 --outstanding 5",
    "large": f"{KIB_RECORDS} --producers 4 --partitions 100 -P batch.size=1000000 -P linger.ms=10",
    "keyed-1000": f"{KIB_RECORDS} {KEYS} --producers 2 --partitions 1000 --outstanding 2000 -P linger.ms=500",
    "tiny": f"--closed --record-size 400 {KEYS} --producers 100 --partitions 96 --outstanding 30 -P linger.ms=0",
}
PARTITIONS = {"production": 48, "transactions": 16, "default": 100, "tiny": 96}


def options_of(load: str) -> list[str]:
    return shlex.split(LOADS[load])
