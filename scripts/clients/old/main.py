"""See scripts/test-old-clients, which runs this."""
import argparse
import concurrent.futures
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "lib"))
import paths
from broker import Broker, fresh_directory
from catalog import CLIENTS, INSTALLED
from checks import Checks, Failure

SETTINGS = {"auto.create.topics.enable": "false", "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 4}
CONCURRENT_CLIENTS = 3


def check_client(name: str, bootstrap: str) -> list[bool]:
    """Returns whether each check passed."""
    client, results = CLIENTS[name], []
    for action, *arguments in [["produce", codec] for codec in client.codecs] + [[action] for action in client.actions]:
        checks, label = Checks(bootstrap, client.command), " ".join([name, action, *arguments])
        try:
            getattr(checks, action)(*arguments)
            print(f"ok   {label}\n", end="", flush=True)
            results.append(True)
        except (Failure, subprocess.TimeoutExpired) as failure:
            print(f"FAIL {label}: {failure}\n", end="", flush=True)
            results.append(False)
        finally:
            checks.consumer.close()
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description="Runs clients that need request versions which Kafka 4 removed.")
    parser.add_argument("clients", nargs="*", metavar="CLIENT", help=f"the beginning of a name: {', '.join(CLIENTS)}")
    parser.add_argument("--kafka", action="store_true", help="run them against Apache Kafka 3.9")
    options = parser.parse_args()
    names = [name for name in CLIENTS if name.startswith(tuple(options.clients or [""]))]
    if not names:
        parser.error("no client has such a name")
    if not INSTALLED.exists():
        sys.exit("the old clients are not installed: run `scripts/install old-clients`")
    kind = "kafka" if options.kafka else "millrace"
    broker = Broker(kind, paths.FIRST_PORT, fresh_directory("old-clients") / "data", 4, SETTINGS, release="3.9").start()
    try:
        # This creates the offsets topic, for which not every old client waits.
        Checks(broker.bootstrap, []).wait_for_coordinator()
        with concurrent.futures.ThreadPoolExecutor(CONCURRENT_CLIENTS) as pool:
            results = [passed for of_client in pool.map(lambda name: check_client(name, broker.bootstrap), names) for passed in of_client]
        if not all(results):
            print(broker.log_tail())
    finally:
        broker.kill()
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    sys.exit(0 if all(results) else 1)


main()
