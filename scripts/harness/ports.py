"""The ports of one test process. The first ones are left to scripts, which count from `paths.FIRST_PORT`."""

import collections
import contextlib

import paths

PORTS_PER_PROCESS = 1000
PORTS_OF_SCRIPTS = 200

# A port is reused as late as possible, since a client of an earlier test may still connect to it.
_free = collections.deque(range(paths.FIRST_PORT + PORTS_OF_SCRIPTS, paths.FIRST_PORT + PORTS_PER_PROCESS))


def reserve(cleanup: contextlib.ExitStack) -> int:
    port = _free.popleft()
    cleanup.callback(_free.append, port)
    return port
