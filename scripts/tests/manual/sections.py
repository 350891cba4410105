"""Reads the commands and settings that the manual prints."""

import re

import paths


def blocks(heading, page="recovery.md", manual=paths.ROOT / "deploy/docs"):
    """The indented blocks of a section."""
    section = (manual / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]
    return re.findall(r"(?m)(?:^    .*\n)+", section)
