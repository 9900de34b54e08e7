{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "milena.metadata" (list . (include "milena.name" .)) | nindent 2 }}
spec:
  podSelector: {{- include "milena.allNodes" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    # Only the release itself reaches the controllers.
    - from:
        - podSelector: {{- include "milena.allNodes" . | nindent 12 }}
        - podSelector:
            matchLabels: {{- include "milena.selector" (list . "milena-upgrade") | nindent 14 }}
    - from: {{ .Values.networkPolicy.clients | default (list (dict "podSelector" dict)) | toJson }}
      ports:
        - port: 9092
        {{- if include "milena.stage" . }}
        - port: 9096
        {{- end }}
        {{- range .Values.companions }}
        - port: {{ include "milena.port" . }}
        {{- end }}
    - from: {{ .Values.networkPolicy.monitoring | default (list (dict "namespaceSelector" dict)) | toJson }}
      ports:
        - port: 9404
    {{- if (.Values.external).type }}
    - ports:
        - port: 9094
    {{- end }}
{{- end }}
