{{/* The properties of every node. `settings` come last, and so override the chart's. */}}
{{- define "milena.serverProperties" -}}
{{- $settings := .Values.settings | default dict }}
{{- range list "node.id" "process.roles" "listeners" "advertised.listeners" }}
{{- if hasKey $settings . }}
{{- fail (printf "settings has %s, which the chart sets for each pod: use controllers, external or env" .) }}
{{- end }}
{{- end }}
{{- $listeners := include "milena.listeners" . | fromYamlArray }}
{{- $stage := include "milena.stage" . }}
{{- $protocols := include "milena.protocols" . | fromYaml }}
{{- $ofControllers := list }}
{{- range $listeners }}
{{- if .isOfController }}
{{- $ofControllers = append $ofControllers . }}
{{- end }}
{{- end }}
{{- $voters := include "milena.groups" . | fromYamlArray | first }}
{{- $replicas := min 3 (int .Values.nodes) }}
{{- $inSync := ternary 2 1 (eq $replicas 3) }}
log.dirs=/var/lib/kafka/data
controller.quorum.bootstrap.servers={{ include "milena.addresses" (list $voters $voters.controllers (first $ofControllers).port) }}
controller.quorum.auto.join.enable=true
controller.listener.names={{ range $index, $listener := $ofControllers }}{{ if $index }},{{ end }}{{ $listener.name }}{{ end }}
inter.broker.listener.name={{ ternary "LOGINS" "CLIENTS" (has $stage (list "use" "require")) }}
listener.security.protocol.map={{ range $index, $name := keys $protocols | sortAlpha }}{{ if $index }},{{ end }}{{ $name }}:{{ get $protocols $name }}{{ end }}
http.listeners={{ include "milena.httpListeners" . }}
default.replication.factor={{ $replicas }}
min.insync.replicas={{ $inSync }}
offsets.topic.replication.factor={{ $replicas }}
transaction.state.log.replication.factor={{ $replicas }}
transaction.state.log.min.isr={{ $inSync }}
share.coordinator.state.topic.replication.factor={{ $replicas }}
share.coordinator.state.topic.min.isr={{ $inSync }}
{{- if get $settings "remote.log.storage.system.enable" }}
rlmm.config.remote.log.metadata.topic.replication.factor={{ $replicas }}
rlmm.config.remote.log.metadata.topic.min.isr={{ $inSync }}
{{- end }}
{{- if (.Values.tls).secretName }}
ssl.keystore.location=/etc/tls
ssl.allow.san.changes=true
{{- if or (not .Values.tls.externalOnly) .Values.tls.requireClientCertificate }}
ssl.truststore.location=/etc/tls/ca.crt
{{- end }}
{{- range $listeners }}
{{- if and $.Values.tls.requireClientCertificate (or (eq .name "EXTERNAL") (not $.Values.tls.externalOnly)) }}
listener.name.{{ lower .name }}.ssl.client.auth=required
{{- end }}
{{- end }}
{{- else if (.Values.tls).requireClientCertificate }}
{{- fail "tls.requireClientCertificate needs tls.secretName" }}
{{- end }}
{{- if .Values.authorizer }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- $merged := dict }}
{{- if $stage }}
{{- $merged = include "milena.loginProperties" . | fromYaml }}
{{- end }}
{{- range $key, $value := $merged }}
{{ $key }}={{ include "milena.property" $value }}
{{- end }}
{{- range $key, $value := omit $settings "http.listeners" "listener.security.protocol.map" }}
{{- if not (hasKey $merged $key) }}
{{ $key }}={{ include "milena.property" $value }}
{{- end }}
{{- end }}
{{- end -}}

{{/* How the `milena` command reaches the cluster, in a node's pod and in the Jobs. */}}
{{- define "milena.clientProperties" -}}
{{- $given := .Values.clientSettings | default dict }}
{{- $brokers := include "milena.groups" . | fromYamlArray | last }}
{{- $logsInAsNode := and (ne (include "milena.stage" .) "") (not (hasKey $given "sasl.mechanism")) }}
bootstrap.servers={{ include "milena.addresses" (list $brokers (min 3 $brokers.count) (ternary 9096 9092 $logsInAsNode)) }}
security.protocol={{ get (include "milena.protocols" . | fromYaml) (ternary "LOGINS" "CLIENTS" $logsInAsNode) }}
{{- if and (.Values.tls).secretName (not (.Values.tls).externalOnly) }}
ssl.keystore.location=/etc/tls
ssl.truststore.location=/etc/tls/ca.crt
{{- end }}
{{- if $logsInAsNode }}
config.providers={{ list "chart" (get $given "config.providers") | compact | join "," }}
config.providers.chart.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
sasl.mechanism=PLAIN
sasl.jaas.config={{ include "milena.nodeLogin" . }};
{{- $given = omit $given "config.providers" "security.protocol" }}
{{- end }}
{{- range $key, $value := $given }}
{{ $key }}={{ include "milena.property" $value }}
{{- end }}
{{- end -}}

{{/* The addresses of the first pods of a group. Takes a list of the group, their number and a port. */}}
{{- define "milena.addresses" -}}
{{- $group := first . }}
{{- $addresses := list }}
{{- range until (index . 1 | int) }}
{{- $addresses = append $addresses (printf "%s-%d.%s:%v" $group.name . $group.domain (last $)) }}
{{- end }}
{{- join "," $addresses }}
{{- end -}}

{{/* The HTTP listeners of `settings`, and those that the probes and the Service need. */}}
{{- define "milena.httpListeners" -}}
{{- $given := get (.Values.settings | default dict) "http.listeners" | nospace }}
{{- $listeners := splitList "," $given | compact }}
{{- range prepend (.Values.companions | default list) "metrics" }}
{{- $port := include "milena.port" . }}
{{- if not (regexMatch (printf "%s://[^,]*:%s" . $port) $given) }}
{{- $listeners = append $listeners (printf "%s://0.0.0.0:%s" . $port) }}
{{- end }}
{{- end }}
{{- join "," $listeners }}
{{- end -}}

{{/* A value of `settings` in a properties file. Helm would write 86400000 as 8.64e+07. */}}
{{- define "milena.property" -}}
{{- if kindIs "string" . -}}
{{ . | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- else -}}
{{ toJson . }}
{{- end -}}
{{- end -}}
