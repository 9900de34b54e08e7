{{/*
A hook that runs `milena kubernetes`. Takes a map with the `context`, the `name` and the `account`
after the release's name, the `events` and the `weight` of the hook, the `arguments`, and perhaps the
`claim` and the `resources` of a node. With `keepsLog`, the Job stays for a day after its success.
*/}}
{{- define "milena.job" -}}
{{- $context := .context }}
{{- $values := $context.Values }}
{{- $name := include "milena.name" $context -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "milena.metadata" (list $context (printf "%s-%s" $name .name)) | nindent 2 }}
    milena/job: {{ .name }}
  annotations:
    helm.sh/hook: {{ .events }}
    helm.sh/hook-weight: {{ quote .weight }}
    helm.sh/hook-delete-policy: before-hook-creation{{ if not .keepsLog }},hook-succeeded{{ end }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  ttlSecondsAfterFinished: 86400
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - { action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }
  template:
    metadata:
      {{- include "milena.jobMetadata" $context | nindent 6 }}
    spec:
      restartPolicy: Never
      # Each step can be cut off and repeated, but two Jobs must not work at once.
      terminationGracePeriodSeconds: 1
      serviceAccountName: {{ ($values.jobs).serviceAccountName | default (printf "%s-%s" $name .account) }}
      automountServiceAccountToken: true
      {{- include "milena.pod" (list $context true) | nindent 6 }}
        {{- with .claim }}
        - { name: data, persistentVolumeClaim: { claimName: {{ . }} } }
        {{- end }}
      containers:
        - name: milena
          {{- include "milena.container" $context | nindent 10 }}
          command: {{ concat (list "milena" "kubernetes") .arguments | toStrings | toJson }}
          env:
            - name: CHART_RELEASE
              value: {{ include "milena.release" $context | fromYaml | toJson | replace "$" "$$" | quote }}
            {{- range $index, $user := $values.users }}
            - name: USER_PASSWORD_{{ $index }}
              valueFrom:
                secretKeyRef: { name: {{ quote .secretName }}, key: {{ .key | default "password" | quote }}, optional: true }
            {{- end }}
            {{- include "milena.variables" (list $context true) | nindent 12 }}
          resources: {{ if .resources }}{{ toJson .resources }}{{ else }}{{ include "milena.jobResources" . }}{{ end }}
          volumeMounts: {{- include "milena.mounts" (list $context .claim) | nindent 12 }}
{{- end -}}

{{/* With the labels of a node, a Job's pod would get the connections of clients. */}}
{{- define "milena.jobMetadata" -}}
labels: {{- include "milena.podLabels" (list . "milena-upgrade") | nindent 2 }}
annotations: {{ merge dict ((.Values.jobs).podAnnotations | default dict) (.Values.podAnnotations | default dict) | toJson }}
{{- end -}}

{{- define "milena.jobResources" -}}
{ requests: { cpu: 100m, memory: 64Mi }, limits: { memory: 512Mi } }
{{- end -}}
