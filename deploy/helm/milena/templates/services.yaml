# The address that clients start with.
apiVersion: v1
kind: Service
metadata:
  {{- include "milena.metadata" (list . (include "milena.name" .)) | nindent 2 }}
spec:
  selector: {{- include "milena.selector" (list . "milena") | nindent 4 }}
  ports:
    - { name: kafka, port: 9092 }
    {{- if include "milena.stage" . }}
    - { name: logins, port: 9096 }
    {{- end }}
    {{- range .Values.companions }}
    - { name: {{ . }}, port: {{ include "milena.port" . }} }
    {{- end }}
{{- range include "milena.groups" . | fromYamlArray }}
---
# A name for each node. Controllers must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "milena.metadata" (list $ .service) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "milena.selector" (list $ .app) | nindent 4 }}
  ports:
    {{- range include "milena.listeners" $ | fromYamlArray }}
    - { name: {{ .portName }}, port: {{ .port }} }
    {{- end }}
    - { name: metrics, port: 9404 }
{{- end }}
