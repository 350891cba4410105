"""The requests of a SASL exchange."""
import abc
from typing import Any

from logins import HASHES, Login, Scram

Fields = dict[str, Any]


class SaslClient(abc.ABC):
    """For a connection. Each method returns the last response of its exchange."""

    @abc.abstractmethod
    def call(self, api: str, version: int, request: Fields) -> Fields:
        """The response to one request."""

    def authenticate(self, login: Login, version: int = 2) -> Fields:
        response = self.call("SaslHandshake", 1, {"mechanism": login.mechanism})
        if response.get("error_code") != 0:
            return response
        if login.mechanism in HASHES:
            return self.scram_exchange(Scram(login), version)
        response = self.send_sasl_message(login.only_message(), version)
        # OAUTHBEARER rejects a token in two steps.
        return self.send_sasl_message(b"\1", version) if response.get("auth_bytes") else response

    def scram_exchange(self, scram: Scram, version: int = 2) -> Fields:
        response = self.send_sasl_message(scram.first, version)
        if response.get("error_code") == 0:
            response = self.send_sasl_message(scram.final(response["auth_bytes"]), version)
            assert response.get("error_code") != 0 or response["auth_bytes"] == scram.signature, "the broker's signature is wrong"
        return response

    def send_sasl_message(self, message: bytes, version: int = 2) -> Fields:
        return self.call("SaslAuthenticate", version, {"auth_bytes": message})
