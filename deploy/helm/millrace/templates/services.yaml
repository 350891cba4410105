{{- $prefix := include "millrace.name" . }}
{{- range $key, $name := include "millrace.statefulSets" . | fromYaml }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "millrace.metadata" (list $ $name (dict "app.kubernetes.io/component" "nodes")) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # no node is ready before it has found the others
  selector: {app: {{ quote $name }}}
  ports:
    {{- if eq $key "brokers" }}
    - {name: kafka, port: 9092}
    {{- end }}
    - {name: http, port: 9644}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "millrace.metadata" (list $ (printf "%s-bootstrap" $prefix)) | nindent 2 }}
spec:
  selector: {app: {{ quote $prefix }}}
  ports:
    - {name: kafka, port: 9092}
