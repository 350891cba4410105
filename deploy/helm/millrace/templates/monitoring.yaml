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
