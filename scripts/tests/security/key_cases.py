"""JSON web keys and JWKS documents for the comparison with Apache Kafka."""

import base64
import hashlib
import json
import time

from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519

from tests.security.chain_builder import Spec, issue, rsa_key
from tests.security.format_cases import Client, Files, Listener
from tests.security.signed_tokens import ABSENT, HASHES, Members, Signer, claims, jwk, key_set, to_json
from tests.security.token_cases import client, clients, label, listener
from web_tokens import AUDIENCE, encoded

CURVES = {"ES256": ec.SECP256R1(), "ES384": ec.SECP384R1(), "ES512": ec.SECP521R1()}
UNSUPPORTED_KEY = "only RSA, P-256, P-384, P-521 and Ed25519 keys are supported"


def keys(files: Files) -> list[Listener]:
    """One document; each case has its own key id."""
    published: list[dict[str, object]] = []
    tried: list[Client] = []

    def add(
        name: str, signer: Signer, *candidates: dict[str, object], header: Members | None = None, stricter: str = ""
    ) -> None:
        published.extend({"kid": name, **candidate} for candidate in candidates or [jwk(signer.key)])
        tried.append(client(name, signer.token(None, {"kid": name, **(header or {})}), stricter))

    main, other = Signer(rsa_key(2048)), Signer(rsa_key(3072))
    curves = {name: Signer(ec.generate_private_key(curve), name) for name, curve in CURVES.items()}
    p256, edwards = curves["ES256"], Signer(ed25519.Ed25519PrivateKey.generate(), "EdDSA")
    add("Ed448", Signer(ed448.Ed448PrivateKey.generate(), "EdDSA"), stricter=UNSUPPORTED_KEY)
    add("shared secret", Signer(bytes(range(32)), "HS256"), stricter=UNSUPPORTED_KEY)
    add("RSA of 1024 bits", Signer(rsa_key(1024)))
    for signer in [
        *(Signer(main.key, scheme + bits) for scheme in ("RS", "PS") for bits in HASHES),
        *curves.values(),
        edwards,
    ]:
        add(signer.algorithm, signer)
    add("ES384 by a key on P-256", Signer(p256.key, "ES384"))
    modulus = rsa_key(2048).public_key().public_numbers().n.to_bytes(256)
    own, foreign = (issue(Spec(key=kind), "CN=issuer", None).encoded for kind in ("RSA-2048", "P-256"))
    own_text, foreign_text = (base64.b64encode(certificate).decode() for certificate in (own, foreign))
    values: dict[str, list[object]] = {
        "use": ["sig", "enc", "SIG", "", None, 1],
        "key_ops": [["verify"], ["sign"], ["sign", "verify"], [], "verify", ["verify", 1], None],
        "alg": ["RS256", "RS512", "RSA-OAEP", 1],
        "kty": [ABSENT, "rsa", "EC"],
        "e": [ABSENT, "AAEAAQ", "Aw", 65537],
        "n": [
            ABSENT,
            encoded(b"\0" + modulus),
            encoded(modulus) + "==",
            base64.b64encode(modulus).decode(),
            base64.encodebytes(modulus).decode(),
        ],
        "x5c": [
            [own_text],
            [foreign_text],
            [own_text, foreign_text],
            [own_text, "AAAA"],
            [own_text, 1],
            ["AAAA"],
            [],
            own_text,
            [None],
        ],
        "x5t": [1],
        "x5t#S256": [1],
        "x5u": [1],
        "d": [1],
        "crv": ["P-256", 1],
        "other": [{"a": 1}],
    }
    for name, forms in values.items():
        for position, value in enumerate(forms):
            add(f"{label({name: value})} ({position})", main, jwk(main.key, **{name: value}))
    point = jwk(p256.key)
    changes: list[Members] = [
        {"crv": ABSENT},
        {"crv": "P-384"},
        {"y": ABSENT},
        {"y": point["x"]},
        {"x": f"AAAA{point['x']}"},
        {"d": 1},
    ]
    for change in changes:
        add(f"EC, {label(change)}", p256, jwk(p256.key, **change))
    add("Ed25519 as X25519", edwards, jwk(edwards.key, crv="X25519"))
    for name, certificate in (("own", own), ("foreign", foreign)):
        for member, digest in (("x5t", hashlib.sha1), ("x5t#S256", hashlib.sha256)):
            add(
                f"{name} {member}",
                main,
                jwk(main.key, x5c=[own_text]),
                header={member: encoded(digest(certificate).digest())},
            )
    add("first of two", main, jwk(main.key), jwk(other.key))
    add("second of two", main, jwk(other.key), jwk(main.key))
    add("second of two by alg", main, jwk(other.key, alg="RS512"), jwk(main.key, alg="RS256"))
    add("two of another alg", main, jwk(main.key, alg="RS512"), jwk(main.key, alg="RS384"))
    add("second of two by use", main, jwk(other.key, use="enc"), jwk(main.key))
    add("second of two by curve", p256, jwk(curves["ES384"].key), point)
    add("after a short key", main, jwk(rsa_key(1024)), jwk(main.key))
    add("after an Ed448 key", edwards, jwk(ed448.Ed448PrivateKey.generate()), jwk(edwards.key))
    add("no kid, a later key", other, header={"kid": ABSENT})
    add("no kid, the first key on its curve", curves["ES512"], header={"kid": ABSENT})
    return [listener("keys", files, key_set(*published), tried)]


def documents(files: Files) -> list[Listener]:
    signer = Signer(ec.generate_private_key(CURVES["ES256"]), "ES256")
    key = jwk(signer.key, kid=signer.kid)
    good, tried = key_set(key), clients({"kid": signer.token(), "no kid": signer.token(None, {"kid": ABSENT})})
    texts = {
        "usual": good,
        "CRLF": json.dumps({"keys": [key]}, indent=2).replace("\n", "\r\n"),
        "a byte order mark": f"\ufeff{good}",
        "empty": "",
        "no keys": key_set(),
        "a key alone": json.dumps(key),
        "an array": json.dumps([key]),
        "keys as an object": to_json({"keys": key}),
        "keys twice": f'{{"keys": [], {good[1:]}',
        "kid twice": good.replace('"kid"', '"kid": "old", "kid"'),
        "a trailing comma": good.replace("}]", "},]"),
        "a comment": f"// keys\n{good}",
        "text after": f"{good}x",
        "truncated": good[:-1],
        "null among the keys": key_set(None, key),
        "a string among the keys": key_set("key", key),
        "an unknown type": key_set({"kty": "new"}, key),
        "a key without kid": key_set(jwk(signer.key)),
        "a kid that is a number": key_set(jwk(signer.key, kid=1)),
    }
    return [listener(name, files, text, tried) for name, text in texts.items()] + provider_documents(files)


def provider_documents(files: Files) -> list[Listener]:
    """Key sets and tokens with the members that identity providers write."""
    signer, certificate = Signer(rsa_key(2048)), issue(Spec(key="RSA-2048"), "CN=provider", None).encoded
    thumbprint = encoded(hashlib.sha1(certificate).digest())
    certified = {"x5c": [base64.b64encode(certificate).decode()], "x5t": thumbprint}
    key = jwk(signer.key, kid=signer.kid, use="sig")
    keycloak = [
        jwk(rsa_key(3072), kid="other", use="enc", alg="RSA-OAEP"),
        key | certified | {"alg": "RS256", "x5t#S256": encoded(hashlib.sha256(certificate).digest())},
    ]
    providers = {
        "Keycloak": (
            key_set(*keycloak),
            signer.of_json(
                '{"alg":"RS256","typ" : "JWT","kid" : "main"}',
                claims(
                    {
                        "aud": [AUDIENCE, "account"],
                        "typ": "Bearer",
                        "jti": "trrtcc:1",
                        "realm_access": {"roles": []},
                        "scope": "email profile",
                    }
                ),
            ),
        ),
        "Entra ID": (
            key_set(key | certified | {"issuer": "https://login.example.test/{tenantid}/v2.0"}),
            signer.token(
                claims(
                    {"nbf": int(time.time()) - 300, "ver": "2.0", "groups": [f"{group:036}" for group in range(200)]}
                ),
                {"typ": "JWT", "x5t": thumbprint},
            ),
        ),
        "Okta": (
            key_set(key | {"alg": "RS256"}),
            signer.token(claims({"ver": 1, "jti": "AT.1", "scp": ["kafka"]}).replace("/", "\\/")),
        ),
    }
    return [listener(name, files, document, [client("usual", token)]) for name, (document, token) in providers.items()]
