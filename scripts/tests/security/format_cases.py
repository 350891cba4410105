"""The cases of tokens, JAAS configurations and stores. None has an expected result: Apache Kafka supplies it."""

import dataclasses
import pathlib
from collections.abc import Mapping, Sequence

from logins import Login


@dataclasses.dataclass(frozen=True)
class Client:
    """Authenticates by SASL, or with a PEM file of a key and its chain.
    `stricter` allows Millrace to reject the client although Kafka accepts it, provided that its log has this text."""

    name: str
    credential: Login | pathlib.Path
    stricter: str = ""


@dataclasses.dataclass(frozen=True)
class Listener:
    """`settings` lack the listener's prefix, and `properties` are Java's system properties. `stricter` applies to all
    clients. `lenient` allows Millrace to start with a store that admits no client in Kafka, provided that it logs a
    warning with this text."""

    name: str
    protocol: str
    settings: Mapping[str, object]
    clients: Sequence[Client]
    properties: Mapping[str, str] = dataclasses.field(default_factory=dict)
    stricter: str = ""
    lenient: str = ""


class Files:
    """Gives each content a new file."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory, self.count = directory, 0
        directory.mkdir()

    def write(self, content: str | bytes) -> pathlib.Path:
        self.count += 1
        file = self.directory / f"file-{self.count}"
        file.write_bytes(content.encode() if isinstance(content, str) else content)
        return file
