"""The client side of the SASL mechanisms, and the matching JAAS entries for brokers and Java clients."""
from __future__ import annotations

import base64
import dataclasses
import hashlib
import hmac
import secrets
from collections.abc import Iterable
from typing import Any

PLAIN, SCRAM_256, SCRAM_512, OAUTHBEARER = MECHANISMS = "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"
HASHES = {SCRAM_256: "sha256", SCRAM_512: "sha512"}
MODULES = {PLAIN: "plain.PlainLoginModule", SCRAM_256: "scram.ScramLoginModule", SCRAM_512: "scram.ScramLoginModule",
           OAUTHBEARER: "oauthbearer.OAuthBearerLoginModule"}
ITERATIONS = 4096
# In every password of the tests, so that one search finds any of them.
SECRET_MARK = "hush7Qz"


@dataclasses.dataclass(frozen=True)
class Login:
    """The password of OAUTHBEARER is a web token."""
    mechanism: str
    user: str
    password: str
    is_delegated: bool = False

    @staticmethod
    def of(user: str, mechanism: str = PLAIN) -> Login:
        return Login(mechanism, user, f"{SECRET_MARK}-{user}")

    @staticmethod
    def by_delegation(token: dict[str, Any], mechanism: str = SCRAM_256) -> Login:
        """Credentials from a CreateDelegationToken response."""
        return Login(mechanism, token["token_id"], base64.b64encode(token["hmac"]).decode(), is_delegated=True)

    def only_message(self) -> bytes:
        """Of PLAIN and OAUTHBEARER."""
        return (f"\0{self.user}\0{self.password}" if self.mechanism == PLAIN else f"n,,\1auth=Bearer {self.password}\1\1").encode()

    def jaas(self, users: Iterable[str] = ()) -> str:
        """`users` are those whom a broker lets in by PLAIN."""
        options = {} if self.mechanism == OAUTHBEARER else {"username": self.user, "password": self.password}
        if self.is_delegated:
            options["tokenauth"] = "true"
        if self.mechanism == PLAIN:
            options |= {f"user_{user}": Login.of(user).password for user in users}
        written = "".join(f' {name}="{value}"' for name, value in options.items())
        return f"org.apache.kafka.common.security.{MODULES[self.mechanism]} required{written};"

    def salted(self, salt: bytes, iterations: int) -> bytes:
        return hashlib.pbkdf2_hmac(HASHES[self.mechanism], self.password.encode(), salt, iterations)

    def credential(self) -> dict[str, Any]:
        """As AlterUserScramCredentials takes it."""
        salt = hashlib.sha256(self.user.encode()).digest()
        return {"name": self.user, "mechanism": list(HASHES).index(self.mechanism) + 1, "iterations": ITERATIONS, "salt": salt,
                "salted_password": self.salted(salt, ITERATIONS)}


class Scram:
    """One exchange: `first`, then `final` for the broker's challenge; the broker's last word has to be `signature`."""

    def __init__(self, login: Login, header: str = "n,,") -> None:
        self.login, self.header = login, header
        self.nonce = secrets.token_hex(12)
        name = login.user.replace("=", "=3D").replace(",", "=2C")
        self.bare = f"n={name},r={self.nonce}" + (",tokenauth=true" if login.is_delegated else "")
        self.first = (header + self.bare).encode()
        self.signature = b""

    def final(self, challenge: bytes, before_nonce: str = "") -> bytes:
        digest = HASHES[self.login.mechanism]
        fields = dict(field.split("=", 1) for field in challenge.decode().split(","))
        salted = self.login.salted(base64.b64decode(fields["s"]), int(fields["i"]))
        front = f"c={base64.b64encode(self.header.encode()).decode()},r={before_nonce}{fields['r']}".encode()
        signed = b",".join([self.bare.encode(), challenge, front])
        key = hmac.digest(salted, b"Client Key", digest)
        mask = hmac.digest(hashlib.new(digest, key).digest(), signed, digest)
        self.signature = b"v=" + base64.b64encode(hmac.digest(hmac.digest(salted, b"Server Key", digest), signed, digest))
        return front + b",p=" + base64.b64encode(bytes(left ^ right for left, right in zip(key, mask, strict=True)))
