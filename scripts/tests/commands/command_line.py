"""Runs `millrace` as a user with a home directory of their own, through pipes or on a terminal."""

import contextlib
import json
import os
import pathlib
import pty
import select
import shlex
import subprocess
import termios
from typing import Any

import paths
from harness import TIMEOUT, wait_until


class CommandLine:
    """`options` are appended to every command. Each must name its brokers, by those options or by a profile."""

    def __init__(self, home: pathlib.Path, options: str = "", **variables: str) -> None:
        self.home = home
        self.options = options
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(home), **variables}

    def with_options(self, options: str, **variables: str) -> CommandLine:
        return CommandLine(self.home, options, **variables)

    def command(self, line: str) -> list[str]:
        return [str(paths.MILLRACE), *shlex.split(f"{line} {self.options}")]

    def attempt(
        self, line: str, data: str | bytes = b"", status: int | None = None
    ) -> subprocess.CompletedProcess[bytes]:
        given = data.encode() if isinstance(data, str) else data
        result = subprocess.run(
            self.command(line), input=given, capture_output=True, env=self.environment, cwd=self.home, timeout=TIMEOUT
        )
        assert status in (None, result.returncode), result
        return result

    def run(self, line: str, data: str | bytes = b"") -> str:
        return self.attempt(line, data, status=0).stdout.decode()

    def rows(self, line: str) -> list[dict[str, Any]]:
        return json_lines(self.run(f"{line} --json"))

    def column(self, line: str, name: str) -> list[Any]:
        return [row[name] for row in self.rows(line)]

    def fails(self, line: str, *texts: str, data: str | bytes = b"", status: int = 1) -> bytes:
        """Each of the texts must be in the error message once. Returns what was printed nevertheless."""
        result = self.attempt(line, data, status)
        for text in texts:
            assert result.stderr.decode().count(text) == 1, result
        return result.stdout

    def create(self, topic: str, options: str = "") -> None:
        self.run(f"topic create {topic} {options}")
        wait_until(lambda: b'"end":0' in self.attempt(f"topic describe {topic} --json").stdout, f"{topic} has leaders")

    def on_terminal(self, line: str, *passwords: str) -> str:
        """What a terminal shows. Each password is typed at a prompt, once the echo is off."""
        terminal, device = pty.openpty()
        shown = b""
        with subprocess.Popen(
            ["setsid", "--ctty", "--wait", *self.command(line)],
            stdin=device,
            stdout=device,
            stderr=device,
            env=self.environment,
        ) as process:
            os.close(device)
            try:
                for number, password in enumerate(passwords, 1):
                    while shown.count(b": ") < number:
                        shown += read(terminal)
                    wait_until(lambda: not termios.tcgetattr(terminal)[3] & termios.ECHO, "the echo is off")
                    os.write(terminal, f"{password}\n".encode())
                with contextlib.suppress(OSError):  # the end of a terminal's output
                    while True:
                        shown += read(terminal)
                assert process.wait(TIMEOUT) == 0, shown
            finally:
                process.kill()
                os.close(terminal)
        return shown.decode().replace("\r\n", "\n")


def read(terminal: int) -> bytes:
    assert select.select([terminal], [], [], TIMEOUT)[0], "the command neither prints nor ends"
    return os.read(terminal, 4096)


def json_lines(printed: str | bytes) -> list[dict[str, Any]]:
    # str.splitlines would also split at the separators of Unicode.
    lines = (printed.encode() if isinstance(printed, str) else printed).splitlines()
    return [json.loads(line) for line in lines]
