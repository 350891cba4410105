{{- $values := .Values }}
{{- range $key, $name := include "millrace.statefulSets" . | fromYaml }}
{{- $group := get $values $key }}
{{- $pod := dict "root" $ "key" $key "name" $name }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "millrace.metadata" (list $ $name) | nindent 2 }}
spec:
  serviceName: {{ quote $name }}
  replicas: {{ int $group.count }}
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: {{ quote $name }}}}
  template:
    metadata:
      labels:
        {{- merge (dict "app" $name) (include "millrace.labels" $ | fromYaml) $values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- $checksum := include "millrace.files" (list $ $key) | sha256sum }}
        {{- merge (dict "checksum/config" $checksum) $values.podAnnotations | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ include "millrace.name" $ | quote }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- /* The preStop hook counts against it, and the controlled shutdown follows. */}}
      terminationGracePeriodSeconds: {{ add $values.drain.waitSeconds 60 }}
      securityContext: {{ toJson $values.podSecurityContext }}
      {{- with $values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with $values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- $placement := pick $group "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" | deepCopy }}
      {{- if not $group.topologySpreadConstraints }}
      {{- $placement = merge $placement (include "millrace.spread" $pod | fromYaml) }}
      {{- end }}
      {{- range $field, $value := $placement }}
      {{- if $value }}
      {{- dict $field $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      initContainers:
        - name: configure
          {{- include "millrace.container" $pod | nindent 10 }}
          command: [bash, /etc/millrace/chart/configure.sh]
          env:
            {{- include "millrace.configureEnv" $pod | nindent 12 }}
          volumeMounts:
            {{- include "millrace.mounts" $pod | nindent 12 }}
            {{- if include "millrace.needsToken" $pod }}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- end }}
      containers:
        - name: kafka
          {{- include "millrace.container" $pod | nindent 10 }}
          command: [bash, /etc/millrace/chart/start.sh]
          env:
            - {name: CLUSTER_ID, value: {{ include "millrace.clusterId" $ | quote }}}
            - {name: QUORUM, value: {{ $values.controllers.staticQuorum | ternary "static" "dynamic" }}}
            {{- if $values.sasl.enabled }}
            - {name: SASL_MECHANISM, value: {{ $values.sasl.mechanism }}}
            {{- end }}
            {{- with $values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            {{- if eq $key "brokers" }}
            - {name: kafka, containerPort: 9092}
            - {name: internal, containerPort: 9095}
            {{- if $values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
            {{- end }}
            {{- if eq $name (include "millrace.controllers" $) }}
            - {name: controller, containerPort: 9093}
            {{- end }}
            - {name: http, containerPort: 9644}
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, timeoutSeconds: 6, failureThreshold: 1800}
          {{- /* The kubelet runs the preStop hook after a failed probe too, and a node that hangs never becomes safe to stop. */}}
          livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 6, failureThreshold: 12, terminationGracePeriodSeconds: 30}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, timeoutSeconds: 6}
          lifecycle:
            preStop: {httpGet: {path: "/safe-to-stop?wait={{ int $values.drain.waitSeconds }}", port: http}}
          volumeMounts:
            {{- include "millrace.mounts" $pod | nindent 12 }}
            {{- if $values.tls.enabled }}
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
            {{- end }}
            {{- with $values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "millrace.volumes" $pod | nindent 8 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $group.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote $group.storage.size }}}}
{{- end }}
