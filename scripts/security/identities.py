"""A connection's principal from its certificate or from SASL, the lifetime of its session, and trust stores."""
import contextlib
import ssl
import time

import acls
import clock
import error_lines
import usual
from acls import Acl, Kind, Operation
from caller import KEYS, PATIENCE, Caller, errors, soon
from certificates import Authority
from guarded import ADMIN, Guarded, alone
from logins import OAUTHBEARER, PLAIN, SCRAM_256, Login
from servers import Servers

SUBJECTS = {"/O=b/CN=a": "CN=a,O=b", "/CN=a,O=b": r"CN=a\,O\=b", "/CN=node,O=Test": r"CN=node\,O\=Test", "/CN=admin": "CN=admin",
            "/CN=x/CN=admin": "CN=admin,CN=x", "/CN=admin\nx": "CN=admin\nx", "/CN=admin ": "CN=admin\\ "}
SCRAM_NAMES = ["a,b", "a=b", "a:b", "User:*", "User:admin", "Admin", "admin ", "lower"]
UNKNOWN_TOPIC, LOGIN_FAILED = 3, 58
DELAY_SECONDS = 0.5
HOUR = 3600


def is_super_user(caller: Caller) -> bool:
    assert caller.is_served()
    return not errors(caller.call("DescribeAcls", 3, acls.EVERY.as_filter()))


def names(servers: Servers) -> str:
    scene = alone(servers, ["spaced"]).start({"super.users": "User:admin;User:node; User:spaced ;user:lower;User:CN=node,O=Test"})
    callers = {name: Caller(scene.port("CERTIFIED"), tls=scene.tls(subject)) for subject, name in SUBJECTS.items()}
    for name in SCRAM_NAMES:
        scene.add_scram(Login.of(name, SCRAM_256))
        callers[name] = scene.caller(Login.of(name, SCRAM_256))
    callers |= {name: scene.caller(Login(OAUTHBEARER, name, scene.issuer.token(name))) for name in ("\N{OTTER}", "n" * 30_000)}
    callers["ANONYMOUS"] = scene.caller(listener="CERTIFIED")
    callers["bob"] = Caller(scene.port("SECURED"), Login.of("bob"), scene.tls("/O=Test/CN=node"))
    topics = {name: f"own-{number}" for number, name in enumerate(callers)}
    acls.grant(scene.caller(ADMIN), *(Acl(f"User:{name}", Operation.DESCRIBE, Kind.TOPIC, topic) for name, topic in topics.items()))
    callers["*"] = scene.caller(Login(OAUTHBEARER, "*", scene.issuer.token("*")))
    for caller in (scene.caller(Login.of("spaced")), Caller(scene.port("CERTIFIED"), tls=scene.tls("/O=Test/CN=node"))):
        assert is_super_user(caller)
    for name, caller in callers.items():
        answer = caller.call("Metadata", 9, {"topics": [{"name": topic} for topic in topics.values()], "allow_auto_topic_creation": False})
        allowed = [topic["name"] for topic in answer["topics"] if topic["error_code"] == UNKNOWN_TOPIC]
        assert allowed == ([topics[name]] if name in topics else []), f"{name[:40]!r} may describe {allowed}"
    assert errors(scene.caller().log_in(Login.of("n" * 100_000, SCRAM_256))) == {LOGIN_FAILED}
    return f"{len(callers)} unusual certificate and SASL names get only their own ACLs"


def readable_refusals(servers: Servers) -> str:
    """The client's next request lies unread at the broker, where a plain close would reset the connection."""
    scene = alone(servers).start({"connection.failed.authentication.delay.ms": int(DELAY_SECONDS * 1000)})
    key, behind = KEYS["SaslAuthenticate"], usual.produce("any", bytes(30_000))
    for listener in ("LOGINS", "SECURED"):
        caller = scene.caller(listener=listener)
        caller.must("SaslHandshake", 1, {"mechanism": PLAIN})
        began = time.monotonic()
        caller.connection.sendall(caller.frame(key, 2, {"auth_bytes": b"\0admin\0wrong"}) + caller.frame(KEYS["Produce"], 9, behind))
        assert errors(caller.answer(key, 2, caller.correlation - 1)) == {LOGIN_FAILED}
        assert time.monotonic() - began > 0.9 * DELAY_SECONDS, "a wrong password was rejected without the delay"
        assert caller.connection.recv(1) == b""
    context = scene.tls()
    context.load_cert_chain(Authority(scene.directory / "foreign", "Foreign CA").sign("node", "/O=Test/CN=node"))
    caller = Caller(scene.port("CERTIFIED"), tls=context)
    try:
        caller.connected(PATIENCE).sendall(caller.frame(KEYS["Produce"], 9, behind))
        caller.next_frame()
    except ssl.SSLError as failure:
        assert "ALERT" in failure.reason, failure
        return "a wrong password is rejected after the delay, a foreign certificate by an alert; no connection is reset"
    raise AssertionError("a foreign certificate was taken")


def resumes(scene: Guarded, earlier: Caller) -> bool:
    """Whether a connection with the TLS session of the earlier one is served."""
    assert earlier.tls
    caller = Caller(scene.port("CERTIFIED"))
    caller.connection = earlier.tls.wrap_socket(caller.connected(PATIENCE), server_hostname="localhost", session=earlier.connection.session)
    return caller.is_served()


def replaced_stores(servers: Servers) -> str:
    scene = alone(servers).start()
    admin, earlier = scene.caller(ADMIN), Caller(scene.port("CERTIFIED"), tls=scene.tls("/CN=carl"))
    assert earlier.is_served() and resumes(scene, earlier)
    other = Authority(scene.directory / "other", "Other CA")
    admin.must("IncrementalAlterConfigs", 1, usual.broker_setting("listener.name.certified.ssl.truststore.location", other.certificate))
    soon("the authority is trusted no more", lambda: not any(Caller(earlier.port, tls=earlier.tls).is_served() for _ in range(4)))
    assert not any(resumes(scene, earlier) for _ in range(4)), "a session outlives the trust in its certificate"
    store = scene.authority.sign("renewed", "/O=Test/CN=node").with_name("renewed.p12")
    admin.must("IncrementalAlterConfigs", 1, usual.broker_setting("listener.name.certified.ssl.keystore.location", store))
    renewed = ssl.PEM_cert_to_DER_cert(store.with_suffix(".pem").read_text())
    soon("the new certificate is shown", lambda: scene.caller(listener="CERTIFIED").connected(PATIENCE).getpeercert(True) == renewed)
    assert earlier.is_served(), "an open connection has ended with the change"
    return "new connections get the new stores, open ones live on, and no session of a removed authority is resumed"


def clock_jumps(servers: Servers) -> str:
    scene, ahead = alone(servers), servers.directory / "clock"
    scene.node.launcher = clock.command(clock.build(servers.directory), ahead)
    lasting = scene.start().caller(ADMIN, "SECURED")
    tokens = [Login.by_delegation(lasting.must("CreateDelegationToken", 3, usual.new_token(life_ms=HOUR * 1000))),
              Login(OAUTHBEARER, "olga", scene.issuer.token("olga"))]
    for token in tokens:
        scene.wait_for_login(token)
    scene.node.expect_errors(*error_lines.CLOCK_JUMP)
    ahead.write_text(str(2 * HOUR))
    soon("tokens for an hour have expired", lambda: not any(scene.caller(token).is_served() for token in tokens))
    assert lasting.is_served(), "a SASL session has ended with a jump of the clock"
    brief = scene.caller(ADMIN, "BRIEF")
    assert brief.is_served()
    ahead.write_text(str(-HOUR))
    soon("a short SASL session ends though the clock went back", lambda: not brief.is_served())
    return "tokens expire by the wall clock; SASL sessions last as long as they should, wherever it jumps"


def without_extensions(servers: Servers) -> str:
    """OpenSSL before 3.2 makes such certificates in X.509 version 1."""
    scene = alone(servers).start()
    namesake = Authority(servers.directory / "namesake")
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        for authority, days, is_good in ((namesake, 9, False), (scene.authority, -1, False), (scene.authority, 9, True)):
            context = scene.tls()
            context.maximum_version = version
            context.load_cert_chain(authority.sign("old", "/CN=old", key="rsa:2048", days=days, has_extensions=False))
            is_served = False
            with contextlib.suppress(OSError):
                is_served = Caller(scene.port("CERTIFIED"), tls=context).is_served()
            assert is_served == is_good, (version, authority.directory, days)
    return "taken from the trusted authority; refused when expired, or from another of its name"
