"""Loads secrets from config providers, uses them in every way, and searches the broker's output and responses."""

import base64
import hashlib
import hmac

import pytest

from certificates import PASSWORD
from harness import messages, millrace, wait_until
from harness.admin import BROKER_RESOURCE
from harness.probes import is_admitted
from harness.secured_cluster import ALICE, NODE, TOKEN_KEY
from logins import MECHANISMS, OAUTHBEARER, SCRAM_256, SECRET_MARK, Login

pytestmark = pytest.mark.usefixtures("millrace_only")

PROVIDERS = {"file": "FileConfigProvider", "directory": "DirectoryConfigProvider", "variable": "EnvVarConfigProvider"}
VARIABLE = "TEST_PASSWORD"
READABLE_BY_OTHERS = 0o044


def provided_settings(directory):
    (directory / "kept.properties").write_text(f"key={TOKEN_KEY}\n")
    (directory / "store").write_text(PASSWORD)
    package = "org.apache.kafka.common.config.provider"
    jaas = NODE.jaas(["alice"]).replace(ALICE.password, f"${{variable:{VARIABLE}}}")
    return {
        "config.providers": ",".join(PROVIDERS),
        **{f"config.providers.{name}.class": f"{package}.{provider}" for name, provider in PROVIDERS.items()},
        "delegation.token.secret.key": f"${{file:{directory}/kept.properties:key}}",
        "ssl.keystore.password": f"${{directory:{directory}:store}}",
        "listener.name.secured.plain.sasl.jaas.config": jaas,
    }


def use_secrets(cluster):
    """Returns those that were used, by name."""
    sam, bearer = Login.of("sam", SCRAM_256), Login(OAUTHBEARER, "olga", cluster.issuer.token("olga"))
    cluster.add_scram_user(sam)
    with cluster.connect(ALICE, "SECURED") as alice:
        token = alice.checked_call("CreateDelegationToken", 3, messages.create_token())
        assert token["hmac"] == hmac.digest(TOKEN_KEY.encode(), token["token_id"].encode(), "sha512")
        for login in (bearer, Login.by_delegation(token)):
            cluster.wait_for_user(login)
        alice.checked_call("RenewDelegationToken", 2, {"hmac": token["hmac"], "renew_period_ms": -1})
    expired = Login(OAUTHBEARER, "olga", cluster.issuer.token("olga", exp=1, private=SECRET_MARK))
    for login in (expired, *(Login(mechanism, "sam", SECRET_MARK) for mechanism in MECHANISMS)):
        assert not is_admitted(cluster.connect, login)
    for mechanism in MECHANISMS:  # a client with the wrong mechanism
        with cluster.connect() as connection:
            connection.checked_call("SaslHandshake", 1, {"mechanism": mechanism})
            connection.send_sasl_message(ALICE.only_message()[1:])
    salted = sam.credential()["salted_password"]
    return {
        "a password": SECRET_MARK.encode(),
        "the store's password": PASSWORD.encode(),
        "an HMAC": token["hmac"],
        "a salted password": salted,
        "a server key": hmac.digest(salted, b"Server Key", "sha256"),
        "a stored key": hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest(),
        "a web token": bearer.password[-40:].encode(),
        "a rejected web token": expired.password[-40:].encode(),
    }


def responses_about_configs(node):
    password = "listener.name.secured.ssl.keystore.password"
    broker = {"resource_type": BROKER_RESOURCE, "resource_name": str(node.id), "configuration_keys": None}
    changes = {
        password: SECRET_MARK,
        "own.secret": SECRET_MARK,
        "listener.name.brief.plain.sasl.jaas.config": NODE.jaas(),
        "max.connections": node.settings["delegation.token.secret.key"],
    }
    with node.connect() as admin:

        def describe():
            return admin.checked_call("DescribeConfigs", 4, {"resources": [broker], "include_synonyms": True})

        admin.checked_call("IncrementalAlterConfigs", 1, messages.alter_broker_config(password, PASSWORD))
        wait_until(lambda: password in str(describe()), "the password is set")
        requests = [messages.alter_broker_config(name, value) for name, value in changes.items()]
        return str([*(admin.call("IncrementalAlterConfigs", 1, request) for request in requests), describe()])


def output_of(*arguments):
    result = millrace(*arguments, environment={VARIABLE: ALICE.password})
    assert result.stdout
    return result.stdout + result.stderr


def spellings(secret):
    """As text, in Base64, in hexadecimal, escaped, and as a list of numbers."""
    front = secret[:12]
    text = front.decode(errors="replace")
    return [text, base64.b64encode(front).decode()[:8], front.hex(), repr(front)[2:-1], str(list(front))[1:-1]]


def test_no_secret_is_in_the_log_in_responses_or_in_dumps(secured_cluster, directory):
    node = secured_cluster.add()
    node.prefix = ["env", f"{VARIABLE}={ALICE.password}"]
    secured_cluster.start(settings=provided_settings(directory) | {"millrace.log.level": "trace"})
    secrets = use_secrets(secured_cluster)
    texts = {"the responses about configs": responses_about_configs(node)}
    node.stop()
    texts["the log"] = node.log.read_text(errors="replace")
    for options in ([], ["--all"], ["--json"]):
        texts[f"millrace config {options}"] = output_of("config", node.write_settings(), *options)
    files = [file for file in node.data.glob("__cluster_metadata-0/*") if PASSWORD.encode() in file.read_bytes()]
    assert files, "no file of the metadata log has the password that was set"
    for file in files:
        assert not file.stat().st_mode & file.parent.stat().st_mode & READABLE_BY_OTHERS, f"others can read {file.name}"
        for options in (["--deep", "--print-data"], ["--deep", "--print-data", "--json"]):
            texts[f"millrace log dump {file.name} {options}"] = output_of("log", "dump", file, *options)
    leaks = [
        f"{name} in {source}"
        for name, secret in secrets.items()
        for source, text in texts.items()
        if any(spelling in text for spelling in spellings(secret))
    ]
    assert not leaks
