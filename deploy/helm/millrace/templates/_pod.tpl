{{/* Parts of the pod template. Each takes a map: root is $, key is brokers or controllers, and name is the StatefulSet.
The optional resources and configMap replace those of the StatefulSet. */}}

{{/* The default placement, as YAML. No key has two constraints, because `kubectl apply` and Helm 3 would merge them into one. */}}
{{- define "millrace.spread" -}}
{{- $values := .root.Values -}}
{{- $all := dict "matchLabels" (dict "app" .name) -}}
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {{ toJson $all }}}
{{- if and $values.rack.enabled (ne $values.rack.label "kubernetes.io/hostname") }}
{{- $rack := quote $values.rack.label }}
{{- if $values.controllers.dedicated }}
  - {maxSkew: 1, topologyKey: {{ $rack }}, whenUnsatisfiable: DoNotSchedule, labelSelector: {{ toJson $all }}}
{{- else }}
{{- /* The quorum needs the constraint more than the other brokers do. */}}
{{- $voters := list }}
{{- range $ordinal := until (int $values.controllers.count) }}
{{- $voters = append $voters (printf "%s-%d" $.name $ordinal) }}
{{- end }}
{{- $isVoter := dict "key" "statefulset.kubernetes.io/pod-name" "operator" "In" "values" $voters }}
  - {maxSkew: 1, topologyKey: {{ $rack }}, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchExpressions: [{{ toJson $isVoter }}]}}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 100, podAffinityTerm: {topologyKey: {{ $rack }}, labelSelector: {{ toJson $all }}}}
{{- end }}
{{- end }}
{{- end -}}

{{/* What both containers have in common. */}}
{{- define "millrace.container" -}}
{{- $values := .root.Values -}}
image: {{ printf "%s:%v" $values.image.repository ($values.image.tag | default .root.Chart.AppVersion) | quote }}
imagePullPolicy: {{ $values.image.pullPolicy }}
resources: {{ .resources | default (get $values .key).resources | toJson }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
{{- end -}}

{{- define "millrace.mounts" -}}
- {name: data, mountPath: /var/lib/kafka/data}
- {name: chart, mountPath: /etc/millrace/chart, readOnly: true}
- {name: config, mountPath: /mnt/shared/config}
{{- if .root.Values.sasl.enabled }}
- {name: users, mountPath: /etc/millrace/users, readOnly: true}
{{- end }}
{{- end -}}

{{/* The input of files/configure.sh. It must not depend on brokers.count, or scaling would restart the pods. */}}
{{- define "millrace.configureEnv" -}}
{{- $values := .root.Values -}}
- {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: DOMAIN, value: "$(NAMESPACE).svc{{ with $values.clusterDomain }}.{{ . }}{{ end }}"}
- {name: BROKERS, value: {{ include "millrace.name" .root | quote }}}
- {name: CONTROLLERS, value: {{ include "millrace.controllers" .root | quote }}}
- {name: CONTROLLER_COUNT, value: {{ int $values.controllers.count | quote }}}
- {name: FIRST_CONTROLLER_ID, value: {{ $values.controllers.dedicated | ternary 9000 0 | quote }}}
- {name: QUORUM, value: {{ $values.controllers.staticQuorum | ternary "static" "dynamic" }}}
- {name: CLIENT_LISTENER, value: {{ include "millrace.protocol" .root }}}
{{- if $values.sasl.enabled }}
- {name: SASL_USER, value: {{ quote $values.sasl.nodeUser }}}
{{- end }}
{{- if and (eq .key "brokers") $values.external.enabled }}
{{- with $values.external }}
- {name: EXTERNAL_TYPE, value: {{ .type }}}
- {name: EXTERNAL_HOST, value: {{ quote .host }}}
- {name: EXTERNAL_PORT, value: {{ eq .type "NodePort" | ternary .firstNodePort .port | int | quote }}}
- {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
{{- end }}
{{- end }}
{{- if and (eq .key "brokers") $values.rack.enabled }}
- {name: RACK_LABEL, value: {{ quote $values.rack.label }}}
{{- if eq $values.rack.from "node" }}
- {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
{{- else }}
- {name: RACK, valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ $values.rack.label }}']"}}}
{{- end }}
{{- end }}
{{- end -}}

{{/* Empty if false. */}}
{{- define "millrace.needsToken" -}}
{{- if eq .key "brokers" }}{{ include "millrace.readsNodes" .root }}{{ include "millrace.readsServices" .root }}{{ end -}}
{{- end -}}

{{- define "millrace.volumes" -}}
{{- $values := .root.Values -}}
- {name: chart, configMap: {name: {{ .configMap | default .name | quote }}}}
- {name: config, emptyDir: {medium: Memory}}
{{- if $values.sasl.enabled }}
- {name: users, secret: {secretName: {{ quote $values.sasl.secretName }}, defaultMode: 288}}  # 0440
{{- end }}
{{- if $values.tls.enabled }}
- name: tls
  projected:
    defaultMode: 288  # 0440
    sources:
      - secret:
          name: {{ quote $values.tls.secretName }}
          items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
      - secret:
          name: {{ $values.tls.caSecretName | default $values.tls.secretName | quote }}
          items: [{key: ca.crt, path: ca.crt}]
      {{- if and (eq .key "brokers") $values.external.enabled $values.external.tlsSecretName }}
      - secret:
          name: {{ quote $values.external.tlsSecretName }}
          items: [{key: tls.crt, path: external.crt}, {key: tls.key, path: external.key}]
      {{- end }}
{{- end }}
{{- if include "millrace.needsToken" . }}
- name: token
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with $values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The nodes share these three with the Job that checks an upgrade. */}}
{{- define "millrace.podSettings" -}}
{{- $values := .root.Values -}}
serviceAccountName: {{ include "millrace.name" .root | quote }}
automountServiceAccountToken: false
enableServiceLinks: false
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
{{- end -}}

{{- define "millrace.nodeEnv" -}}
{{- $values := .root.Values -}}
- {name: CLUSTER_ID, value: {{ include "millrace.clusterId" .root | quote }}}
- {name: QUORUM, value: {{ $values.controllers.staticQuorum | ternary "static" "dynamic" }}}
{{- if $values.sasl.enabled }}
- {name: SASL_MECHANISM, value: {{ $values.sasl.mechanism }}}
{{- end }}
{{- with $values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "millrace.nodeMounts" -}}
{{ include "millrace.mounts" . }}
{{- if .root.Values.tls.enabled }}
- {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
{{- end }}
{{- with .root.Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "millrace.quorumWaitSeconds" -}}
{{- eq .name (include "millrace.controllers" .root) | ternary .root.Values.drain.quorumWaitSeconds 0 | int -}}
{{- end -}}

{{/* The script is in the pod and not in the ConfigMap, which a rollback replaces before the hook runs. */}}
{{- define "millrace.preStop" -}}
{{- $values := .root.Values -}}
{{- $wait := int $values.drain.waitSeconds -}}
{{- $pods := eq .key "brokers" | ternary "\"$(</etc/millrace/chart/broker-count)\"" (int $values.controllers.count) -}}
host=$(sed -n 's/^--address=\(.*\):9644$/\1/p' /mnt/shared/config/discover-options)
[ ! -w /proc/1/fd/2 ] || exec &>/proc/1/fd/2
millrace kubernetes pre-stop "${host%%.*}" --service "${host#*.}" --pods {{ $pods }} \
    --controllers {{ eq .name (include "millrace.controllers" .root) | ternary $values.controllers.count 0 | int }} --wait {{ $wait }} --quorum-wait {{ include "millrace.quorumWaitSeconds" . }}
{{- end -}}
