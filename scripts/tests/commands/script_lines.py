"""Command lines for the comparison with Apache Kafka's scripts. They run in order, in test_script_output.py.

`$B` is the bootstrap option, `$C` that for the controller, `$D` a directory of input files, and `$X` a suffix that
gives each tool its own names."""

from dataclasses import replace

from tests.commands.script_comparison import Line

NUMBERS = r"\d+(\.\d+)?"
ID = r"[\w-]{22}"
PLACEMENT = rf"(?<=TopicId: ){ID}|(?<=Leader: )\d|(?<=Replicas: )[\d,]+|(?<=Isr: )[\d,]+"
QUOTAS = "--add-config producer_byte_rate=1024,consumer_byte_rate=2048,request_percentage=200"
SERIALIZATION = "org.apache.kafka.common.serialization"
FORMATTERS = "org.apache.kafka.tools.consumer"
TWO_USERS = "--allow-principal User:ann --allow-principal User:ben --allow-host 192.0.2.1 --allow-host 192.0.2.2"
RESET = "consumer-groups $B --reset-offsets --group idle$X --topic orders"
REASSIGN = "reassign-partitions $B --reassignment-json-file"
PERFORMANCE = "producer-perf-test --topic tiered$X --num-records 100 --record-size 1024 --throughput -1"
PERFORMANCE_FIGURES = rf"(?m)^.* max latency\.\n|(?<![\d.])(?!100 records sent){NUMBERS}"
SCRAM_USER = "--entity-type users --entity-name al$X --command-config $D/client.properties"
DEAD_LETTERS = "configs $B --alter --add-config errors.deadletterqueue"
QUORUM_FIGURES = r"(?<=HighWatermark:).*|(?<=MaxFollowerLag).*|(?<=\t)\d+( ms ago)? *(?=\t)"


def change(text: str, stdin: str = "", varies: str = "", status: int = 0) -> Line:
    return Line(text, changes=True, stdin=stdin, varies=varies, status=status)


def variants(*lines: Line) -> list[Line]:
    return [replace(line, is_variant=True) for line in lines]


QUICK_STARTS = [
    Line("storage random-uuid", varies=ID),
    change("storage format --standalone -t $CLUSTER -c $D/first$X.properties"),
    change("topics --create --topic events$X $B"),
    Line("topics --describe --topic events$X $B", varies=PLACEMENT),
    change("console-producer --topic events$X $B", stdin="first\nsecond\n"),
    Line("console-consumer --topic events$X --from-beginning $B --max-messages 2"),
    change("topics --create $B --replication-factor 1 --partitions 1 --topic input$X"),
    change("topics --create $B --replication-factor 1 --partitions 1 --topic output$X --config cleanup.policy=compact"),
    *variants(Line("topics $B --describe")),
    Line("topics $B --describe --exclude-internal"),
    change("console-producer $B --topic input$X", stdin="some words\n"),
    Line("console-consumer $B --topic input$X --from-beginning --max-messages 1"),
    Line(
        "console-consumer $B --topic counts --from-beginning --max-messages 2 --formatter-property print.key=true "
        "--formatter-property print.value=true "
        f"--formatter-property key.deserializer={SERIALIZATION}.StringDeserializer "
        f"--formatter-property value.deserializer={SERIALIZATION}.LongDeserializer"
    ),
]

CONFIGURATION = [
    change("configs $B --entity-type brokers --entity-name 1 --alter --add-config log.cleaner.threads=2"),
    Line("configs $B --entity-type brokers --entity-name 1 --describe"),
    change("configs $B --entity-type brokers --entity-name 1 --alter --delete-config log.cleaner.threads"),
    change("configs $B --entity-type brokers --entity-default --alter --add-config log.cleaner.threads=2"),
    Line("configs $B --entity-type brokers --entity-default --describe"),
    change(
        "topics $B --create --topic small$X --partitions 1 --replication-factor 1 --config max.message.bytes=64000 "
        "--config flush.messages=1"
    ),
    change("configs $B --entity-type topics --entity-name small$X --alter --add-config max.message.bytes=128000"),
    Line("configs $B --entity-type topics --entity-name small$X --describe"),
    change("configs $B --entity-type topics --entity-name small$X --alter --delete-config max.message.bytes"),
    Line("configs $B --entity-type topics --entity-name small$X --describe"),
    change("configs $B --entity-type brokers --entity-name 1 --alter --add-config num.io.threads=5"),
    change("configs $B --entity-type brokers --entity-default --alter --add-config max.connections=10000"),
    change("configs $B --alter --add-config cordoned.log.dirs=* --entity-type brokers --entity-name 1"),
    change("configs $C --alter --delete-config cordoned.log.dirs --entity-type brokers --entity-name 1"),
    change("configs $B --alter --entity-type groups --entity-name app$X --add-config streams.num.standby.replicas=1"),
    change(f"{DEAD_LETTERS}.topic.name=dlq.failed --entity-type groups --entity-name workers$X"),
    change(f"{DEAD_LETTERS}.copy.record.enable=true --entity-type groups --entity-name workers$X"),
    change(f"{DEAD_LETTERS}.group.enable=true --entity-type topics --entity-name small$X"),
    change(f"{DEAD_LETTERS}.auto.create.topics.enable=true --entity-type brokers --entity-default"),
    change(f"{DEAD_LETTERS}.topic.name.prefix=failed. --entity-type brokers --entity-default"),
]

TOPICS = [
    change("topics $B --create --topic wide_$X --partitions 4 --replication-factor 3 --config retention.ms=7200000"),
    change("topics $B --alter --topic wide_$X --partitions 6"),
    change("configs $B --entity-type topics --entity-name wide_$X --alter --add-config segment.ms=7200000"),
    change("configs $B --entity-type topics --entity-name wide_$X --alter --delete-config retention.ms"),
    *variants(Line("topics $B --topic wide_$X --describe", varies=PLACEMENT)),
    change("topics $B --delete --topic wide_$X"),
    *variants(Line("topics $B --list")),
    Line("leader-election $B --election-type preferred --all-topic-partitions"),
]

GROUPS = [
    Line("consumer-groups $B --list"),
    Line("consumer-groups $B --describe --group active"),
    Line("consumer-groups $B --describe --group active --members"),
    Line("consumer-groups $B --describe --group active --members --verbose"),
    *variants(Line("consumer-groups $B --describe --group active --offsets")),
    Line("consumer-groups $B --describe --group active --state"),
    change("consumer-groups $B --delete --group old$X --group older$X"),
    Line(f"{RESET} --to-latest"),
    *variants(
        Line(f"{RESET} --to-earliest"),
        Line(f"{RESET} --to-current"),
        Line(f"{RESET} --to-datetime 2001-01-01T00:00:00.000"),
        Line(f"{RESET} --by-duration P1DT0H0M0S"),
        Line(f"{RESET} --shift-by 1000"),
        Line(f"{RESET} --to-latest --export"),
        change(f"{RESET} --to-offset 3 --execute"),
        change("consumer-groups $B --reset-offsets --group idle$X --all-topics --shift-by -2 --execute"),
        Line("consumer-groups $B --describe --group idle$X"),
        change("consumer-groups $B --reset-offsets --group idle$X --from-file $D/offsets.csv --execute"),
        Line("consumer-groups $B --describe --group idle$X"),
    ),
    Line("consumer-groups $B --reset-offsets --group idle$X --all-topics --to-current --dry-run --export"),
    Line("groups $B --list"),
]

REASSIGNMENTS = [
    Line("reassign-partitions $B --topics-to-move-json-file $D/topics$X.json --broker-list 3 --generate"),
    change(f"{REASSIGN} $D/expand$X.json --execute"),
    Line(f"{REASSIGN} $D/expand$X.json --verify"),
    change(f"{REASSIGN} $D/custom$X.json --execute"),
    Line(f"{REASSIGN} $D/custom$X.json --verify"),
    change(f"{REASSIGN} $D/replicate$X.json --execute"),
    Line(f"{REASSIGN} $D/replicate$X.json --verify"),
    Line("topics $B --topic moved$X --describe", varies=rf"(?<=TopicId: ){ID}|(?<=Isr: )[\d,]+"),
    change(
        "reassign-partitions $B --execute --reassignment-json-file $D/expand$X.json --throttle 50000000 "
        "--replica-alter-log-dirs-throttle 100000000"
    ),
    change(
        "reassign-partitions $B --additional --execute --reassignment-json-file $D/custom$X.json --throttle 700000000"
    ),
    Line("configs --describe $B --entity-type brokers"),
    Line("configs --describe $B --entity-type topics"),
    Line("reassign-partitions $B --verify --reassignment-json-file $D/custom$X.json"),
]

QUOTA_LINES = [
    change(
        f"configs $B --alter {QUOTAS} --entity-type users --entity-name ann$X --entity-type clients --entity-name app$X"
    ),
    change(f"configs $B --alter {QUOTAS} --entity-type users --entity-name ann$X"),
    change(f"configs $B --alter {QUOTAS} --entity-type clients --entity-name app$X"),
    change(
        f"configs $B --alter {QUOTAS} --entity-type users --entity-name ann$X --entity-type clients --entity-default"
    ),
    # A default applies to the tools too, so it is high.
    change("configs $B --alter --add-config producer_byte_rate=1000000000 --entity-type users --entity-default"),
    change("configs $B --alter --add-config consumer_byte_rate=1000000000 --entity-type clients --entity-default"),
    Line("configs $B --describe --entity-type users --entity-name ann$X --entity-type clients --entity-name app$X"),
    Line("configs $B --describe --entity-type users --entity-name ann$X"),
    Line("configs $B --describe --entity-type clients --entity-name app$X"),
    Line("configs $B --describe --entity-type users --entity-default"),
    Line("configs $B --describe --entity-type clients --entity-default"),
    Line("configs $B --describe --entity-type users"),
    Line("configs $B --describe --entity-type users --entity-type clients"),
]

KRAFT = [
    change("storage format --cluster-id $CLUSTER --standalone --config $D/second$X.properties"),
    change(
        "storage format --cluster-id $CLUSTER --initial-controllers 7@localhost:1:3Db5QLSqSZieL3rJBUUegA "
        "--config $D/third$X.properties"
    ),
    change("storage format --cluster-id $CLUSTER --config $D/fourth$X.properties --no-initial-controllers"),
    *variants(
        change(
            "storage format --cluster-id $CLUSTER --config $D/fourth$X.properties --no-initial-controllers "
            "--ignore-formatted"
        ),
        change("storage format -t $CLUSTER --feature kraft.version=1 -c $D/static$X.properties", status=1),
    ),
    change("storage format --cluster-id $CLUSTER --config $D/fifth$X.properties"),
    change(
        "storage format -t $CLUSTER -c $D/sixth$X.properties "
        '--add-scram \'SCRAM-SHA-256=[name="admin",password="secret"]\''
    ),
    Line("features $C describe"),
    Line("metadata-quorum $B describe --status", varies=QUORUM_FIGURES),
    Line("metadata-quorum $B describe --replication", varies=QUORUM_FIGURES),
    Line("metadata-quorum --command-config $D/firstzq1.properties $B add-controller --dry-run"),
    Line("metadata-quorum --command-config $D/firstzq1.properties $C add-controller --dry-run"),
    Line(
        "metadata-quorum $B remove-controller --controller-id 7 --controller-directory-id 3Db5QLSqSZieL3rJBUUegA",
        status=1,
    ),
    Line(
        "metadata-quorum $C remove-controller --controller-id 7 --controller-directory-id 3Db5QLSqSZieL3rJBUUegA",
        status=1,
    ),
    Line(
        "metadata-quorum $B remove-controller --controller-id 7 "
        "--controller-directory-id 3Db5QLSqSZieL3rJBUUegA --unregister",
        status=1,
    ),
    Line("features $B describe"),
    Line("features $B upgrade --release-version 4.4"),
    Line("features $B upgrade --feature kraft.version=1"),
    change("features $B downgrade --feature streams.version=0"),
    change("features $B upgrade --feature streams.version=1"),
    *variants(Line("features $B upgrade --metadata 4.4"), Line("features $B upgrade --metadata 3.9", status=1)),
]

TIERED_STORAGE = [
    change(
        "topics --create --topic tiered$X $B --config remote.storage.enable=true --config local.retention.ms=1000 "
        "--config retention.ms=3600000 --config segment.bytes=1048576 --config file.delete.delay.ms=1000"
    ),
    change(f"{PERFORMANCE} $B", varies=PERFORMANCE_FIGURES),
    Line(
        "console-consumer --topic tiered$X --from-beginning --max-messages 1 $B --formatter-property print.offset=true",
        varies="[A-Z]{1024}",
    ),
    *variants(change(f"{PERFORMANCE} --producer-props bootstrap.servers=$ADDRESS", varies=PERFORMANCE_FIGURES)),
    change(
        "configs $B --alter --entity-type topics --entity-name tiered$X "
        "--add-config remote.storage.enable=true,remote.log.copy.disable=true,"
        "local.retention.ms=-2,local.retention.bytes=-2"
    ),
    change(
        "configs $B --alter --entity-type topics --entity-name tiered$X "
        "--add-config remote.storage.enable=false,remote.log.delete.on.disable=true"
    ),
    change("topics --delete --topic tiered$X $B"),
]

SECURITY = [
    change(
        "configs $B --entity-type brokers --entity-name 1 --alter "
        "--add-config listener.name.plaintext.ssl.endpoint.identification.algorithm="
    ),
    change("console-producer $B --topic events$X --command-config $D/client.properties", stdin="third\n"),
    Line(
        "console-consumer $B --topic events$X --command-config $D/client.properties --from-beginning --max-messages 3"
    ),
    *variants(
        change("console-producer $B --topic events$X --producer.config $D/client.properties", stdin="fourth\n"),
        Line(
            "console-consumer $B --topic events$X --consumer.config $D/client.properties --from-beginning "
            "--max-messages 4 "
            "--property print.offset=true"
        ),
    ),
    change(f"configs $B --alter --add-config SCRAM-SHA-256=[iterations=8192,password=secret] {SCRAM_USER}"),
    Line(f"configs $B --describe {SCRAM_USER}"),
    change(f"configs $B --alter --delete-config SCRAM-SHA-256 {SCRAM_USER}"),
    change(
        "acls $B --add --allow-principal User:al$X --producer --resource-pattern-type prefixed --topic tenant.team."
    ),
    change(f"acls $B --add {TWO_USERS} --operation Read --operation Write --topic guarded$X"),
    change(
        "acls $B --add --allow-principal User:* --allow-host * --deny-principal User:eve --deny-host 192.0.2.3 "
        "--operation Read --topic guarded$X"
    ),
    change("acls $B --add --allow-principal User:pat$X --allow-host 192.0.2.4 --producer --topic *"),
    change("acls $B --add --allow-principal User:jo$X --producer --topic guard --resource-pattern-type prefixed"),
    Line("acls $B --list --topic guarded$X"),
    Line("acls $B --list --topic *"),
    Line("acls $B --list --topic guarded$X --resource-pattern-type match"),
    change(f"acls $B --remove {TWO_USERS} --operation Read --operation Write --topic guarded$X --force"),
    change(
        "acls $B --remove --allow-principal User:jo$X --producer --topic guard --resource-pattern-type Prefixed --force"
    ),
    Line("acls $B --list --topic guarded$X --resource-pattern-type match"),
    change("acls $B --add --allow-principal User:ben --producer --topic guarded$X"),
    change("acls $B --add --allow-principal User:ben --consumer --topic guarded$X --group readers$X"),
    *variants(
        change(
            "acls $B --command-config $D/client.properties --add --allow-principal User:cy --producer --topic guarded$X"
        ),
        change(
            "acls $B --command-config $D/client.properties --add --allow-principal User:cy --consumer "
            "--topic guarded$X "
            "--group readers$X"
        ),
        Line("acls $B --command-config $D/client.properties --list --topic guarded$X"),
        change(
            "acls $B --command-config $D/client.properties --add --allow-principal User:requester "
            "--operation CreateTokens "
            "--user-principal owner$X"
        ),
    ),
]

# The examples of the documentation of Kafka 4.4, with our names, values and addresses. A consumer has `--max-messages`,
# a removal `--force`, and `add-controller` `--dry-run`; `remove-controller` names an unknown controller.
PROCEDURES = [
    *QUICK_STARTS,
    *CONFIGURATION,
    *TOPICS,
    *GROUPS,
    *REASSIGNMENTS,
    *QUOTA_LINES,
    *KRAFT,
    *TIERED_STORAGE,
    *SECURITY,
]
DOCUMENTED = {line.text for line in PROCEDURES if not line.is_variant}

INTERNAL = "console-consumer $B --partition 0 --from-beginning"
COUNTS = "console-consumer $B --topic counts --partition 0 --from-beginning --max-messages 2"
PRINTED = " ".join(
    f"--formatter-property print.{part}=true"
    for part in ("timestamp", "partition", "offset", "delivery", "headers", "key")
)

# Further options, and failures.
FURTHER = [
    Line("topics --version"),
    Line("topics -bootstrap-server $ADDRESS -list -topic '^(?!__).*'"),
    Line("topics $B --list --delete-config retention.ms"),
    Line("topics $B --describe --topics-with-overrides"),
    Line("topics $B --describe --topic absent", status=1),
    Line("topics $B --create --topic orders", status=1),
    Line("topics $B --alter --topic orders --partitions 3 --replication-factor 2", status=1),
    Line("get-offsets $B --topic-partitions orders:1-"),
    Line("get-offsets $B --time earliest --exclude-internal-topics"),
    Line("get-offsets $B --topic absent", status=1),
    Line("log-dirs $B --describe --topic-list orders,counts"),
    Line("log-dirs $B --describe --broker-list 9", status=1),
    Line("leader-election $B --election-type preferred --topic orders --partition 0"),
    Line("consumer-groups $B --list --state --type"),
    Line("consumer-groups $B --list --state sleepy", status=1),
    Line("consumer-groups $B --describe --group idle$X --state --verbose"),
    change("consumer-groups $B --delete-offsets --group spent$X --topic orders"),
    Line("consumer-groups $B --describe --group spent$X"),
    Line("consumer-groups $B --describe --group nobody"),
    Line("consumer-groups $B --delete --group nobody"),
    Line("consumer-groups $B --delete --group active"),
    Line("consumer-groups $B --delete-offsets --group active --topic orders"),
    Line("consumer-groups --validate-regex ord.*"),
    Line("consumer-groups $B --reset-offsets --all-groups --topic orders --to-earliest --dry-run"),
    Line("consumer-groups $B --reset-offsets --group nobody --topic orders --shift-by 1 --execute", status=1),
    Line(f"{RESET} --to-datetime 2200-01-01T00:00:00.000 --dry-run"),
    Line(f"console-consumer $B --topic orders --partition 0 --offset 1 --max-messages 2 {PRINTED}"),
    Line(
        "console-consumer $B --topic counts --partition 0 --from-beginning --max-messages -1 --timeout-ms 2000 "
        "--formatter-property print.key=true "
        "--formatter-property print.value=false --enable-systest-events"
    ),
    *(Line(f"{COUNTS} --value-deserializer {SERIALIZATION}.{name}Deserializer") for name in ("Double", "Bytes")),
    Line(f"{COUNTS} --value-deserializer {SERIALIZATION}.IntegerDeserializer", status=1),
    Line(f"{COUNTS} --value-deserializer {SERIALIZATION}.IntegerDeserializer --skip-message-on-error"),
    Line(f"{COUNTS} --formatter {FORMATTERS}.NoOpMessageFormatter"),
    Line(
        f"{INTERNAL} --topic __consumer_offsets --max-messages 20 --formatter {FORMATTERS}.OffsetsMessageFormatter",
        contains="commitTimestamp",
    ),
    Line(
        f"{INTERNAL} --topic __consumer_offsets --max-messages 20 "
        f"--formatter {FORMATTERS}.GroupMetadataMessageFormatter",
        contains="subscription",
    ),
    change(
        "producer-perf-test $B --topic input$X --num-records 5 --payload-monotonic --throughput -1 "
        "--transactional-id perf$X "
        "--key-distribution range --record-key-range 2",
        varies=rf"(?m)^.* max latency\.\n|(?<= |\(){NUMBERS}",
    ),
    Line(
        "console-consumer $B --topic input$X --from-beginning --max-messages 6 --isolation-level read_committed "
        "--formatter-property print.key=true"
    ),
    Line(
        f"{INTERNAL} --topic __transaction_state --max-messages 4 "
        f"--formatter {FORMATTERS}.TransactionLogMessageFormatter",
        contains="CompleteCommit",
    ),
    Line("console-share-consumer $B --topic counts --group shared --timeout-ms 500"),
    Line(
        f"{INTERNAL} --topic __consumer_offsets --timeout-ms 1000 --formatter {FORMATTERS}.ShareGroupMessageFormatter",
        contains="initializedTopics",
    ),
    Line(
        f"{INTERNAL} --topic __share_group_state --max-messages 1 "
        f"--formatter {FORMATTERS}.group.share.ShareGroupStateMessageFormatter",
        contains="snapshotEpoch",
    ),
    Line(
        "consumer-perf-test $B --include 'ord.*' --num-records 60 --date-format yyyy --fetch-size 100000",
        varies=r"-?\d+\.\d+|Infinity|, \d+, \d+(?=, \d+\.)",
    ),
    Line("features $B describe --node-id 2"),
    Line("features $B upgrade --feature group.version=9 --dry-run", status=1),
    Line("features $B upgrade --release-version 4.4 --dry-run"),
    Line("features version-mapping --release-version 4.0"),
    Line(
        "features feature-dependencies --feature eligible.leader.replicas.version=1 --feature metadata.version=25 "
        "--feature group.version=1"
    ),
    Line("storage version-mapping"),
    Line("storage feature-dependencies -f kraft.version=1"),
    Line("storage info -c $D/firstzq1.properties"),
    Line("storage info --unheard-of", status=1),
    Line("cluster cluster-id $C"),
    Line("cluster list-endpoints $B --include-fenced-brokers"),
    Line("cluster list-endpoints $C"),
    Line("metadata-quorum $C describe --replication --human-readable", varies=QUORUM_FIGURES),
    Line("configs $C --describe --entity-type brokers --entity-default"),
    change("configs $B --alter --user sam$X --add-config SCRAM-SHA-256=[iterations=8192,password=secret]"),
    Line("configs $B --describe --user sam$X"),
    Line("configs $B --describe --topic orders --all"),
    Line("acls $C --list"),
    Line("acls $B --add --allow-principal User:ben --operation Write --group readers", status=1),
    Line("reassign-partitions $C --list"),
    Line(f"{REASSIGN} $D/unknown$X.json --execute", status=1),
    Line(f"{REASSIGN} $D/custom$X.json --cancel --timeout 30000"),
    change("client-metrics $B --alter --name probe$X --interval 5000 --metrics org.apache.kafka.producer."),
    Line("client-metrics $B --describe --name probe$X"),
    Line("client-metrics $B --describe --name absent"),
    change("delete-records $B --offset-json-file $D/delete$X.json"),
]
