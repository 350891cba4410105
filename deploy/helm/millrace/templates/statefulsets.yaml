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
        {{- $hosts := ternary $values.external.hosts list (and (eq $key "brokers") $values.external.enabled) }}
        {{- $checksum := print (include "millrace.files" (list $ $key)) (join "\n" $hosts) | sha256sum }}
        {{- merge (dict "checksum/config" $checksum) $values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "millrace.podSettings" $pod | nindent 6 }}
      {{- /* The preStop hook counts against it, and the controlled shutdown follows. */}}
      terminationGracePeriodSeconds: {{ include "millrace.quorumWaitSeconds" $pod | max $values.drain.waitSeconds | add 60 }}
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
            {{- include "millrace.nodeEnv" $pod | nindent 12 }}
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
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - |
                    {{- include "millrace.preStop" $pod | nindent 20 }}
          volumeMounts:
            {{- include "millrace.nodeMounts" $pod | nindent 12 }}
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
