{{- if include "millrace.checksUpgrade" . }}
{{- range $key, $name := include "millrace.statefulSets" . | fromYaml }}
{{- $group := get $.Values $key }}
{{- $check := printf "%s-check" $name }}
{{- /* The limits determine the node's defaults. Its requests might not fit beside the running pods. */}}
{{- $resources := dict "limits" (default dict $group.resources | dig "limits" dict) "requests" (dict "cpu" "10m" "memory" "64Mi") }}
{{- $pod := dict "root" $ "key" $key "name" $name "configMap" $check "resources" $resources }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "millrace.metadata" (list $ $check) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  broker-count: {{ int $.Values.brokers.count | quote }}
  external-hosts: {{ join "\n" $.Values.external.hosts | quote }}
  {{- ($.Files.Glob "files/upgrade/check.sh").AsConfig | nindent 2 }}
  {{- include "millrace.files" (list $ $key) | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "millrace.metadata" (list $ $check) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ int $.Values.upgradeCheck.timeoutSeconds }}
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{ toJson $.Values.podLabels }}
      annotations: {{ toJson $.Values.podAnnotations }}
    spec:
      {{- include "millrace.podSettings" $pod | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      nodeSelector: {{ toJson $group.nodeSelector }}
      tolerations: {{ toJson $group.tolerations }}
      affinity: {{ pick (default dict $group.affinity) "nodeAffinity" | toJson }}
      initContainers:
        - name: configure
          {{- include "millrace.container" $pod | nindent 10 }}
          {{- /* The roles to read a rack or a load balancer may come only with the upgrade. */}}
          command: [env, {{ printf "POD=%s-0" $name | quote }}, RACK_LABEL=, EXTERNAL_HOST=localhost, bash, /etc/millrace/chart/configure.sh]
          env:
            {{- include "millrace.configureEnv" $pod | nindent 12 }}
          volumeMounts:
            {{- include "millrace.mounts" $pod | nindent 12 }}
      containers:
        - name: kafka
          {{- include "millrace.container" $pod | nindent 10 }}
          command: [bash, /etc/millrace/chart/check.sh]
          env:
            {{- include "millrace.nodeEnv" $pod | nindent 12 }}
          volumeMounts:
            {{- include "millrace.nodeMounts" $pod | nindent 12 }}
      volumes:
        - {name: data, emptyDir: {}}
        {{- include "millrace.volumes" $pod | nindent 8 }}
{{- end }}
{{- end }}
