{{- $name := include "milena.name" . -}}
{{- $files := (include (print .Template.BasePath "/configmap.yaml") . | fromYaml).data -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "milena.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ int .Values.nodes }}
  # No node is ready before a majority of the controllers runs.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "milena.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "milena.labels" . | nindent 8 }}
      annotations:
        # A change of the settings restarts the nodes, one at a time.
        checksum/settings: {{ omit $files "release" "client.properties" | toJson | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "milena.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.catchUpSeconds 120 }}
      {{- with .Values.rackLabel }}
      topologySpreadConstraints:
        - topologyKey: {{ . }}
          maxSkew: 1
          # A volume ties its pod to a zone, where a strict rule could keep the pod from starting.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "milena.labels" $ | nindent 14 }}
      {{- end }}
      {{- if .Values.affinity }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "milena.labels" . | nindent 20 }}
      {{- end }}
      containers:
        - name: milena
          {{- include "milena.container" . | nindent 10 }}
          command: [bash, /etc/milena/start]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: CLUSTER_ID
              value: {{ include "milena.clusterId" . | quote }}
            - name: MILENA_COMMAND_CONFIG
              value: /etc/milena/client.properties
            {{- if (.Values.external).type }}
            - name: HOST_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            {{- end }}
            {{- with .Values.rackLabel }}
            - name: KAFKA_BROKER_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['{{ . }}']
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            - { name: metrics, containerPort: 9404 }
            {{- if (.Values.external).type }}
            - { name: external, containerPort: 9094 }
            {{- end }}
            {{- range .Values.companions }}
            - { name: {{ . }}, containerPort: {{ include "milena.port" . }} }
            {{- end }}
          livenessProbe:
            {{- include "milena.probe" (list . "livez") | nindent 12 }}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            {{- include "milena.probe" (list . "readyz") | nindent 12 }}
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            preStop:
              exec:
                command: [bash, /etc/milena/wait-for-others]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/kafka }
            {{- include "milena.mounts" . | nindent 12 }}
            {{- range .Values.volumeMounts }}
            {{- if eq .name "data" }}
            - {{ toJson . }}
            {{- end }}
            {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
