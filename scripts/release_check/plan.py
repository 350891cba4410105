"""What the release check passes to the pytest in its clone."""

import dataclasses
import json
from pathlib import Path
from typing import Self


@dataclasses.dataclass(frozen=True)
class Plan:
    results_file: str
    version: str
    binary: str
    # The hash of the inputs of each case that is to run.
    inputs: dict[str, str]
    # The wall-clock time by which each of them must have started.
    start_before: dict[str, float]

    @classmethod
    def read(cls, file: Path) -> Self:
        return cls(**json.loads(file.read_text()))

    def write(self, file: Path) -> None:
        file.write_text(json.dumps(vars(self)))
