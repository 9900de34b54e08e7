{{/* What the pods of the nodes and the pod that prepares an upgrade have in common. */}}
{{- define "milena.pod" -}}
automountServiceAccountToken: false
# A Service named kafka would set variables that look like settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
volumes:
  # Optional, since tools that only render the chart also run its hook before the first install.
  - { name: settings, configMap: { name: {{ include "milena.name" . }}, optional: true } }
  - { name: tmp, emptyDir: {} }
  {{- with (.Values.tls).secretName }}
  - { name: tls-secret, secret: { secretName: {{ quote . }} } }
  {{- end }}
  {{- with .Values.volumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- define "milena.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}

{{/* The mounts of both containers. Only a node has the volume `data`. */}}
{{- define "milena.mounts" -}}
- { name: settings, mountPath: /etc/milena, readOnly: true }
- { name: tmp, mountPath: /tmp }
{{- if (.Values.tls).secretName }}
- { name: tls-secret, mountPath: /etc/tls, readOnly: true }
{{- end }}
{{- range .Values.volumeMounts }}
{{- if ne .name "data" }}
- {{ toJson . }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
How Kubernetes asks a node. Takes a list of the context and a path. Kubernetes has no certificate to
show, and the chart cannot see the value of every variable: `milena probe` asks in those cases.
*/}}
{{- define "milena.probe" -}}
{{- $values := (first .).Values }}
{{- $settings := $values.settings | default dict }}
{{- $hasVariables := regexMatch "MILENA_HTTP_SSL_|HTTP_LISTENERS" (toJson $values.env) }}
{{- if or $hasVariables (get $settings "milena.http.ssl.client.auth") -}}
exec: { command: [bash, /etc/milena/probe, {{ last . }}] }
{{- else if or (get $settings "milena.http.ssl.keystore.location") (get $settings "milena.http.ssl.keystore.key") -}}
httpGet: { path: /{{ last . }}, port: metrics, scheme: HTTPS }
{{- else -}}
httpGet: { path: /{{ last . }}, port: metrics }
{{- end }}
{{- end -}}
