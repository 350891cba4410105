"""Settings that would make a broker less secure than they suggest stop the startup, and the error names them."""

import pytest

from harness.secured_cluster import NODE
from harness.startup import starts
from logins import SECRET_MARK

JAAS = "listener.name.sasl.plain.sasl.jaas.config"
VOTERS = "controller.quorum.voters"
TOKEN_KEY, JWKS_URL = "delegation.token.secret.key", "sasl.oauthbearer.jwks.endpoint.url"
BRIEF_MECHANISMS = "listener.name.brief.sasl.enabled.mechanisms"
FOREIGN_CLASS = "com.example.Own"
PROVIDER = {
    "config.providers": "file",
    "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
}
CLASS_SETTINGS = [
    "authorizer.class.name",
    "principal.builder.class",
    "client.quota.callback.class",
    "ssl.engine.factory.class",
    "listener.name.sasl.principal.builder.class",
    "listener.name.sasl.plain.sasl.server.callback.handler.class",
    "listener.name.sasl.oauthbearer.sasl.server.callback.handler.class",
    "listener.name.nodes.plain.sasl.login.class",
]


def mistakes(cluster, node):
    """What the error must name, and the change to valid settings. None removes a setting."""
    empty, missing, kept = (cluster.directory / name for name in ("empty", "missing", "kept.properties"))
    empty.touch()
    kept.write_text(f"key={SECRET_MARK}\n")
    weak = cluster.authority.sign("weak", "/O=Test/CN=node", key="rsa:1024").with_name("weak.p12")
    # A node that is alone never authenticates.
    two_voters = {VOTERS: f"{node.settings[VOTERS]},2@{node.host}:{cluster.reserve_port()}"}
    provided_key = {**PROVIDER, TOKEN_KEY: f"${{file:{kept}:key}}"}
    handlers = [f"listener.name.{name}.plain.sasl.login.callback.handler.class" for name in ("controller", "nodes")]
    validators = [
        f"listener.name.{name}.oauthbearer.sasl.server.callback.handler.class" for name in ("sasl", "secured")
    ]
    bad_jaas = (None, NODE.jaas().rstrip(";"), NODE.jaas().replace(";", f" {SECRET_MARK};"))
    bad_references = (f"${{file:{kept}:another}}", f"${{file:{missing}:key}}")
    return [
        *((FOREIGN_CLASS, {name: FOREIGN_CLASS}) for name in CLASS_SETTINGS),
        (FOREIGN_CLASS, {JAAS: f'{FOREIGN_CLASS} required password="{SECRET_MARK}";'}),
        (TOKEN_KEY, provided_key | {"config.providers.file.class": FOREIGN_CLASS}),
        *((FOREIGN_CLASS, two_voters | {handler: FOREIGN_CLASS}) for handler in handlers),
        ("sassl", {"listener.name.sassl.sasl.enabled.mechanisms": "PLAIN"}),
        ("certifed", {"listener.name.certifed.ssl.client.auth": "required"}),
        ("GSSAPI", {BRIEF_MECHANISMS: None}),
        ("GSSAPI", {BRIEF_MECHANISMS: "PLAIN,GSSAPI"}),
        ("SCRAM-SHA-1", {BRIEF_MECHANISMS: "PLAIN,SCRAM-SHA-1"}),
        *(("sasl.jaas.config", {JAAS: line}) for line in bad_jaas),
        ("SCRAM-SHA-256", two_voters | {"sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256"}),
        ("super.users", {"super.users": "User:node;admin"}),
        *((JWKS_URL, {JWKS_URL: url}) for url in (None, missing.as_uri(), empty.as_uri())),
        ("oauthbearer", dict.fromkeys([JWKS_URL, *validators])),
        *((TOKEN_KEY, {**PROVIDER, TOKEN_KEY: reference}) for reference in bad_references),
        (TOKEN_KEY, provided_key | {"config.providers.file.param.allowed.paths": cluster.authority.directory}),
        ("ssl.keystore.password", {"ssl.keystore.password": SECRET_MARK}),
        *((str(store), {"ssl.keystore.location": store}) for store in (empty, missing, weak)),
    ]


@pytest.mark.long
def test_a_mistake_stops_the_startup_and_is_named(secured_cluster):
    (node,) = secured_cluster.start()
    node.stop()
    valid, wrong = node.settings, []
    for cause, change in mistakes(secured_cluster, node):
        node.settings = valid | change
        has_started = starts(node)
        node.kill()
        log = node.log.read_text()
        if has_started:
            wrong.append(f"{change}: the node started")
        elif cause.lower() not in log.lower():
            wrong.append(f"{change}: the error does not name {cause}: {log[-400:]}")
        elif SECRET_MARK in log:
            wrong.append(f"{change}: the log has a secret: {log[-400:]}")
    assert not wrong, "\n".join(wrong)
