"""Compares the responses of Millrace and Apache Kafka, both with SASL and an authorizer. With `kafka`, it compares two Apache Kafka
brokers, as a control."""
import argparse
import contextlib
import sys
import time
from collections.abc import Callable

import authorization_acls
import authorization_matrix
import delegation_tokens
import paths
import sasl_exchanges
from guarded import ADMIN, Guarded
from judge import summary
from pair import Pair

from broker import fresh_directory

PARTS: dict[str, Callable[[Pair, argparse.Namespace], None]] = {
    "sasl": lambda pair, _: sasl_exchanges.compare(pair),
    "matrix": lambda pair, options: authorization_matrix.compare(pair, options.only),
    "tokens": lambda pair, _: delegation_tokens.compare(pair),
    "random": lambda pair, options: authorization_acls.compare_random_sets(pair, options.seed),
    "acls": lambda pair, _: authorization_acls.compare_requests(pair),
    "many": lambda pair, _: authorization_acls.compare_limits(pair),
}
# Members are assigned at once, and stay without heartbeats for as long as the test takes.
TIMES = {"session.timeout": 1_200_000, "max.session.timeout": 1_200_000, "assignment.interval": 0}
SETTINGS = {"group.streams.initial.rebalance.delay.ms": 0,
            **{f"group.{kind}.{name}.ms": value for kind in ("consumer", "share", "streams") for name, value in TIMES.items()}}


def main() -> None:
    parser = argparse.ArgumentParser("scripts/test-authorization", description=__doc__)
    parser.add_argument("kind", nargs="?", default="millrace", choices=["kafka", "millrace"])
    parser.add_argument("parts", nargs="*", metavar="part", help=", ".join(PARTS))
    parser.add_argument("--only", action="append", default=[], metavar="API", help="of the matrix, this API alone; may be repeated")
    parser.add_argument("--seed", type=int, default=1, help="of the random ACLs")
    parser.add_argument("--open", action="store_true", help="with allow.everyone.if.no.acl.found=true")
    options = parser.parse_args()
    directory, users = fresh_directory("authorization"), [*authorization_matrix.USERS.values(), *delegation_tokens.USERS]
    with contextlib.ExitStack() as stack:
        scenes = [stack.enter_context(Guarded(directory / name, [kind], users=users, first_port=paths.FIRST_PORT + offset))
                  for name, kind, offset in (("ours", options.kind, 0), ("theirs", "kafka", 20))]
        for scene in scenes:
            scene.start({**SETTINGS, "allow.everyone.if.no.acl.found": str(options.open).lower()})
        pair = Pair(*scenes)
        for name in options.parts or PARTS:
            began, before = time.monotonic(), pair.compared.total()
            pair.become(ADMIN)
            PARTS[name](pair, options)
            print(f"{name}: {pair.compared.total() - before} responses ({time.monotonic() - began:.1f} s)", flush=True)
    sys.exit(1 if summary(pair) else 0)


if __name__ == "__main__":
    main()
