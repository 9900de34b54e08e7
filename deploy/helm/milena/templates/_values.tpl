{{/* The names of all values. Below `any`, the keys are the user's. */}}
{{- define "milena.knownValues" -}}
{{- range list "nodes" "controllers" "newCluster" "clusterId" "clusterDomain" "companions" "rackLabel" "catchUpSeconds" "probationSeconds" }}
{{ . }}: any
{{- end }}
{{- range list "authorizer" "topics" "users" "acls" "settings" "clientSettings" "env" "volumes" "volumeMounts" "recovery" }}
{{ . }}: any
{{- end }}
{{- range list "labels" "podLabels" "podAnnotations" "podSecurityContext" "containerSecurityContext" "nodeSelector" "tolerations" "affinity" }}
{{ . }}: any
{{- end }}
image: { repository: any, tag: any, pullPolicy: any, pullSecrets: any }
storage: { size: any, className: any }
resources: { requests: any, limits: any, claims: any }
separateControllers: { enabled: any, resources: any, storage: { size: any, className: any } }
tls: { secretName: any, externalOnly: any, requireClientCertificate: any }
logins: { secretName: any, stage: any, allowAnonymousInside: any }
external: { type: any, host: any, firstNodePort: any, annotations: any, allowAnonymous: any }
serviceAccount: { create: any, name: any, annotations: any }
jobs: { serviceAccountName: any, podAnnotations: any }
networkPolicy: { enabled: any, clients: any, monitoring: any }
serviceMonitor: { enabled: any, labels: any, endpoint: any }
# These belong to a chart that includes this one.
enabled: any
global: any
{{- end -}}

{{/*
Patterns for the values with which other charts ask for security, storage or size, each with our
name for them. The first match counts.
*/}}
{{- define "milena.foreignValues" -}}
- ['annotations|labels|probe\.', '']
- ['securitycontext', 'podSecurityContext and containerSecurityContext']
- ['networkpolic', 'networkPolicy.enabled and networkPolicy.clients']
- ['sourceranges|^external(access)?\.', 'external.type and external.annotations']
- ['pullsecret', 'image.pullSecrets']
- ['^image\.digest', 'image.tag, as TAG@DIGEST']
- ['authori[sz]|\bacls?\b|superuser', 'authorizer and acls']
- ['tls|\bssl|keystore|truststore|\bcert|encrypt', 'tls.secretName and tls.requireClientCertificate']
- ['sasl|auth|jaas|scram|kerberos|password|\busers?\b|login|security|listeners($|.*protocol)', 'logins.secretName and users']
- ['tiered', 'the remote.log.* keys of settings']
- ['storageclass|storage\.class', 'storage.className']
- ['extravolume', 'volumes and volumeMounts']
- ['persist|storage|volume|claim|\bpvc|disk|logs?dirs', 'storage.size and storage.className']
- ['controlleronly', 'separateControllers.enabled']
- ['config|overrid.*propert|replicationfactor|retention|partitions', 'settings']
- ['extraenv|envfrom|envoverrides|customenv', 'env']
- ['topics', 'topics']
- ['replica|(broker|node)s?(count)?$|autoscaling|size$', 'nodes and controllers']
- ['resources|heap|memory|\bcpu|jvm', 'resources.requests and resources.limits']
{{- end -}}

{{/* Adds the unknown leaves of `value` to `found`, by their paths. */}}
{{- define "milena.findUnknown" -}}
{{- if kindIs "string" .known }}
{{- else if kindIs "map" .value }}
{{- range $key, $value := .value }}
{{- include "milena.findUnknown" (dict "value" $value "known" (get $.known $key | default dict) "path" (append $.path $key) "found" $.found) }}
{{- end }}
{{- else if not (kindIs "invalid" .value) }}
{{- $_ := set .found (join "." .path) .value }}
{{- end }}
{{- end -}}

{{/* The unknown values that may be ignored, as JSON. Fails with all others. */}}
{{- define "milena.unknownValues" -}}
{{- $found := dict }}
{{- include "milena.findUnknown" (dict "value" .Values "known" (include "milena.knownValues" . | fromYaml) "path" list "found" $found) }}
{{- $image := .Values.image }}
{{- $isCovered := dict "storageClass" .Values.storage.className "defaultStorageClass" .Values.storage.className "imagePullSecrets" $image.pullSecrets "imageRegistry" (contains "/" $image.repository) }}
{{- range $key, $value := .Values.global }}
{{- if and (hasKey $isCovered $key) (not (get $isCovered $key)) $value }}
{{- $_ := set $found (print "global." $key) $value }}
{{- end }}
{{- end }}

{{- $foreign := include "milena.foreignValues" . | fromYamlArray }}
{{- $refused := list }}
{{- range $path, $value := $found }}
{{- $ours := "" }}
{{- range reverse $foreign }}
{{- if regexMatch (first .) (lower $path) }}
{{- $ours = last . }}
{{- end }}
{{- end }}
{{- if and $ours (not (has (toJson $value) (list `""` "[]"))) }}
{{- $refused = append $refused (printf "%s: use %s" $path $ours) }}
{{- end }}
{{- end }}
{{- range list "podSecurityContext" "containerSecurityContext" }}
{{- if hasKey (get $.Values . | default dict) "enabled" }}
{{- $refused = append $refused (printf "%s.enabled: use only Kubernetes' own keys in %s" . .) }}
{{- end }}
{{- end }}

{{- if $refused }}
{{- fail (printf "this chart does not have these values:\n  %s" (join "\n  " $refused)) }}
{{- end }}
{{- keys $found | sortAlpha | toJson }}
{{- end -}}

{{/* Fails if a node would keep data where it ends with the pod, as in /tmp. */}}
{{- define "milena.checkDirectories" -}}
{{- $given := pick (.Values.settings | default dict) "log.dirs" "metadata.log.dir" }}
{{- range .Values.env }}
{{- if regexMatch "^KAFKA_(CFG_)?(LOG_DIRS|METADATA_LOG_DIR)$" .name }}
{{- $_ := set $given .name (.value | default "") }}
{{- end }}
{{- end }}

{{- $mounts := list "/var/lib/kafka" }}
{{- range .Values.volumeMounts }}
{{- $mounts = append $mounts (clean .mountPath | regexQuoteMeta) }}
{{- end }}

{{- range $key, $directories := $given }}
{{- range toString $directories | splitList "," | compact }}
{{- if not (regexMatch (printf "^(%s)(/|$)" (join "|" $mounts)) (trim . | clean)) }}
{{- fail (printf "%s has %s, which is on no volume: leave it out, or use a directory in /var/lib/kafka" $key .) }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Fails if a topic could not be created. For an internal one, only its clients would notice. */}}
{{- define "milena.checkReplicas" -}}
{{- $factors := dict }}
{{- range $key, $value := .Values.settings }}
{{- if hasSuffix ".replication.factor" $key }}
{{- $_ := set $factors $key $value }}
{{- end }}
{{- end }}
{{- range .Values.topics }}
{{- $_ := set $factors (print "the replicationFactor of " .name) .replicationFactor }}
{{- end }}

{{- range $name, $factor := $factors }}
{{- if gt (int $factor) (int $.Values.nodes) }}
{{- fail (printf "%s is %v, but nodes is only %v" $name $factor $.Values.nodes) }}
{{- end }}
{{- end }}
{{- end -}}
