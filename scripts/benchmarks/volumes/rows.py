"""What each row runs, and which rows the page has."""

import dataclasses

from harness import GIB, SlowVolume

FILE_SYSTEMS = ["xfs", "ext4"]
ROUND_TRIP_SECONDS = 0.001
PAUSE_INTERVAL_SECONDS, PAUSE_SECONDS_MAX = 0.25, 0.02
# The names of the figures that the page shows, with their units.
SHARE, RATE, SMALL_P50, COMMIT, SETTLING = "share, %", "MB/s", "small producer's p50, ms", "commit, ms", "settling, s"


@dataclasses.dataclass(frozen=True)
class Row:
    description: str
    # Without one, the brokers write to the machine's own disk.
    volume: SlowVolume | None
    figures: tuple[str, ...] = (SHARE,)
    load: str = "default"
    producers: int = 32
    replicas: int = 3
    shards: int = 4
    has_small_producer: bool = False
    has_pauses: bool = False
    is_kafka: bool = False
    # The limits from the end of the warm-up on.
    changed_volume: SlowVolume | None = None
    warm_up_seconds: int = 10
    seconds: int = 10


def volume(megabytes_per_second: int, iops: int, latency_ms: int = 1) -> SlowVolume:
    return SlowVolume(megabytes_per_second * 10**6, iops, size=32 * GIB, latency_seconds=latency_ms / 1000)


NARROW, HALF_OF_NARROW = volume(30, 6000), volume(15, 3000)
ERRATIC = dataclasses.replace(NARROW, delayed_share=0.05, delay_seconds_max=0.02)
BESIDE_BULK = Row(
    "a small producer beside `large`",
    volume(125, 3000, latency_ms=2),
    (SMALL_P50, SHARE),
    load="large",
    producers=12,
    shards=2,
    has_small_producer=True,
    warm_up_seconds=8,
)
CHANGE = Row("`default`", NARROW, (SETTLING, SHARE), seconds=20)
OWN_DISK = Row("`default`", None, (RATE,), replicas=1, shards=2, seconds=8)
# On a faster volume, two cores would be the limit of Apache Kafka's three JVMs. Its warm-up must reach the limit of
# dirty pages.
COMPARED = Row("`default`", volume(6, 1200), warm_up_seconds=30, seconds=20)

ROWS = {
    "small-1": dataclasses.replace(BESIDE_BULK, replicas=1),
    "small-3": BESIDE_BULK,
    "commit": dataclasses.replace(
        BESIDE_BULK, volume=volume(60, 3000), figures=(COMMIT, SMALL_P50), producers=24, replicas=1, shards=32
    ),
    "default-32": Row("`default`", NARROW),
    "default-96": Row("`default`", NARROW, producers=96),
    "delays": Row("`default`, with random delays", ERRATIC, producers=96, has_pauses=True),
    "few-iops": Row("`default`", volume(30, 720)),
    "one-replica": Row("`default`", NARROW, replicas=1),
    "own-disk-large": dataclasses.replace(
        OWN_DISK, description="`large`", load="large", producers=4, warm_up_seconds=4
    ),
    "own-disk-default": OWN_DISK,
    "halved": dataclasses.replace(CHANGE, description="`default`, limits halved", changed_volume=HALF_OF_NARROW),
    "doubled": dataclasses.replace(
        CHANGE, description="`default`, limits doubled", volume=HALF_OF_NARROW, changed_volume=NARROW
    ),
    "millrace": dataclasses.replace(COMPARED, description="`default` on Millrace"),
    "kafka": dataclasses.replace(COMPARED, description="`default` on Apache Kafka", is_kafka=True),
}
# The rows of the page, with their file systems. The others serve for tuning, with `scripts/benchmark volume-rows`.
PUBLISHED_ROWS = [
    ("small-3", "xfs"),
    ("default-32", "xfs"),
    ("default-32", "ext4"),
    ("default-96", "xfs"),
    ("default-96", "ext4"),
    ("delays", "xfs"),
    ("few-iops", "xfs"),
    ("one-replica", "xfs"),
    ("halved", "xfs"),
    ("millrace", "xfs"),
    ("kafka", "xfs"),
]
