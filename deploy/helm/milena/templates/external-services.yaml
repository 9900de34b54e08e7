{{- $external := .Values.external | default dict }}
{{- if $external.type }}
{{- if and (eq $external.type "LoadBalancer") (not (contains "{id}" ($external.host | default ""))) }}
{{- fail "each load balancer needs a name of its own: set external.host, such as kafka-{id}.example.com" }}
{{- end }}
{{- range $id := until (int .Values.nodes) }}
{{- $pod := printf "%s-%d" (include "milena.name" $) $id }}
---
# A client must reach the leader of each partition, so each node has its own address.
apiVersion: v1
kind: Service
metadata:
  {{- include "milena.metadata" (list $ $pod) | nindent 2 }}
  {{- with $external.annotations }}
  annotations: {{- toYaml . | replace "{id}" (toString $id) | nindent 4 }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # A stopping node serves until it has handed over its partitions.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: external
      port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add (include "milena.firstNodePort" $) $id }}
      {{- end }}
{{- end }}
{{- end }}
