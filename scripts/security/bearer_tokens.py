"""OAUTHBEARER: which tokens are accepted, and the JWKS from a file, by HTTP and by HTTPS."""
import contextlib
import hmac
import http.server
import ssl
import threading
import time
from collections.abc import Iterator

import error_lines
import web_tokens
from caller import errors
from certificates import Authority
from guarded import Guarded, alone
from logins import OAUTHBEARER, Login
from servers import Servers, until
from web_tokens import AUDIENCE, Issuer, encoded, key_set, unsigned

LOGIN_FAILED = 58
NEW_KEY_SECONDS = 120  # keys are fetched once a minute at most
UNKNOWN_KEYS = 30


def takes(scene: Guarded, token: str) -> bool:
    caller = scene.caller()
    found = errors(caller.log_in(Login(OAUTHBEARER, "", token)))
    assert found <= {LOGIN_FAILED} and caller.is_served() == (not found), f"{found} for the token {token[:300]}"
    return not found


def bad_tokens(issuer: Issuer, foreign: Issuer) -> dict[str, str]:
    now, good = int(time.time()), issuer.token("alice")
    content, _, signature = good.rpartition(".")
    symmetric = unsigned("admin", {"alg": "HS256", "kid": issuer.key_id})
    return {
        **{f"algorithm {name}": unsigned("admin", {"alg": name, "kid": issuer.key_id}) + "." for name in ("none", "None")},
        "signed with the public key": f"{symmetric}.{encoded(hmac.digest(issuer.public_pem(), symmetric.encode(), 'sha256'))}",
        "a cut signature": good[:-8], "an empty signature": f"{content}.", "two parts": content, "four parts": f"{good}.{signature}",
        "another's signature": f"{issuer.token('admin').rpartition('.')[0]}.{signature}",
        "a foreign key": foreign.token("admin", {"kid": issuer.key_id}),
        "its own key": foreign.token("admin", {"kid": issuer.key_id, "jwk": foreign.public}),
        "an unknown critical header": issuer.token("alice", {"crit": ["own"], "own": 1}),
        "expired": issuer.token("alice", iat=now - 900, exp=now - 600), "not yet": issuer.token("alice", nbf=now + 900),
        "another audience": issuer.token("alice", aud="others"), "another issuer": issuer.token("alice", iss="others"),
        **{f"no {claim}": issuer.token("alice", None, **{claim: None}) for claim in ("exp", "iat", "aud", "iss")},
        **{f"the subject {subject!r}": issuer.token(subject) for subject in (None, " ", 7)},
        "no JSON": "AAAA.AAAA.AAAA",
    }


def from_a_file(servers: Servers) -> str:
    scene = alone(servers)
    first, later = scene.issuer, Issuer(scene.directory, "later")
    issuers = [first, *(Issuer(scene.directory, name, name) for name in ("RS512", "PS256", "ES256"))]
    first.key_set.write_bytes(key_set(*issuers))
    scene.start()
    good = {**{issuer.algorithm: issuer.token("alice") for issuer in issuers}, "no key id": issuers[-1].token("alice", {"kid": None}),
            "two audiences": first.token("alice", aud=["others", AUDIENCE]), "scopes": first.token("alice", scope=["read", "write"]),
            "10,000 claims": first.token("alice", None, **{f"claim{number}": number for number in range(10_000)})}
    bad = bad_tokens(first, later)
    misjudged = [name for name, token in (good | bad).items() if takes(scene, token) != (name in good)]
    assert not misjudged, f"misjudged: {misjudged}"
    first.key_set.write_bytes(key_set(later))
    wait_for_new_key(scene, later)
    return f"{len(good)} good tokens taken, {len(bad)} bad ones refused; a changed file of keys counts"


def wait_for_new_key(scene: Guarded, later: Issuer) -> None:
    token = later.token("alice")
    until("the new key counts", lambda: takes(scene, token), NEW_KEY_SECONDS)
    assert not takes(scene, scene.issuer.token("alice")), "a key that was withdrawn still counts"


@contextlib.contextmanager
def key_server(scene: Guarded, authority: Authority | None) -> Iterator[list[str]]:
    """Serves the issuer's file on loopback, by HTTPS if an authority signs for it, as the broker's source. Yields the requests."""
    asked: list[str] = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            keys = scene.issuer.key_set.read_bytes()
            self.send_response(200)
            self.send_header("Content-Length", str(len(keys)))
            self.end_headers()
            self.wfile.write(keys)

        def log_message(self, *_: object) -> None:
            asked.append(self.path)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if authority:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(authority.sign("keys", "/CN=keys"))
            server.socket = context.wrap_socket(server.socket, server_side=True)
            trust = f' ssl.truststore.type="PEM" ssl.truststore.location="{scene.authority.certificate}";'
            # with any option in the line, Apache Kafka wants a name for itself too
            line = Login.of("", OAUTHBEARER).jaas().replace(";", f' unsecuredLoginStringClaim_sub="node"{trust}')
            scene.node.settings |= {f"listener.name.{name}.oauthbearer.sasl.jaas.config": line for name in ("logins", "secured")}
        url = f"{'https' if authority else 'http'}://127.0.0.1:{server.server_port}/keys"
        scene.node.settings["sasl.oauthbearer.jwks.endpoint.url"] = url
        scene.java.append(web_tokens.java_option(url))
        threading.Thread(target=server.serve_forever).start()
        try:
            yield asked
        finally:
            server.shutdown()


def by_http(servers: Servers) -> str:
    scene = alone(servers)
    later = Issuer(scene.directory, "later", "ES256")
    with key_server(scene, None) as asked:
        assert takes(scene.start(), scene.issuer.token("alice"))
        scene.issuer.key_set.write_bytes(key_set(later))
        wait_for_new_key(scene, later)
        asked.clear()
        assert not any(takes(scene, later.token("alice", {"kid": f"unknown-{number}"})) for number in range(UNKNOWN_KEYS))
        assert len(asked) <= 2, f"{UNKNOWN_KEYS} unknown key ids caused {len(asked)} fetches"
    assert takes(scene, later.token("alice")), "the keys went with their server"
    return f"a new key is fetched when a token names it; {UNKNOWN_KEYS} unknown key ids caused {len(asked)} fetches"


def by_https(servers: Servers) -> str:
    scene = alone(servers)
    with key_server(scene, scene.authority):
        assert takes(scene.start(), scene.issuer.token("alice"))
        assert not takes(scene, unsigned("admin", {"alg": "none"}) + "."), "an option of the JAAS line has turned the keys off"
    scene.node.stop()
    with key_server(scene, Authority(scene.directory / "foreign", "Foreign CA")) as asked:
        scene.node.spawn()
        scene.node.expect_exit(*error_lines.REFUSED_START)
        until("an end or a start", lambda: not scene.node.alive() or scene.caller(listener="PLAINTEXT").is_served(1), 120)
        assert not (scene.node.alive() and takes(scene, scene.issuer.token("alice"))) and not asked, "keys of a server that is not trusted"
    return "keys come from a server that is trusted, and from no other"
