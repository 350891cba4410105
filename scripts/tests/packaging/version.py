"""The version of this source, which everything that is released must have."""

import tomllib

import paths

VERSION = tomllib.loads((paths.ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
# What `--version` prints, by program.
VERSION_LINES = {program: f"{program} {VERSION}\n" for program in ("millrace", "millrace-bench")}
