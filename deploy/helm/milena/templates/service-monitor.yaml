{{- if (.Values.serviceMonitor).enabled }}
{{- $metadata := include "milena.metadata" (list . (include "milena.name" .)) | fromYaml }}
{{- $_ := mergeOverwrite $metadata.labels (.Values.serviceMonitor.labels | default dict) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  # Only the headless Services have the port, so each node is scraped once.
  selector:
    matchLabels: {{- include "milena.selector" (list . "milena") | nindent 6 }}
  endpoints:
    # The alerts expect one job for each cluster, with a name that starts with `milena`.
    {{- $job := dict "action" "replace" "targetLabel" "job" "replacement" (printf "milena/%s/%s" .Release.Namespace .Release.Name) }}
    - {{ merge (dict "port" "metrics") (.Values.serviceMonitor.endpoint | default dict) (dict "relabelings" (list $job)) | toJson }}
{{- end }}
