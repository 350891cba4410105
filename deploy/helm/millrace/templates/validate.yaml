{{- /* The rules that values.schema.json cannot state, or not with a useful message. This file renders nothing. */ -}}
{{- $name := include "millrace.name" . -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,39}[a-z0-9])?$" $name) -}}
{{- fail (printf "%q cannot be the prefix of host names: set fullnameOverride to at most 41 lower-case letters, digits and hyphens, starting with a letter" $name) -}}
{{- end -}}

{{- /* `helm template` finds no installed object. The pods then refuse another cluster id or role themselves. */ -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "fixed-values" "" | fromYaml -}}
{{- range $path, $value := include "millrace.fixedValues" . | fromYaml -}}
{{- if and (hasKey $installed $path) (ne (get $installed $path) $value) -}}
{{- fail (printf "%s cannot change from %s to %s in an installed cluster" $path (get $installed $path) $value) -}}
{{- end -}}
{{- end -}}

{{- /* The first updated pod could not join the others. */ -}}
{{- $client := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "client.properties" "" -}}
{{- if and $client (include "millrace.checksUpgrade" .) (or .Values.controllers.dedicated (gt (int .Values.brokers.count) 1)) -}}
{{- range list "security.protocol=.*" "sasl.mechanism=.*" -}}
{{- $after := include "millrace.clientProperties" $ | regexFind . -}}
{{- if ne (regexFind . $client) $after -}}
{{- fail (printf "%s cannot change to %s in a rolling update: to restart all pods with it, set upgradeCheck.enabled=false and then delete them" (regexFind . $client) $after) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- with .Values -}}
{{- if and (not .controllers.dedicated) (lt (int .brokers.count) (int .controllers.count)) -}}
{{- fail "brokers.count is less than controllers.count, and the first brokers are the controllers: add brokers, or for a new cluster lower controllers.count or set controllers.dedicated" -}}
{{- end -}}

{{- if and .tls.enabled (not .tls.secretName) -}}
{{- fail "tls.enabled needs tls.secretName, a Secret with tls.crt, tls.key and ca.crt" -}}
{{- end -}}
{{- if and (not .tls.enabled) (or .tls.secretName .tls.caSecretName .external.tlsSecretName (ne .tls.clientAuth "none")) -}}
{{- fail "tls.secretName, tls.caSecretName, tls.clientAuth and external.tlsSecretName need tls.enabled=true" -}}
{{- end -}}
{{- if and .sasl.enabled (not .sasl.secretName) -}}
{{- fail "sasl.enabled needs sasl.secretName, a Secret with a password for each user name" -}}
{{- end -}}
{{- if and (not .sasl.enabled) .sasl.secretName -}}
{{- fail "sasl.secretName needs sasl.enabled=true" -}}
{{- end -}}
{{- if and (include "millrace.hasAcls" $) (not .sasl.enabled) (not (and (eq .tls.clientAuth "required") .tls.subject)) -}}
{{- fail "acls.enabled needs authentication: set sasl.enabled, or tls.clientAuth=required and tls.subject" -}}
{{- end -}}

{{- if .external.enabled -}}
{{- if and .external.host .external.hosts -}}
{{- fail "set either external.host or external.hosts" -}}
{{- end -}}
{{- if and .external.hosts (lt (len .external.hosts) (int .brokers.count)) -}}
{{- fail (printf "external.hosts has %d entries for %d brokers" (len .external.hosts) (int .brokers.count)) -}}
{{- end -}}
{{- if eq .external.type "LoadBalancer" -}}
{{- $isShared := and .external.host (not (contains "{id}" .external.host)) (gt (int .brokers.count) 1) -}}
{{- if or $isShared (ne (len .external.hosts) (len (uniq .external.hosts))) -}}
{{- fail "each load balancer needs its own host: put {id} into external.host, or make external.hosts distinct" -}}
{{- end -}}
{{- else if gt (add .external.firstNodePort .brokers.count) 65536 -}}
{{- fail "external.firstNodePort leaves no port for the last broker" -}}
{{- else if .external.sourceRanges -}}
{{- fail "external.sourceRanges needs external.type=LoadBalancer" -}}
{{- end -}}
{{- if not (or .sasl.enabled (eq .tls.clientAuth "required") .external.allowUnauthenticated) -}}
{{- fail "external.enabled needs authentication, or anyone who reaches it can read, write and delete all data: set sasl.enabled or tls.clientAuth=required, or external.allowUnauthenticated=true if a firewall admits only trusted hosts" -}}
{{- end -}}
{{- end -}}

{{- if and .serviceMonitor.rules (not .serviceMonitor.enabled) -}}
{{- fail "serviceMonitor.rules needs serviceMonitor.enabled=true" -}}
{{- end -}}
{{- if and .serviceMonitor.rules (not (fromYaml .serviceMonitor.rules).groups) -}}
{{- fail "serviceMonitor.rules is not the text of a Prometheus rule file: use --set-file" -}}
{{- end -}}
{{- if and .serviceMonitor.enabled (ne (eq .tls.clientAuth "required") (not (empty .serviceMonitor.tlsSecretName))) -}}
{{- fail "Prometheus needs a client certificate in serviceMonitor.tlsSecretName if, and only if, tls.clientAuth=required" -}}
{{- end -}}
{{- if and .serviceMonitor.secretName (not .sasl.enabled) -}}
{{- fail "serviceMonitor.secretName needs sasl.enabled=true" -}}
{{- end -}}
{{- if and .serviceMonitor.secretName (not .tls.enabled) (ne (get .config "millrace.console.allow.plaintext" | toString) "true") -}}
{{- fail "serviceMonitor.secretName needs tls.enabled=true, or Prometheus would send its password in clear text; if the network encrypts it, set millrace.console.allow.plaintext=true in config" -}}
{{- end -}}
{{- if hasKey .podLabels "app" -}}
{{- fail "podLabels cannot set app, by which the chart selects its pods" -}}
{{- end -}}

{{- $managed := dict
  "node.id" "it follows from the pod's name"
  "broker.id" "it follows from the pod's name"
  "process.roles" "use controllers.dedicated"
  "cluster.id" "use clusterId"
  "broker.rack" "use rack.enabled"
  "listeners" "use tls, sasl and external"
  "advertised.listeners" "use external and clusterDomain"
  "listener.security.protocol.map" "use tls and sasl"
  "controller.listener.names" "the listener is CONTROLLER"
  "controller.quorum.voters" "use controllers.count"
  "controller.quorum.bootstrap.servers" "use controllers.count"
  "controller.quorum.auto.join.enable" "controllers join by it"
  "authorizer.class.name" "use acls.enabled"
  "super.users" "use acls.superUsers"
  "log.dir" "a pod has one volume"
  "log.dirs" "a pod has one volume"
  "metadata.log.dir" "a pod has one volume"
  "millrace.http.listener" "the probes use port 9644"
  "millrace.http.tls" "use tls.enabled" -}}
{{- range $path, $config := dict "config" .config "brokers.config" .brokers.config "controllers.config" .controllers.config -}}
{{- range $setting, $value := $config -}}
{{- with get $managed $setting -}}
{{- fail (printf "%s cannot set %s: %s" $path $setting .) -}}
{{- end -}}
{{- $isSecret := regexMatch "(password|secret|secret\\.key|secret\\.access\\.key|account\\.key|sas\\.token|connection\\.string|credentials\\.json|keystore\\.key)$" $setting -}}
{{- $hasSecret := and (hasSuffix "jaas.config" $setting) (regexMatch "(?i)(password|secret|user_\\S+)\\s*=" (toString $value)) -}}
{{- if and (or $isSecret $hasSecret) (not (contains "${" (toString $value))) -}}
{{- fail (printf "%s would put %s into a ConfigMap: set it from a Secret with extraEnv, or refer to a config provider" $path $setting) -}}
{{- end -}}
{{- if and (eq $setting "config.providers") (or $.Values.tls.enabled $.Values.sasl.enabled) (not (has "dir" (splitList "," (nospace (toString $value))))) -}}
{{- fail (printf "config.providers in %s must include dir, which reads the Secrets" $path) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
