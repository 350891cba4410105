"""OAUTHBEARER: which tokens are accepted, and the JWKS from a file, by HTTP and by HTTPS."""

import contextlib
import hmac
import http.server
import ssl
import threading
import time

import pytest

import web_tokens
from certificates import Authority
from harness import TIMEOUT, wait_until
from harness.startup import starts
from logins import OAUTHBEARER, Login
from tests.security.bearer_tokens import accepts
from web_tokens import AUDIENCE, Issuer, encoded, key_set, unsigned

REFRESH_SECONDS = 60  # keys are fetched at most so often
UNKNOWN_KEYS = 30


def bad_tokens(issuer, foreign):
    now, good = int(time.time()), issuer.token("alice")
    content, _, signature = good.rpartition(".")
    own_key = {"kid": issuer.key_id}
    symmetric = unsigned("admin", {"alg": "HS256", **own_key})
    mac_by_public_key = encoded(hmac.digest(issuer.public_pem(), symmetric.encode(), "sha256"))
    return {
        **{f"algorithm {name}": unsigned("admin", {"alg": name, **own_key}) + "." for name in ("none", "None")},
        "signed with the public key": f"{symmetric}.{mac_by_public_key}",
        "a truncated signature": good[:-8],
        "an empty signature": f"{content}.",
        "two parts": content,
        "four parts": f"{good}.{signature}",
        "another's signature": f"{issuer.token('admin').rpartition('.')[0]}.{signature}",
        "a foreign key": foreign.token("admin", own_key),
        "an embedded key": foreign.token("admin", own_key | {"jwk": foreign.public}),
        "an unknown critical header": issuer.token("alice", {"crit": ["own"], "own": 1}),
        "expired": issuer.token("alice", iat=now - 900, exp=now - 600),
        "not yet valid": issuer.token("alice", nbf=now + 900),
        "another audience": issuer.token("alice", aud="others"),
        "another issuer": issuer.token("alice", iss="others"),
        **{f"no {claim}": issuer.token("alice", None, **{claim: None}) for claim in ("exp", "iat", "aud", "iss")},
        **{f"the subject {subject!r}": issuer.token(subject) for subject in (None, " ", 7)},
        "no JSON": "AAAA.AAAA.AAAA",
    }


def replace_key(cluster, later):
    cluster.issuer.key_set.write_bytes(key_set(later))
    token = later.token("alice")
    wait_until(lambda: accepts(cluster, token), "the new key applies", REFRESH_SECONDS + TIMEOUT, backoff=1)
    assert not accepts(cluster, cluster.issuer.token("alice")), "a withdrawn key still applies"


def add_configured(cluster):
    cluster.add()
    return cluster.configure()[0]


@contextlib.contextmanager
def key_server(cluster, node, authority=None):
    """Serves the issuer's file as the stopped node's JWKS, by HTTPS if there is an authority. Yields the requests."""
    requests = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            keys = cluster.issuer.key_set.read_bytes()
            self.send_response(200)
            self.send_header("Content-Length", str(len(keys)))
            self.end_headers()
            self.wfile.write(keys)

        def log_message(self, *_):
            requests.append(self.path)

    with http.server.ThreadingHTTPServer((node.host, cluster.reserve_port()), Handler) as server:
        if authority:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(authority.sign("keys", "/CN=keys"))
            server.socket = context.wrap_socket(server.socket, server_side=True)
            trust = f'ssl.truststore.type="PEM" ssl.truststore.location="{cluster.authority.certificate}"'
            # With any option in the entry, Apache Kafka also requires a subject for the broker itself.
            jaas = Login.of("", OAUTHBEARER).jaas().replace(";", f' unsecuredLoginStringClaim_sub="node" {trust};')
            node.settings |= {
                f"listener.name.{name}.oauthbearer.sasl.jaas.config": jaas for name in ("sasl", "secured")
            }
        url = f"{'https' if authority else 'http'}://{node.host}:{server.server_port}/keys"
        node.settings["sasl.oauthbearer.jwks.endpoint.url"] = url
        node.jvm_options.append(web_tokens.java_option(url))
        threading.Thread(target=server.serve_forever).start()
        try:
            yield requests
        finally:
            server.shutdown()


@pytest.mark.long
def test_only_tokens_that_are_valid_by_the_current_key_file_are_accepted(secured_cluster, directory):
    first, later = secured_cluster.issuer, Issuer(directory, "later")
    issuers = [first, *(Issuer(directory, algorithm, algorithm) for algorithm in ("RS512", "PS256", "ES256"))]
    first.key_set.write_bytes(key_set(*issuers))
    secured_cluster.start()
    good = {
        **{issuer.algorithm: issuer.token("alice") for issuer in issuers},
        "no key id": issuers[-1].token("alice", {"kid": None}),
        "two audiences": first.token("alice", aud=["others", AUDIENCE]),
        "scopes": first.token("alice", scope=["read", "write"]),
        "10,000 claims": first.token("alice", None, **{f"claim{number}": number for number in range(10_000)}),
    }
    accepted = {name for name, token in (good | bad_tokens(first, later)).items() if accepts(secured_cluster, token)}
    assert accepted == set(good)
    replace_key(secured_cluster, later)


@pytest.mark.long
def test_a_new_key_is_fetched_by_http_when_a_token_names_it(secured_cluster, directory):
    node, later = add_configured(secured_cluster), Issuer(directory, "later", "ES256")
    with key_server(secured_cluster, node) as requests:
        secured_cluster.launch(node)
        assert accepts(secured_cluster, secured_cluster.issuer.token("alice"))
        replace_key(secured_cluster, later)
        requests.clear()
        for number in range(UNKNOWN_KEYS):
            assert not accepts(secured_cluster, later.token("alice", {"kid": f"unknown-{number}"}))
        assert len(requests) <= 2, "every unknown key id causes a fetch"
    assert accepts(secured_cluster, later.token("alice")), "the keys are lost with their server"


@pytest.mark.long
def test_keys_come_only_from_a_trusted_https_server(secured_cluster, directory):
    node, token = add_configured(secured_cluster), secured_cluster.issuer.token("alice")
    with key_server(secured_cluster, node, secured_cluster.authority):
        secured_cluster.launch(node)
        assert accepts(secured_cluster, token)
        without_signature = unsigned("admin", {"alg": "none"}) + "."
        assert not accepts(secured_cluster, without_signature), "an option of the JAAS entry has turned the keys off"
    node.stop()
    with key_server(secured_cluster, node, Authority(directory / "foreign", "Foreign CA")) as requests:
        assert not (starts(node) and accepts(secured_cluster, token))
        assert not requests


def test_a_node_does_not_start_without_an_expected_issuer(secured_cluster):
    [node] = secured_cluster.start()
    node.stop()
    node.settings["sasl.oauthbearer.expected.issuer"] = None
    assert not starts(node)
    assert node.log_lines("sasl.oauthbearer.expected.issuer")


def test_audience_and_issuer_may_stay_unverified(secured_cluster):
    settings = {
        "sasl.oauthbearer.expected.audience": None,
        "sasl.oauthbearer.expected.issuer": None,
        "sasl.oauthbearer.allow.unverified.audience": True,
        "sasl.oauthbearer.allow.unverified.issuer": True,
    }
    [node] = secured_cluster.start(settings=settings)
    assert accepts(secured_cluster, secured_cluster.issuer.token("alice", aud="others", iss="others"))
    assert not node.log_lines("is not set: tokens")
