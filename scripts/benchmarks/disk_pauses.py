"""Keeps the end of one run from delaying the next. A deleted topic frees disk blocks and memory, and a virtual machine
that returns them to its host can pause its disk for that."""

import os
import tempfile
import time

import paths

PAUSE_SECONDS, WRITE_INTERVAL_SECONDS = 0.05, 0.01
# Linux reports free pages to the host every 2 s.
SECONDS_WITHOUT_PAUSE = 3
TIMEOUT_SECONDS = 90


def wait_until_over() -> bool:
    """Returns False if the pauses go on until the timeout."""
    began = last_pause = time.monotonic()
    with tempfile.TemporaryFile(dir=paths.SCRATCH) as file:
        while (write_began := time.monotonic()) < last_pause + SECONDS_WITHOUT_PAUSE:
            if write_began > began + TIMEOUT_SECONDS:
                return False
            os.pwritev(file.fileno(), [b"0"], 0, os.RWF_DSYNC)
            if time.monotonic() > write_began + PAUSE_SECONDS:
                last_pause = time.monotonic()
            time.sleep(WRITE_INTERVAL_SECONDS)
    return True
