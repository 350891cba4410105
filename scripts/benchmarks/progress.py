"""Keeps the finished parts of a long section, so that a failure or an interruption loses only one part."""

import dataclasses
import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

Result = TypeVar("Result")


@dataclasses.dataclass(frozen=True)
class Progress:
    directory: Path

    def once(self, part: str, measure: Callable[[], Result]) -> Result:
        """Returns the saved result if there is one. It must be serializable as JSON."""
        file = self.directory / f"{part}.json"
        if file.exists():
            print(f"reusing {file}", flush=True)
        else:
            self.directory.mkdir(parents=True, exist_ok=True)
            temporary = file.with_suffix(".tmp")
            temporary.write_text(json.dumps(measure()))
            temporary.replace(file)
        return json.loads(file.read_text())

    def clear(self) -> None:
        shutil.rmtree(self.directory, ignore_errors=True)
