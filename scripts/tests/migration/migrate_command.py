"""The commands of deploy/docs/migration.md, and nodes that start with the files that those print."""

import json
import os
import shlex
import time
from pathlib import Path

import paths
from harness import BROKER, KIB, MIB, Node, json_rows, millrace, run, wait_until
from harness.cluster import DEFAULT_SHARDS
from process import Process

COMMAND_TIMEOUT = 300
POLL_SECONDS = 0.5  # each poll is a process


class Operator:
    """Runs `millrace` commands against the cluster."""

    def __init__(self, cluster, client_config=None, name="operator"):
        self.directory = cluster.directory
        self.bootstrap = cluster.bootstrap
        self._file = cluster.directory / f"{name}.properties"
        self._file.write_text("".join(f"{key}={value}\n" for key, value in (client_config or {}).items()))

    def command(self, *arguments):
        return [paths.MILLRACE, *arguments, "--bootstrap-server", self.bootstrap, "--command-config", self._file]

    def run(self, *arguments, data="", status=0):
        return run(*self.command(*arguments), data=data, status=status, timeout=COMMAND_TIMEOUT)

    def rows(self, *arguments, status=0):
        return json_rows(self.run(*arguments, "--json", status=status))

    def migrate_error(self, *arguments):
        """The one line with which `millrace migrate` fails."""
        error = self.run("migrate", *arguments, status=1).stderr
        assert error.count("\n") == 1, error
        return error

    def status(self, kind):
        return [row for row in self.rows("cluster", "status", status=None) if row["kind"] == kind]

    def moving_partitions(self):
        return self.status("cluster")[0]["moving"]

    def wait_until_healthy(self):
        def is_healthy():
            return self.run("cluster", "status", status=None).returncode == 0

        wait_until(is_healthy, "the cluster is healthy", COMMAND_TIMEOUT, POLL_SECONDS)

    def wait_for_voter(self, node):
        began = time.monotonic()

        def has_caught_up():
            elapsed_ms = 1000 * (time.monotonic() - began)  # the last fetch of its predecessor does not count
            voters = [row for row in self.status("controller") if row["state"] in ("leader", "follower")]
            return any(row["id"] == node.id and row["lag"] == 0 and row["silent_ms"] < elapsed_ms for row in voters)

        wait_until(has_caught_up, f"voter {node.id} has caught up", COMMAND_TIMEOUT, POLL_SECONDS)

    def throttles(self):
        """The throttle configs of all topics and brokers, by resource and name."""
        resources = [("topic", row["topic"]) for row in self.rows("topic", "list")]
        resources += [("broker", row["id"]) for row in self.status("broker") if row["state"] == "serving"]
        configs = [(name, row) for kind, name in resources for row in self.rows("config", "get", kind, name)]
        return {(name, row["setting"]): row["value"] for name, row in configs if ".throttled." in row["setting"]}

    def wait_for_throttles(self, expected):
        """Brokers apply a change a moment after the controller has accepted it."""

        def check():
            if (found := self.throttles()) != expected:
                raise LookupError(found)
            return True

        wait_until(check, f"the throttles are {expected}", retry_on=(LookupError,))

    def fill(self, topic, size):
        """Writes records of 1 KiB, and returns them in sorted order."""
        records = [f"{number:08}{os.urandom(508).hex()}" for number in range(size // KIB)]
        self.run("produce", topic, data="\n".join(records) + "\n")
        return records

    def read(self, topic, count, *options):
        return [row["value"] for row in self.rows("consume", topic, "--count", count, *options)]

    def read_all(self, topic):
        """In sorted order."""
        count = sum(row["end"] - row["start"] for row in self.rows("topic", "describe", topic))
        return sorted(self.read(topic, count))


class BackgroundRun(Process):
    """`migrate run`, whose output is read while it runs. The end of the `with` block kills it."""

    def __init__(self, operator, *options):
        super().__init__("migrate run", operator.directory / f"run-{time.monotonic_ns()}.log")
        self._command = operator.command("migrate", "run", "--json", *options)

    def __enter__(self):
        self.spawn()
        return self

    def __exit__(self, *_):
        self.kill()
        print(self.log_tail())

    def command(self):
        return self._command

    def wait_for(self, kind, matches):
        def is_reported():
            was_running = self.alive()
            rows = [json.loads(line) for line in self.log.read_text().split("\n")[:-1] if line.startswith("{")]
            found = any(row["kind"] == kind and matches(row) for row in rows)
            assert found or was_running, f"the command has ended without that {kind}"
            return found

        wait_until(is_reported, f"the command reports that {kind}", COMMAND_TIMEOUT)

    def output_at_end(self):
        wait_until(lambda: not self.alive(), "the command ends", COMMAND_TIMEOUT)
        return self.log.read_text()


class PrintedNode(Node):
    """Starts with the file that `migrate check` has printed for it, and with its own addresses and directory."""

    def configure_from(self, report, hidden=None):
        """`hidden` has the values that Kafka does not reveal."""
        printed = printed_files(report)[f"{self.roles}-{self.id}.properties"]
        self._text, self._file_name, self._format_command = printed["text"], printed["file"], printed["format_command"]
        for name, value in (hidden or {}).items():
            assert f"\n#{name}=\n" in self._text, f"{name} is not listed as hidden:\n{self._text}"
            self._text = self._text.replace(f"\n#{name}=\n", f"\n{name}={value}\n")
        self.settings |= {
            "log.dirs": self.data,
            "millrace.shards": DEFAULT_SHARDS,
            "millrace.pin.cores": False,
            "millrace.journal.bytes": 8 * MIB,
            "millrace.http.listener": self.http_address,
        }
        if self.roles == BROKER:
            self._listen_on(f"{next(iter(self.listeners))}://{self.address}")
        elif self.id != printed["replaces"]:
            self._listen_on(f"CONTROLLER://{self.controller_address}")

    def format_empty_directories(self):
        if not self.is_formatted():
            millrace(*shlex.split(self._format_command.replace(self._file_name, self.write_settings()))[1:])

    def write_settings(self):
        """The later line of a setting applies."""
        file = Path(super().write_settings())
        file.write_text(self._text + file.read_text())
        return str(file)

    def _listen_on(self, listener):
        self.settings |= {"listeners": listener, "advertised.listeners": listener}


def printed_files(report):
    return {row["file"]: row for row in report if row["kind"] == "properties"}


def findings(report, level, subject):
    """Their details, as one text."""
    rows = [row for row in report if row["kind"] == "finding"]
    return "\n".join(row["detail"] for row in rows if (row["level"], row["subject"]) == (level, subject))
