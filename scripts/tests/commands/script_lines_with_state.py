"""Command lines for transactions, delegation tokens, share groups, Kafka Streams and log files.

They run in order, on the state and with the variables of script_state.py. `$X` gives each tool its own names."""

from tests.commands.script_comparison import Line
from tests.commands.script_lines import SERIALIZATION, change

DURATION = r"(?<=\t\d{13} {16}\t)\d+ *"
LAST_WRITE = r"\d{13}\t\d+"
TOKEN = r"(?m)^[\w-]{22} +[\w+/]{86}==|(?<=tokenId : ).*|\d{4}-\d\d-\d\dT\d\d:\d\d"
PRINT_ALL = " ".join(
    f"--formatter-property print.{part}=true"
    for part in ("timestamp", "partition", "offset", "delivery", "headers", "key")
)
POSITIONS = ["--to-earliest", "--to-latest", "--to-offset 2", "--to-offset 99", "--to-datetime 2020-01-01T00:00:00.000"]
VIEWS = ["", "--offsets --verbose", "--members", "--members --verbose", "--state", "--state --verbose"]
ABORT = "transactions $B abort --topic hang-$X"
FIND = "transactions $B find-hanging --max-transaction-timeout 0"
SHARE_RESET = "share-groups $B --reset-offsets --group"
CONSUME = "console-share-consumer $B --topic single --group read-$X"
STREAMS_RESET = "streams-groups $B --reset-offsets --group"
APPLICATION = "streams-application-reset $B --application-id old-$X"

TRANSACTIONS = [
    *(
        Line(f"transactions $B {action}", varies=DURATION)
        for action in (
            "list",
            "list --duration-filter 0",
            "list --duration-filter -1",
            "list --transactional-id-pattern op.*",
            "describe --transactional-id open",
            "describe --transactional-id done",
            "describe-producers --topic ledger --partition 0",
            "describe-producers --topic ledger --partition 0 --broker-id 1",
            "find-hanging --broker-id 1",
        )
    ),
    *(
        Line(f"transactions $B {action}", status=1)
        for action in (
            "list --transactional-id-pattern (",
            "describe --transactional-id absent",
            "describe",
            "find-hanging",
            "find-hanging --broker-id 1 --partition 0",
        )
    ),
    Line(f"{FIND} --broker-id 1", varies=LAST_WRITE),
    Line(f"{FIND} --topic hang-$X --partition 0", varies=LAST_WRITE),
    *(Line(f"{ABORT} --partition 0 {options}", status=1) for options in ("", "--start-offset 5", "--producer-id 1")),
    change(f"{ABORT} --partition 0 --start-offset 0"),
    change(f"{ABORT} --partition 1 --producer-id $LOST --producer-epoch 0 --coordinator-epoch -1"),
    Line(f"{FIND} --topic hang-$X"),
    change("transactions $B forceTerminateTransaction --transactionalId end-$X"),
]

TOKENS = [
    *(
        Line(f"delegation-tokens $ALICE {options}", varies=TOKEN)
        for options in (
            "--describe --owner-principal User:alice",
            "--describe --owner-principal User:nobody",
            "--create --max-life-time-period -1 --renewer-principal User:bob --renewer-principal User:carol",
            "--create --max-life-time-period 3600000 --owner-principal User:dave",
            "--renew --renew-time-period -1 --hmac $HMAC",
            "--expire --expiry-time-period 3600000 --hmac $HMAC",
        )
    ),
    *(
        Line(f"delegation-tokens $ALICE {options}", status=1)
        for options in (
            "--create",
            "--create --describe",
            "--renew --hmac $HMAC",
            "--expire --expiry-time-period -1 --hmac AAAA",
        )
    ),
]

SHARE_GROUPS = [
    *(
        Line(f"share-groups $B {options}")
        for options in (
            "--list",
            "--list --state",
            "--list --state stable",
            "--list --state Empty,Stable",
            "--describe --group absent",
            "--describe --all-groups",
            *(f"--describe --group {group} {view}" for group in ("busy", "idle-$X") for view in VIEWS),
        )
    ),
    *(
        Line(f"share-groups $B {options}", status=1)
        for options in ("--list --state NotReady", "--describe", "--describe --group busy --state --members")
    ),
    *(Line(f"{SHARE_RESET} idle-$X --topic jobs {position} --dry-run") for position in (*POSITIONS, "--to-current")),
    Line(f"{SHARE_RESET} idle-$X --from-file $PLAN --dry-run"),
    Line(f"{SHARE_RESET} idle-$X --all-topics --to-latest --dry-run --export"),
    Line(f"{SHARE_RESET} idle-$X --topic jobs:7 --to-earliest --dry-run"),
    Line(f"{SHARE_RESET} idle-$X --topic jobs --to-latest", status=1),
    Line(f"{SHARE_RESET} busy --topic jobs --to-earliest --execute", status=1),
    change(f"{SHARE_RESET} idle-$X --topic jobs:1 --to-offset 3 --execute"),
    Line("share-groups $B --describe --group idle-$X --timeout 20000"),
    change(f"{SHARE_RESET} new-$X --topic jobs --to-earliest --execute"),
    Line("share-groups $B --delete-offsets --group busy --topic jobs"),
    change("share-groups $B --delete-offsets --group idle-$X --topic jobs --topic absent"),
    Line("share-groups $B --describe --group idle-$X --offsets"),
    change("share-groups $B --delete --group idle-$X"),
    change("share-groups $B --delete --group new-$X --group busy --group absent"),
]

# Kafka's consumer acquires records ahead of those that it prints, which would raise their delivery counts.
SHARE_CONSUMER = [
    *(
        change(f"{CONSUME} --command-property max.poll.records=1 {options}")
        for options in (
            f"--max-messages 1 --release {PRINT_ALL}",
            f"--max-messages 1 --reject {PRINT_ALL}",
            "--max-messages 2",
            f"--max-messages 1 --value-deserializer {SERIALIZATION}.LongDeserializer --reject-message-on-error",
            "--max-messages 1 --enable-systest-events",
            "--timeout-ms 500",
        )
    ),
    Line("share-groups $B --describe --group read-$X"),
    Line(f"{CONSUME} --reject --release", status=1),
    Line(f"{CONSUME} --command-property group.id=other", status=1),
]

STREAMS_GROUPS = [
    *(
        Line(f"streams-groups $B {options}")
        for options in (
            "--list",
            "--list --state",
            "--list --state Stable",
            "--describe --all-groups --state",
            *(f"--describe --group {group} {view}" for group in ("running", "app-$X") for view in VIEWS),
        )
    ),
    Line("streams-groups $B --describe --group absent", status=1),
    Line("streams-groups $B --describe --group running --topology", status=1),
    *(
        Line(f"{STREAMS_RESET} app-$X --input-topic jobs {position} --dry-run")
        for position in (*POSITIONS, "--to-current", "--from-file $PLAN", "--shift-by -1", "--by-duration P1D")
    ),
    Line(f"{STREAMS_RESET} app-$X --all-input-topics --to-latest --dry-run --export"),
    Line(f"{STREAMS_RESET} app-$X --input-topic single --to-latest --dry-run"),
    Line(f"{STREAMS_RESET} app-$X --all-input-topics --to-latest", status=1),
    Line(f"{STREAMS_RESET} running --all-input-topics --to-latest --execute"),
    change(
        f"{STREAMS_RESET} app-$X --all-input-topics --to-offset 3 --execute "
        "--delete-internal-topic app-$X-extra-changelog"
    ),
    Line(f"{STREAMS_RESET} app-$X --all-input-topics --to-current --dry-run"),
    Line("topics $B --list --topic app-$X.*"),
    change("streams-groups $B --delete-offsets --group app-$X --input-topic jobs:0"),
    change("streams-groups $B --delete-offsets --group app-$X --all-input-topics"),
    Line("streams-groups $B --delete --group running --group absent"),
    change("streams-groups $B --delete --group app-$X --delete-all-internal-topics"),
    Line("topics $B --list --topic app-$X-.*"),
]

APPLICATION_RESET = [
    Line(f"{APPLICATION} --input-topics jobs --dry-run", status=1),  # it has a member
    change(f"{APPLICATION} --input-topics jobs --force --internal-topics old-$X-counts-changelog"),
    *(
        Line(f"{APPLICATION} --input-topics jobs {position} --dry-run")
        for position in (*POSITIONS, "--from-file $PLAN", "--shift-by 1", "--by-duration PT0S")
    ),
    change(f"{APPLICATION} --input-topics jobs,absent --intermediate-topics single --to-offset 2", status=1),
    change(f"{APPLICATION} --input-topics jobs --shift-by 1"),
    Line("consumer-groups $B --describe --group old-$X"),
    Line(APPLICATION),
    Line("topics $B --list --topic old-$X.*"),
]

DUMP_LOG = [
    *(
        Line(f"dump-log --files {options}")
        for options in (
            "$LOG",
            "$LOG --deep-iteration",
            "$LOG --print-data-log",
            "$LOG --max-bytes 200",
            "$LOG --print-data-log --skip-record-metadata",
            "$LOG --value-decoder-class org.apache.kafka.tools.api.StringDecoder",
            "$CORRUPT --print-data-log",
            "$ABORTED,$PLAN",
            "$OFFSETS --offsets-decoder",
            "$TRANSACTIONS --transaction-log-decoder",
            "$SHARES --share-group-state-decoder",
            "$METADATA --cluster-metadata-decoder",
            "$METADATA --cluster-metadata-decoder --skip-record-metadata",
        )
    ),
    Line("dump-log --print-data-log", status=1),
]

LINES = [*TRANSACTIONS, *TOKENS, *SHARE_GROUPS, *SHARE_CONSUMER, *STREAMS_GROUPS, *APPLICATION_RESET, *DUMP_LOG]
# Millrace's own indexes and snapshots have other formats, which Kafka's tool cannot read.
LINES_FOR_KAFKAS_FILES = [
    Line(f"dump-log --files {file} {option}")
    for file in ("$INDEX", "$TIMEINDEX", "$SNAPSHOT")
    for option in ("", "--verify-index-only", "--index-sanity-check")
]
