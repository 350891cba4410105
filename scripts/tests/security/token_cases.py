"""Tokens for the comparison with Apache Kafka."""

import time
from collections.abc import Mapping

from logins import OAUTHBEARER, Login
from tests.security.chain_builder import rsa_key
from tests.security.format_cases import Client, Files, Listener
from tests.security.signed_tokens import ABSENT, HOUR, Members, Signer, claims, jwk, key_set, to_json
from web_tokens import AUDIENCE, ISSUER, VALIDATOR, encoded

ALLOWED_URLS = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
WAIVERS = {"sasl.oauthbearer.allow.unverified.audience": "true", "sasl.oauthbearer.allow.unverified.issuer": "true"}
NOT_JSON = "is not valid JSON"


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


def listener(
    name: str, files: Files, document: str, tried: list[Client], changes: Members | None = None, stricter: str = ""
) -> Listener:
    url = files.write(document).as_uri()
    settings = {
        "sasl.enabled.mechanisms": OAUTHBEARER,
        "oauthbearer.sasl.jaas.config": f"{MODULE};",
        "oauthbearer.sasl.server.callback.handler.class": VALIDATOR,
        "sasl.oauthbearer.jwks.endpoint.url": url,
        "sasl.oauthbearer.expected.audience": f"{AUDIENCE},second",
        "sasl.oauthbearer.expected.issuer": ISSUER,
        **(changes or {}),
    }
    return Listener(
        name,
        "SASL_PLAINTEXT",
        {key: value for key, value in settings.items() if value is not ABSENT},
        tried,
        {ALLOWED_URLS: url},
        stricter,
    )


def claim_tokens(signer: Signer) -> dict[str, str]:
    now = int(time.time())
    values: dict[str, list[object]] = {
        "sub": [
            ABSENT,
            None,
            "",
            " ",
            " alice\t",
            "alice\u00a0",
            "älice \U0001f600",
            "a\0b",
            "User:alice",
            7,
            True,
            ["alice"],
        ],
        "iss": [ABSENT, None, "", ISSUER.upper(), f"{ISSUER}/", f" {ISSUER}", [ISSUER], 7],
        "aud": [
            ABSENT,
            None,
            "",
            "second",
            AUDIENCE.upper(),
            f"{AUDIENCE},second",
            [],
            ["others", AUDIENCE],
            [AUDIENCE, 1],
            [AUDIENCE, None],
            [[AUDIENCE]],
            {"name": AUDIENCE},
        ],
        "exp": [
            ABSENT,
            None,
            str(now + HOUR),
            now + HOUR + 0.5,
            float(now + HOUR),
            (now + HOUR) * 1000,
            0,
            -1,
            True,
            [now + HOUR],
            2**63 // 1000 - 100,
            2**63 // 1000 + 1,
            2**63 - 1,
            2**63,
            2**64,
            1e30,
        ],
        "iat": [ABSENT, None, str(now), now - 0.5, 0, -0.5, -1, now + HOUR // 2, now + 2 * HOUR, now * 1000, False],
        "nbf": [None, now, now + 10, now + HOUR // 2, str(now), "soon", now - 0.5, 0, -1, {}],
        "jti": ["one", "", None, 1, ["one"]],
        "scope": [
            "read",
            "read write",
            "read read",
            "",
            " ",
            None,
            7,
            {"a": 1},
            [],
            ["a", "b"],
            ["a", "a "],
            ["a", ""],
            [1],
            [None],
            [["a"]],
        ],
    }
    changes: list[Members] = [{name: value} for name, forms in values.items() for value in forms]
    changes += [
        {},
        {"iat": now - HOUR, "exp": now - 600},
        {"iat": now + HOUR, "exp": now + HOUR},
        {"iat": now + HOUR + 0.7, "exp": now + HOUR + 0.2},
        {"nbf": now + 20, "exp": now + 10},
        {"other": 10**30},
        {"other": {"deep": [[[{"a": None}]]]}},
    ]
    return {f"claims {label(change)}": signer.token(claims(change)) for change in changes}


def header_tokens(signer: Signer) -> dict[str, str]:
    values: dict[str, list[object]] = {
        "alg": [ABSENT, None, "none", "rs256", "RS384", "PS256", "HS256", "ES256", 256, ["RS256"]],
        "kid": [ABSENT, None, "", "MAIN", "unknown", 1, ["main"]],
        "typ": ["JWT", "at+jwt", "other", 1],
        "cty": ["JWT", "jwt", "application/JWT", "json", None, 1],
        "crit": [[], ["b64"], ["exp"], ["b64", "own"], "b64", [1], [None], None, {}],
        "b64": [True, False, "false", None],
        "x5t": ["AAAA", 1],
        "x5t#S256": ["AAAA", []],
        "zip": ["DEF"],
        "enc": ["A128GCM"],
        "jwk": [1],
    }
    tokens = {
        f"header {label({name: value})}": signer.token(None, {name: value})
        for name, forms in values.items()
        for value in forms
    }
    inner, nested = signer.token(claims({"sub": "inner"})), {"cty": "JWT"}
    unsigned = f"{encoded(to_json({'alg': 'none'}).encode())}.{encoded(claims().encode())}."
    header, payload = encoded(signer.header({"b64": False, "crit": ["b64"]}).encode()), claims()
    over_json = signer.of_parts(header, payload).rpartition(".")[2]
    return tokens | {
        "nested": signer.token(inner, nested),
        "nested twice": signer.token(signer.token(inner, nested), nested),
        "nested without cty": signer.token(inner),
        "nested, inner unsigned": signer.token(unsigned, nested),
        "nested, inner forged": signer.token(Signer(rsa_key(3072)).token(), nested),
        "nested, outer forged": Signer(rsa_key(3072)).token(inner, nested),
        "unsigned": unsigned,
        "b64=false, signed before encoding": f"{header}.{encoded(payload.encode())}.{over_json}",
    }


def syntax_tokens(signer: Signer) -> dict[str, str]:
    header, payload, good = signer.header(), claims(), signer.token()
    members = {
        "sub twice": '"sub": "admin"',
        "sub twice, escaped": '"s\\u0075b": "admin"',
        "an unused claim twice": '"a": 1, "a": 1',
        "a null claim twice": '"a": null, "a": 1',
        "a nested name twice": '"a": [{"b": 1, "b": 2}]',
        "a trailing comma": "",
        "a comment": '"a": 1 /* one */',
        "single quotes": "'a': 1",
        "NaN": '"a": NaN',
        "an exponent": '"a": 1E+3',
        "no colon": '"a" 1',
        "no comma": '"a": [1 2] "b": true',
        "no value": '"a":',
        "a name that is a number": "1: 1",
    }
    payloads = {name: f"{payload[:-1]}, {text}}}" for name, text in members.items()} | {
        "in an array": f"[{payload}]",
        "text after": f"{payload} x",
        "two objects": payload * 2,
        "a comma after": f"{payload},",
        "white space": f"\r\n\t {payload}\n",
        "a byte order mark": f"\ufeff{payload}",
        "truncated": payload[:-1],
        "null": "null",
    }
    uneven = encoded((payload + " " * ((1 - len(payload)) % 3)).encode())
    first, second, third = good.split(".")
    return {f"payload {name}": signer.token(text) for name, text in payloads.items()} | {
        "header alg twice": signer.of_json(f'{{"alg": "none", {header[1:]}', payload),
        "header with a trailing comma": signer.of_json(f"{header[:-1]},}}", payload),
        "padded payload": signer.of_parts(first, f"{uneven}=="),
        "payload with spare bits": signer.of_parts(first, uneven[:-1] + chr(ord(uneven[-1]) + 1)),
        "padded signature": f"{good}==",
        "overpadded signature": f"{good}=====",
        "signature with spare bits": good[:-1] + chr(ord(good[-1]) + 1),
        "signature in plain Base64": f"{first}.{second}.{third.replace('-', '+').replace('_', '/')}",
        "signature with a tilde": f"{good[:-9]}~{good[-9:]}",
        "signature with an asterisk": f"{good[:-9]}*{good[-9:]}",
        "truncated signature": good[:-4],
        "longer signature": f"{good}AAAA",
        "no signature": f"{first}.{second}.",
        "two parts": f"{first}.{second}",
        "a dot after": f"{good}.",
        "five parts": f"{good}.{third}.{third}",
        "a space before": f" {good}",
        "a space after": f"{good} ",
        "a line break after": f"{good}\n",
    }


def malformed_tokens(signer: Signer) -> list[Client]:
    members = {
        "a control character": '"a\tb"',
        "an unknown escape": '"\\q"',
        "half a surrogate pair": '"\\ud800"',
        "invalid UTF-8": '"\udcff"',
        "a leading zero": "01",
        "an infinite number": "1e999",
        "200 levels": "[" * 200 + "]" * 200,
    }
    return [
        *(
            client(f"payload with {name}", signer.token(f'{claims()[:-1]}, "a": {text}}}'), NOT_JSON)
            for name, text in members.items()
        ),
        client("nbf=-1e30", signer.token(claims({"nbf": -1e30})), "out of range"),
        client("a header of 20 KB", signer.token(None, {"other": "a" * 20_000}), "longer than 16 KiB"),
    ]


def messages(signer: Signer) -> list[Client]:
    """Valid tokens in first messages of every form. `|` stands for the separator."""
    forms = [
        *(
            f"n,,|auth={scheme}TOKEN||"
            for scheme in ("bEARER ", "Bearer  ", "Bearer \t", "Bearer\t", "Bearer \n", "Bearer \u00a0", " Bearer ")
        ),
        *(
            f"n,,|auth=Bearer TOKEN|{extension}||"
            for extension in (
                "a=b",
                "a=b=c \t\r\n",
                "a=b|a=c",
                "a1=b",
                "a_b=c",
                "a=",
                "=b",
                "a",
                "a=é",
                "a=\x7f",
                "",
                "auth=Bearer other",
            )
        ),
        "n,,|host=broker|port=9092|auth=Bearer TOKEN||",
        "n,,|auth=other|auth=Bearer TOKEN||",
        "n,,|AUTH=Bearer TOKEN||",
        "n,,|auth=Bearer TOKEN|",
        "n,,|auth=Bearer TOKEN||\n",
        *(f"{header}|auth=Bearer TOKEN||" for header in ("n,a=alice,", "n,a=bob,", "n,a=,", "n,alice,", "y,,", "n,")),
    ]
    tried = [(form, "alice") for form in forms]
    tried += [(f"n,a={subject},|auth=Bearer TOKEN||", subject) for subject in ("älice", "a=b", "a=3Db")]
    return [
        Client(
            f"message {form!r}",
            WholeMessage(
                OAUTHBEARER, "", form.replace("|", "\1").replace("TOKEN", signer.token(claims({"sub": subject})))
            ),
        )
        for form, subject in tried
    ]


def unsigned_listener() -> Listener:
    now, header = int(time.time()), encoded(to_json({"alg": "none"}).encode())
    changes: list[Members] = [
        {},
        {"sub": " alice "},
        {"sub": " "},
        {"sub": 7},
        {"iat": ABSENT},
        {"iat": "now"},
        {"iat": None},
        {"iat": now + 600},
        {"nbf": now + 600},
        {"exp": ABSENT},
        {"exp": now - 5, "iat": now - 9},
        {"scope": ABSENT},
        {"scope": "read write"},
        {"scope": ["write", " read"]},
    ]
    tokens = {label(change): f"{header}.{encoded(claims({'scope': 'read', **change}).encode())}." for change in changes}
    jaas = f'{MODULE} unsecuredLoginStringClaim_sub="node" unsecuredValidatorRequiredScope="read";'
    return Listener(
        "unsigned",
        "SASL_PLAINTEXT",
        {"sasl.enabled.mechanisms": OAUTHBEARER, "oauthbearer.sasl.jaas.config": jaas},
        clients(tokens),
    )


def tokens(files: Files) -> list[Listener]:
    signer = Signer(rsa_key(2048))
    document = key_set(jwk(signer.key, kid=signer.kid))

    def with_claims(*changes: Members) -> list[Client]:
        return clients({label(change): signer.token(claims(change)) for change in changes})

    unchecked = {"sasl.oauthbearer.expected.audience": ABSENT, "sasl.oauthbearer.expected.issuer": ABSENT, **WAIVERS}
    renamed = {"sasl.oauthbearer.sub.claim.name": "email", "sasl.oauthbearer.scope.claim.name": "scp"}
    skewed, now = {"sasl.oauthbearer.clock.skew.seconds": HOUR}, int(time.time())
    # The malformed tokens come first, because the log leaves out lines when many connections fail.
    usual = (
        malformed_tokens(signer)
        + clients(claim_tokens(signer) | header_tokens(signer) | syntax_tokens(signer))
        + messages(signer)
    )
    in_milliseconds = client("exp in milliseconds", signer.token(claims({"exp": now * 1000})), "it must be in seconds")
    return [
        listener(
            "sessions of an hour",
            files,
            document,
            [in_milliseconds],
            {"oauthbearer.connections.max.reauth.ms": HOUR * 1000},
        ),
        listener("usual", files, document, usual),
        listener(
            "no audience or issuer",
            files,
            document,
            with_claims(
                {},
                {"aud": ABSENT},
                {"aud": None},
                {"aud": []},
                {"aud": ABSENT, "iss": ABSENT},
                {"aud": ABSENT, "iss": 7},
            ),
            unchecked,
        ),
        listener(
            "other claim names",
            files,
            document,
            with_claims(
                {},
                {"email": "bob"},
                {"email": 7},
                {"email": "bob", "sub": ABSENT},
                {"email": "bob", "sub": 7},
                {"email": "bob", "scope": ""},
                {"email": "bob", "scp": ""},
            ),
            renamed,
        ),
        listener(
            "an hour of clock skew",
            files,
            document,
            with_claims({}, {"nbf": now + HOUR // 2}, {"iat": 0, "exp": now - 60}, {"iat": 0, "exp": now - 2 * HOUR}),
            skewed,
        ),
        unsigned_listener(),
    ]
