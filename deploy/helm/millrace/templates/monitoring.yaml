{{- with .Values.serviceMonitor }}
{{- if .enabled }}
{{- $name := include "millrace.name" $ }}
{{- $job := .job | default $name }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "millrace.metadata" (list $ $name .labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "millrace.labels" $ | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .interval }}
      {{- if $.Values.tls.enabled }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ $.Values.tls.caSecretName | default $.Values.tls.secretName | quote }}, key: ca.crt}}
        # Prometheus connects to addresses. All nodes have the same certificate, so it has the name of the first pod.
        serverName: {{ $name }}-0.{{ $name }}.{{ $.Release.Namespace }}.svc{{ with $.Values.clusterDomain }}.{{ . }}{{ end }}
        {{- with .tlsSecretName }}
        cert: {secret: {name: {{ quote . }}, key: tls.crt}}
        keySecret: {name: {{ quote . }}, key: tls.key}
        {{- end }}
      {{- end }}
      {{- with .secretName }}
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- end }}
      relabelings:
        # The alerts expect brokers and controllers in one job.
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
{{- if .rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "millrace.metadata" (list $ $name .labels) | nindent 2 }}
spec:
  {{- .rules | replace "job=\"millrace\"" (printf "job=%q" $job) | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
