"""Builds JSON web keys and signed tokens, including malformed ones."""

import hmac
import json
import time
from collections.abc import Mapping

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa, utils

from web_tokens import AUDIENCE, ISSUER, encoded

type Key = rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey | ed448.Ed448PrivateKey | bytes
Members = Mapping[str, object]
# The value of a member that is left out; None is JSON's null.
ABSENT = object()
HASHES: dict[str, hashes.HashAlgorithm] = {"256": hashes.SHA256(), "384": hashes.SHA384(), "512": hashes.SHA512()}
HOUR = 3600


def to_json(members: Members) -> str:
    return json.dumps({name: value for name, value in members.items() if value is not ABSENT})


def number(value: int, width: int = 0) -> str:
    return encoded(value.to_bytes(width or (value.bit_length() + 7) // 8))


def jwk(key: Key, **members: object) -> dict[str, object]:
    public: dict[str, object]
    if isinstance(key, bytes):
        public = {"kty": "oct", "k": encoded(key)}
    elif isinstance(key, rsa.RSAPrivateKey):
        public = {"kty": "RSA", "n": number(key.public_key().public_numbers().n), "e": "AQAB"}
    elif isinstance(key, ec.EllipticCurvePrivateKey):
        point, width = key.public_key().public_numbers(), (key.key_size + 7) // 8
        public = {"kty": "EC", "crv": f"P-{key.key_size}", "x": number(point.x, width), "y": number(point.y, width)}
    else:
        curve = "Ed25519" if isinstance(key, ed25519.Ed25519PrivateKey) else "Ed448"
        public = {"kty": "OKP", "crv": curve, "x": encoded(key.public_key().public_bytes_raw())}
    return {name: value for name, value in (public | members).items() if value is not ABSENT}


def signature(key: Key, algorithm: str, content: bytes) -> bytes:
    digest = HASHES.get(algorithm[2:], hashes.SHA256())
    if isinstance(key, bytes):
        return hmac.digest(key, content, digest.name)
    if isinstance(key, rsa.RSAPrivateKey):
        scheme = (
            padding.PSS(padding.MGF1(digest), digest.digest_size) if algorithm.startswith("PS") else padding.PKCS1v15()
        )
        return key.sign(content, scheme, digest)
    if isinstance(key, ec.EllipticCurvePrivateKey):
        halves = utils.decode_dss_signature(key.sign(content, ec.ECDSA(digest)))
        return b"".join(half.to_bytes((key.key_size + 7) // 8) for half in halves)
    return key.sign(content)


def claims(changes: Members | None = None) -> str:
    now = int(time.time())
    return to_json(
        {"sub": "alice", "iss": ISSUER, "aud": AUDIENCE, "iat": now - 1, "exp": now + HOUR, **(changes or {})}
    )


class Signer:
    def __init__(self, key: Key, algorithm: str = "RS256", kid: object = "main") -> None:
        self.key, self.algorithm, self.kid = key, algorithm, kid

    def header(self, changes: Members | None = None) -> str:
        return to_json({"alg": self.algorithm, "kid": self.kid, **(changes or {})})

    def token(self, payload: str | None = None, header: Members | None = None) -> str:
        return self.of_json(self.header(header), claims() if payload is None else payload)

    def of_json(self, header: str, payload: str) -> str:
        return self.of_parts(encoded(header.encode()), encoded(payload.encode(errors="surrogateescape")))

    def of_parts(self, header: str, payload: str) -> str:
        return f"{header}.{payload}.{encoded(signature(self.key, self.algorithm, f'{header}.{payload}'.encode()))}"


def key_set(*keys: object) -> str:
    return json.dumps({"keys": keys})
