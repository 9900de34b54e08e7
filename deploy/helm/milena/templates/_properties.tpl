{{/* The properties of every node. `settings` come last, and so override the chart's. */}}
{{- define "milena.serverProperties" -}}
{{- $settings := .Values.settings | default dict }}
{{- range list "node.id" "process.roles" "listeners" "advertised.listeners" }}
{{- if hasKey $settings . }}
{{- fail (printf "settings has %s, which the chart sets for each pod: use controllers, external or env" .) }}
{{- end }}
{{- end }}
{{- $replicas := min 3 (int .Values.nodes) }}
{{- $inSync := ternary 2 1 (eq $replicas 3) }}
log.dirs=/var/lib/kafka/data
controller.quorum.bootstrap.servers={{ include "milena.controllerAddresses" (list . 9093) }}
controller.quorum.auto.join.enable=true
controller.listener.names=CONTROLLER
inter.broker.listener.name=CLIENTS
listener.security.protocol.map={{ include "milena.protocols" . }}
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
{{- if .Values.tls.requireClientCertificate }}
{{- if (.Values.external).type }}
listener.name.external.ssl.client.auth=required
{{- end }}
{{- if not .Values.tls.externalOnly }}
listener.name.clients.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required
{{- end }}
{{- end }}
{{- else if (.Values.tls).requireClientCertificate }}
{{- fail "tls.requireClientCertificate needs tls.secretName" }}
{{- end }}
{{- range $key, $value := omit $settings "http.listeners" "listener.security.protocol.map" }}
{{ $key }}={{ include "milena.property" $value }}
{{- end }}
{{- end -}}

{{/* How the `milena` command reaches the cluster, in a node's pod and before an upgrade. */}}
{{- define "milena.clientProperties" -}}
bootstrap.servers={{ include "milena.controllerAddresses" (list . 9092) }}
{{- if and (.Values.tls).secretName (not (.Values.tls).externalOnly) }}
security.protocol=SSL
ssl.keystore.location=/etc/tls
ssl.truststore.location=/etc/tls/ca.crt
{{- end }}
{{- range $key, $value := .Values.clientSettings }}
{{ $key }}={{ include "milena.property" $value }}
{{- end }}
{{- end -}}

{{/* The pods that are controllers. Takes a list of the context and a port. */}}
{{- define "milena.controllerAddresses" -}}
{{- $context := first . }}
{{- $name := include "milena.name" $context }}
{{- $domain := include "milena.domain" $context }}
{{- $addresses := list }}
{{- range $id := until (include "milena.controllers" $context | int) }}
{{- $addresses = append $addresses (printf "%s-%d.%s:%d" $name $id $domain (last $)) }}
{{- end }}
{{- join "," $addresses }}
{{- end -}}

{{/* The protocol of each listener. `settings` can override single entries. */}}
{{- define "milena.protocols" -}}
{{- $outside := ternary "PLAINTEXT" "SSL" (empty (.Values.tls).secretName) }}
{{- $inside := ternary $outside "PLAINTEXT" (empty (.Values.tls).externalOnly) }}
{{- $protocols := dict "CLIENTS" $inside "CONTROLLER" $inside }}
{{- if (.Values.external).type }}
{{- $_ := set $protocols "EXTERNAL" $outside }}
{{- end }}

{{- $given := get (.Values.settings | default dict) "listener.security.protocol.map" }}
{{- range $given | upper | nospace | splitList "," | compact }}
{{- $entry := splitList ":" . }}
{{- $_ := set $protocols (first $entry) (last $entry) }}
{{- end }}

{{- if (.Values.external).type }}
{{- $hasLogin := or (hasPrefix "SASL" $protocols.EXTERNAL) (.Values.tls).requireClientCertificate }}
{{- if not (or $hasLogin .Values.external.allowAnonymous) }}
{{- fail "everyone outside could read and write: set tls.requireClientCertificate, SASL for the listener EXTERNAL, or external.allowAnonymous" }}
{{- end }}
{{- end }}

{{- $entries := list }}
{{- range $listener, $protocol := $protocols }}
{{- $entries = append $entries (printf "%s:%s" $listener $protocol) }}
{{- end }}
{{- join "," $entries }}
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
