"""A connection that sends any request of the schemas, optionally with TLS and SASL authentication."""
import ssl
import sys
from collections.abc import Callable
from typing import Any

import paths
from logins import Login
from sasl_client import SaslClient
from servers import until

sys.path.append(str(paths.SCRIPTS / "differential"))
import schema
from side import Side

Fields = dict[str, Any]
MESSAGES = schema.load(paths.ROOT / "protocol" / "schemas")
KEYS = {message.name.removesuffix("Request"): key for (kind, key), message in MESSAGES.items() if kind == "request"}
PATIENCE = 60.0  # seconds for what is sure to come


class LoginFailed(RuntimeError):
    pass


class Caller(Side, SaslClient):
    """Connects for its first request, and again after a close. `source` is the loopback address that it comes from."""
    connection: Any

    def __init__(self, port: int, login: Login | None = None, tls: ssl.SSLContext | None = None, source: str = "127.0.0.1") -> None:
        super().__init__(f"port {port}", port, MESSAGES, source)
        self.login, self.tls = login, tls

    def open(self, patience: float) -> None:
        super().open(patience)
        if self.tls:
            self.connection = self.tls.wrap_socket(self.connection, server_hostname="localhost")
        if self.login and (answer := self.authenticate(self.login)).get("error_code") != 0:
            self.close()
            raise LoginFailed(f"{self.name}: {self.login.user} by {self.login.mechanism}: {answer}")

    def call(self, api: str, version: int, request: Fields, patience: float = PATIENCE) -> Fields:
        return self.ask(KEYS[api], version, request, patience)

    def must(self, api: str, version: int, request: Fields) -> Fields:
        """Returns the response, which must have no error."""
        answer = self.call(api, version, request)
        assert not errors(answer), f"{self.name}: {api}: {answer}"
        return answer

    def is_served(self, patience: float = PATIENCE) -> bool:
        try:
            return "brokers" in self.call("Metadata", 1, {"topics": []}, patience)
        except LoginFailed:
            return False


def soon(what: str, check: Callable[[], object]) -> None:
    """Waits for a change that a broker applies almost at once."""
    until(what, check, PATIENCE, pause=0.02)


def errors(answer: object) -> set[int | str]:
    """The error codes anywhere in a response, or the text that stands for a missing one."""
    if isinstance(answer, dict):
        own = {answer[name] for name in ("", "error_code", "partition_error_code", "acknowledge_error_code") if answer.get(name)}
        return own | errors(list(answer.values()))
    return set().union(*map(errors, answer)) if isinstance(answer, list) else set()
