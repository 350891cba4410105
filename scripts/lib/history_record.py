"""Writes a history in the format of `clients/go/history/operation.go`; any number of threads may share one."""
from __future__ import annotations

import json
import pathlib
import threading
import time

Line = dict[str, object]


class Record:
    def __init__(self, file: pathlib.Path) -> None:
        self.out = file.open("w")
        self.lines = 0
        self.lock = threading.Lock()

    def begin(self, kind: str, **more: object) -> Line:
        return self._write({"client": 0, "phase": "invoke", "kind": kind, **more})

    def finish(self, begun: Line, phase: str = "ok", **more: object) -> None:
        self._write({**begun, "phase": phase, **more})

    def _write(self, line: Line) -> Line:
        with self.lock:
            line = {"op": self.lines, **line, "i": self.lines, "t": time.monotonic_ns()}
            self.lines += 1
            self.out.write(json.dumps(line) + "\n")
            self.out.flush()
        return line
