{{/*
A listener cannot change its protocol while nodes use it. So logins come with two listeners of their
own, and a running release moves to them in three stages:

  offer     The nodes also listen at QUORUM and LOGINS.
  use       They connect to each other there.
  require   CONTROLLER closes, and all other listeners demand a login.

This is the stage; it is empty without logins.
*/}}
{{- define "milena.stage" -}}
{{- if (.Values.logins).secretName }}{{ .Values.logins.stage | default "require" }}{{ end }}
{{- end -}}

{{/* The chart's listeners. Nodes connect to the first of those for controllers. */}}
{{- define "milena.listeners" -}}
{{- $stage := include "milena.stage" . }}
- { name: CLIENTS, port: 9092, portName: kafka }
{{- if $stage }}
- { name: LOGINS, port: 9096, portName: logins }
{{- end }}
{{- with (.Values.external).type }}
- name: EXTERNAL
  port: 9094
  portName: external
  host: {{ $.Values.external.host | default "" | quote }}
  {{- if eq . "NodePort" }}
  firstPort: {{ include "milena.firstNodePort" $ }}
  {{- end }}
{{- end }}
{{- $byStage := dict "" "CONTROLLER" "offer" "CONTROLLER,QUORUM" "use" "QUORUM,CONTROLLER" "require" "QUORUM" }}
{{- range get $byStage $stage | splitList "," }}
- { name: {{ . }}, port: {{ ternary 9095 9093 (eq . "QUORUM") }}, portName: {{ lower . }}, isOfController: true }
{{- end }}
{{- end -}}

{{/* The protocols that `settings` give, by listener. */}}
{{- define "milena.givenProtocols" -}}
{{- range get (.Values.settings | default dict) "listener.security.protocol.map" | upper | nospace | splitList "," | compact }}
{{ splitList ":" . | first | quote }}: {{ splitList ":" . | last | quote }}
{{- end }}
{{- end -}}

{{/* The protocol of each listener. `settings` can override single entries. */}}
{{- define "milena.protocols" -}}
{{- $requiresLogins := eq (include "milena.stage" .) "require" }}
{{- $protocols := include "milena.givenProtocols" . | fromYaml }}
{{- if $requiresLogins }}
{{- $protocols = omit $protocols "CONTROLLER" }}
{{- end }}
{{- range include "milena.listeners" . | fromYamlArray }}
{{- $hasTls := and ($.Values.tls).secretName (or (eq .name "EXTERNAL") (not $.Values.tls.externalOnly)) }}
{{- $hasLogin := or $requiresLogins (has .name (list "LOGINS" "QUORUM")) }}
{{- $protocol := print (ternary "SASL_" "" $hasLogin) (ternary "PLAINTEXT" "SSL" (not $hasTls)) }}
{{- $protocols = merge $protocols (dict .name $protocol) }}
{{- end }}
{{- toYaml $protocols }}
{{- end -}}

{{/* Nodes use PLAIN, since the credentials of SCRAM are in the log that needs their quorum. */}}
{{- define "milena.nodeLogin" -}}
org.apache.kafka.common.security.plain.PlainLoginModule required username="nodes" password="${chart:NODES_PASSWORD}"
{{- end -}}

{{/* The properties for `logins`, merged with those of `settings`, as YAML. */}}
{{- define "milena.loginProperties" -}}
{{- $settings := .Values.settings | default dict }}
{{- $given := include "milena.givenProtocols" . | fromYaml }}
{{- $own := dict }}
{{- range $listener, $protocol := include "milena.protocols" . | fromYaml }}
{{- $prefix := printf "listener.name.%s." (lower $listener) }}
{{- $mechanisms := list "SCRAM-SHA-512" "SCRAM-SHA-256" }}
{{- if has $listener (list "LOGINS" "QUORUM") }}
{{- $mechanisms = prepend (ternary $mechanisms list (eq $listener "LOGINS")) "PLAIN" }}
{{- $_ := set $own (print $prefix "plain.sasl.jaas.config") (print (include "milena.nodeLogin" $) ` user_nodes="${chart:NODES_PASSWORD}";`) }}
{{- end }}
{{- if and (hasPrefix "SASL" $protocol) (not (hasKey $given $listener)) }}
{{- $_ := set $own (print $prefix "sasl.enabled.mechanisms") (join "," $mechanisms) }}
{{- end }}
{{- end }}
{{- range $key, $value := $own }}
{{ $key }}: {{ get $settings $key | default $value | quote }}
{{- end }}
config.providers: {{ list "chart" (get $settings "config.providers") | compact | join "," | quote }}
config.providers.chart.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
super.users: {{ list "User:nodes" (get $settings "super.users") | compact | join ";" | quote }}
{{- if ne (include "milena.stage" .) "offer" }}
sasl.mechanism.inter.broker.protocol: PLAIN
sasl.mechanism.controller.protocol: PLAIN
{{- end }}
{{- end -}}

{{/* Fails if the values ask for protection, and leave a way around it. */}}
{{- define "milena.checkProtection" -}}
{{- $settings := .Values.settings | default dict }}
{{- $stage := include "milena.stage" . }}
{{- $protocols := include "milena.protocols" . | fromYaml }}
{{- $properties := include "milena.serverProperties" . }}

{{- $names := list }}
{{- range include "milena.listeners" . | fromYamlArray }}
{{- $names = append $names .name }}
{{- end }}
{{- range .Values.env }}
{{- if regexMatch "^KAFKA_(CFG_)?LISTENER_SECURITY_PROTOCOL_MAP$" .name }}
{{- fail (printf "env has %s, with which a listener could stay open unnoticed: move it to the key listener.security.protocol.map of settings" .name) }}
{{- else if regexMatch "^KAFKA_(CFG_)?LISTENERS$" .name }}
{{- $names = keys $protocols | sortAlpha }}
{{- end }}
{{- end }}

{{- $open := list }}
{{- $hasLogins := false }}
{{- range $names }}
{{- $protocol := get $protocols . }}
{{- $demands := regexFindAll (printf `(?m)^listener\.name\.%s\.ssl\.client\.auth=.*` (lower .)) $properties -1 }}
{{- $demand := last $demands | default (get $settings "ssl.client.auth") | toString }}
{{- $hasCertificates := and (eq $protocol "SSL") (hasSuffix "required" $demand) }}
{{- if or (hasPrefix "SASL" $protocol) (and $hasCertificates (ne . "EXTERNAL")) }}
{{- $hasLogins = true }}
{{- else if not $hasCertificates }}
{{- $open = append $open . }}
{{- end }}
{{- end }}

{{- if and (has "EXTERNAL" $open) (.Values.external).type (not .Values.external.allowAnonymous) }}
{{- fail "everyone outside could read and write: set logins.secretName, tls.requireClientCertificate, or external.allowAnonymous" }}
{{- end }}
{{- $inside := without $open "EXTERNAL" }}
{{- $isMoving := has $stage (list "offer" "use") }}
{{- $isIntended := and (.Values.logins).allowAnonymousInside (has "CLIENTS" $inside) }}
{{- if and $hasLogins $inside (not $isMoving) (not $isIntended) }}
{{- fail (printf "anyone could bypass the logins at %s, and delete topics: set logins.secretName, which covers every listener. A running release starts with logins.stage=offer. For logins only outside Kubernetes, set logins.allowAnonymousInside" (join " and " $inside)) }}
{{- end }}

{{- if and (not $stage) (has (.Values.logins).stage (list "offer" "use")) }}
{{- fail "logins.stage needs logins.secretName" }}
{{- end }}
{{- if and .Values.users (not (contains "SASL" (toJson $protocols))) }}
{{- fail "users need logins.secretName: no listener would ask for their passwords" }}
{{- end }}
{{- range .Values.users }}
{{- if eq .name "nodes" }}
{{- fail "users: `nodes` is the name of the nodes' own super user" }}
{{- end }}
{{- end }}
{{- if and .Values.acls (not (or .Values.authorizer (get $settings "authorizer.class.name"))) }}
{{- fail "acls need authorizer=true" }}
{{- end }}
{{- if and .Values.authorizer (ne $stage "require") (or $inside (not (get $settings "super.users"))) }}
{{- fail "the authorizer would deny the nodes themselves: it needs logins.secretName with the stage require, or their principal in the setting super.users" }}
{{- end }}

{{- $endpoint := (.Values.serviceMonitor).endpoint | default dict }}
{{- $canScrape := or (pick $endpoint "basicAuth" "authorization" "oauth2") (pick $settings "milena.metrics.allow.anonymous" "milena.http.authentication") }}
{{- if and (.Values.serviceMonitor).enabled $hasLogins (not $canScrape) }}
{{- fail "the metrics need a login: set serviceMonitor.endpoint.basicAuth, or the setting milena.metrics.allow.anonymous" }}
{{- end }}
{{- end -}}
