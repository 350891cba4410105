"""Loads secrets from config providers, uses them in every way, and then searches the broker's output and responses for them."""
import base64
import hashlib
import hmac
import subprocess

import paths
import usual
from caller import soon
from certificates import PASSWORD
from guarded import ADMIN, ALICE, NODE, TOKEN_KEY, Guarded, alone
from logins import MECHANISMS, OAUTHBEARER, SCRAM_256, SECRET_MARK, Login
from servers import Servers

PROVIDERS = {"file": "FileConfigProvider", "directory": "DirectoryConfigProvider", "variable": "EnvVarConfigProvider"}
FROM_VARIABLE = f"TEST_PASSWORD={ALICE.password}"


def provided(scene: Guarded) -> dict[str, object]:
    (scene.directory / "kept.properties").write_text(f"key={TOKEN_KEY}\n")
    (scene.directory / "store").write_text(PASSWORD)
    scene.node.launcher = ["env", FROM_VARIABLE]
    return {"config.providers": ",".join(PROVIDERS),
            **{f"config.providers.{name}.class": f"org.apache.kafka.common.config.provider.{kind}" for name, kind in PROVIDERS.items()},
            "delegation.token.secret.key": f"${{file:{scene.directory}/kept.properties:key}}",
            "ssl.keystore.password": f"${{directory:{scene.directory}:store}}",
            "listener.name.secured.plain.sasl.jaas.config": NODE.jaas(["alice"]).replace(ALICE.password, "${variable:TEST_PASSWORD}")}


def use_secrets(scene: Guarded) -> dict[str, bytes]:
    """Those that were used, by name."""
    sam, bearer = Login.of("sam", SCRAM_256), Login(OAUTHBEARER, "olga", scene.issuer.token("olga"))
    scene.add_scram(sam)
    alice = scene.caller(ALICE, "SECURED")
    token = alice.must("CreateDelegationToken", 3, usual.new_token())
    assert token["hmac"] == hmac.digest(TOKEN_KEY.encode(), token["token_id"].encode(), "sha512"), "the key is not that of the file"
    for login in (bearer, Login.by_delegation(token)):
        scene.wait_for_login(login)
    alice.must("RenewDelegationToken", 2, {"hmac": token["hmac"], "renew_period_ms": -1})
    expired = Login(OAUTHBEARER, "olga", scene.issuer.token("olga", exp=1, private=SECRET_MARK))
    assert not any(scene.caller(login).is_served() for login in (expired, *(Login(name, "sam", SECRET_MARK) for name in MECHANISMS)))
    for mechanism in MECHANISMS:  # a client with the wrong mechanism
        caller = scene.caller()
        caller.must("SaslHandshake", 1, {"mechanism": mechanism})
        caller.authenticate(ALICE.only_message()[1:])
    salted = sam.credential()["salted_password"]
    return {"a password": SECRET_MARK.encode(), "the store's password": PASSWORD.encode(), "an HMAC": token["hmac"],
            "a salted password": salted, "a server key": hmac.digest(salted, b"Server Key", "sha256"),
            "a stored key": hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest(),
            "a web token": bearer.password[-40:].encode(), "a refused web token": expired.password[-40:].encode()}


def answers_about_settings(scene: Guarded) -> str:
    admin, password = scene.caller(ADMIN), "listener.name.secured.ssl.keystore.password"
    admin.must("IncrementalAlterConfigs", 1, usual.broker_setting(password, PASSWORD))
    every = {"resources": [{"resource_type": 4, "resource_name": "1", "configuration_keys": None}], "include_synonyms": True}
    soon("the password is set", lambda: password in str(admin.must("DescribeConfigs", 4, every)))
    changes = {password: SECRET_MARK, "own.secret": SECRET_MARK, "listener.name.brief.plain.sasl.jaas.config": NODE.jaas(),
               "max.connections": scene.node.settings["delegation.token.secret.key"]}
    answers = [admin.call("IncrementalAlterConfigs", 1, usual.broker_setting(*change)) for change in changes.items()]
    return str([*answers, admin.must("DescribeConfigs", 4, every)])


def printed(*arguments: object) -> str:
    done = subprocess.run(["env", FROM_VARIABLE, paths.MILLRACE, *map(str, arguments)], capture_output=True, text=True, errors="replace")
    assert done.returncode == 0 and done.stdout, f"millrace {arguments}: {done.stderr}"
    return done.stdout + done.stderr


def spellings(secret: bytes) -> list[str]:
    """As text, in Base64, in hexadecimal, escaped, and as a list of numbers."""
    front = secret[:12]
    return [front.decode(errors="replace"), base64.b64encode(front).decode()[:8], front.hex(), repr(front)[2:-1], str(list(front))[1:-1]]


def secrets_stay(servers: Servers) -> str:
    scene = alone(servers)
    node = scene.start(provided(scene) | {"millrace.log.level": "trace"}).node
    secrets, texts = use_secrets(scene), {"the responses about settings": answers_about_settings(scene)}
    node.stop()
    texts["the log"] = node.log.read_text(errors="replace")
    for options in ([], ["--all"], ["--json"]):
        texts[f"millrace config {options}"] = printed("config", node.file, *options)
    files = [file for file in node.data.glob("__cluster_metadata-0/*") if PASSWORD.encode() in file.read_bytes()]
    assert files, "no file of the metadata has the password that was set"
    for file in files:
        for options in (["--deep", "--print-data"], ["--deep", "--print-data", "--json"]):
            texts[f"millrace log dump {file.name} {options}"] = printed("log", "dump", file, *options)
    shown = [f"{name} in {place}" for name, secret in secrets.items() for place, text in texts.items()
             if any(spelling in text for spelling in spellings(secret))]
    shown += [f"{file.name} can be read by others" for file in files if file.stat().st_mode & file.parent.stat().st_mode & 0o044]
    assert not shown, "; ".join(shown)
    return f"three providers give secrets; none of {len(secrets)} sorts is in the log at TRACE, in settings, in errors or in dumps"
