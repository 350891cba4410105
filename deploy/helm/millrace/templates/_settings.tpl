{{/* A map as a properties file. Numbers go through JSON, which prints large ones without an exponent. */}}
{{- define "millrace.properties" -}}
{{- range $name, $value := . -}}
{{- $text := kindIs "string" $value | ternary (toString $value) (toJson $value) -}}
{{ $name }}={{ $text | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{ end -}}
{{- end -}}

{{/* What nodes and the client in a pod have in common, as YAML. Secrets are only referred to. */}}
{{- define "millrace.stores" -}}
{{- if or .Values.tls.enabled .Values.sasl.enabled }}
config.providers: dir
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
{{- end }}
{{- if .Values.tls.enabled }}
ssl.keystore.type: PEM
ssl.keystore.key: ${dir:/etc/millrace/tls:tls.key}
ssl.keystore.certificate.chain: ${dir:/etc/millrace/tls:tls.crt}
ssl.truststore.type: PEM
ssl.truststore.certificates: ${dir:/etc/millrace/tls:ca.crt}
{{- end }}
{{- end -}}

{{- define "millrace.clientProperties" -}}
{{- $settings := include "millrace.stores" . | fromYaml -}}
{{- $_ := set $settings "security.protocol" (include "millrace.protocol" .) -}}
{{- if .Values.sasl.enabled -}}
{{- $_ = set $settings "sasl.mechanism" .Values.sasl.mechanism -}}
{{- $_ = set $settings "sasl.jaas.config" "${dir:/mnt/shared/config:jaas}" -}}
{{- end -}}
{{- include "millrace.properties" $settings -}}
{{- end -}}

{{/* The chart's settings for a node, as YAML: (list $ ROLES). files/configure.sh adds those that differ between pods. */}}
{{- define "millrace.defaults" -}}
{{- $root := first . -}}
{{- $values := $root.Values -}}
{{- $isBroker := has "broker" (last .) -}}
{{- $protocol := include "millrace.protocol" $root -}}
{{- $hasExternal := and $isBroker $values.external.enabled -}}
{{- $clientListeners := compact (list ($isBroker | ternary $protocol "") ($hasExternal | ternary "EXTERNAL" "")) -}}
{{- $nodeListeners := compact (list ($isBroker | ternary "INTERNAL" "") (has "controller" (last .) | ternary "CONTROLLER" "")) -}}
{{- /* Every node connects to both: a dedicated controller does so to balance the cluster. */ -}}
{{- $known := concat $clientListeners (list "INTERNAL" "CONTROLLER") -}}
{{- $replicas := min 3 $values.brokers.count -}}
log.dirs: /var/lib/kafka/data/logs
controller.listener.names: CONTROLLER
listener.security.protocol.map: {{ join (printf ":%s," $protocol) $known }}:{{ $protocol }}
inter.broker.listener.name: INTERNAL
{{- if $isBroker }}
{{- /* A broker without a quorum exits after this time. Below ten minutes, Kubernetes would delay its restarts, and the voters might never run together. */}}
initial.broker.registration.timeout.ms: 900000
{{- end }}
{{- if and (has "controller" (last .)) (not $values.controllers.staticQuorum) }}
controller.quorum.auto.join.enable: true
{{- end }}
default.replication.factor: {{ $replicas }}
offsets.topic.replication.factor: {{ $replicas }}
transaction.state.log.replication.factor: {{ $replicas }}
share.coordinator.state.topic.replication.factor: {{ $replicas }}
min.insync.replicas: {{ max 1 (sub $replicas 1) }}
{{- if lt $replicas 3 }}
transaction.state.log.min.isr: 1
share.coordinator.state.topic.min.isr: 1
{{- end }}
{{- include "millrace.stores" $root }}

{{- if $values.tls.enabled }}
{{- /* A renewed certificate may lack the name of a broker that was removed. */}}
ssl.allow.san.changes: true
{{- /* Probes and hooks go on using plain HTTP on the same port. */}}
millrace.http.tls: true
{{- if not $values.sasl.enabled }}
{{- range $nodeListeners }}
listener.name.{{ lower . }}.ssl.client.auth: required
{{- end }}
{{- end }}
{{- if eq $values.tls.clientAuth "required" }}
{{- range $clientListeners }}
listener.name.{{ lower . }}.ssl.client.auth: required
{{- end }}
{{- else if $isBroker }}
millrace.console.listener: {{ $protocol }}
{{- end }}
{{- if and $hasExternal $values.external.tlsSecretName }}
listener.name.external.ssl.keystore.key: ${dir:/etc/millrace/tls:external.key}
listener.name.external.ssl.keystore.certificate.chain: ${dir:/etc/millrace/tls:external.crt}
{{- end }}
{{- end }}

{{- if $values.sasl.enabled }}
sasl.enabled.mechanisms: {{ $values.sasl.mechanism }}
sasl.mechanism.inter.broker.protocol: {{ $values.sasl.mechanism }}
sasl.mechanism.controller.protocol: {{ $values.sasl.mechanism }}
{{- range $known }}
listener.name.{{ lower . }}.{{ lower $values.sasl.mechanism }}.sasl.jaas.config: ${dir:/mnt/shared/config:jaas}
{{- end }}
{{- end }}

{{- if include "millrace.hasAcls" $root }}
{{- $node := $values.sasl.enabled | ternary $values.sasl.nodeUser $values.tls.subject }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: {{ prepend $values.acls.superUsers (printf "User:%s" $node) | uniq | join ";" | quote }}
{{- end }}
{{- end -}}

{{/* The file of a node with the user's settings: (list $ ROLES). */}}
{{- define "millrace.serverProperties" -}}
{{- $values := (first .).Values -}}
{{- $settings := include "millrace.defaults" . | fromYaml -}}
{{- $ofBrokers := has "broker" (last .) | ternary $values.brokers.config dict -}}
{{- $ofControllers := has "controller" (last .) | ternary $values.controllers.config dict -}}
{{- range list $values.config $ofBrokers $ofControllers -}}
{{- range $name, $value := . -}}
{{- $_ := set $settings $name $value -}}
{{- end -}}
{{- end -}}
{{- include "millrace.properties" $settings -}}
{{- end -}}

{{/* The files whose change restarts the pods of a StatefulSet, as YAML: (list $ "brokers") or (list $ "controllers"). */}}
{{- define "millrace.files" -}}
{{- $root := first . -}}
{{- $files := ($root.Files.Glob "files/*.sh").AsConfig | fromYaml -}}
{{- $_ := set $files "client.properties" (include "millrace.clientProperties" $root) -}}
{{- $kinds := list (list "broker") (list "broker" "controller") -}}
{{- if eq (last .) "controllers" -}}
{{- $kinds = list (list "controller") -}}
{{- else if $root.Values.controllers.dedicated -}}
{{- $kinds = list (list "broker") -}}
{{- end -}}
{{- range $kinds -}}
{{- $_ = set $files (printf "%s.properties" (join "-" .)) (include "millrace.serverProperties" (list $root .)) -}}
{{- end -}}
{{- toYaml $files -}}
{{- end -}}
