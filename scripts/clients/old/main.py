"""See scripts/test-old-clients, which runs this."""
import argparse
import concurrent.futures
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "lib"))
import paths
from catalog import CLIENTS, INSTALLED, Client
from checks import Checks, Failure
from cluster import Cluster

from broker import Broker, fresh_directory

SETTINGS = {"auto.create.topics.enable": "false", "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 4}
SHARDS = 4
CONCURRENT_CLIENTS = 3
# It sends version 0 of CreateTopics and DeleteTopics.
FORWARDED_CLIENT = "kafka-go-0.4.25"


def check_client(name: str, client: Client, bootstrap: str) -> list[bool]:
    """Returns whether each check passed."""
    results = []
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


def with_one_broker(kind: str, names: list[str]) -> list[bool]:
    broker = Broker(kind, paths.FIRST_PORT, fresh_directory("old-clients") / "data", SHARDS, SETTINGS, release="3.9").start()
    try:
        # This creates the offsets topic, for which not every old client waits.
        Checks(broker.bootstrap, []).wait_for_coordinator()
        with concurrent.futures.ThreadPoolExecutor(CONCURRENT_CLIENTS) as pool:
            of_clients = pool.map(lambda name: check_client(name, CLIENTS[name], broker.bootstrap), names)
            results = [passed for of_client in of_clients for passed in of_client]
        if not all(results):
            print(broker.log_tail())
        return results
    finally:
        broker.kill()


def with_kafka_controller() -> list[bool]:
    """The only broker is Millrace. It forwards old requests to a Kafka 4 controller, which lacks their versions."""
    with Cluster(fresh_directory("old-clients")) as cluster:
        listener = f"CONTROLLER://127.0.0.1:{cluster.port_of(1) + 1}"
        only_controller = {"process.roles": "controller", "listeners": listener, "advertised.listeners": listener}
        cluster.controller("kafka", 1, **only_controller).spawn()
        broker = cluster.broker("millrace", 2).start()
        client = Client(CLIENTS[FORWARDED_CLIENT].command, (), ("create", "delete"))
        return check_client(f"{FORWARDED_CLIENT}, forwarded to Kafka:", client, broker.bootstrap)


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
    results = with_one_broker("kafka" if options.kafka else "millrace", names)
    if not options.kafka and FORWARDED_CLIENT in names:
        results += with_kafka_controller()
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    sys.exit(0 if all(results) else 1)


main()
