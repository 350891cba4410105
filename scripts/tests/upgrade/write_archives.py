"""Writes the archives that are missing: `scripts/tests/run scripts/tests/upgrade/write_archives.py`.

For a new format, first add it to ARCHIVES in old_releases.py, with a commit that writes it. That commit is built."""

import tarfile

import pytest
from confluent_kafka import Producer

import paths
from harness import TIMEOUT, kcat, wait_until
from harness.commands import run_script
from tests.upgrade.group import Member
from tests.upgrade.old_releases import (
    ARCHIVES,
    GROUP,
    HALF,
    PLAIN,
    PLAIN_VALUES,
    TOPIC_CONFIGS,
    TRANSACTIONAL,
    TRANSACTIONAL_VALUES,
    format_text,
)

EAGER_TIERING = {
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 100,
    "remote.log.manager.task.interval.ms": 100,
}
# The builds that have written the archives up to this format also format their directories.
LAST_SELF_FORMATTING = 4
TIERED_CONFIGS = {"remote.storage.enable": True, "local.retention.ms": 1}
WITHOUT_CONTROLLER_LISTENER = dict.fromkeys(["process.roles", "controller.listener.names", "controller.quorum.voters"])


def commit_transaction(cluster):
    producer = Producer(cluster.client_config() | {"transactional.id": "writer"})
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
    for value in TRANSACTIONAL_VALUES:
        producer.produce(TRANSACTIONAL, value)
    producer.commit_transaction(TIMEOUT)
    producer.close()


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("archive", [archive for archive in ARCHIVES if not archive.file.exists()], ids=str)
def test_write(cluster, archive):
    """Records from before the restart are in segments or in the remote tier, and later ones only in the journal."""
    binary = paths.CACHE / "old-release" / archive.commit / "millrace"
    if not binary.exists():
        run_script(paths.SCRIPTS / "install-old-release", archive.commit)
    files = cluster.directory / "files"
    (files / "bucket" if archive.is_tiered else files).mkdir(parents=True)
    node = cluster.add(settings=archive.settings(files) | EAGER_TIERING | {"cluster.id": None})
    node.binary = binary
    node.is_formatted_at_start = archive.format > LAST_SELF_FORMATTING
    if not archive.has_controller_listener:
        node.settings |= WITHOUT_CONTROLLER_LISTENER | {"listeners": f"PLAINTEXT://{node.address}"}
    cluster.start(shards=1, dynamic_quorum=archive.has_controller_listener)

    cluster.admin.create_topic(PLAIN, configs=TOPIC_CONFIGS | (TIERED_CONFIGS if archive.is_tiered else {}))
    cluster.admin.create_topic(TRANSACTIONAL, configs=TOPIC_CONFIGS)
    kcat.produce(node, PLAIN, PLAIN_VALUES[:HALF], "-z", "lz4")
    with Member(cluster, GROUP, PLAIN) as member:
        assert member.read(HALF) == PLAIN_VALUES[:HALF]
    if archive.is_tiered:
        wait_until(lambda: list(files.glob("bucket/**/*.log")), "a segment is in the remote tier")
        wait_until(lambda: not list(files.glob(f"*/{PLAIN}-0/{0:020}.log")), "its local copy is deleted")
        cluster.admin.alter_topic(PLAIN, {"local.retention.ms": -2})
    node.restart()
    kcat.produce(node, PLAIN, PLAIN_VALUES[HALF:], "-z", "lz4")
    commit_transaction(cluster)
    node.kill()

    assert (files / "data/format.version").read_text() == format_text(archive.format)
    with tarfile.open(archive.file, "w:xz") as written:
        for directory in sorted(files.iterdir()):
            written.add(directory, directory.name)
