{{/* The name of the StatefulSet and the Service. A pod's revision label adds 11 characters. */}}
{{- define "milena.name" -}}
{{- if contains "milena" .Release.Name -}}
{{ .Release.Name | trunc 52 | trimSuffix "-" }}
{{- else -}}
{{ printf "%s-milena" .Release.Name | trunc 52 | trimSuffix "-" }}
{{- end -}}
{{- end -}}

{{/* The domain in which each pod has its name. */}}
{{- define "milena.domain" -}}
{{ include "milena.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "milena.labels" -}}
app.kubernetes.io/name: milena
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "milena.controllers" -}}
{{- $nodes := int .Values.nodes -}}
{{- $controllers := int (.Values.controllers | default (ternary 3 1 (ge $nodes 3))) -}}
{{- if gt $controllers $nodes -}}
{{ fail "controllers is larger than nodes: each controller is one of the nodes" }}
{{- end -}}
{{ $controllers }}
{{- end -}}

{{/* 128 bits in base64: the last of the 22 characters has only two of them. */}}
{{- define "milena.clusterId" -}}
{{- $hash := printf "%s/%s" .Release.Namespace .Release.Name | sha256sum -}}
{{ .Values.clusterId | default (printf "%sA" (trunc 21 $hash)) }}
{{- end -}}

{{/* The port of the HTTP service that is passed. */}}
{{- define "milena.port" -}}
{{ get (dict "metrics" 9404 "console" 8080 "registry" 8081 "connect" 8083 "sql" 8088) . }}
{{- end -}}

{{- define "milena.firstNodePort" -}}
{{ .Values.external.firstNodePort | default 30094 | int }}
{{- end -}}
