"""What happens at real sites: keytabs made by hand, dynamic rules, an unwritable replay cache, idle connections during startup."""
import contextlib
import socket
import subprocess

from caller import PATIENCE, errors, soon
from kerberos_kdc import BROKER, PASSWORD, REALM, TRUSTED_REALM
from kerberos_nodes import ADMIN, ALICE, AUTHENTICATION_FAILED, LISTENERS, START_SECONDS, Kerberized, user_of
from kerberos_wire import Initiator, authenticate
from servers import Servers, until

# As long as the brokers' name, so that one can replace the other in a token.
OTHER_SERVICE = f"other/localhost@{REALM}"
RULES = "sasl.kerberos.principal.to.local.rules"
BROKER_RESOURCE = 4
SET, APPEND = 0, 2
# More than a starting controller keeps open.
IDLE_CONNECTIONS = 300
OTHER_ADDRESS = "127.0.0.77"


def key_versions(servers: Servers) -> str:
    cluster = Kerberized(servers)
    kdc, keytab = cluster.kdc, cluster.kdc.keytab(BROKER)
    kdc.add(OTHER_SERVICE)
    # The KDC gets version 3 of both keys. Guides for Active Directory write version 1 into the keytab.
    kdc.administer(REALM, *(f"cpw -pw {PASSWORD} {name}" for name in (OTHER_SERVICE, BROKER)))
    keytab.unlink()
    entries = "".join(f"addent -password -p {name} -k 1 -e aes256-cts-hmac-sha1-96\n{PASSWORD}\n" for name in (OTHER_SERVICE, BROKER))
    subprocess.run(["ktutil"], input=f"{entries}wkt {keytab}\n", text=True, check=True, capture_output=True, timeout=PATIENCE)
    without_realm = kdc.jaas(BROKER).replace(f'@{REALM}"', '"')
    cluster.start_alone({f"listener.name.{LISTENERS[-1].lower()}.gssapi.sasl.jaas.config": without_realm})
    for listener in (LISTENERS[0], LISTENERS[-1]):
        accepted = Initiator(kdc, ALICE)
        assert not errors(authenticate(cluster.unauthenticated(listener), accepted))
        other, renamed = (Initiator(kdc, ALICE, service=OTHER_SERVICE) for _ in range(2))
        renamed.token = renamed.token.replace(b"other", b"kafka")
        for refused in (accepted, other, renamed):
            assert errors(authenticate(cluster.unauthenticated(listener), refused)) == {AUTHENTICATION_FAILED}
    cluster.expect_log("replay", after=0)
    return "the right key under a wrong version number is used; replays and tickets for the keytab's other principal are refused"


def dynamic_rules(servers: Servers) -> str:
    """Millrace only."""
    cluster = Kerberized(servers).start_alone()
    node, partner = cluster.nodes[0], f"carol@{TRUSTED_REALM}"
    cluster.kdc.add(partner)

    def set_rules(rules: str, operation: int = SET) -> set[int | str]:
        change = {"name": RULES, "config_operation": operation, "value": rules}
        resource = {"resource_type": BROKER_RESOURCE, "resource_name": "1", "configs": [change]}
        return errors(cluster.caller(ADMIN).call("IncrementalAlterConfigs", 1, {"resources": [resource]}))

    assert not cluster.caller(partner).is_served()
    assert set_rules("RULE:[1:$1"), "an invalid rule is stored"
    assert set_rules("RULE:[1:$1", APPEND), "an invalid rule is appended"
    assert not set_rules("DEFAULT")
    assert not set_rules("RULE:[1:$1]/U", APPEND)
    soon("the new rule applies", cluster.caller(partner).is_served)
    node.stop(PATIENCE)
    node.spawn()
    cluster.wait_for(node)
    assert user_of(cluster.caller(partner)) == "CAROL"
    return "rules set with kafka-configs are validated, and apply at once and after a restart"


def replay_cache(servers: Servers) -> str:
    """Millrace only."""
    cluster = Kerberized(servers).start_alone()
    node, warning = cluster.nodes[0], "replay cache is not writable"
    assert not node.said(warning)
    node.stop(PATIENCE)
    node.launcher = ["env", f"KRB5RCACHEDIR={servers.directory}/absent"]
    node.spawn()
    until("the node warns", lambda: node.said(warning), PATIENCE, node)
    return "an unwritable directory is reported at startup"


def idle_connections(servers: Servers) -> str:
    """Millrace only."""
    cluster = Kerberized(servers)
    first, second = cluster.quorum({1: "millrace", 2: "millrace"})
    cluster.spawn([first])
    until("the starting controller authenticates", lambda: is_authenticated(cluster), START_SECONDS, first)
    with contextlib.ExitStack() as connections:
        slow, initiator = cluster.unauthenticated("CONTROLLER"), Initiator(cluster.kdc, BROKER)
        slow.must("ApiVersions", 0, {})
        for _ in range(IDLE_CONNECTIONS):
            connections.enter_context(socket.create_connection(("127.0.0.1", cluster.port("CONTROLLER")), PATIENCE, (OTHER_ADDRESS, 0)))
        assert is_authenticated(cluster), "idle connections keep a node out"
        assert not errors(authenticate(slow, initiator)), "another address evicts a node that is still authenticating"
        cluster.start([second])
    return f"a controller that waits for its quorum authenticates nodes beside {IDLE_CONNECTIONS} idle connections"


def is_authenticated(cluster: Kerberized) -> bool:
    with contextlib.suppress(OSError):
        return not errors(authenticate(cluster.unauthenticated("CONTROLLER"), Initiator(cluster.kdc, BROKER)))
    return False


PARTS = {"key-versions": key_versions, "dynamic-rules": dynamic_rules, "replay-cache": replay_cache, "idle-connections": idle_connections}
