"""The file with the accepted counts of each load."""

import json
import math
from pathlib import Path

import paths
from benchmarks.counts.comparison import TOLERANCES, Counts

COMMITTED_BASELINE = paths.ROOT / "bench/counts.json"


def read_baseline(file: Path) -> dict[str, Counts]:
    """A missing file has no loads. Raises ValueError for an invalid one."""
    saved = json.loads(file.read_bytes()) if file.exists() else {}
    if not isinstance(saved, dict):
        raise ValueError("it is not a JSON object")
    for name, counts in saved.items():
        has_parts = isinstance(counts, dict) and set(counts) == set(Counts._fields)
        if not has_parts or not all(map(_has_only_numbers, counts.values())):
            raise ValueError(f"'{name}' must have figures and functions, each with a number")
        if unknown := sorted(counts["figures"].keys() - TOLERANCES.keys()):
            raise ValueError(f"'{name}' has the unknown figure '{unknown[0]}'")
    return {name: Counts(**counts) for name, counts in saved.items()}


def save_counts(file: Path, load: str, counts: Counts) -> None:
    baseline = read_baseline(file) | {load: counts}
    incomplete = file.with_name(f"{file.name}.incomplete")
    incomplete.write_text(json.dumps({name: baseline[name]._asdict() for name in sorted(baseline)}, indent=1) + "\n")
    incomplete.replace(file)


def _has_only_numbers(part: object) -> bool:
    return isinstance(part, dict) and all(
        isinstance(value, int | float) and math.isfinite(value) for value in part.values()
    )
