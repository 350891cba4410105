{{- $external := .Values.external }}
{{- if $external.enabled }}
{{- range $id := until (int .Values.brokers.count) }}
{{- $pod := printf "%s-%d" (include "millrace.name" $) $id }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "millrace.metadata" (list $ (printf "%s-external" $pod)) | nindent 2 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $name, $value := . }}
    {{ quote $name }}: {{ replace "{id}" (toString $id) $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  externalTrafficPolicy: {{ $external.trafficPolicy }}
  publishNotReadyAddresses: true  # a broker leads partitions before its pod is ready, and while it terminates
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {statefulset.kubernetes.io/pod-name: {{ quote $pod }}}
  ports:
    - name: external
      port: {{ int $external.port }}
      targetPort: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $id }}
      {{- end }}
{{- end }}
{{- end }}
