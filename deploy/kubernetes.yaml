# Three nodes, each broker and controller: kubectl apply -f deploy/kubernetes.yaml
# Set both images and a CLUSTER_ID of your own (millrace storage random-uuid). Clients inside the cluster use millrace:9092.
# Generated from the Helm chart by deploy/helm/render-manifest; see deploy/docs/kubernetes.md.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "millrace"
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: "millrace"}}

---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "millrace"
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace

---
apiVersion: v1
kind: ConfigMap
metadata:
  name: "millrace"
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
data:
  fixed-values: |
    clusterId: "bWlsbHJhY2UtZXhhbXBsZQ"
    controllers.count: "3"
    controllers.dedicated: "false"
    controllers.staticQuorum: "true"
  broker-count: "3"
  external-hosts: ""
  broker-controller.properties: |
    controller.listener.names=CONTROLLER
    default.replication.factor=3
    initial.broker.registration.timeout.ms=900000
    inter.broker.listener.name=PLAINTEXT
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
    log.dirs=/var/lib/kafka/data/logs
    min.insync.replicas=2
    offsets.topic.replication.factor=3
    share.coordinator.state.topic.replication.factor=3
    transaction.state.log.replication.factor=3
  broker.properties: |
    controller.listener.names=CONTROLLER
    default.replication.factor=3
    initial.broker.registration.timeout.ms=900000
    inter.broker.listener.name=PLAINTEXT
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
    log.dirs=/var/lib/kafka/data/logs
    min.insync.replicas=2
    offsets.topic.replication.factor=3
    share.coordinator.state.topic.replication.factor=3
    transaction.state.log.replication.factor=3
  client.properties: |
    security.protocol=PLAINTEXT
  configure.sh: |
    #!/usr/bin/env bash
    # The init container: completes the chart's settings with those of this pod, and writes them to /mnt/shared/config.
    set -euo pipefail
    umask 077
    chart=/etc/millrace/chart config=/mnt/shared/config volume=/var/lib/kafka/data
  
    fail() {
        echo "$*" >&2
        exit 1
    }
  
    # The addresses on PORT of the first COUNT pods of a StatefulSet, separated by commas. With FIRST_ID, each is preceded by its node id.
    addresses() {
        local stateful_set=$1 count=$2 port=$3 first_id=${4-} index list=
        for ((index = 0; index < count; index++)); do
            list+=,${first_id:+$((first_id + index))@}$stateful_set-$index.$stateful_set.$DOMAIN:$port
        done
        echo "${list#,}"
    }
  
    external_host() {
        local hosts
        mapfile -t hosts <"$chart/external-hosts"
        if [ -n "${hosts[ordinal]-}" ]; then
            echo "${hosts[ordinal]}"
        elif [ -n "$EXTERNAL_HOST" ]; then
            echo "${EXTERNAL_HOST//'{id}'/$id}"
        elif [ "$EXTERNAL_TYPE" = LoadBalancer ]; then
            millrace kubernetes load-balancer "$NAMESPACE" "$POD-external"
        else
            echo "$NODE_IP"
        fi
    }
  
    stateful_set=${POD%-*} ordinal=${POD##*-}
    host=$POD.$stateful_set.$DOMAIN
    if [ "$stateful_set" != "$BROKERS" ]; then
        roles=controller id=$((FIRST_CONTROLLER_ID + ordinal))
    elif [ "$stateful_set" = "$CONTROLLERS" ] && ((ordinal < CONTROLLER_COUNT)); then
        roles=broker,controller id=$ordinal
    else
        roles=broker id=$ordinal
    fi
  
    # With other roles, the node would leave its quorum without notice or start a second one.
    if [ ! -s $volume/roles ] || [ ! -e $volume/logs/meta.properties ]; then
        echo $roles >$volume/roles
    elif [ "$(<$volume/roles)" != $roles ]; then
        fail "The volume belongs to a node with process.roles=$(<$volume/roles), not $roles: restore controllers.dedicated and controllers.count."
    fi
  
    settings=("node.id=$id" "process.roles=$roles")
    listeners=() advertised=()
    if [[ $roles = broker* ]]; then
        listeners+=("$CLIENT_LISTENER://:9092" INTERNAL://:9095)
        advertised+=("$CLIENT_LISTENER://$host:9092" "INTERNAL://$host:9095")
        if [ -n "${EXTERNAL_TYPE-}" ]; then
            external=$(external_host)
            [[ $external != *:* ]] || external=[$external]
            [ "$EXTERNAL_TYPE" != NodePort ] || EXTERNAL_PORT=$((EXTERNAL_PORT + ordinal))
            listeners+=(EXTERNAL://:9094)
            advertised+=("EXTERNAL://$external:$EXTERNAL_PORT")
        fi
        if [ -n "${RACK_LABEL-}" ]; then
            # RACK is defined, and may be empty, if the rack is a label of the pod.
            [ -v RACK ] || RACK=$(millrace kubernetes node-label "$NODE" "$RACK_LABEL")
            [ -n "$RACK" ] || fail "The pod has no label $RACK_LABEL: set rack.from=node to read it from the node."
            settings+=("broker.rack=$RACK")
        fi
    fi
    if [[ $roles = *controller ]]; then
        listeners+=(CONTROLLER://:9093)
        advertised+=("CONTROLLER://$host:9093")
    fi
    settings+=("listeners=$(IFS=, && echo "${listeners[*]}")" "advertised.listeners=$(IFS=, && echo "${advertised[*]}")")
    if [ "$QUORUM" = static ]; then
        settings+=("controller.quorum.voters=$(addresses "$CONTROLLERS" "$CONTROLLER_COUNT" 9093 "$FIRST_CONTROLLER_ID")")
    else
        settings+=("controller.quorum.bootstrap.servers=$(addresses "$CONTROLLERS" "$CONTROLLER_COUNT" 9093)")
    fi
    printf '%s\n' "$(<"$chart/${roles/,/-}.properties")" "${settings[@]}" >$config/server.properties
  
    broker_count=$(<$chart/broker-count)
    printf '%s\n' "$(<$chart/client.properties)" "bootstrap.servers=$(addresses "$BROKERS" $((broker_count < 3 ? broker_count : 3)) 9092)" \
        >$config/client.properties
    printf '%s\n' "--address=$host:9644" "--controllers=$(addresses "$CONTROLLERS" "$CONTROLLER_COUNT" 9644)" \
        "--brokers=$(addresses "$BROKERS" "$broker_count" 9644)" >$config/discover-options
  
    if [ -n "${SASL_USER-}" ]; then
        [ -s "/etc/millrace/users/$SASL_USER" ] || fail "The Secret of sasl.secretName has no password for $SASL_USER, which is sasl.nodeUser."
        # The rule of `millrace storage format`: no byte-order mark, and a single line without its line end.
        password=$(<"/etc/millrace/users/$SASL_USER")
        [[ $password != $'\xff\xfe'* && $password != $'\xfe\xff'* ]] || fail "The password of $SASL_USER is UTF-16; save it as UTF-8."
        password=${password#$'\xef\xbb\xbf'}
        filled=$(printf '%s\n' "${password//$'\r'/$'\n'}" | grep -av '^[[:space:]]*$' || true)
        [[ $filled == *$'\n'* ]] || password=$filled
        password=${password//'\'/'\\'}
        password=${password//'"'/'\"'}
        password=${password//$'\n'/'\n'}
        password=${password//$'\r'/'\r'}
        printf 'org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";' "$SASL_USER" "$password" >$config/jaas
    fi
  start.sh: |-
    #!/usr/bin/env bash
    # The node's container: formats an empty volume, and starts the node.
    set -euo pipefail
    config=/mnt/shared/config volume=/var/lib/kafka/data
  
    # Process 1 ignores SIGTERM unless it has a handler, and bash runs the handler at once only during `wait`.
    trap 'exit 143' TERM
    interruptibly() {
        "$@" &
        wait $!
    }
  
    [ ! -e $volume/maintenance ] || echo "Not starting the node until $volume/maintenance is removed."
    while [ -e $volume/maintenance ]; do interruptibly sleep 1; done
  
    if [ ! -e $volume/logs/meta.properties ]; then
        options=()
        [ -z "${SASL_MECHANISM-}" ] || options+=("--add-scram-from=$SASL_MECHANISM=/etc/millrace/users")
        mapfile -t members <$config/discover-options
        [ "$QUORUM" = dynamic ] || members+=(--static-quorum)
        interruptibly millrace kubernetes discover "${members[@]}" >$config/decision
        if [ "$(<$config/decision)" = create ]; then
            echo "Creating the cluster $CLUSTER_ID."
            [ "$QUORUM" = static ] || options+=(--standalone)
        else
            echo "Joining the cluster $CLUSTER_ID."
            [ "$QUORUM" = static ] || options+=(--no-initial-controllers)
        fi
        millrace storage format "${options[@]}"
    fi
    exec /etc/kafka/docker/run

---
apiVersion: v1
kind: Service
metadata:
  name: "millrace"
  labels:
    app.kubernetes.io/component: nodes
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # no node is ready before it has found the others
  selector: {app: "millrace"}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: "millrace-bootstrap"
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
spec:
  selector: {app: "millrace"}
  ports:
    - {name: kafka, port: 9092}

---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "millrace"
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/name: millrace
spec:
  serviceName: "millrace"
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: "millrace"}}
  template:
    metadata:
      labels:
        app: millrace
        app.kubernetes.io/instance: millrace
        app.kubernetes.io/name: millrace
      annotations:
        checksum/config: 2bc1c0bc482475ac7b9ae6ed39c71137e9d08d9a5052fa71550f1ee0b20749d3
        prometheus.io/port: "9644"
        prometheus.io/scrape: "true"
    spec:
      serviceAccountName: "millrace"
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {"fsGroup":1000,"fsGroupChangePolicy":"OnRootMismatch","runAsNonRoot":true,"seccompProfile":{"type":"RuntimeDefault"}}
      terminationGracePeriodSeconds: 86460
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app: millrace
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      initContainers:
        - name: configure
          image: "millrace:1.2.0"
          imagePullPolicy: IfNotPresent
          resources: {"limits":{"cpu":"2","memory":"2Gi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          command: [bash, /etc/millrace/chart/configure.sh]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: DOMAIN, value: "$(NAMESPACE).svc"}
            - {name: BROKERS, value: "millrace"}
            - {name: CONTROLLERS, value: "millrace"}
            - {name: CONTROLLER_COUNT, value: "3"}
            - {name: FIRST_CONTROLLER_ID, value: "0"}
            - {name: QUORUM, value: static}
            - {name: CLIENT_LISTENER, value: PLAINTEXT}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: chart, mountPath: /etc/millrace/chart, readOnly: true}
            - {name: config, mountPath: /mnt/shared/config}
      containers:
        - name: kafka
          image: "millrace:1.2.0"
          imagePullPolicy: IfNotPresent
          resources: {"limits":{"cpu":"2","memory":"2Gi"}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          command: [bash, /etc/millrace/chart/start.sh]
          env:
            - {name: CLUSTER_ID, value: "bWlsbHJhY2UtZXhhbXBsZQ"}
            - {name: QUORUM, value: static}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: internal, containerPort: 9095}
            - {name: controller, containerPort: 9093}
            - {name: http, containerPort: 9644}
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, timeoutSeconds: 6, failureThreshold: 1800}
          livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 6, failureThreshold: 12, terminationGracePeriodSeconds: 30}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, timeoutSeconds: 6}
          lifecycle:
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - |
                    host=$(sed -n 's/^--address=\(.*\):9644$/\1/p' /mnt/shared/config/discover-options)
                    [ ! -w /proc/1/fd/2 ] || exec &>/proc/1/fd/2
                    millrace kubernetes pre-stop "${host%%.*}" --service "${host#*.}" --pods "$(</etc/millrace/chart/broker-count)" \
                        --controllers 3 --wait 300 --quorum-wait 86400
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: chart, mountPath: /etc/millrace/chart, readOnly: true}
            - {name: config, mountPath: /mnt/shared/config}
      volumes:
        - {name: chart, configMap: {name: "millrace"}}
        - {name: config, emptyDir: {medium: Memory}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: "100Gi"}}
