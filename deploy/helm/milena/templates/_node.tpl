{{/* The `spec` of a node's pod. Takes a list of the context and a group. */}}
{{- define "milena.node" -}}
{{- $group := last . }}
{{- with first . }}
{{- $selector := include "milena.selector" (list . $group.app) -}}
serviceAccountName: {{ include "milena.serviceAccount" . }}
# Kubernetes would fill in this older name itself, and a rollback could then not remove the account.
serviceAccount: {{ include "milena.serviceAccount" . }}
automountServiceAccountToken: false
{{ include "milena.pod" (list . false) }}
  # A Job creates it when the cluster has run.
  - { name: release-state, configMap: { name: {{ include "milena.name" . }}-state, optional: true } }
terminationGracePeriodSeconds: {{ add .Values.catchUpSeconds 120 }}
{{- with .Values.rackLabel }}
topologySpreadConstraints:
  - topologyKey: {{ . }}
    maxSkew: 1
    # A volume ties its pod to a zone, where a strict rule could keep the pod from starting.
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- $selector | nindent 8 }}
{{- end }}
{{- if .Values.affinity }}
affinity: {{- toYaml .Values.affinity | nindent 2 }}
{{- else }}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
{{- end }}
containers:
  - name: milena
    {{- include "milena.container" . | nindent 4 }}
    command: [milena, kubernetes, node]
    env:
      - name: CHART_LAYOUT
        value: {{ include "milena.layout" (list . $group) | quote }}
      {{- with .Values.rackLabel }}
      - name: KAFKA_BROKER_RACK
        valueFrom:
          fieldRef:
            fieldPath: metadata.labels['{{ . }}']
      {{- end }}
      {{- include "milena.variables" (list . false) | nindent 6 }}
    ports:
      - { name: metrics, containerPort: 9404 }
      {{- range include "milena.listeners" . | fromYamlArray }}
      {{- if ternary $group.isBroker $group.controllers (not .isOfController) }}
      - { name: {{ .portName }}, containerPort: {{ .port }} }
      {{- end }}
      {{- end }}
      {{- range ternary .Values.companions list $group.isBroker }}
      - { name: {{ . }}, containerPort: {{ include "milena.port" . }} }
      {{- end }}
    livenessProbe:
      {{- include "milena.probe" (list . "livez") | nindent 6 }}
      timeoutSeconds: 5
      failureThreshold: 6
    readinessProbe:
      {{- include "milena.probe" (list . "readyz") | nindent 6 }}
      periodSeconds: 2
      timeoutSeconds: 2
    lifecycle:
      # Delays the stop of this node while the cluster needs it and waiting can change that.
      preStop:
        exec:
          command:
            - milena
            - kubernetes
            - delay-stop
            - --seconds={{ int .Values.catchUpSeconds }}
            - --service={{ include "milena.name" . }}.{{ .Release.Namespace }}.svc.{{ trimSuffix "." .Values.clusterDomain }}.
            - --known-host=kubernetes.default.svc.{{ trimSuffix "." .Values.clusterDomain }}.
    resources: {{ toJson $group.resources }}
    volumeMounts:
      - { name: release-state, mountPath: /etc/milena-state, readOnly: true }
      {{- include "milena.mounts" (list . true) | nindent 6 }}
{{- end }}
{{- end -}}
