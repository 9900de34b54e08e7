{{- $unknown := include "milena.unknownValues" . | fromJsonArray }}
{{- include "milena.checkProtection" . }}
{{- include "milena.checkDirectories" . }}
{{- include "milena.checkReplicas" . }}
{{- range include "milena.groups" . | fromYamlArray }}
---
{{- range $unknown }}
# WARNING: this chart has no value {{ quote . }}, and ignores it.
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "milena.metadata" (list $ .name) | nindent 2 }}
spec:
  serviceName: {{ .service }}
  replicas: {{ ternary .count 0 (not ($.Values.recovery).enabled) }}
  # No node is ready before a majority of the controllers runs.
  podManagementPolicy: Parallel
  # The probation also holds for `kubectl rollout restart`, which runs no Job.
  minReadySeconds: {{ $.Values.probationSeconds | default 20 | int }}
  # There is no updateStrategy here, since the Jobs set its partition.
  selector:
    matchLabels: {{- include "milena.selector" (list $ .app) | nindent 6 }}
  template:
    metadata:
      labels: {{- include "milena.podLabels" (list $ .app) | nindent 8 }}
      annotations:
        milena/checksum: {{ include "milena.checksum" (list $ .) }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec: {{- include "milena.node" (list $ .) | nindent 6 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .size }}
{{- end }}
