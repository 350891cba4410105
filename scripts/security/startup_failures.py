"""Settings that would make a broker less secure than they suggest stop the startup, and the error names them."""
from cluster import VOTERS
from guarded import NODE, Guarded, alone
from logins import SECRET_MARK
from servers import Servers, until

JAAS = "listener.name.logins.plain.sasl.jaas.config"
PROVIDER = {"config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider"}
CLASSES = ["authorizer.class.name", "principal.builder.class", "client.quota.callback.class", "ssl.engine.factory.class",
           "listener.name.logins.principal.builder.class", "listener.name.logins.plain.sasl.server.callback.handler.class",
           "listener.name.logins.oauthbearer.sasl.server.callback.handler.class",
           "listener.name.nodes.plain.sasl.login.class"]


def mistakes(scene: Guarded) -> list[tuple[str, dict]]:
    """What has to be said, and the change to settings that are in order; None removes one."""
    empty, missing, kept = (scene.directory / name for name in ("empty", "missing", "kept.properties"))
    empty.touch()
    kept.write_text(f"key={SECRET_MARK}\n")
    weak = scene.authority.sign("weak", "/O=Test/CN=node", key="rsa:1024").with_name("weak.p12")
    key, keys = "delegation.token.secret.key", "sasl.oauthbearer.jwks.endpoint.url"
    two_voters = f"{scene.node.settings[VOTERS]},2@127.0.0.1:{scene.port_of(2) + 1}"  # a node that is alone never authenticates
    return [
        *(("com.example.Own", {name: "com.example.Own"}) for name in CLASSES),
        ("com.example.Own", {JAAS: f'com.example.Own required password="{SECRET_MARK}";'}),
        (key, {**PROVIDER, "config.providers.file.class": "com.example.Own", key: f"${{file:{kept}:key}}"}),
        *(("com.example.Own", {VOTERS: two_voters, f"listener.name.{name}.plain.sasl.login.callback.handler.class": "com.example.Own"})
          for name in ("controller", "nodes")),
        ("loggins", {"listener.name.loggins.sasl.enabled.mechanisms": "PLAIN"}),
        ("certifed", {"listener.name.certifed.ssl.client.auth": "required"}),
        ("GSSAPI", {"listener.name.brief.sasl.enabled.mechanisms": None}),
        ("GSSAPI", {"listener.name.brief.sasl.enabled.mechanisms": "PLAIN,GSSAPI"}),
        ("SCRAM-SHA-1", {"listener.name.brief.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-1"}),
        *(("sasl.jaas.config", {JAAS: line}) for line in (None, NODE.jaas().rstrip(";"), NODE.jaas().replace(";", f" {SECRET_MARK};"))),
        ("SCRAM-SHA-256", {VOTERS: two_voters, "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256"}),
        ("super.users", {"super.users": "User:node;admin"}),
        *((keys, {keys: url}) for url in (None, missing.as_uri(), empty.as_uri())),
        ("oauthbearer", {keys: None, **{f"listener.name.{name}.oauthbearer.sasl.server.callback.handler.class": None
                                        for name in ("logins", "secured")}}),
        *((key, {**PROVIDER, key: f"${{file:{place}}}"}) for place in (f"{kept}:another", f"{missing}:key")),
        (key, {**PROVIDER, "config.providers.file.param.allowed.paths": scene.authority.directory, key: f"${{file:{kept}:key}}"}),
        ("ssl.keystore.password", {"ssl.keystore.password": SECRET_MARK}),
        *((str(store), {"ssl.keystore.location": store}) for store in (empty, missing, weak)),
    ]


def startup_failures(servers: Servers) -> str:
    scene = alone(servers).start()
    node, in_order, tried, faults = scene.node, scene.node.settings, mistakes(scene), []
    node.stop()
    for text, change in tried:
        node.settings = {name: value for name, value in (in_order | change).items() if value is not None}
        node.log.unlink()
        node.spawn()
        until("an end or a start", lambda: not node.alive() or scene.caller(listener="PLAINTEXT").is_served(1), 60)
        node.kill()
        said = node.log.read_text()
        if node.status_at_end(0) <= 0 or text.lower() not in said.lower() or SECRET_MARK in said:
            faults.append(f"{change}: {'it started' if node.status_at_end(0) < 0 else said[-400:]}")
    assert not faults, "\n".join(["not refused, the cause not named, or a secret shown:", *faults])
    return f"{len(tried)} mistakes stop the start and are named"
