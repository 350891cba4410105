"""The committed results: a file for each part, with the latest result of each case."""

import dataclasses
import json
from pathlib import Path

# It is relative to the root of the repository.
DIRECTORY = "scripts/release_check/results"
PASSED, FAILED, SKIPPED = "passed", "failed", "skipped"


@dataclasses.dataclass(frozen=True)
class Result:
    case: str
    outcome: str
    seconds: float
    date: str
    version: str
    # The hash of the files on which the case depends.
    inputs: str
    # The checksum of the packaged broker, if the part has one.
    binary: str
    # How often the case has failed with these inputs or this broker, so that a later pass does not hide that.
    failures: int


def file_of(root: Path, part: str) -> Path:
    return root / DIRECTORY / f"{part}.jsonl"


def read(*files: Path) -> dict[str, Result]:
    lines = [line for file in files if file.exists() for line in file.read_text().splitlines()]
    results = [Result(**json.loads(line)) for line in lines]
    return {result.case: result for result in sorted(results, key=lambda result: result.date)}


def read_all(root: Path) -> dict[str, Result]:
    return read(*sorted((root / DIRECTORY).glob("*.jsonl")))


def write(file: Path, results: dict[str, Result]) -> None:
    """The file is complete even if the process is killed meanwhile."""
    file.parent.mkdir(parents=True, exist_ok=True)
    temporary = file.with_suffix(".tmp")
    temporary.write_text("".join(json.dumps(vars(results[case])) + "\n" for case in sorted(results)))
    temporary.replace(file)
