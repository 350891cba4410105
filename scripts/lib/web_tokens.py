"""JSON Web Tokens for OAUTHBEARER, signed by OpenSSL, and the JWKS that a broker validates them with."""
import base64
import json
import pathlib
import subprocess
import time

ISSUER, AUDIENCE = "test-issuer", "brokers"
LIFE_SECONDS = 3600
VALIDATOR = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
COORDINATE = 32  # bytes, on the curve P-256


class Issuer:
    """One key, for RS256, PS256, ES256 or their like; `key_set` is a file that has it alone."""

    def __init__(self, directory: pathlib.Path, key_id: str = "first", algorithm: str = "RS256") -> None:
        self.key_id, self.algorithm = key_id, algorithm
        self.key = str(directory / f"issuer-{key_id}.key")
        if algorithm == "ES256":
            _openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", self.key)
            point = _openssl("pkey", "-in", self.key, "-pubout", "-outform", "DER")[-2 * COORDINATE:]
            numbers = {"kty": "EC", "crv": "P-256", "x": encoded(point[:COORDINATE]), "y": encoded(point[COORDINATE:])}
        else:
            _openssl("genrsa", "-out", self.key, "2048")
            modulus = _openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().partition("=")[2]
            numbers = {"kty": "RSA", "n": encoded(bytes.fromhex(modulus)), "e": "AQAB"}
        self.public = {"kid": key_id, "use": "sig", "alg": algorithm, **numbers}
        self.key_set = directory / f"issuer-{key_id}.json"
        self.key_set.write_bytes(key_set(self))

    def token(self, subject: object, header: dict[str, object] | None = None, **claims: object) -> str:
        content = unsigned(subject, {"alg": self.algorithm, "kid": self.key_id, **(header or {})}, **claims)
        padding = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] if self.algorithm.startswith("PS") else []
        signature = _openssl("dgst", f"-sha{self.algorithm[2:]}", "-sign", self.key, *padding, data=content.encode())
        return f"{content}.{encoded(_side_by_side(signature) if self.algorithm == 'ES256' else signature)}"

    def public_pem(self) -> bytes:
        return _openssl("pkey", "-in", self.key, "-pubout")


def unsigned(subject: object, header: dict[str, object], **claims: object) -> str:
    """Header and claims of a token; what is None is left out."""
    now = int(time.time())
    claims = {"sub": subject, "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + LIFE_SECONDS, **claims}
    parts = ({name: value for name, value in part.items() if value is not None} for part in (header, claims))
    return ".".join(encoded(json.dumps(part).encode()) for part in parts)


def key_set(*issuers: Issuer) -> bytes:
    return json.dumps({"keys": [issuer.public for issuer in issuers]}).encode()


def broker_settings(listener: str, url: str) -> dict[str, str]:
    """The listener takes tokens that a key at the URL has signed."""
    return {f"listener.name.{listener}.oauthbearer.sasl.server.callback.handler.class": VALIDATOR,
            "sasl.oauthbearer.jwks.endpoint.url": url,
            "sasl.oauthbearer.expected.audience": AUDIENCE, "sasl.oauthbearer.expected.issuer": ISSUER}


def java_option(*urls: str) -> str:
    """Apache Kafka's brokers and clients open only URLs that a JVM property allows."""
    return f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={','.join(urls)}"


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _side_by_side(signature: bytes) -> bytes:
    """The two numbers of an ECDSA signature, without the DER around them."""
    end_of_first = 4 + signature[3]
    return b"".join(int.from_bytes(number).to_bytes(COORDINATE) for number in (signature[4:end_of_first], signature[end_of_first + 2:]))


def _openssl(*arguments: str, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=data, check=True, capture_output=True).stdout
