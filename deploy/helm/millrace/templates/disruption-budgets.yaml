{{- range $name := include "millrace.statefulSets" . | fromYaml }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "millrace.metadata" (list $ $name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: {{ quote $name }}}}
{{- end }}
