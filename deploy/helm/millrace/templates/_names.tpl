{{/* The prefix of all names, and the name of the brokers' StatefulSet and headless Service. */}}
{{- define "millrace.name" -}}
{{- $default := contains "millrace" .Release.Name | ternary .Release.Name (printf "%s-millrace" .Release.Name) -}}
{{- .Values.fullnameOverride | default $default -}}
{{- end -}}

{{/* The StatefulSet that has the controllers. */}}
{{- define "millrace.controllers" -}}
{{- include "millrace.name" . }}{{ if .Values.controllers.dedicated }}-controller{{ end -}}
{{- end -}}

{{/* The StatefulSets, as a YAML map from the key of their values to their name. */}}
{{- define "millrace.statefulSets" -}}
brokers: {{ include "millrace.name" . | quote }}
{{- if .Values.controllers.dedicated }}
controllers: {{ include "millrace.controllers" . | quote }}
{{- end }}
{{- end -}}

{{- define "millrace.labels" -}}
app.kubernetes.io/name: millrace
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* The metadata of an object: (list $ NAME) or (list $ NAME LABELS). */}}
{{- define "millrace.metadata" -}}
{{- $root := first . -}}
name: {{ index . 1 | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- $more := eq (len .) 3 | ternary (last .) dict }}
  {{- merge (include "millrace.labels" $root | fromYaml) $more | toYaml | nindent 2 }}
{{- end -}}

{{/* Sixteen bytes in Base64. The bytes are hexadecimal digits, whose encoding has neither + nor /. */}}
{{- define "millrace.clusterId" -}}
{{- $derived := printf "%s/%s" .Release.Namespace (include "millrace.name" .) | sha256sum | trunc 16 | b64enc | trimAll "=" -}}
{{- .Values.clusterId | default $derived -}}
{{- end -}}

{{/* The values that an upgrade must not change, as YAML. */}}
{{- define "millrace.fixedValues" -}}
clusterId: {{ include "millrace.clusterId" . | quote }}
controllers.count: {{ int .Values.controllers.count | quote }}
controllers.dedicated: {{ quote .Values.controllers.dedicated }}
controllers.staticQuorum: {{ quote .Values.controllers.staticQuorum }}
{{- end -}}

{{/* The security protocol of all listeners, and the name of the clients' listener. */}}
{{- define "millrace.protocol" -}}
{{- if .Values.sasl.enabled }}SASL_{{ end }}{{ .Values.tls.enabled | ternary "SSL" "PLAINTEXT" -}}
{{- end -}}

{{/* These three are empty if false. */}}
{{- define "millrace.hasAcls" -}}
{{- $enabled := toString .Values.acls.enabled -}}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") .Values.sasl.enabled) }}true{{ end -}}
{{- end -}}

{{- define "millrace.readsNodes" -}}
{{- if and .Values.rack.enabled (eq .Values.rack.from "node") }}true{{ end -}}
{{- end -}}

{{- define "millrace.readsServices" -}}
{{- with .Values.external }}{{ if and .enabled (eq .type "LoadBalancer") (not .host) (not .hosts) }}true{{ end }}{{ end -}}
{{- end -}}

{{/* Empty if false. */}}
{{- define "millrace.checksUpgrade" -}}
{{- if and .Release.IsUpgrade .Values.upgradeCheck.enabled }}true{{ end -}}
{{- end -}}
