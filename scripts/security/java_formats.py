"""JAAS files and stores that work with Apache Kafka, and credentials that change while a node runs or is down."""
import pathlib
import ssl
import subprocess
from collections.abc import Callable

import error_lines
import usual
from caller import PATIENCE, Caller, Fields, errors, soon
from certificates import PASSWORD
from guarded import ADMIN, ALICE, BOB, NODE, Guarded, alone
from logins import PLAIN, SCRAM_256, SCRAM_512, SECRET_MARK, Login, Scram
from servers import Servers, until

# Written by keytool, so that this test needs no JVM.
JCEKS = pathlib.Path(__file__).resolve().parents[2] / "broker/security/src/tls/stores/samples/java.jceks"
PLAIN_LINE = "listener.name.{}.plain.sasl.jaas.config"


def openssl(*arguments: object, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *map(str, arguments)], input=data, check=True, capture_output=True).stdout


def first_response(scene: Guarded, login: Login) -> set[int | str]:
    """The errors of the first authentication that gets a response, on a connection that is opened as soon as the port is bound."""
    def attempt() -> Fields | None:
        caller = scene.caller()
        try:
            caller.connected(PATIENCE)
        except OSError:
            return None
        response = caller.log_in(login)
        # The kernel closes the former process's listener a moment after its exit, and resets what has connected to it.
        return response if "error_code" in response else None
    return errors(until("the node responds", attempt, PATIENCE, scene.node, pause=0.002))


def removed_users(servers: Servers) -> str:
    scene = alone(servers).start({"millrace.tls.files.check.interval.ms": 100})

    def keep_only(*users: str) -> None:
        scene.caller(ADMIN).must("IncrementalAlterConfigs", 1, usual.broker_setting(PLAIN_LINE.format("logins"), NODE.jaas(users)))

    keep_only("admin", "alice")
    soon("bob is removed", lambda: not scene.caller(BOB).is_served())
    for _ in range(2):
        scene.node.stop()
        scene.node.spawn()
        found = first_response(scene, BOB)
        assert found == {58}, f"a removed user gets the errors {found} just after startup"
        assert scene.caller(ALICE).is_served()
    return "a PLAIN user removed by kafka-configs is rejected from the first connection on"


def decoy_salts(servers: Servers) -> str:
    scene, other = alone(servers).start(), alone(servers, place=1).start()
    scene.add_scram(Login.of("sam", SCRAM_256))

    def salt(of: Guarded, user: str, listener: str = "LOGINS", is_token: bool = False) -> bytes:
        caller = of.caller(listener=listener)
        caller.must("SaslHandshake", 1, {"mechanism": SCRAM_256})
        challenge: bytes = caller.authenticate(Scram(Login(SCRAM_256, user, "", is_token)).first)["auth_bytes"]
        return challenge.split(b",")[1]

    decoy = salt(scene, "nobody")
    assert decoy == salt(scene, "nobody", "SECURED"), "an unknown user has another salt on another listener"
    assert decoy not in (salt(scene, "nobody2"), salt(other, "nobody")), "the decoy does not depend on the name and a secret"
    assert all(salt(scene, user) != salt(scene, user, is_token=True) for user in ("sam", "nobody")), "tokenauth reveals who exists"
    scene.add_scram(Login.of("aaron", SCRAM_256))
    scene.node.stop()
    assert decoy == salt(scene.start(), "nobody"), "the decoy changes with a restart or a new user"
    return "the salt of an unknown user is the same on each listener and after a restart, and differs between clusters"


def mounted_secret(servers: Servers) -> str:
    scene, mount = alone(servers), servers.directory / "mount"
    versions = [scene.authority.sign(name, "/O=Test/CN=node").with_name(name) for name in ("first", "second")]
    for version in versions:
        version.mkdir()
        for name, suffix in (("tls.key", ".key"), ("tls.crt", ".pem")):
            (version / name).write_bytes(version.with_suffix(suffix).read_bytes())

    def switch_to(version: pathlib.Path) -> None:
        mount.with_name("next").symlink_to(version)
        mount.with_name("next").replace(mount)

    def serves(version: pathlib.Path) -> bool:
        shown: bytes = scene.caller(listener="SECURED").connected(PATIENCE).getpeercert(True)
        return shown == ssl.PEM_cert_to_DER_cert((version / "tls.crt").read_text())

    switch_to(versions[0])
    for name in ("location", "password"):
        del scene.node.settings[f"ssl.keystore.{name}"]
    scene.start({"config.providers": "dir", "config.providers.dir.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
                 "ssl.keystore.type": "PEM", "ssl.keystore.key": f"${{dir:{mount}:tls.key}}",
                 "ssl.keystore.certificate.chain": f"${{dir:{mount}:tls.crt}}", "millrace.tls.files.check.interval.ms": 100})
    assert serves(versions[0])
    switch_to(versions[1])
    soon("the renewed certificate is served", lambda: serves(versions[1]))
    scene.node.expect_errors(*error_lines.FAILED_TLS_RELOAD)
    mount.unlink()
    soon("the missing secret is logged", lambda: "ssl.keystore.key: has 0 private keys" in scene.node.log.read_text())
    assert serves(versions[1]), "a missing secret brings back the first certificate"
    return "a secret that is read through a provider is reloaded; a missing one leaves the current certificate in use"


def jaas_files(servers: Servers) -> str:
    scene, file = alone(servers), servers.directory / "the jaas.conf"
    carl, module = Login.of("carl"), "org.apache.kafka.common.security.plain.PlainLoginModule required"
    section = f'KafkaServer {{ {NODE.jaas(["admin", "alice"])} {module} user_alice="second" user_carl="${{carl.password}}"; }};'
    file.write_text(f"logins.KafkaServer {{ }};\n{section}")
    scene.node.settings = {name: value for name, value in scene.node.settings.items()
                           if not (name.startswith("listener.name.logins.") and name.endswith("sasl.jaas.config"))}
    options = f"KAFKA_OPTS=-Djava.security.auth.login.config={file.as_uri()}"
    scene.node.launcher = ["env", f"{options} -Dcarl.password={carl.password}"]
    scene.start({"listener.name.logins.sasl.enabled.mechanisms": f"{PLAIN},{SCRAM_512}"})
    assert scene.caller(ALICE).is_served() and scene.caller(carl).is_served()
    for login in (Login(PLAIN, "alice", "second"), Login(PLAIN, "carl", "${carl.password}")):
        assert not scene.caller(login).is_served(), f"{login} is accepted"
    assert scene.caller().call("SaslHandshake", 1, {"mechanism": SCRAM_512})["mechanisms"] == [PLAIN]
    scene.node.stop()
    scene.node.launcher = ["env", options]
    for text, cause in ((section, "undefined system property"), (section * 2, "not used twice")):
        file.write_text(text)
        scene.node.spawn()
        assert scene.node.status_at_end(PATIENCE) > 0 and cause in scene.node.log.read_text(), cause
    assert SECRET_MARK not in scene.node.log.read_text()
    return "a file: URL, system properties and several modules work; an undefined property and a repeated section stop the start"


def key_stores(servers: Servers) -> str:
    scene, unmarked, des3 = alone(servers), servers.directory / "unmarked.p12", servers.directory / "des3.pem"
    own = scene.authority.sign("des3", "/O=Test/CN=node")
    openssl("pkcs12", "-export", "-nokeys", "-in", scene.authority.certificate, "-passout", f"pass:{PASSWORD}", "-out", unmarked)
    key = openssl("pkcs8", "-topk8", "-in", own, "-v2", "des3", "-passout", f"pass:{PASSWORD}")
    des3.write_bytes(key + own.with_name("des3.pem").read_bytes())
    del scene.node.settings["ssl.truststore.location"]
    secured = {"keystore.type": "JCEKS", "keystore.location": JCEKS,
               "truststore.type": "PKCS12", "truststore.location": unmarked, "truststore.password": PASSWORD}
    scene.start({f"listener.name.secured.ssl.{name}": value for name, value in secured.items()}
                | {"listener.name.certified.ssl.keystore.type": "PEM", "listener.name.certified.ssl.keystore.location": des3})
    unverified = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    unverified.check_hostname, unverified.verify_mode = False, ssl.CERT_NONE
    assert Caller(scene.port("SECURED"), ALICE, unverified).is_served()
    with_certificate = Caller(scene.port("CERTIFIED"), tls=scene.tls("/O=Test/CN=node"))
    assert with_certificate.is_served()
    denied = errors(with_certificate.call("DescribeUserScramCredentials", 0, {"users": []}))
    assert denied == {31}, f"a certificate that nothing has verified makes a super user: {denied}"
    return "JCEKS, a key in 3DES, an unused empty trust store and ssl.client.auth=requested without one start and serve"


PARTS: dict[str, Callable[[Servers], str]] = {
    "removed-users": removed_users,
    "decoy-salts": decoy_salts,
    "mounted-secret": mounted_secret,
    "jaas-files": jaas_files,
    "key-stores": key_stores,
}
