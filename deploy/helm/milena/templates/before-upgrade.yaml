# Runs while the earlier release is still in place. If it fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "milena.name" . }}-upgrade
  labels: {{- include "milena.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      # With the labels of a node, this pod would get the connections of clients.
      labels:
        app.kubernetes.io/name: milena-upgrade
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
    spec:
      restartPolicy: Never
      {{- include "milena.pod" . | nindent 6 }}
      containers:
        - name: upgrade
          {{- include "milena.container" . | nindent 10 }}
          command:
            - bash
            - -c
            - |
              {{- .Files.Get "before-upgrade.sh" | trim | nindent 14 }}
          env:
            - { name: NEXT_NODES, value: "{{ int .Values.nodes }}" }
            - { name: NEXT_CONTROLLERS, value: "{{ include "milena.controllers" . }}" }
            - name: CLIENT_PROPERTIES
              value: {{ include "milena.clientProperties" . | quote }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources:
            requests: { cpu: 100m, memory: 64Mi }
            limits: { memory: 512Mi }
          volumeMounts: {{- include "milena.mounts" . | nindent 12 }}
