# deploy/docs/kubernetes.md explains these values.

# Replaces the names' prefix, which is RELEASE-millrace, or RELEASE if that contains "millrace".
fullnameOverride: ""
# From `millrace storage random-uuid`. By default it is derived from the namespace and the name. It cannot change.
clusterId: ""
# Such as cluster.local. Without it, host names end in .svc and rely on the pods' DNS search path.
clusterDomain: ""

image:
  # Built from deploy/image/Containerfile.
  repository: millrace
  # By default the chart's appVersion. Give every build its own tag: pods are replaced only when it changes.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Settings of all nodes, such as num.partitions: 6. A change restarts the pods one at a time.
config: {}

brokers:
  count: 3
  # Settings of the nodes that are brokers.
  config: {}
  # A broker runs one shard for each CPU of its limit. millrace.memory.bytes defaults to three quarters of the memory
  # limit; allow at least 256Mi for each CPU (deploy/docs/sizing.md).
  resources:
    limits: {cpu: "2", memory: 2Gi}
  storage:
    size: 100Gi
    className: ""
  nodeSelector: {}
  tolerations: []
  # A preferred podAntiAffinity here replaces the chart's preference for different zones.
  affinity: {}
  # Replaces the default, which spreads the pods over nodes and, with rack.enabled, over zones.
  topologySpreadConstraints: []

controllers:
  # 1, 3, 5 or 7. It cannot change.
  count: 3
  # false: the first brokers are also the controllers. true: the controllers have their own pods. It cannot change.
  dedicated: false
  # Lists the voters in controller.quorum.voters. Only for a cluster that deploy/kubernetes.yaml has created.
  staticQuorum: false
  # Settings of the nodes that are controllers.
  config: {}
  # The remaining values apply to dedicated controllers.
  resources:
    limits: {cpu: "1", memory: 1Gi}
  storage:
    size: 10Gi
    className: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []

tls:
  # For all listeners, and HTTPS for the metrics and the console.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it.
  secretName: ""
  # Another Secret to take ca.crt from.
  caSecretName: ""
  # required: clients need a certificate of that CA.
  clientAuth: none
  # The subject of tls.crt, such as CN=millrace. Only needed for ACLs without SASL.
  subject: ""

sasl:
  enabled: false
  mechanism: SCRAM-SHA-512
  # A Secret whose keys are user names and whose values are passwords. The users are created with the cluster.
  secretName: ""
  # The user of that Secret as which the nodes authenticate. It is a super user.
  nodeUser: admin

acls:
  # true, false, or auto: enforced if SASL is enabled.
  enabled: auto
  # Further super users, such as User:alice.
  superUsers: []

# A Service and an advertised address for each broker. {id} stands for the broker's id.
external:
  # Needs sasl.enabled or tls.clientAuth: required.
  enabled: false
  # Enables it without either. Anyone who reaches a broker can then read, write and delete all data.
  allowUnauthenticated: false
  # NodePort or LoadBalancer.
  type: NodePort
  # NodePort: the port of broker 0; the others follow.
  firstNodePort: 30090
  # LoadBalancer: the port of every broker.
  port: 9094
  # The advertised host, such as kafka-{id}.example.com. By default, the address of the node or of the load balancer.
  host: ""
  # Instead of host: one for each broker.
  hosts: []
  annotations: {}
  trafficPolicy: Cluster
  sourceRanges: []
  # A Secret with tls.crt and tls.key for this listener, if not those of tls.secretName.
  tlsSecretName: ""

# Sets broker.rack to a label of the pod's node.
rack:
  enabled: false
  label: topology.kubernetes.io/zone
  # node: read it from the Kubernetes API, with a ClusterRole. pod: read the pod's label of that name.
  from: node

drain:
  # How long a terminating pod waits until it is safe to stop. Then it stops anyway.
  waitSeconds: 300
  # The same while the quorum would lose its majority and no other controller is terminating, as in a rolling update.
  quorumWaitSeconds: 86400

# Before `helm upgrade` changes anything, a Job starts a node with the new image and settings, apart from the cluster.
upgradeCheck:
  enabled: true
  # For scheduling the Job, pulling the image and starting the node. Keep it below Helm's --timeout.
  timeoutSeconds: 240

serviceMonitor:
  enabled: false
  # Labels by which Prometheus selects the ServiceMonitor and the PrometheusRule.
  labels: {}
  interval: 30s
  # With SASL: a Secret with the username and password of a user who may describe the cluster. With ACLs, the metrics
  # of topics, groups and users need it.
  secretName: ""
  # With tls.clientAuth: required: a Secret with tls.crt and tls.key, the client certificate of Prometheus.
  tlsSecretName: ""
  # The job label of the metrics; by default, the names' prefix.
  job: ""
  # The text of a rule file, for a PrometheusRule: --set-file serviceMonitor.rules=deploy/alerts.yaml
  rules: ""

serviceAccount:
  annotations: {}

podLabels: {}
podAnnotations: {}
priorityClassName: ""
podSecurityContext:
  runAsNonRoot: true
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  # RuntimeDefault usually forbids io_uring, and the nodes then use epoll.
  seccompProfile: {type: RuntimeDefault}
# For the node's container, in Kubernetes' syntax.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
