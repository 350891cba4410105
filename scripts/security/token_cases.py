"""Tokens, JSON web keys and JWKS documents for the comparison with Apache Kafka."""
import base64
import hashlib
import hmac
import json
import time
import typing
from collections.abc import Mapping

from chain_builder import Spec, issue, rsa_key
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa, utils
from format_cases import Client, Files, Listener
from logins import OAUTHBEARER, Login
from web_tokens import AUDIENCE, ISSUER, VALIDATOR, encoded

Key: typing.TypeAlias = rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey | ed448.Ed448PrivateKey | bytes
Members = Mapping[str, object]
# The value of a member that is left out; None is JSON's null.
ABSENT = object()
MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
HASHES: dict[str, hashes.HashAlgorithm] = {"256": hashes.SHA256(), "384": hashes.SHA384(), "512": hashes.SHA512()}
CURVES = {"ES256": ec.SECP256R1(), "ES384": ec.SECP384R1(), "ES512": ec.SECP521R1()}
WAIVERS = {"sasl.oauthbearer.allow.unverified.audience": "true", "sasl.oauthbearer.allow.unverified.issuer": "true"}
HOUR = 3600
NOT_JSON = "is not valid JSON"
UNSUPPORTED_KEY = "only RSA, P-256, P-384, P-521 and Ed25519 keys are supported"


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
        scheme = padding.PSS(padding.MGF1(digest), digest.digest_size) if algorithm.startswith("PS") else padding.PKCS1v15()
        return key.sign(content, scheme, digest)
    if isinstance(key, ec.EllipticCurvePrivateKey):
        halves = utils.decode_dss_signature(key.sign(content, ec.ECDSA(digest)))
        return b"".join(half.to_bytes((key.key_size + 7) // 8) for half in halves)
    return key.sign(content)


def claims(changes: Members | None = None) -> str:
    now = int(time.time())
    return to_json({"sub": "alice", "iss": ISSUER, "aud": AUDIENCE, "iat": now - 1, "exp": now + HOUR, **(changes or {})})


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


class WholeMessage(Login):
    """Its password is the client's whole first message."""

    def only_message(self) -> bytes:
        return self.password.encode()


def client(name: str, token: str, stricter: str = "") -> Client:
    return Client(name, Login(OAUTHBEARER, "", token), stricter)


def clients(tokens: Mapping[str, str]) -> list[Client]:
    return [client(name, token) for name, token in tokens.items()]


def label(members: Members) -> str:
    return ", ".join(f"no {name}" if value is ABSENT else f"{name}={value!r:.60}" for name, value in members.items())


def listener(name: str, files: Files, document: str, tried: list[Client], changes: Members | None = None, stricter: str = "") -> Listener:
    url = files.write(document).as_uri()
    settings = {"sasl.enabled.mechanisms": OAUTHBEARER, "oauthbearer.sasl.jaas.config": f"{MODULE};",
                "oauthbearer.sasl.server.callback.handler.class": VALIDATOR, "sasl.oauthbearer.jwks.endpoint.url": url,
                "sasl.oauthbearer.expected.audience": f"{AUDIENCE},second", "sasl.oauthbearer.expected.issuer": ISSUER, **(changes or {})}
    return Listener(name, "SASL_PLAINTEXT", {key: value for key, value in settings.items() if value is not ABSENT}, tried,
                    {"org.apache.kafka.sasl.oauthbearer.allowed.urls": url}, stricter)


def key_set(*keys: object) -> str:
    return json.dumps({"keys": keys})


def claim_tokens(signer: Signer) -> dict[str, str]:
    now = int(time.time())
    values: dict[str, list[object]] = {
        "sub": [ABSENT, None, "", " ", " alice\t", "alice\u00a0", "älice \U0001f600", "a\0b", "User:alice", 7, True, ["alice"]],
        "iss": [ABSENT, None, "", ISSUER.upper(), f"{ISSUER}/", f" {ISSUER}", [ISSUER], 7],
        "aud": [ABSENT, None, "", "second", AUDIENCE.upper(), f"{AUDIENCE},second", [], ["others", AUDIENCE], [AUDIENCE, 1],
                [AUDIENCE, None],
                [[AUDIENCE]], {"name": AUDIENCE}],
        "exp": [ABSENT, None, str(now + HOUR), now + HOUR + 0.5, float(now + HOUR), (now + HOUR) * 1000, 0, -1, True, [now + HOUR],
                2**63 // 1000 - 100, 2**63 // 1000 + 1, 2**63 - 1, 2**63, 2**64, 1e30],
        "iat": [ABSENT, None, str(now), now - 0.5, 0, -0.5, -1, now + HOUR // 2, now + 2 * HOUR, now * 1000, False],
        "nbf": [None, now, now + 10, now + HOUR // 2, str(now), "soon", now - 0.5, 0, -1, {}],
        "jti": ["one", "", None, 1, ["one"]],
        "scope": ["read", "read write", "read read", "", " ", None, 7, {"a": 1}, [], ["a", "b"], ["a", "a "], ["a", ""], [1], [None],
                  [["a"]]]}
    changes: list[Members] = [{name: value} for name, forms in values.items() for value in forms]
    changes += [{}, {"iat": now - HOUR, "exp": now - 600}, {"iat": now + HOUR, "exp": now + HOUR},
                {"iat": now + HOUR + 0.7, "exp": now + HOUR + 0.2},
                {"nbf": now + 20, "exp": now + 10}, {"other": 10**30}, {"other": {"deep": [[[{"a": None}]]]}}]
    return {f"claims {label(change)}": signer.token(claims(change)) for change in changes}


def header_tokens(signer: Signer) -> dict[str, str]:
    values: dict[str, list[object]] = {
        "alg": [ABSENT, None, "none", "rs256", "RS384", "PS256", "HS256", "ES256", 256, ["RS256"]],
        "kid": [ABSENT, None, "", "MAIN", "unknown", 1, ["main"]],
        "typ": ["JWT", "at+jwt", "other", 1],
        "cty": ["JWT", "jwt", "application/JWT", "json", None, 1],
        "crit": [[], ["b64"], ["exp"], ["b64", "own"], "b64", [1], [None], None, {}],
        "b64": [True, False, "false", None],
        "x5t": ["AAAA", 1], "x5t#S256": ["AAAA", []], "zip": ["DEF"], "enc": ["A128GCM"], "jwk": [1]}
    tokens = {f"header {label({name: value})}": signer.token(None, {name: value}) for name, forms in values.items() for value in forms}
    inner, nested = signer.token(claims({"sub": "inner"})), {"cty": "JWT"}
    unsigned = f"{encoded(to_json({'alg': 'none'}).encode())}.{encoded(claims().encode())}."
    header, payload = encoded(signer.header({"b64": False, "crit": ["b64"]}).encode()), claims()
    over_json = signer.of_parts(header, payload).rpartition(".")[2]
    return tokens | {
        "nested": signer.token(inner, nested), "nested twice": signer.token(signer.token(inner, nested), nested),
        "nested without cty": signer.token(inner), "nested, inner unsigned": signer.token(unsigned, nested),
        "nested, inner forged": signer.token(Signer(rsa_key(3072)).token(), nested),
        "nested, outer forged": Signer(rsa_key(3072)).token(inner, nested), "unsigned": unsigned,
        "b64=false, signed before encoding": f"{header}.{encoded(payload.encode())}.{over_json}"}


def syntax_tokens(signer: Signer) -> dict[str, str]:
    header, payload, good = signer.header(), claims(), signer.token()
    members = {"sub twice": '"sub": "admin"', "sub twice, escaped": '"s\\u0075b": "admin"', "an unused claim twice": '"a": 1, "a": 1',
               "a null claim twice": '"a": null, "a": 1', "a nested name twice": '"a": [{"b": 1, "b": 2}]', "a trailing comma": "",
               "a comment": '"a": 1 /* one */', "single quotes": "'a': 1", "NaN": '"a": NaN', "an exponent": '"a": 1E+3',
               "no colon": '"a" 1', "no comma": '"a": [1 2] "b": true', "no value": '"a":', "a name that is a number": "1: 1"}
    payloads = {name: f"{payload[:-1]}, {text}}}" for name, text in members.items()} | {
        "in an array": f"[{payload}]", "text after": f"{payload} x", "two objects": payload * 2, "a comma after": f"{payload},",
        "white space": f"\r\n\t {payload}\n", "a byte order mark": f"\ufeff{payload}", "truncated": payload[:-1], "null": "null"}
    uneven = encoded((payload + " " * ((1 - len(payload)) % 3)).encode())
    first, second, third = good.split(".")
    return {f"payload {name}": signer.token(text) for name, text in payloads.items()} | {
        "header alg twice": signer.of_json(f'{{"alg": "none", {header[1:]}', payload),
        "header with a trailing comma": signer.of_json(f"{header[:-1]},}}", payload),
        "padded payload": signer.of_parts(first, f"{uneven}=="),
        "payload with spare bits": signer.of_parts(first, uneven[:-1] + chr(ord(uneven[-1]) + 1)),
        "padded signature": f"{good}==", "overpadded signature": f"{good}=====",
        "signature with spare bits": good[:-1] + chr(ord(good[-1]) + 1),
        "signature in plain Base64": f"{first}.{second}.{third.replace('-', '+').replace('_', '/')}",
        "signature with a tilde": f"{good[:-9]}~{good[-9:]}", "signature with an asterisk": f"{good[:-9]}*{good[-9:]}",
        "truncated signature": good[:-4], "longer signature": f"{good}AAAA", "no signature": f"{first}.{second}.",
        "two parts": f"{first}.{second}", "a dot after": f"{good}.", "five parts": f"{good}.{third}.{third}",
        "a space before": f" {good}", "a space after": f"{good} ", "a line break after": f"{good}\n"}


def malformed_tokens(signer: Signer) -> list[Client]:
    members = {"a control character": '"a\tb"', "an unknown escape": '"\\q"', "half a surrogate pair": '"\\ud800"',
               "invalid UTF-8": '"\udcff"',
               "a leading zero": "01", "an infinite number": "1e999", "200 levels": "[" * 200 + "]" * 200}
    return [*(client(f"payload with {name}", signer.token(f'{claims()[:-1]}, "a": {text}}}'), NOT_JSON) for name, text in members.items()),
            client("nbf=-1e30", signer.token(claims({"nbf": -1e30})), "out of range"),
            client("a header of 20 KB", signer.token(None, {"other": "a" * 20_000}), "longer than 16 KiB")]


def messages(signer: Signer) -> list[Client]:
    """Valid tokens in first messages of every form. `|` stands for the separator."""
    forms = [
        *(f"n,,|auth={scheme}TOKEN||"
          for scheme in ("bEARER ", "Bearer  ", "Bearer \t", "Bearer\t", "Bearer \n", "Bearer \u00a0", " Bearer ")),
        *(f"n,,|auth=Bearer TOKEN|{extension}||"
          for extension in ("a=b", "a=b=c \t\r\n", "a=b|a=c", "a1=b", "a_b=c", "a=", "=b", "a", "a=é", "a=\x7f", "", "auth=Bearer other")),
        "n,,|host=broker|port=9092|auth=Bearer TOKEN||", "n,,|auth=other|auth=Bearer TOKEN||", "n,,|AUTH=Bearer TOKEN||",
        "n,,|auth=Bearer TOKEN|", "n,,|auth=Bearer TOKEN||\n",
        *(f"{header}|auth=Bearer TOKEN||" for header in ("n,a=alice,", "n,a=bob,", "n,a=,", "n,alice,", "y,,", "n,"))]
    tried = [(form, "alice") for form in forms]
    tried += [(f"n,a={subject},|auth=Bearer TOKEN||", subject) for subject in ("älice", "a=b", "a=3Db")]
    return [Client(f"message {form!r}", WholeMessage(
        OAUTHBEARER, "", form.replace("|", "\1").replace("TOKEN", signer.token(claims({"sub": subject}))))) for form, subject in tried]


def provider_documents(files: Files) -> list[Listener]:
    """Key sets and tokens with the members that identity providers write."""
    signer, certificate = Signer(rsa_key(2048)), issue(Spec(key="RSA-2048"), "CN=provider", None).encoded
    thumbprint = encoded(hashlib.sha1(certificate).digest())
    certified = {"x5c": [base64.b64encode(certificate).decode()], "x5t": thumbprint}
    key = jwk(signer.key, kid=signer.kid, use="sig")
    keycloak = [jwk(rsa_key(3072), kid="other", use="enc", alg="RSA-OAEP"),
                key | certified | {"alg": "RS256", "x5t#S256": encoded(hashlib.sha256(certificate).digest())}]
    providers = {
        "Keycloak": (key_set(*keycloak), signer.of_json('{"alg":"RS256","typ" : "JWT","kid" : "main"}', claims({
            "aud": [AUDIENCE, "account"], "typ": "Bearer", "jti": "trrtcc:1", "realm_access": {"roles": []}, "scope": "email profile"}))),
        "Entra ID": (key_set(key | certified | {"issuer": "https://login.example.test/{tenantid}/v2.0"}), signer.token(
            claims({"nbf": int(time.time()) - 300, "ver": "2.0", "groups": [f"{group:036}" for group in range(200)]}),
            {"typ": "JWT", "x5t": thumbprint})),
        "Okta": (key_set(key | {"alg": "RS256"}), signer.token(claims({"ver": 1, "jti": "AT.1", "scp": ["kafka"]}).replace("/", "\\/")))}
    return [listener(name, files, document, [client("usual", token)]) for name, (document, token) in providers.items()]


def unsigned_listener() -> Listener:
    now, header = int(time.time()), encoded(to_json({"alg": "none"}).encode())
    changes: list[Members] = [
        {}, {"sub": " alice "}, {"sub": " "}, {"sub": 7}, {"iat": ABSENT}, {"iat": "now"}, {"iat": None}, {"iat": now + 600},
        {"nbf": now + 600},
        {"exp": ABSENT}, {"exp": now - 5, "iat": now - 9}, {"scope": ABSENT}, {"scope": "read write"}, {"scope": ["write", " read"]}]
    tokens = {label(change): f"{header}.{encoded(claims({'scope': 'read', **change}).encode())}." for change in changes}
    jaas = f'{MODULE} unsecuredLoginStringClaim_sub="node" unsecuredValidatorRequiredScope="read";'
    return Listener("unsigned", "SASL_PLAINTEXT", {"sasl.enabled.mechanisms": OAUTHBEARER, "oauthbearer.sasl.jaas.config": jaas},
                    clients(tokens))


def tokens(files: Files) -> list[Listener]:
    signer = Signer(rsa_key(2048))
    document = key_set(jwk(signer.key, kid=signer.kid))

    def with_claims(*changes: Members) -> list[Client]:
        return clients({label(change): signer.token(claims(change)) for change in changes})

    unchecked = {"sasl.oauthbearer.expected.audience": ABSENT, "sasl.oauthbearer.expected.issuer": ABSENT, **WAIVERS}
    renamed = {"sasl.oauthbearer.sub.claim.name": "email", "sasl.oauthbearer.scope.claim.name": "scp"}
    skewed, now = {"sasl.oauthbearer.clock.skew.seconds": HOUR}, int(time.time())
    # The malformed tokens come first, because the log leaves out lines when many connections fail.
    usual = malformed_tokens(signer) + clients(claim_tokens(signer) | header_tokens(signer) | syntax_tokens(signer)) + messages(signer)
    in_milliseconds = client("exp in milliseconds", signer.token(claims({"exp": now * 1000})), "it must be in seconds")
    return [
        listener("sessions of an hour", files, document, [in_milliseconds], {"oauthbearer.connections.max.reauth.ms": HOUR * 1000}),
        listener("usual", files, document, usual),
        listener("no audience or issuer", files, document, with_claims(
            {}, {"aud": ABSENT}, {"aud": None}, {"aud": []}, {"aud": ABSENT, "iss": ABSENT}, {"aud": ABSENT, "iss": 7}), unchecked),
        listener("other claim names", files, document, with_claims(
            {}, {"email": "bob"}, {"email": 7}, {"email": "bob", "sub": ABSENT}, {"email": "bob", "sub": 7}, {"email": "bob", "scope": ""},
            {"email": "bob", "scp": ""}), renamed),
        listener("an hour of clock skew", files, document, with_claims(
            {}, {"nbf": now + HOUR // 2}, {"iat": 0, "exp": now - 60}, {"iat": 0, "exp": now - 2 * HOUR}), skewed),
        unsigned_listener()]


def keys(files: Files) -> list[Listener]:
    """One document; each case has its own key id."""
    published: list[dict[str, object]] = []
    tried: list[Client] = []

    def add(name: str, signer: Signer, *candidates: dict[str, object], header: Members | None = None, stricter: str = "") -> None:
        published.extend({"kid": name, **candidate} for candidate in candidates or [jwk(signer.key)])
        tried.append(client(name, signer.token(None, {"kid": name, **(header or {})}), stricter))

    main, other = Signer(rsa_key(2048)), Signer(rsa_key(3072))
    curves = {name: Signer(ec.generate_private_key(curve), name) for name, curve in CURVES.items()}
    p256, edwards = curves["ES256"], Signer(ed25519.Ed25519PrivateKey.generate(), "EdDSA")
    add("Ed448", Signer(ed448.Ed448PrivateKey.generate(), "EdDSA"), stricter=UNSUPPORTED_KEY)
    add("shared secret", Signer(bytes(range(32)), "HS256"), stricter=UNSUPPORTED_KEY)
    add("RSA of 1024 bits", Signer(rsa_key(1024)))
    for signer in [*(Signer(main.key, scheme + bits) for scheme in ("RS", "PS") for bits in HASHES), *curves.values(), edwards]:
        add(signer.algorithm, signer)
    add("ES384 by a key on P-256", Signer(p256.key, "ES384"))
    modulus = rsa_key(2048).public_key().public_numbers().n.to_bytes(256)
    own, foreign = (issue(Spec(key=kind), "CN=issuer", None).encoded for kind in ("RSA-2048", "P-256"))
    own_text, foreign_text = (base64.b64encode(certificate).decode() for certificate in (own, foreign))
    values: dict[str, list[object]] = {
        "use": ["sig", "enc", "SIG", "", None, 1], "key_ops": [["verify"], ["sign"], ["sign", "verify"], [], "verify", ["verify", 1], None],
        "alg": ["RS256", "RS512", "RSA-OAEP", 1], "kty": [ABSENT, "rsa", "EC"], "e": [ABSENT, "AAEAAQ", "Aw", 65537],
        "n": [ABSENT, encoded(b"\0" + modulus), encoded(modulus) + "==", base64.b64encode(modulus).decode(),
              base64.encodebytes(modulus).decode()],
        "x5c": [[own_text], [foreign_text], [own_text, foreign_text], [own_text, "AAAA"], [own_text, 1], ["AAAA"], [], own_text, [None]],
        "x5t": [1], "x5t#S256": [1], "x5u": [1], "d": [1], "crv": ["P-256", 1], "other": [{"a": 1}]}
    for name, forms in values.items():
        for position, value in enumerate(forms):
            add(f"{label({name: value})} ({position})", main, jwk(main.key, **{name: value}))
    point = jwk(p256.key)
    changes: list[Members] = [{"crv": ABSENT}, {"crv": "P-384"}, {"y": ABSENT}, {"y": point["x"]}, {"x": f"AAAA{point['x']}"}, {"d": 1}]
    for change in changes:
        add(f"EC, {label(change)}", p256, jwk(p256.key, **change))
    add("Ed25519 as X25519", edwards, jwk(edwards.key, crv="X25519"))
    for name, certificate in (("own", own), ("foreign", foreign)):
        for member, digest in (("x5t", hashlib.sha1), ("x5t#S256", hashlib.sha256)):
            add(f"{name} {member}", main, jwk(main.key, x5c=[own_text]), header={member: encoded(digest(certificate).digest())})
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
        "usual": good, "CRLF": json.dumps({"keys": [key]}, indent=2).replace("\n", "\r\n"), "a byte order mark": f"\ufeff{good}",
        "empty": "", "no keys": key_set(), "a key alone": json.dumps(key), "an array": json.dumps([key]),
        "keys as an object": to_json({"keys": key}),
        "keys twice": f'{{"keys": [], {good[1:]}', "kid twice": good.replace('"kid"', '"kid": "old", "kid"'),
        "a trailing comma": good.replace("}]", "},]"), "a comment": f"// keys\n{good}", "text after": f"{good}x", "truncated": good[:-1],
        "null among the keys": key_set(None, key), "a string among the keys": key_set("key", key),
        "an unknown type": key_set({"kty": "new"}, key),
        "a key without kid": key_set(jwk(signer.key)), "a kid that is a number": key_set(jwk(signer.key, kid=1))}
    return [listener(name, files, text, tried) for name, text in texts.items()] + provider_documents(files)
