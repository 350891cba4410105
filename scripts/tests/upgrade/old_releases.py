"""The earlier releases, and the data directories of theirs that archives/ holds."""

import dataclasses
from pathlib import Path

ARCHIVE_DIRECTORY = Path(__file__).parent / "archives"
# In every archive: records in PLAIN, of which GROUP has consumed half, and a committed transaction in TRANSACTIONAL.
PLAIN, TRANSACTIONAL, GROUP = "plain", "transactional", "readers"
PLAIN_VALUES = [f"value {number}" for number in range(1000)]
TRANSACTIONAL_VALUES = [str(number) for number in range(10)]
HALF = len(PLAIN_VALUES) // 2
TOPIC_CONFIGS = {"retention.ms": "-1"}


@dataclasses.dataclass(frozen=True)
class Archive:
    """The files of one node that the build of `commit` has written, until it was killed."""

    format: int
    layout: str
    commit: str
    has_controller_listener: bool = True
    log_dirs: tuple[str, ...] = ("data",)
    is_tiered: bool = False

    def __str__(self):
        return f"format-{self.format}-{self.layout}"

    @property
    def file(self):
        return ARCHIVE_DIRECTORY / f"{self}.tar.xz"

    def settings(self, directory):
        """Of the node that has the archive's files in this directory."""
        return {"log.dirs": ",".join(str(directory / name) for name in self.log_dirs), **self.tiering(directory)}

    def tiering(self, directory):
        if not self.is_tiered:
            return {}
        return {
            "remote.log.storage.system.enable": True,
            "remote.log.metadata.topic.num.partitions": 1,
            "remote.log.metadata.topic.replication.factor": 1,
            "remote.log.metadata.topic.min.isr": 1,
            "rsm.config.storage.backend.class": "FileSystemStorage",
            "rsm.config.storage.root": directory / "bucket",
        }


ARCHIVES = [
    Archive(1, "standalone", "6b101ee", has_controller_listener=False),
    Archive(2, "controller", "b992135"),
    Archive(3, "two-log-dirs", "b992135", log_dirs=("data", "data-2")),
    Archive(3, "tiered", "b992135", is_tiered=True),
    Archive(4, "standalone", "582ec24", has_controller_listener=False),
    Archive(4, "tiered-two-log-dirs", "582ec24", log_dirs=("data", "data-2"), is_tiered=True),
]


def format_text(number):
    """The content of `format.version`."""
    return f"Millrace data directory\nformat: {number}\n"
