# deploy/kubernetes.yaml as it was before the Helm chart. A test upgrades a cluster that it has created.
apiVersion: v1
kind: Service
metadata: {name: millrace}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # no node is ready before it has found the others
  selector: {app: millrace}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9644}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: millrace}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: millrace}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: millrace}
spec:
  serviceName: millrace
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 30  # for its replicas to catch up before the next node restarts
  selector: {matchLabels: {app: millrace}}
  template:
    metadata:
      labels: {app: millrace}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9644"}
    spec:
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: millrace}}
      containers:
        - name: kafka
          image: millrace
          command: [bash, -c, 'KAFKA_NODE_ID=${POD##*-} exec /etc/kafka/docker/run']
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: CLUSTER_ID, value: "bWlsbHJhY2UtZXhhbXBsZQ"}
            - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
            - {name: KAFKA_LISTENERS, value: "PLAINTEXT://:9092,CONTROLLER://:9093"}
            - {name: KAFKA_ADVERTISED_LISTENERS, value: "PLAINTEXT://$(POD).millrace.$(NAMESPACE).svc:9092"}
            - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: "CONTROLLER"}
            - {name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: "0@millrace-0.millrace:9093,1@millrace-1.millrace:9093,2@millrace-2.millrace:9093"}
            - {name: KAFKA_LOG_DIRS, value: "/var/lib/kafka/data/logs"}
            - {name: KAFKA_DEFAULT_REPLICATION_FACTOR, value: "3"}
            - {name: KAFKA_MIN_INSYNC_REPLICAS, value: "2"}
            - {name: KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR, value: "3"}
            - {name: KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR, value: "3"}
            - {name: KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR, value: "3"}
          resources:
            limits: {cpu: "2", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          readinessProbe: {httpGet: {path: /readyz, port: 9644}, timeoutSeconds: 6}
          livenessProbe: {httpGet: {path: /healthz, port: 9644}, timeoutSeconds: 6, failureThreshold: 12}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
