{{- range $key, $name := include "millrace.statefulSets" . | fromYaml }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "millrace.metadata" (list $ $name) | nindent 2 }}
data:
  fixed-values: |
    {{- include "millrace.fixedValues" $ | nindent 4 }}
  {{- /* This changes when the cluster is scaled, so it is not in the pods' checksum. */}}
  broker-count: {{ int $.Values.brokers.count | quote }}
  external-hosts: {{ join "\n" $.Values.external.hosts | quote }}
  {{- include "millrace.files" (list $ $key) | nindent 2 }}
{{- end }}
