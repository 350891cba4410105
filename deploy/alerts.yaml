# Rules for Prometheus, for a job named millrace. monitoring.md says what to do about each.
groups:
  - name: millrace
    rules:
      - alert: NodeDown
        expr: up{job="millrace"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not respond"}
      - alert: NoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The cluster does not have exactly one active controller"}
      - alert: PartitionsOffline
        expr: kafka_controller_kafkacontroller_offlinepartitionscount > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions have no leader"}
      - alert: TooFewInSync
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions are below min.insync.replicas and reject acks=all"}
      - alert: UnderReplicated
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} partitions are under-replicated"}
      - alert: PartitionsStalled
        expr: millrace_stalled_partitions > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.activity }} makes no progress for {{ $value }} partitions on {{ $labels.instance }}"}
      - alert: StorageFailed
        expr: kafka_server_replicamanager_offlinereplicacount + kafka_log_logmanager_offlinelogdirectorycount > 0
        for: 0m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has offline logs or an offline log directory"}
      - alert: DiskFilling
        expr: redpanda_storage_disk_free_bytes / redpanda_storage_disk_total_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.directory }} of {{ $labels.instance }} is nearly full"}
      - alert: ShardBusy
        expr: rate(redpanda_cpu_busy_seconds_total[5m]) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Shard {{ $labels.shard }} of {{ $labels.instance }} is saturated"}
      - alert: SlowRequests
        expr: rate(millrace_slow_requests_total[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} responds slowly"}
      - alert: GroupFallsBehind
        expr: kafka_consumergroup_lag_sum > 10000 and deriv(kafka_consumergroup_lag_sum[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.consumergroup }} has a growing lag on {{ $labels.topic }}"}
      - alert: TierFails
        expr: rate(kafka_server_brokertopicmetrics_remotecopyerrors_total[5m]) + rate(kafka_server_brokertopicmetrics_remotefetcherrors_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot use the remote tier"}
