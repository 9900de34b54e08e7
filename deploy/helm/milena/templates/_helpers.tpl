{{/*
`helm upgrade --reuse-values` keeps the defaults of the earlier chart. So any value may be missing,
and the templates repeat the defaults of the newer ones.
*/}}

{{/* The name of the StatefulSet and the Service. A pod's revision label adds 11 characters. */}}
{{- define "milena.name" -}}
{{- if contains "milena" .Release.Name -}}
{{ .Release.Name | trunc 52 | trimSuffix "-" }}
{{- else -}}
{{ printf "%s-milena" .Release.Name | trunc 52 | trimSuffix "-" }}
{{- end -}}
{{- end -}}

{{/* The StatefulSets. The first has the controllers, and the last the brokers. */}}
{{- define "milena.groups" -}}
{{- $name := include "milena.name" . }}
{{- $separate := .Values.separateControllers | default dict }}
{{- $nodes := int .Values.nodes }}
{{- $suffix := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
{{- $controllers := int (.Values.controllers | default (ternary 3 1 (ge $nodes 3))) }}
{{- if and (gt $controllers $nodes) (not $separate.enabled) }}
{{- fail "controllers is larger than nodes: each controller is one of the nodes, unless separateControllers.enabled is set" }}
{{- end }}
{{- if $separate.enabled }}
{{- $ownName := printf "%s-controller" (trunc 41 $name | trimSuffix "-") }}
- name: {{ $ownName }}
  app: milena-controller
  service: {{ $ownName }}
  domain: {{ $ownName }}.{{ $suffix }}
  firstId: 1000
  isBroker: false
  count: {{ .Values.controllers | default 3 }}
  controllers: {{ .Values.controllers | default 3 }}
  size: {{ ($separate.storage).size | default "2Gi" | quote }}
  className: {{ ($separate.storage).className | default .Values.storage.className | default "" | quote }}
  resources: {{ $separate.resources | default (dict "requests" (dict "cpu" "100m" "memory" "128Mi")) | toJson }}
{{- end }}
- name: {{ $name }}
  app: milena
  service: {{ $name }}-nodes
  domain: {{ $name }}-nodes.{{ $suffix }}
  firstId: 0
  isBroker: true
  count: {{ $nodes }}
  controllers: {{ ternary $controllers 0 (not $separate.enabled) }}
  size: {{ .Values.storage.size | quote }}
  className: {{ .Values.storage.className | default "" | quote }}
  resources: {{ .Values.resources | default dict | toJson }}
{{- end -}}

{{/* The labels that select pods. Takes a list of the context and the name of their application. */}}
{{- define "milena.selector" -}}
app.kubernetes.io/name: {{ last . }}
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
{{- end -}}

{{/* Selects brokers and controllers. */}}
{{- define "milena.allNodes" -}}
matchLabels:
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
matchExpressions:
  - { key: app.kubernetes.io/name, operator: In, values: [milena, milena-controller] }
{{- end -}}

{{/* The metadata of an object. Takes a list of the context and its name. */}}
{{- define "milena.metadata" -}}
{{- $context := first . -}}
name: {{ last . }}
namespace: {{ $context.Release.Namespace | quote }}
labels:
  {{- include "milena.selector" (list $context "milena") | nindent 2 }}
  {{- with $context.Values.labels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- define "milena.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (ternary "default" (include "milena.name" .) (eq (toString (.Values.serviceAccount).create) "false")) }}
{{- end -}}

{{/* 128 bits in base64: the last of the 22 characters has only two of them. */}}
{{- define "milena.clusterId" -}}
{{- $hash := printf "%s/%s" .Release.Namespace .Release.Name | sha256sum -}}
{{ .Values.clusterId | default (printf "%sA" (trunc 21 $hash)) }}
{{- end -}}

{{/* The port of the HTTP service that is passed. */}}
{{- define "milena.port" -}}
{{ get (dict "metrics" 9404 "console" 8080 "registry" 8081 "connect" 8083 "sql" 8088 "rest" 8082) . }}
{{- end -}}

{{- define "milena.firstNodePort" -}}
{{ .Values.external.firstNodePort | default 30094 | int }}
{{- end -}}
