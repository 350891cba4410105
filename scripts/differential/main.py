"""See scripts/test-differential, which runs this."""
import argparse
import collections
import pathlib
import random
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))
import old_sequences
import paths
import releases
import schema
import sequences
import share_sequences
import streams_sequences
from broker import Broker, fresh_directory
from compare import Known
from judge import Judge, reporter, summary
from side import Side
from values import Maker

COMMON_SETTINGS = {"num.partitions": 1, "group.initial.rebalance.delay.ms": 0, "group.min.session.timeout.ms": 100,
                   "offsets.topic.num.partitions": 5, "transaction.state.log.num.partitions": 5,
                   # a broker alone; Apache Kafka's defaults are for three
                   "offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1}
SETTINGS = {**COMMON_SETTINGS,
            "share.coordinator.state.topic.replication.factor": 1, "share.coordinator.state.topic.min.isr": 1,
            "share.coordinator.state.topic.num.partitions": 5,
            # no answer about a share or streams group depends on a clock
            "group.share.assignment.interval.ms": 0, "group.streams.assignment.interval.ms": 0, "group.streams.initial.rebalance.delay.ms": 0,
            **{f"group.{kind}.{bound}{time}.ms": 3_600_000 for bound in ("", "max.")
               for kind, time in (("share", "session.timeout"), ("streams", "session.timeout"), ("share", "record.lock.duration"))}}
BEFORE = share_sequences.BEFORE | streams_sequences.BEFORE
# Would end the broker's part in its own cluster, or the connection's.
NOT_MADE_UP = {"UnregisterBroker", "UnregisterController", "AddRaftVoter", "RemoveRaftVoter", "SaslHandshake", "SaslAuthenticate"}


def main():
    parser = argparse.ArgumentParser(description="Compares Millrace's answers with Apache Kafka's.")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--requests", type=int, default=8, help="made-up requests for each API and version")
    parser.add_argument("--only", action="append", metavar="API", help="make up requests of this API alone; may be repeated")
    parser.add_argument("--shards", type=int, default=2)
    parser.add_argument("--old-versions", action="store_true", help="compare the versions that Kafka 4 removed, with Apache Kafka 3.9")
    options = parser.parse_args()
    directory = fresh_directory("differential")
    release, settings, known, compare = releases.REFERENCE, SETTINGS, "known-differences.txt", compare_all
    if options.old_versions:
        release, settings, known, compare = old_sequences.RELEASE, COMMON_SETTINGS | old_sequences.SETTINGS, "known-differences-old.txt", compare_old
    brokers = [Broker(kind, paths.FIRST_PORT + 60 + 10 * place, directory / kind, options.shards, settings, release) for place, kind in enumerate(("millrace", "kafka"))]
    try:
        for broker in brokers:
            broker.start()
        messages = schema.load(paths.ROOT / "protocol" / "schemas")
        shown = collections.Counter()
        judge = Judge(*(Side(broker.kind, broker.port, messages) for broker in brokers), messages, Known(HERE / known), reporter(shown))
        compare(judge, messages, options)
        ended = [broker for broker in brokers if not broker.alive()]
        for broker in ended:
            print(f"{broker.kind} ended\n{broker.log_tail()}")
    finally:
        for broker in brokers:
            broker.kill()
    sys.exit(1 if summary(judge) or ended else 0)


def compare_all(judge, messages, options):
    sequences.fixture(sequences.Run(judge, 0))
    share_sequences.fixture(sequences.Run(judge, 0))
    plan = {**dict.fromkeys(sequences.ALL, max(len(judge.versions(api)) for api in judge.shared())),
            **dict.fromkeys(share_sequences.ALL, len(judge.versions("ShareFetch"))),
            **dict.fromkeys(streams_sequences.ALL, len(judge.versions("StreamsGroupHeartbeat")))}
    for sequence, ages in plan.items() if not options.only else []:
        began = time.monotonic()
        for age in range(ages):
            sequence(sequences.Run(judge, age))
        print(f"{sequence.__name__}, {ages} times: {time.monotonic() - began:.1f} s", flush=True)
    for api in options.only or judge.shared():
        if api in NOT_MADE_UP:
            continue
        maker = Maker(random.Random(f"{options.seed} {api}"), messages["request", judge.keys[api]])
        for version in judge.versions(api):
            for _ in range(options.requests):
                if api in BEFORE:
                    BEFORE[api](sequences.Run(judge, 0))
                judge.ask(api, version, maker.request(version))
                if api == "JoinGroup":
                    judge.rebalances_end()


def compare_old(judge, messages, options):
    run = sequences.Run(judge, 0)
    sequences.fixture(run)
    for sequence in old_sequences.ALL if not options.only else []:
        sequence(run)
    for api in options.only or old_sequences.VERSIONS:
        if api == "Produce":  # the made-up ones have today's message format
            continue
        maker = Maker(random.Random(f"{options.seed} {api}"), messages["request", judge.keys[api]])
        for version in old_sequences.VERSIONS[api]:
            for _ in range(options.requests):
                judge.ask(api, version, maker.request(version))


main()
