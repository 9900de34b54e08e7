{{/* The labels of a pod. Takes a list of the context and the name of its application. */}}
{{- define "milena.podLabels" -}}
{{- $values := (first .).Values -}}
{{ merge (include "milena.selector" . | fromYaml) ($values.podLabels | default dict) ($values.labels | default dict) | toYaml }}
{{- end -}}

{{/* Takes a list of a map and of keys that replace its own. An empty text removes a key. */}}
{{- define "milena.overridden" -}}
{{- $result := first . }}
{{- range $key, $value := last . }}
{{- $_ := set $result $key $value }}
{{- if has (toJson $value) (list "null" `""`) }}
{{- $_ := unset $result $key }}
{{- end }}
{{- end }}
{{- toYaml $result }}
{{- end -}}

{{/*
What all pods have in common. This and the next template take a list of the context, and whether the
pod is a Job's. A Job may run before the Secrets and ConfigMaps of its release exist, so it starts
without them.
*/}}
{{- define "milena.pod" -}}
{{- $isJob := last . }}
{{- with first . }}
{{- $security := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
{{- $security = merge $security (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}
{{- end -}}
# A Service named kafka would set variables that look like settings.
enableServiceLinks: false
securityContext: {{- include "milena.overridden" (list $security .Values.podSecurityContext) | nindent 2 }}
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
  # Its files hold passwords.
  - { name: own-settings, emptyDir: { medium: Memory } }
  - { name: tmp, emptyDir: {} }
  {{- with (.Values.tls).secretName }}
  - { name: tls-secret, secret: { secretName: {{ quote . }}, optional: {{ $isJob }} } }
  {{- end }}
  {{- range .Values.volumes | default list | deepCopy }}
  {{- with and $isJob (or .secret .configMap) }}
  {{- $_ := set . "optional" true }}
  {{- end }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/*
The settings are part of the pod. In a ConfigMap, a wrong one would reach every container that
restarts. Kubernetes reads `$$` as `$`.
*/}}
{{- define "milena.variables" -}}
{{- $isJob := last . }}
{{- with first . -}}
- { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
- { name: HOST_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
- { name: CLUSTER_ID, value: {{ include "milena.clusterId" . | quote }} }
- { name: MILENA_COMMAND_CONFIG, value: /etc/milena/client.properties }
- name: CHART_SERVER_PROPERTIES
  value: | {{- include "milena.serverProperties" . | trim | replace "$" "$$" | nindent 4 }}
- name: CHART_CLIENT_PROPERTIES
  value: | {{- include "milena.clientProperties" . | trim | replace "$" "$$" | nindent 4 }}
{{- $copy := printf "%s-password-in-use" (include "milena.name" .) }}
{{- with (.Values.logins).secretName }}
- name: NODES_PASSWORD
  valueFrom: { secretKeyRef: { name: {{ quote . }}, key: password, optional: {{ $isJob }} } }
- name: CHART_PASSWORD
  valueFrom: { secretKeyRef: { name: {{ $copy }}, key: sent, optional: true } }
- name: CHART_SECOND_PASSWORD
  valueFrom: { secretKeyRef: { name: {{ $copy }}, key: second, optional: true } }
{{- end }}
{{- range .Values.env | default list | deepCopy }}
{{- with and $isJob (or (.valueFrom).secretKeyRef (.valueFrom).configMapKeyRef) }}
{{- $_ := set . "optional" true }}
{{- end }}
- {{ toJson . }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "milena.container" -}}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{- include "milena.overridden" (list $security .Values.containerSecurityContext) | nindent 2 }}
{{- end -}}

{{/* Takes a list of the context, and whether the pod has the volume `data`. */}}
{{- define "milena.mounts" -}}
{{- $values := (first .).Values }}
{{- $hasData := last . -}}
- { name: own-settings, mountPath: /etc/milena }
- { name: tmp, mountPath: /tmp }
{{- if $hasData }}
- { name: data, mountPath: /var/lib/kafka }
{{- end }}
{{- if ($values.tls).secretName }}
- { name: tls-secret, mountPath: /etc/tls, readOnly: true }
{{- end }}
{{- range $values.volumeMounts }}
{{- if or $hasData (ne .name "data") }}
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
exec: { command: [milena, probe, {{ last . }}, --config, /etc/milena/server.properties] }
{{- else if or (get $settings "milena.http.ssl.keystore.location") (get $settings "milena.http.ssl.keystore.key") -}}
httpGet: { path: /{{ last . }}, port: metrics, scheme: HTTPS }
{{- else -}}
httpGet: { path: /{{ last . }}, port: metrics }
{{- end }}
{{- end -}}
