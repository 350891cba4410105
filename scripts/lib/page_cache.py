"""Makes the next read of a file come from the disk."""

import os
from pathlib import Path


def evict(directory: Path) -> None:
    """Drops the segments of a log directory from the page cache, as far as they are written back."""
    for path in directory.glob("*/*.log"):
        with path.open("rb") as segment:
            os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
