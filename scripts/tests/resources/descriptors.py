"""A shortage of file descriptors in a running node."""

import contextlib
import resource

STANDARD_STREAMS = 3


@contextlib.contextmanager
def without_descriptors(node):
    """The node keeps its open files and connections, and can open no more."""
    soft, hard = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (STANDARD_STREAMS, hard))
    try:
        yield
    finally:
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (soft, hard))
