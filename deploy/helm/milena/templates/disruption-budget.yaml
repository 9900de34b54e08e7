{{- range include "milena.groups" . | fromYamlArray }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "milena.metadata" (list $ .name) | nindent 2 }}
spec:
  maxUnavailable: 1
  # A pod that crashes must not keep its machine from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "milena.selector" (list $ .app) | nindent 6 }}
{{- end }}
