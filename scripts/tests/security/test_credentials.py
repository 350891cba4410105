"""JAAS files and stores that work with Apache Kafka, and credentials that change while a node runs or is down."""

import ssl

import pytest

import error_lines
from certificates import PASSWORD
from harness import SecuredCluster, error_codes, run, wait_until
from harness.acls import CLUSTER_AUTHORIZATION_FAILED
from harness.probes import SASL_AUTHENTICATION_FAILED, is_admitted, is_served, unverified_tls
from harness.secured_cluster import ALICE, BOB, NODE
from harness.startup import starts
from logins import PLAIN, SCRAM_256, SCRAM_512, SECRET_MARK, Login, Scram
from tests.security.stores import SAMPLES
from tests.security.waits import wait_for_log

FREQUENT_RELOADS = {"millrace.tls.files.check.interval.ms": 100}


def first_authentication(cluster, login):
    """The first response, on a connection that is opened as soon as the port is bound."""

    def attempt():
        with cluster.connect() as connection:
            return connection.authenticate(login)

    # The kernel closes the former process's listener a moment after its exit, and resets what has connected to it.
    return wait_until(attempt, "the node responds", backoff=0.002, retry_on=(ConnectionError,))


def scram_salt(cluster, user, listener="SASL", is_token=False):
    with cluster.connect(listener=listener) as connection:
        connection.checked_call("SaslHandshake", 1, {"mechanism": SCRAM_256})
        challenge = connection.send_sasl_message(Scram(Login(SCRAM_256, user, "", is_token)).first)["auth_bytes"]
    return challenge.split(b",")[1]


def test_a_removed_plain_user_is_rejected_from_the_first_connection_after_a_restart(secured_cluster):
    (node,) = secured_cluster.start(settings=FREQUENT_RELOADS)
    assert is_admitted(secured_cluster.connect, BOB)
    secured_cluster.admin.alter_broker("listener.name.sasl.plain.sasl.jaas.config", NODE.jaas(["admin", "alice"]))
    wait_until(lambda: not is_admitted(secured_cluster.connect, BOB), "bob is removed")
    for _ in range(2):
        node.stop()
        node.spawn()
        assert error_codes(first_authentication(secured_cluster, BOB)) == {SASL_AUTHENTICATION_FAILED}
        assert is_admitted(secured_cluster.connect, ALICE)


def test_the_scram_salt_does_not_reveal_whether_a_user_exists(new_cluster):
    cluster, other = new_cluster(SecuredCluster), new_cluster(SecuredCluster)
    (node,) = cluster.start()
    other.start()
    cluster.add_scram_user(Login.of("sam", SCRAM_256))
    decoy = scram_salt(cluster, "unknown")
    assert decoy == scram_salt(cluster, "unknown", "SECURED"), "the decoy depends on the listener"
    assert decoy != scram_salt(cluster, "unknown2"), "the decoy does not depend on the name"
    assert decoy != scram_salt(other, "unknown"), "the decoy does not depend on a secret of the cluster"
    for user in ("sam", "unknown"):
        assert scram_salt(cluster, user) != scram_salt(cluster, user, is_token=True), "tokenauth reveals who exists"
    cluster.add_scram_user(Login.of("aaron", SCRAM_256))
    node.restart()
    assert decoy == scram_salt(cluster, "unknown"), "the decoy changes with a restart or a new user"


@pytest.mark.usefixtures("millrace_only")
def test_a_mounted_secret_is_reloaded_and_outlasts_its_removal(secured_cluster, directory):
    mount = directory / "mount"

    def mount_new_version(name):
        """Returns its certificate."""
        signed, version = secured_cluster.authority.sign(name, "/O=Test/CN=node"), directory / name
        certificate = signed.with_name(f"{name}.pem").read_text()
        version.mkdir()
        (version / "tls.key").write_text(signed.with_name(f"{name}.key").read_text())
        (version / "tls.crt").write_text(certificate)
        mount.with_name("next").symlink_to(version)
        mount.with_name("next").replace(mount)
        return ssl.PEM_cert_to_DER_cert(certificate)

    def served_certificate():
        with secured_cluster.connect(listener="SECURED") as connection:
            return connection.socket.getpeercert(binary_form=True)

    first = mount_new_version("first")
    settings = {
        "config.providers": "dir",
        "config.providers.dir.class": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": None,
        "ssl.keystore.password": None,
        "ssl.keystore.key": f"${{dir:{mount}:tls.key}}",
        "ssl.keystore.certificate.chain": f"${{dir:{mount}:tls.crt}}",
    }
    (node,) = secured_cluster.start(settings=settings | FREQUENT_RELOADS)
    assert served_certificate() == first
    second = mount_new_version("second")
    wait_until(lambda: served_certificate() == second, "the renewed certificate is served")
    node.expect_errors(*error_lines.FAILED_TLS_RELOAD)
    mount.unlink()
    wait_for_log(node, "ssl.keystore.key: has 0 private keys")
    assert served_certificate() == second


@pytest.mark.usefixtures("millrace_only")
def test_a_jaas_file_may_have_system_properties_and_several_modules(secured_cluster, connect, directory):
    carl, file = Login.of("carl"), directory / "the jaas.conf"
    plain_module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    second_module = f'{plain_module} user_alice="second" user_carl="${{carl.password}}";'
    section = f"KafkaServer {{ {NODE.jaas(['admin', 'alice'])} {second_module} }};"
    file.write_text(f"sasl.KafkaServer {{ }};\n{section}")
    node = secured_cluster.add()
    secured_cluster.configure(settings={"listener.name.sasl.sasl.enabled.mechanisms": f"{PLAIN},{SCRAM_512}"})
    for name in node.settings:
        if name.startswith("listener.name.sasl.") and name.endswith("sasl.jaas.config"):
            node.settings[name] = None
    options = f"KAFKA_OPTS=-Djava.security.auth.login.config={file.as_uri()}"
    node.prefix = ["env", f"{options} -Dcarl.password={carl.password}"]
    secured_cluster.launch(node)
    for login in (ALICE, carl):
        assert is_admitted(secured_cluster.connect, login)
    for login in (Login(PLAIN, "alice", "second"), Login(PLAIN, "carl", "${carl.password}")):
        assert not is_admitted(secured_cluster.connect, login)
    assert connect().call("SaslHandshake", 1, {"mechanism": SCRAM_512})["mechanisms"] == [PLAIN]
    node.stop()
    assert SECRET_MARK not in node.log.read_text()

    node.prefix = ["env", options]
    for text, cause in ((section, "undefined system property"), (section * 2, "not used twice")):
        file.write_text(text)
        assert not starts(node)
        assert cause in node.log.read_text()
        assert SECRET_MARK not in node.log.read_text()


def test_jceks_a_3des_key_and_listeners_without_a_usable_trust_store_serve(secured_cluster, connect, directory):
    authority, unmarked, des3 = secured_cluster.authority, directory / "unmarked.p12", directory / "des3.pem"
    own, password = authority.sign("des3", "/O=Test/CN=node"), ("-passout", f"pass:{PASSWORD}")
    run("openssl", "pkcs12", "-export", "-nokeys", "-in", authority.certificate, *password, "-out", unmarked)
    key = run("openssl", "pkcs8", "-topk8", "-in", own, "-v2", "des3", *password).stdout
    des3.write_text(key + own.with_name("des3.pem").read_text())
    settings = {
        "ssl.truststore.location": None,
        "listener.name.secured.ssl.keystore.type": "JCEKS",
        "listener.name.secured.ssl.keystore.location": SAMPLES / "java.jceks",
        "listener.name.secured.ssl.truststore.type": "PKCS12",
        "listener.name.secured.ssl.truststore.location": unmarked,
        "listener.name.secured.ssl.truststore.password": PASSWORD,
        "listener.name.certified.ssl.keystore.type": "PEM",
        "listener.name.certified.ssl.keystore.location": des3,
    }
    secured_cluster.start(settings=settings)
    assert is_served(connect(ALICE, "SECURED", tls=unverified_tls()))
    with_certificate = connect(listener="CERTIFIED", tls=secured_cluster.tls("/O=Test/CN=node"))
    assert is_served(with_certificate)
    errors = error_codes(with_certificate.call("DescribeUserScramCredentials", 0, {"users": []}))
    assert errors == {CLUSTER_AUTHORIZATION_FAILED}, "an unverified certificate makes a super user"
