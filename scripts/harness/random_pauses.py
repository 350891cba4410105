"""Short pauses at random times, as a node suffers them on an overloaded machine."""

import os
import random
import signal
import time

from harness.node import Node
from harness.waiting import Background


def random_pauses(node: Node, mean_interval_seconds: float, pause_seconds_max: float) -> Background:
    """For a `with` block, during which the node must keep running."""

    def pause_once() -> None:
        time.sleep(random.expovariate(1 / mean_interval_seconds))
        # `node.paused` would wait for every thread to stop, which can take longer than the pause.
        os.kill(node.pid, signal.SIGSTOP)
        time.sleep(random.uniform(0, pause_seconds_max))
        os.kill(node.pid, signal.SIGCONT)

    return Background(pause_once)
