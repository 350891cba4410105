"""Connects the clients of a listener to a broker, and compares the principals that two brokers give them."""

from typing import NamedTuple

from harness import Connection
from harness.connection import HOST
from harness.probes import REFUSALS, unverified_tls
from logins import Login

TESTED = "TESTED"
WRONG, ONLY_MILLRACE, ONLY_KAFKA = "wrong", "only by Millrace", "only by Kafka"
ACCEPTED, REJECTED = "accepted", "rejected"
# The outcome of a listener is the first of these that one of its clients has.
OUTCOMES = [WRONG, ONLY_MILLRACE, ONLY_KAFKA, ACCEPTED, REJECTED]


class Result(NamedTuple):
    """The principal of each client of a listener, None for a rejection, and the broker's log."""

    principals: list[str | None]
    log: str


def listener_settings(plaintext_port, tested, controller_port=None):
    """`tested` has a name, a port and a `Listener` for each listener under test."""
    ports = {"PLAINTEXT": plaintext_port, **{name: port for name, port, _ in tested}}
    protocols = {
        "PLAINTEXT": "PLAINTEXT",
        "CONTROLLER": "PLAINTEXT",
        **{name: case.protocol for name, _, case in tested},
    }
    advertised = ",".join(f"{name}://{HOST}:{port}" for name, port in ports.items())
    return {
        "listeners": advertised + (f",CONTROLLER://{HOST}:{controller_port}" if controller_port else ""),
        "advertised.listeners": advertised,
        "listener.security.protocol.map": ",".join(f"{name}:{protocol}" for name, protocol in protocols.items()),
        "inter.broker.listener.name": "PLAINTEXT",
        "delegation.token.secret.key": "secret",
        "connection.failed.authentication.delay.ms": "0",
        **{
            f"listener.name.{name.lower()}.{key}": str(value)
            for name, _, case in tested
            for key, value in case.settings.items()
        },
    }


def principals(port, listener):
    return [_principal(port, listener.protocol, client) for client in listener.clients]


def refusal(listener, log):
    """The result of a listener that does not start."""
    return Result([None] * len(listener.clients), log)


def check(listeners, kafka, millrace, by_listener):
    """Compares the results of both brokers. Acceptance and rejection must both occur, for clients or listeners."""
    seen, wrong = set(), []
    for listener, theirs, ours in zip(listeners, kafka, millrace, strict=True):
        cause = f" ({theirs.log[:200]})" if theirs.log.startswith("failed") else ""
        outcomes = []
        for index, client in enumerate(listener.clients):
            outcomes.append(_outcome(listener, index, theirs, ours))
            if outcomes[-1] == WRONG:
                found = f"Kafka {theirs.principals[index]!r}{cause}, Millrace {ours.principals[index]!r}"
                wrong.append(f"{listener.name}, {client.name}: {found}")
        seen.update([min(outcomes, key=OUTCOMES.index)] if by_listener else outcomes)
    assert not wrong, "\n".join(wrong)
    assert seen >= {ACCEPTED, REJECTED}


def _outcome(listener, index, kafka, millrace):
    theirs, ours = kafka.principals[index], millrace.principals[index]
    stricter = listener.clients[index].stricter or listener.stricter
    if theirs == ours:
        return REJECTED if ours is None else ACCEPTED
    if ours is None and stricter and stricter in millrace.log:
        return ONLY_KAFKA
    if not any(kafka.principals) and listener.lenient and listener.lenient in millrace.log:
        return ONLY_MILLRACE
    return WRONG


def _principal(port, protocol, client):
    """The owner of a new delegation token is the principal of the connection."""
    tls = unverified_tls() if "SSL" in protocol else None
    login = client.credential if isinstance(client.credential, Login) else None
    if not login:
        tls.load_cert_chain(client.credential)
    try:
        with Connection(port, tls, login=login) as connection:
            request = {"renewers": [], "max_lifetime_ms": -1}
            return connection.checked_call("CreateDelegationToken", 2, request)["principal_name"]
    except ConnectionRefusedError:
        raise
    except REFUSALS:
        return None
