"""Valid and invalid record sets for Produce v0 to v2."""

import itertools
import struct

from kafka.record.default_records import DefaultRecordBatchBuilder

from harness import MIB
from harness.message_sets import CODECS, LOG_APPEND_TIME, framed, message, wrapper

ZSTD = 4


def record_batch(timestamp: int, codec: int = 0) -> bytes:
    builder = DefaultRecordBatchBuilder(2, codec, False, -1, -1, -1, MIB)
    builder.append(0, timestamp, b"key", b"batch" * 100, [])
    return bytes(builder.build())


def valid_sets(now: int) -> list[bytes]:
    sets = []
    for magic, codec in itertools.product((0, 1), CODECS):
        fields = [(b"key", codec.encode()), (None, b"no-key"), (b"no-value", None), (b"", b"")]
        # Some clients number all inner messages 0.
        inner = b"".join(message(magic, key, value, 0, now - index) for index, (key, value) in enumerate(fields))
        large = b"".join(message(magic, b"%d" % index, b"x" * 300, index, now) for index in range(1000))
        sets += [wrapper(magic, codec, inner), wrapper(magic, codec, large, 999)]
    return [*sets, b"", record_batch(now), record_batch(now, ZSTD)]


def invalid_sets(now: int) -> dict[str, bytes]:
    """Each is sent to a compacted topic that limits the size and the timestamps."""
    sets: dict[str, bytes] = {}
    for magic in (0, 1):
        one, other = message(magic, b"key", b"value", 0, now), message(1 - magic, b"key", b"value", 0, now)
        gzipped = wrapper(magic, "gzip", one)
        flipped = one[:-1] + b"!"
        too_small = framed(bytes([magic]) + bytes(8))
        cases = {
            "size below the minimum": too_small,
            "size 0": bytes(12),
            "negative size": one[:8] + struct.pack(">i", -1) + one[12:],
            "size below the minimum after a message": one + too_small,
            "inner size below the minimum": wrapper(magic, "gzip", too_small),
            "key beyond the message": framed(one[16:-16] + struct.pack(">i", 1000) + one[-12:]),
            "wrong CRC": flipped,
            "wrong inner CRC": wrapper(magic, "gzip", flipped),
            "nested wrapper": wrapper(magic, "gzip", gzipped),
            "empty wrapper": wrapper(magic, "gzip", b""),
            "wrapper with a null value": message(magic, None, None, attributes=CODECS["gzip"]),
            "two wrappers": gzipped + gzipped,
            "wrapper after a message": one + gzipped,
            "mixed magic": one + other,
            "mixed inner magic": wrapper(magic, "gzip", other),
            "batch after a message": one + record_batch(now),
            "message after a batch": record_batch(now) + one,
            "zstd": message(magic, None, b"any", attributes=ZSTD),
            "unknown codec": message(magic, None, b"any", attributes=7),
            "no key": message(magic, None, b"value", 0, now),
            "no inner key": wrapper(magic, "lz4", message(magic, None, b"value", 0, now)),
            "large message": message(magic, b"key", bytes(200_000), 0, now),
            "large set": message(magic, b"key", bytes(1000), 0, now) * 200,
        }
        cases |= {
            f"malformed {codec}": message(magic, None, b"\xff" * 30, attributes=CODECS[codec])
            for codec in ("gzip", "snappy", "lz4")
        }
        sets |= {f"v{magic}: {name}": records for name, records in cases.items()}
    three = b"".join(message(1, b"key", b"value", offset, now) for offset in range(3))
    return sets | {
        "magic 3": message(3, b"key", b"value"),
        "v1: size below the minimum of v1": framed(b"\1" + bytes(11)),
        "v1: wrapper offset below the last inner one": wrapper(1, "gzip", three, 1),
        "v1: timestamp in the future": message(1, b"key", b"value", 0, now + 10**9),
        "v1: LogAppendTime": message(1, b"key", b"value", 0, -1, LOG_APPEND_TIME),
    }
