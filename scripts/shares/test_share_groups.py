"""The share consumers of Java, confluent-kafka and franz-go, and Apache Kafka's tools. Both brokers are held to the same offsets, delivery
counts and errors."""
import argparse
import concurrent.futures
import functools
import sys
import time
import traceback
from collections.abc import Callable

from queues import QUICK, Queue
from servers import FAILURES, Servers
from share_clients import Client
from share_scenarios import BY_LIBRARY
from share_tools import Tools
from tool_runner import fresh

from broker import Broker

PARTS = [*BY_LIBRARY, "tools"]


def passes(name: str, check: Callable[[], None]) -> bool:
    began = time.monotonic()
    try:
        check()
    except FAILURES:
        print(f"FAIL {name}: {traceback.format_exc()}", flush=True)
        return False
    print(f"ok   {name} ({time.monotonic() - began:.1f} s)", flush=True)
    return True


def try_library(broker: Broker, library: str) -> list[bool]:
    with Client(library, broker.bootstrap) as client:
        return [passes(f"{library}: {scenario.__name__}", functools.partial(scenario, client, Queue(broker.port, fresh(library))))
                for scenario in BY_LIBRARY[library]]


def main() -> None:
    parser = argparse.ArgumentParser("scripts/test-share-groups", description=__doc__)
    parser.add_argument("kind", nargs="?", default="millrace", choices=["kafka", "millrace"])
    parser.add_argument("parts", nargs="*", metavar="part", default=PARTS, help=", ".join(PARTS))
    parser.add_argument("--shards", type=int, default=2)
    options = parser.parse_args()
    with Servers(f"share-groups-{options.kind}", options) as servers, concurrent.futures.ThreadPoolExecutor() as pool:
        broker = servers.broker(settings=QUICK)
        tries = [pool.submit(try_library, broker, part) for part in options.parts if part != "tools"]
        results = [result for tried in tries for result in tried.result()]
        if "tools" in options.parts:
            tools = Tools(servers.tools(broker), broker, Queue(broker.port, fresh("tools")))
            results += [passes(f"tools: {step.__name__}", step) for step in tools.steps]
        if not all(results):
            print(broker.log_tail())
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
