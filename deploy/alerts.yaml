# Rules for Prometheus, for a job named millrace. monitoring.md says what to do about each.
groups:
  - name: millrace
    rules:
      - alert: NodeDown
        expr: up{job="millrace"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not respond"}
      - alert: NoBrokerMetrics
        expr: absent(kafka_server_replicamanager_underminisrpartitioncount{job="millrace"})
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "No broker of job {{ $labels.job }} reports metrics, so the alerts of brokers cannot fire"}
      - alert: ScrapeWithoutCredentials
        expr: millrace_metrics_names_hidden{job="millrace"} == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} hides the metrics of topics and groups, so the alerts of consumers cannot fire"}
      - alert: NoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job="millrace"}) != 1 or absent(kafka_controller_kafkacontroller_activecontrollercount{job="millrace"})
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The cluster does not have exactly one active controller"}
      - alert: PartitionsOffline
        expr: kafka_controller_kafkacontroller_offlinepartitionscount{job="millrace"} > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions have no leader"}
      - alert: TooFewInSync
        expr: kafka_server_replicamanager_underminisrpartitioncount{job="millrace"} > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions are below min.insync.replicas and reject acks=all"}
      - alert: UncleanElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total{job="millrace"}[15m]) > 0
        for: 0m
        labels: {severity: critical}
        annotations: {summary: "A replica outside the ISR became leader, so acknowledged records may be lost"}
      - alert: UnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions{job="millrace"} > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} partitions are under-replicated"}
      - alert: VoterMissing
        expr: millrace_quorum_missing_voters{job="millrace"} > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} voters do not fetch the metadata log"}
      - alert: BrokerFenced
        expr: kafka_controller_kafkacontroller_fencedbrokercount{job="millrace"} * kafka_controller_kafkacontroller_activecontrollercount{job="millrace"} > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} brokers are fenced"}
      - alert: BrokerSick
        expr: max_over_time(millrace_log_dir_sick{job="millrace"}[5m]) > 0
        for: 0m
        labels: {severity: warning}
        annotations: {summary: "The replicas in {{ $labels.directory }} of {{ $labels.instance }} have delayed their partitions: {{ $labels.cause }}"}
      - alert: SlowCommits
        expr: rate(millrace_log_dir_write_seconds_total{job="millrace", purpose="journal"}[5m]) / rate(millrace_log_dir_writes_total{job="millrace", purpose="journal"}[5m]) > 0.2
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A commit to {{ $labels.directory }} of {{ $labels.instance }} takes {{ $value | humanizeDuration }}"}
      - alert: ReassignmentStuck
        expr: min_over_time(millrace_reassignment_remaining_bytes{job="millrace"}[30m]) > 0 and deriv(millrace_reassignment_remaining_bytes{job="millrace"}[30m]) >= 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "New replicas are not catching up with {{ $labels.instance }}"}
      - alert: ThrottleLeftBehind
        expr: max by (job) (millrace_replication_throttle_bytes_per_second{job="millrace"}) > 0 and sum by (job) (kafka_server_replicamanager_reassigningpartitions{job="millrace"}) == 0
        for: 1h
        labels: {severity: info}
        annotations: {summary: "A replication throttle is set while no partition moves"}
      - alert: CertificateExpiring
        expr: millrace_tls_certificate_expiry_timestamp_seconds{job="millrace"} - time() < 14 * 86400 > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.subject }} in the {{ $labels.store }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"}
      - alert: CertificateExpired
        expr: millrace_tls_certificate_expiry_timestamp_seconds{job="millrace", store="keystore"} <= time()
        for: 0m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.subject }} of listener {{ $labels.listener }} on {{ $labels.instance }} has expired"}
      - alert: AuthenticationsFail
        expr: rate(kafka_server_socket_server_metrics_failed_authentication_total{job="millrace"}[5m]) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Clients fail to authenticate on listener {{ $labels.listener }} of {{ $labels.instance }}"}
      - alert: ClientsThrottled
        expr: rate(millrace_throttle_time_seconds_total{job="millrace"}[5m]) > 0.5
        for: 30m
        labels: {severity: info}
        annotations: {summary: "Clients of {{ $labels.instance }} are held back by their quotas"}
      - alert: ServerErrors
        expr: rate(kafka_network_requestmetrics_errors_total{job="millrace", error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.request }} fails with {{ $labels.error }} on {{ $labels.instance }}"}
      - alert: PartitionsStalled
        expr: millrace_stalled_partitions{job="millrace"} > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.activity }} makes no progress for {{ $value }} partitions on {{ $labels.instance }}"}
      - alert: CompactionBehind
        expr: kafka_log_logcleanermanager_time_since_last_run_ms{job="millrace"} > 3600000
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A log on {{ $labels.instance }} has waited for more than an hour for its compaction to end"}
      - alert: PartitionsUncleanable
        expr: kafka_log_logcleanermanager_uncleanable_partitions_count{job="millrace"} > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} partitions on {{ $labels.instance }} are no longer compacted"}
      - alert: StorageFailed
        expr: kafka_server_replicamanager_offlinereplicacount{job="millrace"} + kafka_log_logmanager_offlinelogdirectorycount{job="millrace"} > 0
        for: 0m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has offline logs or an offline log directory"}
      - alert: DiskFull
        expr: redpanda_storage_disk_free_space_alert{job="millrace"} == 2
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} rejects writes to {{ $labels.directory }} for lack of space"}
      - alert: DiskFilling
        expr: redpanda_storage_disk_free_bytes{job="millrace"} / redpanda_storage_disk_total_bytes{job="millrace"} < 0.15
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.directory }} of {{ $labels.instance }} is nearly full"}
      - alert: MemoryShort
        expr: millrace_memory_pressure{job="millrace"} >= 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is short of memory and slows its clients"}
      - alert: MemoryExhausted
        expr: millrace_memory_pressure{job="millrace"} == 2
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} refuses new partitions, groups and transactional ids"}
      - alert: ShardBusy
        expr: rate(millrace_shard_busy_seconds_total{job="millrace"}[5m]) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Shard {{ $labels.shard }} of {{ $labels.instance }} is saturated"}
      - alert: SlowRequests
        expr: rate(millrace_slow_requests_total{job="millrace"}[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} responds slowly"}
      - alert: GroupFallsBehind
        expr: kafka_consumergroup_lag_sum{job="millrace"} > 10000 and deriv(kafka_consumergroup_lag_sum{job="millrace"}[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.consumergroup }} has a growing lag on {{ $labels.topic }}"}
      - alert: GroupIsStuck
        expr: kafka_consumergroup_lag_sum{job="millrace"} > 10000 unless changes(kafka_consumergroup_current_offset_sum{job="millrace"}[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.consumergroup }} lags on {{ $labels.topic }}, and commits no offsets"}
      - alert: GroupLagUnknown
        expr: millrace_consumergroup_unknown_lag_partitions{job="millrace"} > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "the lag of {{ $labels.consumergroup }} is incomplete"}
      - alert: GroupMissesRecords
        expr: deriv(millrace_consumergroup_missed_records{job="millrace"}[30m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "records are deleted before {{ $labels.consumergroup }} has consumed them"}
      - alert: TierFails
        expr: rate(kafka_server_brokertopicmetrics_remotecopyerrors_total{job="millrace"}[5m]) + rate(kafka_server_brokertopicmetrics_remotefetcherrors_total{job="millrace"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot use the remote tier"}
