{{- $metadata := include "milena.jobMetadata" . | fromYaml }}
{{- $_ := set $metadata.annotations "helm.sh/hook" "test" }}
# Writes to a topic with as many partitions as there are brokers, and reads the records back.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "milena.name" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  {{- toYaml $metadata | nindent 2 }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ include "milena.serviceAccount" . }}
  automountServiceAccountToken: false
  {{- include "milena.pod" (list . false) | nindent 2 }}
  containers:
    - name: milena
      {{- include "milena.container" . | nindent 6 }}
      command:
        - bash
        - -ec
        - |
          export NODES_PASSWORD=${CHART_PASSWORD:-${NODES_PASSWORD//[$'\r\n']}}
          echo "$CHART_CLIENT_PROPERTIES" >"$MILENA_COMMAND_CONFIG"
          topic=helm-test-$RANDOM
          milena topic create $topic --partitions {{ int .Values.nodes }}
          trap 'milena topic delete $topic' EXIT
          for index in {0..{{ sub .Values.nodes 1 }}}; do echo hello | milena produce $topic --partition $index; done
          (( $(milena consume $topic --from beginning --exit | grep -c hello) == {{ int .Values.nodes }} ))
      env: {{- include "milena.variables" (list . false) | nindent 8 }}
      resources: {{ include "milena.jobResources" . }}
      volumeMounts: {{- include "milena.mounts" (list . false) | nindent 8 }}
