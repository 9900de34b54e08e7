{{/* What `milena kubernetes` is told, as YAML. Its release.rs describes the fields. */}}
{{- define "milena.release" -}}
name: {{ include "milena.name" . }}
selector: app.kubernetes.io/instance={{ .Release.Name }},app.kubernetes.io/name in (milena,milena-controller)
groups:
  {{- range include "milena.groups" . | fromYamlArray }}
  - name: {{ .name }}
    replicas: {{ .count }}
    checksum: {{ include "milena.checksum" (list $ .) }}
    size: {{ quote .size }}
    className: {{ quote .className }}
    layout: {{ include "milena.layout" (list $ .) }}
  {{- end }}
probationSeconds: {{ .Values.probationSeconds | default 20 | int }}
authorizer: {{ toJson .Values.authorizer }}
declared: {{ include "milena.declared" . }}
{{- if (.Values.recovery).enabled }}
recovery: {{ toJson .Values.recovery }}
{{- end }}
{{- end -}}

{{/* This and the next template take a list of the context and a group. */}}
{{- define "milena.layout" -}}
{{- $context := first . }}
{{- $layout := pick (last .) "firstId" "isBroker" "controllers" "domain" }}
{{- $_ := set $layout "listeners" (include "milena.listeners" $context | fromYamlArray) }}
{{- $_ := set $layout "newCluster" $context.Values.newCluster }}
{{- $_ := set $layout "rackLabel" ($context.Values.rackLabel | default "") }}
{{- toJson $layout }}
{{- end -}}

{{- define "milena.checksum" -}}
{{- $values := (first .).Values }}
{{- $labels := include "milena.podLabels" (list (first .) (last .).app) }}
{{- list (include "milena.node" . | fromYaml) $labels ($values.podAnnotations | default dict) | toJson | sha256sum | quote }}
{{- end -}}

{{- define "milena.declared" -}}
{{- $topics := list }}
{{- range .Values.topics }}
{{- $settings := dict }}
{{- range $key, $value := .settings }}
{{- $_ := set $settings $key (ternary $value (toJson $value) (kindIs "string" $value)) }}
{{- end }}
{{- $topics = append $topics (set (omit . "settings") "settings" $settings) }}
{{- end }}

{{- $users := list }}
{{- range .Values.users }}
{{- $users = append $users .name }}
{{- end }}

{{- $acls := list }}
{{- range .Values.acls }}
{{- $words := list }}
{{- range $key, $value := omit . "principal" }}
{{- if eq $key "operations" }}
{{- $words = append $words (print "--operation=" (join "," $value)) }}
{{- else if kindIs "string" $value }}
{{- $words = append $words (printf "--%s=%s" (kebabcase $key) $value) }}
{{- else if $value }}
{{- $words = append $words (print "--" $key) }}
{{- end }}
{{- end }}
{{- $acls = append $acls (concat $words (list "--" .principal)) }}
{{- end }}

{{- dict "topics" $topics "users" $users "acls" $acls | toJson }}
{{- end -}}
