"""The binaries of earlier releases of Millrace."""

from pathlib import Path

import paths


def binary_of(commit: str) -> Path:
    """Where `scripts/install-old-release COMMIT` puts it."""
    return paths.CACHE / "old-release" / commit / "millrace"
