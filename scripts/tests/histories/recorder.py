"""Writes a history in the format of clients/go/history/operation.go."""

import json
import threading
import time


class Recorder:
    """Any number of threads may share one."""

    def __init__(self, file):
        self._output = file.open("w")
        self._lines = 0
        self._lock = threading.Lock()

    def begin(self, kind, **fields):
        return self._write({"client": 0, "phase": "invoke", "kind": kind, **fields})

    def finish(self, begun, phase="ok", **fields):
        self._write({**begun, "phase": phase, **fields})

    def close(self):
        self._output.close()

    def _write(self, line):
        with self._lock:
            line = {"op": self._lines, **line, "i": self._lines, "t": time.monotonic_ns()}
            self._lines += 1
            self._output.write(json.dumps(line) + "\n")
            self._output.flush()
        return line
